//! The arguments and options of each command.

use std::path::PathBuf;

use clap::{ArgGroup, Subcommand};

use crate::bytes;

/// The virtual host of a command that is given none.
pub(super) const VHOST: &str = "/";

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Shows nodes, groups, and any membership change in progress
    Status,
    /// Shows the progress of a joining node, which was started with an empty data directory and cluster.seeds
    Join { name: String },
    /// Moves a node's replicas to other nodes, then removes it from the cluster
    Decommission {
        name: String,
        /// Remove the node even if that leaves groups with too few replicas
        #[arg(long)]
        force: bool,
    },
    /// Removes a permanently lost node; its replicas are recreated on other nodes where possible
    Forget { name: String },
    /// Shows the groups without a majority and what survives of them; when confirmed, restarts them from their best replicas
    Recover(super::recovery::Options),
    /// Prepares a node for maintenance: transfers leadership to other nodes and disconnects its clients
    Drain { name: String },
    /// Undoes drain, or cancels a decommission in progress
    Undrain { name: String },
    /// Spreads the leaders evenly over the nodes, and proposes moves of queues by their measured load
    Rebalance {
        /// Also order the moves that are shown
        #[arg(long)]
        apply: bool,
    },
    /// Lists the shard groups with their load, or adds groups
    Shards {
        /// Add groups until there are this many of one size; groups cannot be removed
        count: Option<u32>,
        /// The size of these groups: 1, 3 (the default), 5 or 7
        #[arg(long, value_name = "N", requires = "count")]
        replicas: Option<u32>,
    },
    /// Lists the queues that are moving to another group
    Moves,
    /// Makes a node the leader of a group
    TransferLeader { group: u32, name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Vhosts {
    /// Lists virtual hosts
    List,
    /// Creates or updates a virtual host
    Add {
        name: String,
        #[arg(long)]
        description: Option<String>,
        /// Comma-separated tags
        #[arg(long)]
        tags: Option<String>,
        /// classic or quorum
        #[arg(long)]
        default_queue_type: Option<String>,
        /// Copy messages to amq.rabbitmq.trace
        #[arg(long)]
        tracing: Option<bool>,
        /// Protect the virtual host from deletion
        #[arg(long)]
        protected: Option<bool>,
    },
    /// Deletes a virtual host with everything in it
    Delete { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Users {
    /// Lists users
    List,
    /// Shows the authenticated user, and the back end that checked the login
    Whoami,
    /// Creates a user, or changes its password and tags
    Add {
        name: String,
        #[arg(required_unless_present = "without_password")]
        password: Option<String>,
        /// Create the user without a password, for certificate login only
        #[arg(long, conflicts_with = "password")]
        without_password: bool,
        /// Comma-separated tags
        #[arg(long, default_value = "")]
        tags: String,
    },
    /// Changes the password of a user
    Password { name: String, password: String },
    /// Sets the tags of a user: administrator, monitoring, policymaker, management, impersonator, quorate-backup
    Tags { name: String, tags: Vec<String> },
    /// Deletes a user
    Delete { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Permissions {
    /// Lists permissions
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Sets the patterns of names that a user may configure, write and read
    Set {
        user: String,
        configure: String,
        write: String,
        read: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Removes all permissions of a user in a virtual host
    Clear {
        user: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum TopicPermissions {
    /// Lists topic permissions
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Sets the patterns of routing keys that a user may write and read
    Set {
        user: String,
        exchange: String,
        write: String,
        read: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Removes all topic permissions of a user in a virtual host, so that every routing key is allowed
    Clear {
        user: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Policies {
    /// Lists policies
    List {
        #[arg(long)]
        operator: bool,
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Sets a policy
    Set {
        name: String,
        /// A regular expression for names of queues and exchanges
        pattern: String,
        /// A JSON object such as {"message-ttl":60000}
        definition: String,
        #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
        priority: i64,
        /// all, exchanges, queues, classic_queues or quorum_queues
        #[arg(long, default_value = "all")]
        apply_to: String,
        #[arg(long)]
        operator: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Removes a policy
    Clear {
        name: String,
        #[arg(long)]
        operator: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Limits {
    /// Lists limits
    List {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Lists the limits and quotas in force, with their usage
    Usage {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Sets max-connections, max-queues or a quota, such as max-stored-bytes, of a virtual host
    SetVhost {
        vhost: String,
        limit: String,
        #[arg(allow_negative_numbers = true)]
        value: i64,
    },
    /// Removes a limit of a virtual host
    ClearVhost { vhost: String, limit: String },
    /// Sets max-connections, max-channels or a quota, such as max-publish-rate, of a user
    SetUser {
        user: String,
        limit: String,
        #[arg(allow_negative_numbers = true)]
        value: i64,
    },
    /// Removes a limit of a user
    ClearUser { user: String, limit: String },
    /// Sets the memory and disk limits at which the node blocks publishers, until it restarts
    #[command(group = ArgGroup::new("what").required(true).multiple(true).args(["memory_high_watermark", "memory", "disk_free"]))]
    SetNode {
        /// Fraction of the available memory, 0 to 1
        #[arg(long, conflicts_with = "memory")]
        memory_high_watermark: Option<f64>,
        /// Memory limit in bytes, such as 2GiB
        #[arg(long, value_parser = bytes::parsed)]
        memory: Option<u64>,
        /// Minimum free disk space in bytes, such as 5GB
        #[arg(long, value_parser = bytes::parsed)]
        disk_free: Option<u64>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Parameters {
    /// Lists the parameters of virtual hosts
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Lists global parameters
    ListGlobal,
    /// Sets a parameter; the value is JSON
    Set {
        component: String,
        name: String,
        value: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Removes a parameter
    Clear {
        component: String,
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Sets a global parameter; the value is JSON
    SetGlobal { name: String, value: String },
    /// Removes a global parameter
    ClearGlobal { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Queues {
    /// Lists queues
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Declares a queue
    Declare {
        name: String,
        /// A JSON object such as {"x-max-length":100}
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Keep the queue in one node's memory, without replicas
        #[arg(long)]
        transient: bool,
        #[arg(long)]
        auto_delete: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Moves a queue or stream to another group, or changes its replica count, while it is in use
    Move {
        name: String,
        #[command(flatten)]
        to: super::moves::Destination,
        /// Wait until the move has ended
        #[arg(long)]
        wait: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Changes the type of durable queues between classic and quorum, while they are in use
    SetType(super::queue_type::SetType),
    /// Pauses a queue's deliveries; publishing and expiry continue
    Pause {
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Resumes a queue's deliveries
    Resume {
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Deletes all ready messages in a queue
    Purge {
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Makes a queue forget its deduplication keys, which frees their part of a quota
    ForgetKeys {
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Shows the first ready messages and their senders without consuming them
    Peek {
        name: String,
        /// Number of messages to show
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=500))]
        count: u16,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Deletes a queue with its messages
    Delete {
        name: String,
        #[arg(long)]
        if_unused: bool,
        #[arg(long)]
        if_empty: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Exchanges {
    /// Lists exchanges
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Declares an exchange
    Declare {
        name: String,
        /// direct, fanout, topic, headers, x-consistent-hash, ...
        kind: String,
        /// A JSON object
        #[arg(long, default_value = "{}")]
        arguments: String,
        #[arg(long)]
        auto_delete: bool,
        #[arg(long)]
        internal: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Deletes an exchange
    Delete {
        name: String,
        #[arg(long)]
        if_unused: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Bindings {
    /// Lists bindings
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Connections {
    /// Lists connections
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Closes a connection and sends its client the reason
    Close {
        name: String,
        #[arg(long, default_value = "closed by an administrator")]
        reason: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Channels {
    /// Lists channels
    List {
        /// Only those in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Consumers {
    /// Lists consumers
    List {
        /// Only those of queues in this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Definitions {
    /// Writes definitions to a file, or to standard output
    Export {
        file: Option<PathBuf>,
        /// Export only this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Imports definitions from a file, which may be a RabbitMQ export
    Import {
        file: PathBuf,
        /// Import into this virtual host, ignoring the virtual hosts named in the file
        #[arg(long)]
        vhost: Option<String>,
        /// Do not start the shovels and federation upstreams in the file
        #[arg(long)]
        stop_links: bool,
    },
}

//! The arguments and options of each command.

use std::path::PathBuf;

use clap::{ArgGroup, Subcommand};

use super::{bindings::Ends, users::Password};
use crate::{bytes, units, view::View};

/// The virtual host of a command that is given none.
pub(super) const VHOST: &str = "/";

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Shows nodes, groups, and any membership change in progress
    Status,
    /// Shows the progress of a joining node, which was started with an empty data directory and cluster.seeds
    Join {
        /// The node's name
        name: String,
    },
    /// Moves a node's replicas to other nodes, then removes it from the cluster
    Decommission {
        /// The node's name
        name: String,
        /// Remove the node even if that leaves groups with too few replicas
        #[arg(long)]
        force: bool,
    },
    /// Removes a permanently lost node; its replicas are recreated on other nodes where possible
    Forget {
        /// The node's name
        name: String,
    },
    /// Shows the groups without a majority and what survives of them; when confirmed, restarts them from their best replicas
    Recover(super::recovery::Options),
    /// Prepares a node for maintenance: transfers leadership to other nodes and disconnects its clients
    Drain {
        /// The node's name
        name: String,
    },
    /// Undoes drain, or cancels a decommission in progress
    Undrain {
        /// The node's name
        name: String,
    },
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
    TransferLeader {
        /// The number of the Raft group
        group: u32,
        /// The node's name
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Vhosts {
    /// Lists virtual hosts
    List(View),
    /// Creates or updates a virtual host
    Add {
        /// The virtual host's name
        name: String,
        /// A text for people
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
    Delete {
        /// The virtual host's name
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Users {
    /// Lists users
    List(View),
    /// Shows the authenticated user, and the back end that checked the login
    Whoami,
    /// Creates a user, or changes the password of one that exists
    Add {
        /// The user's name
        name: String,
        #[command(flatten)]
        password: Password,
        /// Create the user without a password, for certificate login only
        #[arg(long, group = "instead")]
        without_password: bool,
        /// Comma-separated tags, such as administrator; without this, an existing user keeps its tags
        #[arg(long)]
        tags: Option<String>,
    },
    /// Changes the password of a user
    Password {
        /// The user's name
        name: String,
        #[command(flatten)]
        password: Password,
    },
    /// Sets the tags of a user: administrator, monitoring, policymaker, management, impersonator, quorate-backup
    Tags {
        /// The user's name
        name: String,
        /// The tags, separated by spaces or commas; none removes all
        tags: Vec<String>,
    },
    /// Deletes a user
    Delete {
        /// The user's name
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Permissions {
    /// Lists permissions
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets the patterns of names that a user may configure, write and read
    Set {
        /// The user's name
        user: String,
        /// A regular expression for the names that the user may declare and delete
        configure: String,
        /// A regular expression for what the user may publish to
        write: String,
        /// A regular expression for what the user may consume or bind to
        read: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes all permissions of a user in a virtual host
    Clear {
        /// The user's name
        user: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum TopicPermissions {
    /// Lists topic permissions
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets the patterns of routing keys that a user may write and read
    Set {
        /// The user's name
        user: String,
        /// The topic exchange
        exchange: String,
        /// A regular expression for the routing keys that the user may publish with
        write: String,
        /// A regular expression for the routing keys that the user may bind with
        read: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes all topic permissions of a user in a virtual host, so that every routing key is allowed
    Clear {
        /// The user's name
        user: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Policies {
    /// Lists policies
    List {
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets a policy
    Set {
        /// The policy's name
        name: String,
        /// A regular expression for names of queues and exchanges
        pattern: String,
        /// A JSON object such as {"message-ttl":"1m","max-length-bytes":"1GB"}
        definition: String,
        /// Of several policies that match, the one with the highest priority applies
        #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
        priority: i64,
        /// all, exchanges, queues, classic_queues or quorum_queues
        #[arg(long, default_value = "all")]
        apply_to: String,
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes a policy
    Clear {
        /// The policy's name
        name: String,
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Limits {
    /// Lists limits
    List {
        /// Only those of this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Lists the limits and quotas in force, with their usage
    Usage {
        /// Only those of this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets max-connections, max-queues or a quota, such as max-stored-bytes, of a virtual host
    SetVhost {
        /// The virtual host
        vhost: String,
        /// The limit's name
        limit: String,
        /// A number, or a size such as 10GB
        #[arg(allow_negative_numbers = true, value_parser = units::limit)]
        value: i64,
    },
    /// Removes a limit of a virtual host
    ClearVhost {
        /// The virtual host
        vhost: String,
        /// The limit's name
        limit: String,
    },
    /// Sets max-connections, max-channels or a quota, such as max-publish-rate, of a user
    SetUser {
        /// The user's name
        user: String,
        /// The limit's name
        limit: String,
        /// A number, or a size such as 10GB
        #[arg(allow_negative_numbers = true, value_parser = units::limit)]
        value: i64,
    },
    /// Removes a limit of a user
    ClearUser {
        /// The user's name
        user: String,
        /// The limit's name
        limit: String,
    },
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
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Lists global parameters
    ListGlobal(View),
    /// Sets a parameter; the value is JSON
    Set {
        /// The kind of parameter, such as shovel or federation-upstream
        component: String,
        /// The parameter's name
        name: String,
        /// The value, as JSON
        value: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes a parameter
    Clear {
        /// The kind of parameter, such as shovel or federation-upstream
        component: String,
        /// The parameter's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Sets a global parameter; the value is JSON
    SetGlobal {
        /// The parameter's name
        name: String,
        /// The value, as JSON
        value: String,
    },
    /// Removes a global parameter
    ClearGlobal {
        /// The parameter's name
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Queues {
    /// Lists queues
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Shows a queue, why its messages wait, and who holds the unacknowledged ones
    Show {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Declares a queue
    Declare {
        /// The queue's name
        name: String,
        /// The queue's type; by default, that of the virtual host
        #[arg(long = "type", value_name = "TYPE", value_parser = ["classic", "quorum", "stream"])]
        kind: Option<String>,
        /// A JSON object such as {"x-max-length":100,"x-message-ttl":"10m"}
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Keep the queue in one node's memory, without replicas
        #[arg(long)]
        transient: bool,
        /// Delete it when its last consumer is gone
        #[arg(long)]
        auto_delete: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Moves a queue or stream to another group, or changes its replica count, while it is in use
    Move {
        /// The queue's name
        name: String,
        #[command(flatten)]
        to: super::moves::Destination,
        /// Wait until the move has ended
        #[arg(long)]
        wait: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Changes the type of durable queues between classic and quorum, while they are in use
    SetType(super::queue_type::SetType),
    /// Pauses a queue's deliveries; publishing and expiry continue
    Pause {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Resumes a queue's deliveries
    Resume {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes all ready messages in a queue
    Purge {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Makes a queue forget its deduplication keys, which frees their part of a quota
    ForgetKeys {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Shows the first ready messages and their senders without consuming them
    Peek {
        /// The queue's name
        name: String,
        /// Number of messages to show
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=500))]
        count: u16,
        #[command(flatten)]
        bodies: super::message_view::Bodies,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes a queue with its messages
    Delete {
        /// The queue's name
        name: String,
        /// Only if it has no consumers
        #[arg(long)]
        if_unused: bool,
        /// Only if it has no messages
        #[arg(long)]
        if_empty: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Exchanges {
    /// Lists exchanges
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Declares an exchange
    Declare {
        /// The exchange's name
        name: String,
        /// direct, fanout, topic, headers, x-consistent-hash, ...
        kind: String,
        /// A JSON object
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Delete it when its last binding is gone
        #[arg(long)]
        auto_delete: bool,
        /// Let only other exchanges publish to it
        #[arg(long)]
        internal: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes an exchange
    Delete {
        /// The exchange's name
        name: String,
        /// Only if it has no bindings
        #[arg(long)]
        if_unused: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Bindings {
    /// Lists bindings
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Binds a queue or an exchange to an exchange
    #[command(alias = "declare")]
    Add(Ends),
    /// Deletes a binding
    Delete(Ends),
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Connections {
    /// Lists connections
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Closes a connection and sends its client the reason
    Close {
        /// A connection's or channel's name, or the name that its client has given it
        name: String,
        /// The text that the client is sent
        #[arg(long, default_value = "closed by an administrator")]
        reason: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Channels {
    /// Lists channels
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Consumers {
    /// Lists consumers
    List {
        /// Only those of queues in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Definitions {
    /// Writes definitions to a file, or to standard output
    Export {
        /// The JSON file
        file: Option<PathBuf>,
        /// Export only this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
    },
    /// Imports definitions from a file, which may be a RabbitMQ export
    Import {
        /// The JSON file
        file: PathBuf,
        /// Import into this virtual host, ignoring the virtual hosts named in the file
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        /// Do not start the shovels and federation upstreams in the file
        #[arg(long)]
        stop_links: bool,
    },
}

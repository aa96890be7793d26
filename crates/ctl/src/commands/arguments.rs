//! The arguments and options of each command.

use std::path::PathBuf;

use clap::{ArgGroup, Subcommand};

use crate::bytes;

/// The virtual host of a command that is given none.
const VHOST: &str = "/";

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Shows nodes, groups, and the change that is under way
    Status,
    /// Shows the progress of a node that joins: one that was started with an empty data directory and cluster.seeds
    Join { name: String },
    /// Moves a node's replicas to other nodes, then removes it from the cluster
    Decommission {
        name: String,
        /// Remove it even if groups will have fewer replicas than they should
        #[arg(long)]
        force: bool,
    },
    /// Removes a node that is lost for good; other nodes get its replicas where possible
    Forget { name: String },
    /// Prepares a node for maintenance: other nodes take over its leaderships, and its clients are disconnected
    Drain { name: String },
    /// Undoes drain, or a decommission that is still under way
    Undrain { name: String },
    /// Spreads the leaders evenly over the nodes
    Rebalance,
    /// Makes a node the leader of a group
    TransferLeader { group: u32, name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Vhosts {
    /// All virtual hosts
    List,
    /// Creates a virtual host, or changes it
    Add {
        name: String,
        #[arg(long)]
        description: Option<String>,
        /// Separated by commas
        #[arg(long)]
        tags: Option<String>,
        /// classic or quorum
        #[arg(long)]
        default_queue_type: Option<String>,
        /// Copy messages to amq.rabbitmq.trace
        #[arg(long)]
        tracing: Option<bool>,
        /// Protect it from deletion
        #[arg(long)]
        protected: Option<bool>,
    },
    /// Deletes a virtual host with everything in it
    Delete { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Users {
    /// All users
    List,
    /// Shows whom the node takes the caller for, and which back end has checked the login
    Whoami,
    /// Creates a user, or changes its password and tags
    Add {
        name: String,
        #[arg(required_unless_present = "without_password")]
        password: Option<String>,
        /// The user can log in with a certificate only
        #[arg(long, conflicts_with = "password")]
        without_password: bool,
        /// Separated by commas
        #[arg(long, default_value = "")]
        tags: String,
    },
    /// Changes the password of a user
    Password { name: String, password: String },
    /// Sets the tags of a user: administrator, monitoring, policymaker, management, impersonator
    Tags { name: String, tags: Vec<String> },
    /// Deletes a user
    Delete { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Permissions {
    /// All permissions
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
    /// All topic permissions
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
    /// All policies
    List {
        #[arg(long)]
        operator: bool,
        /// Only those of this virtual host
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
    /// All limits
    List {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Sets max-connections or max-queues of a virtual host
    SetVhost {
        vhost: String,
        limit: String,
        #[arg(allow_negative_numbers = true)]
        value: i64,
    },
    /// Removes a limit of a virtual host
    ClearVhost { vhost: String, limit: String },
    /// Sets max-connections or max-channels of a user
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
        /// A part of the memory that it may use, 0 to 1
        #[arg(long, conflicts_with = "memory")]
        memory_high_watermark: Option<f64>,
        /// Memory in bytes, such as 2GiB
        #[arg(long, value_parser = bytes::parsed)]
        memory: Option<u64>,
        /// Free disk in bytes, such as 5GB
        #[arg(long, value_parser = bytes::parsed)]
        disk_free: Option<u64>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Parameters {
    /// All parameters of virtual hosts
    List {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// All parameters of the cluster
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
    /// Sets a parameter of the cluster; the value is JSON
    SetGlobal { name: String, value: String },
    /// Removes a parameter of the cluster
    ClearGlobal { name: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Queues {
    /// All queues
    List {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Declares a queue
    Declare {
        name: String,
        /// A JSON object such as {"x-max-length":100}
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Keep it in one node's memory, without replicas
        #[arg(long)]
        transient: bool,
        #[arg(long)]
        auto_delete: bool,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Deletes all messages that wait in a queue
    Purge {
        name: String,
        #[arg(long, default_value = VHOST)]
        vhost: String,
    },
    /// Shows the first ready messages with their senders, and leaves them as they are
    Peek {
        name: String,
        /// How many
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
    /// All exchanges
    List {
        /// Only those of this virtual host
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
    /// All bindings
    List {
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Connections {
    /// All connections
    List {
        /// Only those to this virtual host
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
    /// All channels
    List {
        /// Only those to this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Consumers {
    /// All consumers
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
        /// Only those of this virtual host
        #[arg(long)]
        vhost: Option<String>,
    },
    /// Imports definitions from a file, also an export of RabbitMQ
    Import {
        file: PathBuf,
        /// Import into this virtual host, whatever the file names
        #[arg(long)]
        vhost: Option<String>,
    },
}

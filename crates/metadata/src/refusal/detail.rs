//! Refusals of which there are several kinds.

use types::ShortStr;

use super::Resource;

/// What is wrong with a binding, by the type of the exchange that it starts from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BindingInvalid {
    /// Headers exchange: `x-match` has this unknown value.
    Match(String),
    /// Headers exchange: `x-match` is not a long string.
    MatchType {
        /// RabbitMQ's name of the value's type.
        type_name: &'static str,
        /// The value, as RabbitMQ prints it.
        value: String,
    },
    /// Consistent hash exchange: this routing key, which has to be the binding's weight, is not an integer.
    WeightNotInteger(ShortStr),
    /// Consistent hash exchange: the binding's weight is below one.
    WeightTooSmall,
    /// Consistent hash exchange: the binding's weight is above this maximum.
    WeightTooGreat(i64),
    /// Local random exchange: the binding has this routing key, and must have none.
    KeyNotEmpty(ShortStr),
    /// Local random exchange: the binding leads to an exchange, and must lead to a queue.
    NotToQueue,
}

/// What is wrong with the arguments of an exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExchangeInvalid {
    /// `x-delayed-type` is missing, is not a long string, or is `x-delayed-message` itself.
    DelayedType,
    /// `hash-property` names this property, by which messages cannot be hashed.
    HashProperty(String),
    /// Both `hash-header` and `hash-property` are given.
    HashBoth,
    /// `x-recent-history-length` has this value (as RabbitMQ prints it), which is not a positive integer.
    HistoryLength(String),
}

/// The limit that allows no more queues, exchanges or vhosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LimitReached {
    /// A node's disk has no space for more metadata.
    Disk,
    /// A quota on exchanges or bindings.
    Quota {
        /// Whose it is.
        tenant: crate::Tenant,
        /// Its kind.
        quota: crate::Quota,
        /// Its value.
        limit: u64,
    },
    /// The limit of queues in a vhost.
    QueuesInVhost {
        /// The queue that was to be declared.
        queue: ShortStr,
        /// Name of the vhost.
        vhost: ShortStr,
        /// Value of the limit.
        limit: u64,
    },
    /// The limit of queues in the cluster.
    QueuesInCluster {
        /// The queue that was to be declared.
        queue: ShortStr,
        /// Value of the limit.
        limit: u64,
    },
    /// The limit of exchanges in the cluster.
    Exchanges {
        /// The exchange that was to be declared.
        exchange: Resource,
        /// Value of the limit.
        limit: u64,
    },
    /// The limit of vhosts in the cluster.
    Vhosts {
        /// The vhost that was to be created.
        vhost: ShortStr,
        /// Value of the limit.
        limit: u64,
    },
}

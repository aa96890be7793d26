//! Limits that operators set for vhosts, for users and for the whole cluster.
//!
//! The machine enforces the limits on queues, exchanges, bindings and vhosts. The others it only keeps.

use crate::{Quota, Quotas};

/// A limit of a vhost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VhostLimit {
    /// `max-connections`
    MaxConnections,
    /// `max-queues`
    MaxQueues,
    /// A quota.
    Quota(Quota),
}

/// A limit of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserLimit {
    /// `max-connections`
    MaxConnections,
    /// `max-channels`
    MaxChannels,
    /// A quota.
    Quota(Quota),
}

/// A limit of the whole cluster: a global parameter whose value is a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterLimit {
    /// `cluster_queue_limit`
    Queues,
    /// `cluster_exchange_limit`; the default exchange of each vhost counts.
    Exchanges,
    /// `vhost_max`
    Vhosts,
}

/// The limits of a vhost, as they were set. A negative value means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VhostLimits {
    /// Most connections.
    pub max_connections: Option<i64>,
    /// Most queues.
    pub max_queues: Option<i64>,
    /// The quotas.
    pub quotas: Quotas,
}

/// The limits of a user, as they were set. A negative value means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserLimits {
    /// Most connections.
    pub max_connections: Option<i64>,
    /// Most channels.
    pub max_channels: Option<i64>,
    /// The quotas.
    pub quotas: Quotas,
}

impl VhostLimit {
    /// The limits of a vhost that RabbitMQ has too.
    pub const ALL: [VhostLimit; 2] = [VhostLimit::MaxConnections, VhostLimit::MaxQueues];

    /// Returns all limits of a vhost, with the quotas.
    pub fn all() -> impl Iterator<Item = Self> {
        VhostLimit::ALL.into_iter().chain(Quota::all().map(VhostLimit::Quota))
    }

    /// Returns the limit of that name.
    pub fn parse(text: &[u8]) -> Option<Self> {
        VhostLimit::all().find(|limit| limit.as_str().as_bytes() == text)
    }

    /// Returns the limit's name.
    pub fn as_str(self) -> &'static str {
        match self {
            VhostLimit::MaxConnections => "max-connections",
            VhostLimit::MaxQueues => "max-queues",
            VhostLimit::Quota(quota) => quota.as_str(),
        }
    }
}

impl UserLimit {
    /// The limits of a user that RabbitMQ has too.
    pub const ALL: [UserLimit; 2] = [UserLimit::MaxConnections, UserLimit::MaxChannels];

    /// Returns all limits of a user, with the quotas.
    pub fn all() -> impl Iterator<Item = Self> {
        UserLimit::ALL.into_iter().chain(Quota::all().map(UserLimit::Quota))
    }

    /// Returns the limit of that name.
    pub fn parse(text: &[u8]) -> Option<Self> {
        UserLimit::all().find(|limit| limit.as_str().as_bytes() == text)
    }

    /// Returns the limit's name.
    pub fn as_str(self) -> &'static str {
        match self {
            UserLimit::MaxConnections => "max-connections",
            UserLimit::MaxChannels => "max-channels",
            UserLimit::Quota(quota) => quota.as_str(),
        }
    }
}

impl ClusterLimit {
    /// Returns the name of the global parameter that holds the limit.
    pub fn as_str(self) -> &'static str {
        match self {
            ClusterLimit::Queues => "cluster_queue_limit",
            ClusterLimit::Exchanges => "cluster_exchange_limit",
            ClusterLimit::Vhosts => "vhost_max",
        }
    }
}

impl VhostLimits {
    /// Returns a limit as it was set.
    pub fn get(&self, limit: VhostLimit) -> Option<i64> {
        match limit {
            VhostLimit::MaxConnections => self.max_connections,
            VhostLimit::MaxQueues => self.max_queues,
            VhostLimit::Quota(quota) => self.quotas.get(quota),
        }
    }

    /// Returns a limit that is in force; `None` when it is not set or negative.
    pub fn in_force(&self, limit: VhostLimit) -> Option<u64> {
        in_force(self.get(limit))
    }

    /// Sets or clears a limit, and returns its last value.
    pub(crate) fn replace(&mut self, limit: VhostLimit, value: Option<i64>) -> Option<i64> {
        match limit {
            VhostLimit::MaxConnections => std::mem::replace(&mut self.max_connections, value),
            VhostLimit::MaxQueues => std::mem::replace(&mut self.max_queues, value),
            VhostLimit::Quota(quota) => self.quotas.replace(quota, value),
        }
    }
}

impl UserLimits {
    /// Returns a limit as it was set.
    pub fn get(&self, limit: UserLimit) -> Option<i64> {
        match limit {
            UserLimit::MaxConnections => self.max_connections,
            UserLimit::MaxChannels => self.max_channels,
            UserLimit::Quota(quota) => self.quotas.get(quota),
        }
    }

    /// Returns a limit that is in force; `None` when it is not set or negative.
    pub fn in_force(&self, limit: UserLimit) -> Option<u64> {
        in_force(self.get(limit))
    }

    /// Sets or clears a limit, and returns its last value.
    pub(crate) fn replace(&mut self, limit: UserLimit, value: Option<i64>) -> Option<i64> {
        match limit {
            UserLimit::MaxConnections => std::mem::replace(&mut self.max_connections, value),
            UserLimit::MaxChannels => std::mem::replace(&mut self.max_channels, value),
            UserLimit::Quota(quota) => self.quotas.replace(quota, value),
        }
    }
}

fn in_force(limit: Option<i64>) -> Option<u64> {
    limit.and_then(|limit| u64::try_from(limit).ok())
}

//! Quotas: the limits that a vhost and a user can both have, in total or for each of their connections. They need data
//! format 4.

/// The resource that a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// The size of the messages in queues and streams.
    StoredBytes,
    /// Published messages per second.
    PublishRate,
    /// Published bytes per second.
    PublishByteRate,
    /// Declarations of queues, exchanges and bindings per second.
    DeclareRate,
    /// New connections per second.
    ConnectionRate,
    /// Exchanges, without the predeclared ones.
    Exchanges,
    /// Bindings, without those of the default exchange.
    Bindings,
}

/// The name of each quota, its measure, and whether it applies to each connection. The names are stored.
const TABLE: [(&str, Measure, bool); 13] = [
    ("max-stored-bytes", Measure::StoredBytes, false),
    ("max-publish-rate", Measure::PublishRate, false),
    ("max-publish-byte-rate", Measure::PublishByteRate, false),
    ("max-declare-rate", Measure::DeclareRate, false),
    ("max-connection-rate", Measure::ConnectionRate, false),
    ("max-exchanges", Measure::Exchanges, false),
    ("max-bindings", Measure::Bindings, false),
    ("max-stored-bytes-per-connection", Measure::StoredBytes, true),
    ("max-publish-rate-per-connection", Measure::PublishRate, true),
    ("max-publish-byte-rate-per-connection", Measure::PublishByteRate, true),
    ("max-declare-rate-per-connection", Measure::DeclareRate, true),
    ("max-exchanges-per-connection", Measure::Exchanges, true),
    ("max-bindings-per-connection", Measure::Bindings, true),
];

/// One kind of quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quota(usize);

impl Quota {
    /// Returns all kinds.
    pub fn all() -> impl Iterator<Item = Quota> {
        (0..TABLE.len()).map(Quota)
    }

    /// Returns the quota of that name.
    pub fn parse(text: &[u8]) -> Option<Self> {
        Quota::all().find(|quota| quota.as_str().as_bytes() == text)
    }

    /// Returns the quota's name.
    pub fn as_str(self) -> &'static str {
        TABLE[self.0].0
    }

    /// Returns what it limits.
    pub fn measure(self) -> Measure {
        TABLE[self.0].1
    }

    /// Returns whether it applies to each connection by itself.
    pub fn is_per_connection(self) -> bool {
        TABLE[self.0].2
    }
}

/// The quotas of a vhost or a user, as they were set. A negative value means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quotas {
    // Half the size of an array of options, and a fleet may have a user for each device.
    values: [i64; TABLE.len()],
    is_set: [bool; TABLE.len()],
}

impl Quotas {
    /// Returns a quota as it was set.
    pub fn get(&self, quota: Quota) -> Option<i64> {
        self.is_set[quota.0].then_some(self.values[quota.0])
    }

    /// Sets or clears a quota, and returns its last value.
    pub fn replace(&mut self, quota: Quota, value: Option<i64>) -> Option<i64> {
        let before = self.get(quota);
        self.values[quota.0] = value.unwrap_or(0);
        self.is_set[quota.0] = value.is_some();
        before
    }

    /// Returns the quotas that are set.
    pub fn iter(&self) -> impl Iterator<Item = (Quota, i64)> {
        Quota::all().filter_map(|quota| Some((quota, self.get(quota)?)))
    }

    /// Returns the quotas that are set and not negative.
    pub fn in_force(&self) -> impl Iterator<Item = (Quota, u64)> {
        self.iter().filter_map(|(quota, value)| Some((quota, u64::try_from(value).ok()?)))
    }
}

/// A vhost or a user, as the subject of quotas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tenant {
    /// The vhost of that name.
    Vhost(types::ShortStr),
    /// The user of that name.
    User(types::ShortStr),
}

impl std::fmt::Display for Tenant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Tenant::Vhost(name) => write!(f, "vhost '{name}'"),
            Tenant::User(name) => write!(f, "user '{name}'"),
        }
    }
}

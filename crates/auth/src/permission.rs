//! Permissions: what a user may do with the exchanges and queues of a virtual host.

use std::sync::Arc;

use crate::{
    Variables,
    pattern::{Pattern, PatternCache},
};

/// The kind of permission that an operation needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// To create or delete the exchange or queue.
    Configure,
    /// To publish to the exchange, or to bind the exchange or queue as destination.
    Write,
    /// To take messages from the queue, or to bind the exchange as source.
    Read,
}

/// The kind of thing that a permission is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// An exchange.
    Exchange,
    /// A queue.
    Queue,
}

/// A user's permissions in one virtual host, as compiled patterns.
#[derive(Clone, Debug)]
pub struct Grants {
    configure: Arc<Pattern>,
    write: Arc<Pattern>,
    read: Arc<Pattern>,
}

impl Access {
    /// RabbitMQ's name for the permission.
    pub fn as_str(self) -> &'static str {
        match self {
            Access::Configure => "configure",
            Access::Write => "write",
            Access::Read => "read",
        }
    }
}

impl Kind {
    /// RabbitMQ's name for the kind.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Exchange => "exchange",
            Kind::Queue => "queue",
        }
    }
}

impl Grants {
    /// Compiles a user's three patterns, or takes them from the cache.
    pub fn new(cache: &PatternCache, configure: &str, write: &str, read: &str) -> Self {
        Grants { configure: cache.get(configure), write: cache.get(write), read: cache.get(read) }
    }

    /// Does as [`Grants::new`] with patterns that may have variables: those to configure, to write and to read.
    pub fn of(cache: &PatternCache, who: &Variables<'_>, patterns: [&str; 3]) -> Self {
        let [configure, write, read] = patterns.map(|pattern| cache.get_for(who.username, &who.expand(pattern)));
        Grants { configure, write, read }
    }

    /// Whether the user has the permission `access` on the exchange or queue `name`.
    pub fn allows(&self, access: Access, kind: Kind, name: &[u8]) -> bool {
        let pattern = match access {
            Access::Configure => &self.configure,
            Access::Write => &self.write,
            Access::Read => &self.read,
        };
        pattern.matches(permission_name(kind, name))
    }
}

/// The name that patterns are matched with. The default exchange, whose name is empty, goes by `amq.default`.
pub(crate) fn permission_name(kind: Kind, name: &[u8]) -> &[u8] {
    match kind {
        Kind::Exchange if name.is_empty() => b"amq.default",
        Kind::Exchange | Kind::Queue => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_access_has_its_own_pattern() {
        let grants = Grants::new(&PatternCache::new(), "^c", "^w", "^r");
        for (access, name) in [(Access::Configure, "c"), (Access::Write, "w"), (Access::Read, "r")] {
            for kind in [Kind::Exchange, Kind::Queue] {
                for other in ["c", "w", "r"] {
                    assert_eq!(grants.allows(access, kind, other.as_bytes()), name == other);
                }
            }
        }
    }

    #[test]
    fn the_default_exchange_goes_by_amq_default() {
        let named = Grants::new(&PatternCache::new(), "", r"^amq\.default$", "");
        assert!(named.allows(Access::Write, Kind::Exchange, b""));
        assert!(!named.allows(Access::Write, Kind::Queue, b""));
        // The empty pattern allows nothing, not even the exchange without name.
        assert!(!named.allows(Access::Read, Kind::Exchange, b""));
    }
}

//! What the cluster can do as soon as no node of an older version is left in it.

use super::Broker;

/// Something that all nodes have to understand before it may be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feature {
    /// A short name.
    pub name: &'static str,
    /// What it is.
    pub description: &'static str,
    /// A node that does not understand it; `None`: it is in use.
    pub awaits: Option<String>,
}

impl Broker {
    /// Returns what newer versions have brought that older ones in the same cluster would not understand.
    pub fn features(&self) -> [Feature; 2] {
        let metadata = self.services.metadata();
        [
            Feature {
                name: "argon2id",
                description: "Password hashing with argon2id",
                awaits: metadata.without_argon2id(),
            },
            Feature {
                name: "look_around",
                description: "Look-around in regular expressions of policies and permissions",
                awaits: metadata.without_look_around(),
            },
        ]
    }
}

//! What the cluster can do as soon as no node of an older version is left in it.

use super::{AdminError, Broker};

/// The name of the feature that stands for data format 3.
const STREAM_FORMAT: &str = "named_stream_state";

/// Something that all nodes have to understand before it may be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feature {
    /// A short name.
    pub name: &'static str,
    /// What it is.
    pub description: &'static str,
    /// A node that does not understand it; `None`: all do.
    pub awaits: Option<String>,
    /// It is in use. Most features are as soon as all nodes understand them.
    pub is_enabled: bool,
}

impl Broker {
    /// Returns what newer versions have brought that older ones in the same cluster would not understand.
    pub fn features(&self) -> [Feature; 3] {
        let metadata = self.services.metadata();
        let feature = |name, description, awaits: Option<String>| Feature {
            name,
            description,
            is_enabled: awaits.is_none(),
            awaits,
        };
        [
            feature("argon2id", "Password hashing with argon2id", metadata.without_argon2id()),
            feature(
                "look_around",
                "Look-around in regular expressions of policies and permissions",
                metadata.without_look_around(),
            ),
            Feature {
                name: STREAM_FORMAT,
                description: "Data format 3, with named offsets, publishing ids and consumer groups of streams",
                awaits: metadata.without_stream_format(),
                is_enabled: self.has_stream_format(),
            },
        ]
    }

    /// Enables a feature that all nodes understand, and that the settings hold back. That cannot be undone. Changes nothing
    /// for any other feature.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn enable_feature(&self, feature: &Feature) -> Result<(), AdminError> {
        let is_held_back = feature.name == STREAM_FORMAT && !self.has_stream_format();
        if is_held_back && self.services.metadata().without_stream_format().is_none() {
            self.change(metadata::Command::adopt_stream_format()).await?;
        }
        Ok(())
    }
}

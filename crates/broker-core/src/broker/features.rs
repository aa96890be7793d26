//! What the cluster can do as soon as no node of an older version is left in it.

use super::{AdminError, Broker};

/// The name of the feature that stands for data format 3.
const DATA_FORMAT_3: &str = "data_format_3";
/// The name of the feature that stands for data format 4.
const DATA_FORMAT_4: &str = "data_format_4";
/// Another name of [`DATA_FORMAT_3`], which scripts may use.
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
    /// Returns all feature flags: those of [`Broker::features`], and the data formats.
    pub fn feature_flags(&self) -> Vec<Feature> {
        let mut flags = Vec::from(self.features());
        flags.push(
            self.format_3(
                DATA_FORMAT_3,
                "Data format 3, which AMQP 1.0, MQTT, shovels, federation and queue moves need",
            ),
        );
        flags.push(Feature {
            name: DATA_FORMAT_4,
            description: "Data format 4, which queues need to deliver past lost messages, and to drop them",
            awaits: self.services.metadata().without_format_4(),
            is_enabled: self.read_metadata().has_format_4(),
        });
        flags
    }

    /// Returns the flags that are named after a single feature which older versions would not understand.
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
            self.format_3(STREAM_FORMAT, "Another name for data_format_3"),
        ]
    }

    fn format_3(&self, name: &'static str, description: &'static str) -> Feature {
        let awaits = self.services.metadata().without_stream_format();
        Feature { name, description, awaits, is_enabled: self.has_stream_format() }
    }

    /// Enables a feature that all nodes understand, and that the settings hold back. That cannot be undone. Changes nothing
    /// for any other feature.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn enable_feature(&self, feature: &Feature) -> Result<(), AdminError> {
        let is_held_back = [DATA_FORMAT_3, STREAM_FORMAT].contains(&feature.name) && !self.has_stream_format();
        if is_held_back && self.services.metadata().without_stream_format().is_none() {
            self.change(metadata::Command::adopt_stream_format()).await?;
        }
        let is_held_back = feature.name == DATA_FORMAT_4 && !self.read_metadata().has_format_4();
        if is_held_back && self.services.metadata().without_format_4().is_none() {
            self.change(metadata::Command::adopt_format_4()).await?;
        }
        Ok(())
    }
}

//! What the cluster can do as soon as no node of an older version is left in it.

use capabilities::{Capability, DataFormat, Missing, Requirement};

use super::{AdminError, Broker};

/// Another name of the flag that brings [`Capability::StreamMachine`], which scripts may use.
const STREAM_ALIAS: &str = "named_stream_state";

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
    /// Checks that the cluster can use a capability.
    ///
    /// # Errors
    /// When its data format or a member lacks it.
    pub fn require(&self, capability: Capability) -> Result<(), Missing> {
        self.services.metadata().require(capability)
    }

    /// Returns all feature flags: those of [`Broker::features`], and the data formats.
    pub fn feature_flags(&self) -> Vec<Feature> {
        let formats =
            DataFormat::flags().map(|(format, name, description)| self.format_flag(format, name, description));
        self.features().into_iter().chain(formats).collect()
    }

    /// Returns the flags that are named after a single feature which older versions would not understand.
    pub fn features(&self) -> [Feature; 3] {
        let feature = |name, description, capability: Capability| {
            let awaits = self.services.metadata().member_without(capability.requirement());
            Feature { name, description, is_enabled: awaits.is_none(), awaits }
        };
        [
            feature("argon2id", "Password hashing with argon2id", Capability::Argon2id),
            feature(
                "look_around",
                "Look-around in regular expressions of policies and permissions",
                Capability::LookAround,
            ),
            self.format_flag(Capability::StreamMachine.format(), STREAM_ALIAS, "Another name for data_format_3"),
        ]
    }

    fn format_flag(&self, format: DataFormat, name: &'static str, description: &'static str) -> Feature {
        let is_enabled = self.read_metadata().data_format().includes(format);
        let older = self.services.metadata().member_without(Requirement::Format(format));
        let awaits = if is_enabled { older } else { older.or_else(|| self.member_down()) };
        Feature { name, description, awaits, is_enabled }
    }

    /// Describes a member that is down. Whatever it has announced, it may be on its way to an older version.
    fn member_down(&self) -> Option<String> {
        let groups = self.groups();
        let down = groups.member_ids().into_iter().find(|node| !groups.is_node_up(*node))?;
        Some(format!("node {down}"))
    }

    /// Enables a feature that all nodes understand, and that the settings hold back. That cannot be undone. Changes nothing
    /// for any other feature.
    ///
    /// # Errors
    /// When the cluster has a stored hold, or no majority answers.
    pub async fn enable_feature(&self, feature: &Feature) -> Result<(), AdminError> {
        let name = if feature.name == STREAM_ALIAS { Capability::StreamMachine.format().flag() } else { feature.name };
        let Some((format, name, description)) = DataFormat::flags().find(|(_, flag, _)| *flag == name) else {
            return Ok(());
        };
        let now = self.format_flag(format, name, description);
        if !now.is_enabled && now.awaits.is_none() {
            self.change(metadata::Command::adopt(format)).await?;
        }
        Ok(())
    }
}

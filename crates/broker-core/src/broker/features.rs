//! What the cluster can do as soon as no node of an older version is left in it.

use capabilities::{Capability, DataFormat, Missing};

use super::{AdminError, Broker};

/// Something that all nodes have to understand before it may be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feature {
    /// A short name.
    pub name: &'static str,
    /// What it is.
    pub description: &'static str,
    /// A node that does not understand it; `None`: all do.
    pub awaits: Option<String>,
    /// It is in use.
    pub is_enabled: bool,
}

impl Broker {
    /// Checks that the cluster can use a capability.
    ///
    /// # Errors
    /// When its data format lacks it.
    pub fn require(&self, capability: Capability) -> Result<(), Missing> {
        self.services.metadata().require(capability)
    }

    /// Returns the feature flags of the data formats.
    pub fn feature_flags(&self) -> Vec<Feature> {
        DataFormat::flags().map(|(format, name, description)| self.format_flag(format, name, description)).collect()
    }

    fn format_flag(&self, format: DataFormat, name: &'static str, description: &'static str) -> Feature {
        let is_enabled = self.read_metadata().data_format().includes(format);
        let older = self.services.metadata().member_without(format);
        let awaits = if is_enabled { older } else { older.or_else(|| self.member_down()) };
        Feature { name, description, awaits, is_enabled }
    }

    /// Describes a member that is down. Whatever it has announced, it may be on its way to an older version.
    fn member_down(&self) -> Option<String> {
        let groups = self.groups();
        let down = groups.member_ids().into_iter().find(|node| !groups.is_node_up(*node))?;
        Some(format!("node {down}"))
    }

    /// Enables a feature that all nodes understand. That cannot be undone.
    ///
    /// # Errors
    /// When the cluster has a stored hold, or no majority answers.
    pub async fn enable_feature(&self, feature: &Feature) -> Result<(), AdminError> {
        let Some((format, name, description)) = DataFormat::flags().find(|(_, flag, _)| *flag == feature.name) else {
            return Ok(());
        };
        let now = self.format_flag(format, name, description);
        if !now.is_enabled && now.awaits.is_none() {
            self.change(metadata::Command::adopt(format)).await?;
        }
        Ok(())
    }
}

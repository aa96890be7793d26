//! The switch to data format 4 (ADR 0012).

use crate::{ClusterCommand, Command, Machine};

/// The feature level of data format 4.
pub const FORMAT_4_LEVEL: u32 = 10;

impl Command {
    /// Returns the command that switches the cluster to data format 4, which includes format 3. All members must understand it.
    pub fn adopt_format_4() -> Self {
        Command::Cluster(ClusterCommand::UseFeatureLevel { level: FORMAT_4_LEVEL })
    }
}

impl Machine {
    /// Returns whether the cluster has adopted data format 4. That is never undone, and all members understand it.
    pub fn has_format_4(&self) -> bool {
        self.feature_level() >= FORMAT_4_LEVEL
    }
}

//! What only programs that were written against earlier releases use.

use capabilities::{Capability, DataFormat};

use crate::{Command, Machine};

/// The feature level of data format 3.
#[deprecated(note = "use `capabilities::DataFormat::level`")]
pub const STREAM_FORMAT_LEVEL: u32 = DataFormat::V3.level().number();

/// The feature level of data format 4.
#[deprecated(note = "use `capabilities::DataFormat::level`")]
pub const FORMAT_4_LEVEL: u32 = DataFormat::V4.level().number();

impl Command {
    /// Returns the command that switches the cluster to data format 3.
    #[deprecated(note = "use `adopt`")]
    pub fn adopt_stream_format() -> Self {
        Command::adopt(DataFormat::V3)
    }

    /// Returns the command that switches the cluster to data format 4.
    #[deprecated(note = "use `adopt`")]
    pub fn adopt_format_4() -> Self {
        Command::adopt(DataFormat::V4)
    }

    /// Returns the name of a feature of data format 4 that the command uses, apart from quotas.
    #[deprecated(note = "use `capabilities`")]
    pub fn format_4_feature(&self) -> Option<&'static str> {
        let is_meant = |used: &Capability| used.format() == DataFormat::V4 && *used != Capability::Quotas;
        self.capabilities().into_iter().find(is_meant).map(Capability::subject)
    }
}

impl Machine {
    /// Returns the feature level that was enabled for the cluster's logs, or zero when none was.
    #[deprecated(note = "use `has` or `data_format`")]
    pub fn feature_level(&self) -> u32 {
        self.level.number()
    }

    /// Returns whether the cluster has adopted data format 3.
    #[deprecated(note = "use `has`")]
    pub fn has_stream_format(&self) -> bool {
        self.level.includes(DataFormat::V3.level())
    }

    /// Returns whether the cluster has adopted data format 4.
    #[deprecated(note = "use `has`")]
    pub fn has_format_4(&self) -> bool {
        self.level.includes(DataFormat::V4.level())
    }
}

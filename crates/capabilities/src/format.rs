//! Data formats: what a cluster may write to its logs and data directories.

use std::fmt;

use crate::{Feature, Level};

/// A data format. It includes all earlier ones, and a cluster never returns to one of those.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataFormat {
    number: u8,
    /// The lowest level of a node that reads it.
    level: u8,
}

/// The formats in which a node serves, with the name and description of their feature flags.
const FLAGS: [(DataFormat, &str, &str); 2] = [
    (DataFormat::V5, "data_format_5", "Data format 5, in which the cluster can hold its next upgrade"),
    (DataFormat::V6, "data_format_6", "Data format 6, in which queues keep messages that earlier formats drop"),
];

impl DataFormat {
    /// The format of f244fda, and of every new data directory.
    pub const V1: Self = DataFormat { number: 1, level: 0 };
    /// The format of 60261bd.
    pub const V2: Self = DataFormat { number: 2, level: 6 };
    /// The format of 97f88e88.
    pub const V3: Self = DataFormat { number: 3, level: 9 };
    /// The format of release 0.4.0.
    pub const V4: Self = DataFormat { number: 4, level: 10 };
    /// The format of release 0.5.0.
    pub const V5: Self = DataFormat { number: 5, level: 11 };
    /// The format of release 0.6.0. It can change until then.
    pub const V6: Self = DataFormat { number: 6, level: 12 };

    /// The newest format that this version reads and writes.
    pub const LATEST: Self = Self::V6;
    /// The oldest format in which this version serves. A cluster with an older one switches before it admits a client.
    pub const PREVIOUS: Self = Self::V5;
    /// All formats, the oldest first.
    pub const ALL: [Self; 6] = [Self::V1, Self::V2, Self::V3, Self::V4, Self::V5, Self::V6];

    /// Returns whether data in this format may use the feature.
    #[inline]
    pub fn has(self, feature: impl Feature) -> bool {
        self.includes(feature.format())
    }

    /// Returns this format, which is the first with the feature of that name, unless a test gives the feature to all.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn unless_forced(self, _name: &str) -> Self {
        #[cfg(feature = "injected-bugs")]
        if crate::injected_bugs::FORCED.get() == Some(_name) {
            return Self::V1;
        }
        self
    }

    /// Returns whether this is the other format or a later one.
    #[inline]
    pub const fn includes(self, other: DataFormat) -> bool {
        self.number >= other.number
    }

    /// Returns the later of the two formats.
    #[must_use]
    pub const fn at_least(self, other: DataFormat) -> Self {
        if self.includes(other) { self } else { other }
    }

    /// Returns the number, to be stored or shown.
    pub fn number(self) -> u32 {
        self.number.into()
    }

    /// Undoes [`DataFormat::number`].
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.number() == number)
    }

    /// Returns the lowest level of a node that reads this format.
    #[expect(clippy::as_conversions, reason = "`From` is not const")]
    #[inline]
    pub const fn level(self) -> Level {
        Level::new(self.level as u32)
    }

    /// Returns the formats in which a node serves, the oldest first, each with the name and the description
    /// of its feature flag.
    pub fn flags() -> impl DoubleEndedIterator<Item = (DataFormat, &'static str, &'static str)> {
        FLAGS.into_iter()
    }

    /// Returns the name of the feature flag that brings this format.
    pub fn flag(self) -> &'static str {
        let (_, name, _) = Self::flags().find(|(format, ..)| format.includes(self)).expect("the latest has a flag");
        name
    }
}

impl Default for DataFormat {
    fn default() -> Self {
        Self::V1
    }
}

impl fmt::Display for DataFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_needs_a_higher_level_than_the_one_before() {
        for pair in DataFormat::ALL.windows(2) {
            assert_eq!(pair[0].number + 1, pair[1].number);
            assert!(pair[0].level < pair[1].level);
        }
        assert_eq!(DataFormat::ALL.last(), Some(&DataFormat::LATEST));
    }
}

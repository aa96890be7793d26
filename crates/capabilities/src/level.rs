//! Feature levels: what a node's version understands.

use crate::{Capability, DataFormat};

/// A feature level, which each node announces to its peers. It includes all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Level(u32);

/// What has to be true before a [`Capability`] is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// The nodes that take part have this level. A hold does not delay it.
    Level(Level),
    /// The cluster has switched to this format, which all its members read.
    Format(DataFormat),
}

impl Level {
    /// The level of this version.
    pub const OWN: Level = DataFormat::LATEST.level();

    /// Returns the level with this number, which may be that of a later version.
    #[inline]
    pub const fn new(number: u32) -> Self {
        Level(number)
    }

    /// Returns the number, to be stored or sent.
    pub const fn number(self) -> u32 {
        self.0
    }

    /// Returns whether a node of this level understands the capability.
    #[inline]
    pub fn has(self, capability: Capability) -> bool {
        self.includes(capability.requirement().level())
    }

    /// Returns whether this is the other level or a higher one.
    #[inline]
    pub const fn includes(self, other: Level) -> bool {
        self.0 >= other.0
    }

    /// Returns the newest of this version's formats that a node of this level reads.
    pub fn format(self) -> DataFormat {
        DataFormat::ALL.into_iter().rfind(|format| self.includes(format.level())).unwrap_or_default()
    }
}

impl Requirement {
    /// Returns the lowest level of a node that meets the requirement.
    #[inline]
    pub const fn level(self) -> Level {
        match self {
            Requirement::Level(level) => level,
            Requirement::Format(format) => format.level(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_levels_of_the_releases_read_their_formats() {
        for (level, format) in [(1, 1), (7, 2), (9, 3), (10, 4), (11, 5), (12, 6)] {
            assert_eq!(Level::new(level).format().number(), format);
        }
    }
}

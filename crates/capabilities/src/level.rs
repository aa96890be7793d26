//! Feature levels: what a node's version understands.

use crate::{Capability, DataFormat, Feature};

/// A feature level, which each node announces to its peers. It includes all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Level(u32);

impl Level {
    /// The level of this version.
    pub const OWN: Level = DataFormat::LATEST.level();

    /// Checks that this version talks to a node of this level: one of the previous release, or of a later one.
    ///
    /// # Errors
    /// The reason, with what to do about that node.
    pub fn check_peer(self) -> Result<(), &'static str> {
        if self.includes(DataFormat::PREVIOUS.level()) {
            return Ok(());
        }
        Err(
            "a node of 0.6 talks to no release before 0.5.0: upgrade all nodes to 0.5.0 first, or stop all and start 0.6 on each",
        )
    }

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
        self.includes(capability.format().level())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_levels_of_the_releases_read_their_formats() {
        for (level, format) in [(1, 1), (7, 2), (9, 3), (10, 4), (11, 5), (12, 6)] {
            assert_eq!(Level::new(level).format().number(), format);
        }
    }

    #[test]
    fn only_nodes_of_the_previous_release_and_later_ones_are_peers() {
        assert!(Level::new(10).check_peer().unwrap_err().contains("upgrade all nodes to 0.5.0 first"));
        for level in [11, 12, 13] {
            assert_eq!(Level::new(level).check_peer(), Ok(()));
        }
    }
}

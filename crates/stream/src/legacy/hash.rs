//! The hashes under which data format 2 has stored names.

use std::{collections::BTreeSet, fmt};

use sha2::{Digest, Sha256};
use types::QueueId;

use crate::{EntryKind, Name};

/// 62 bits of a SHA-256 over a stream's id, a kind of name, and the name. The highest bit is set, and the lowest is not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameHash(u64);

/// The names of one kind by their hashes, so that commands in the old form find what has a name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Aliases(BTreeSet<(NameHash, Name)>);

impl NameHash {
    /// Keeps 62 bits of a number.
    pub fn new(bits: u64) -> Self {
        NameHash((bits | (1 << 63)) & !1)
    }

    /// Returns the number of which [`NameHash::new`] makes the same hash.
    pub fn bits(self) -> u64 {
        self.0
    }

    /// Returns the hash of a stored offset's or a publisher's name.
    pub fn of_entry(stream: QueueId, kind: EntryKind, name: &Name) -> Self {
        match kind {
            EntryKind::Offset => NameHash::of(stream, b'o', name),
            EntryKind::PublishingId => NameHash::of(stream, b'p', name),
        }
    }

    /// Returns the hash of a consumer group's name.
    pub fn of_group(stream: QueueId, name: &Name) -> Self {
        NameHash::of(stream, b'g', name)
    }

    /// Hashes are stored, so this function must not change.
    fn of(stream: QueueId, kind: u8, name: &Name) -> Self {
        let hash = Sha256::new().chain_update(stream.0.to_be_bytes()).chain_update([kind]);
        let hash = hash.chain_update(name.as_bytes()).finalize();
        NameHash::new(u64::from_be_bytes(std::array::from_fn(|at| hash[at])))
    }
}

impl fmt::Display for NameHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl Aliases {
    pub(crate) fn insert(&mut self, hash: NameHash, name: &Name) {
        self.0.insert((hash, name.clone()));
    }

    pub(crate) fn remove(&mut self, hash: NameHash, name: &Name) {
        self.0.remove(&(hash, name.clone()));
    }

    /// Of names with the same hash it returns the least, so the result does not depend on the order of their insertion.
    pub(crate) fn name_of(&self, hash: NameHash) -> Option<&Name> {
        self.0.range((hash, Name::default())..).next().filter(|(found, _)| *found == hash).map(|(_, name)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hashes_of_names_are_those_that_are_stored() {
        let (stream, name) = (QueueId(7), Name::new(b"app").unwrap());
        assert_eq!(NameHash::of_entry(stream, EntryKind::PublishingId, &name).bits(), 0xe288_7da2_650b_7918);
        assert_eq!(NameHash::of_entry(stream, EntryKind::Offset, &name).bits(), 0xb81d_566d_7a8f_c24c);
        assert_eq!(NameHash::of_group(stream, &name).bits(), 0xf4b4_7cab_c871_162a);
    }
}

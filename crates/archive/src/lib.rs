//! The file format of backups (ADR 0060). Numbers are little-endian.
//!
//! ```text
//! archive  = MAGIC | manifest | group 0 (the metadata) | .. | group `shards`
//! group    = segment* | live? | blob* | end
//! frame    = kind u8 | key u64 | length u32 | CRC-32 of the payload | CRC-32 of the chain | payload
//! manifest = kind 1, key: version, payload: id u64 | time u64 | shards u32 | blobs u64 | pause u64 | cluster name
//!            version 2 has before the name: count u32 | group u32, for each that is left out
//!            version 3, a round, has after those: cluster id | generation | (term | next index) for each group
//! segment  = kind 2, key and payload: a segment of the machine's snapshot
//! blob     = kind 3, key: log index, payload: the entry's message records
//! end      = kind 4
//! failure  = kind 5, payload: why the backup has failed. It replaces the rest of the archive.
//! live     = kind 6, only in a round, payload: the runs of all indexes whose blobs the state refers to
//! ```
//! A round leaves out the blobs that its reader has, and has only the end of a group that has not changed or is left out.
//! An empty blob stands for one that the cluster cannot read. What version 3 adds is written in LEB128, with a count before
//! each list. [`rounds`] stores rounds, and joins them to an archive.
//!
//! A group's chain covers the archive's id, the group's number, and the first 17 bytes of each of its frames so far.
//! So a frame that is missing, moved or from another archive is noticed, and each leader can write its group alone.
//! The chain of a manifest or a failure covers only that frame.
//!
//! A file may have the archive compressed and encrypted; see [`packing`].
//!
//! Architecture invariant: segments and blobs are opaque here, and no length is used before its checksum matches.

mod lock;
mod origin;
pub mod packing;
mod read;
pub mod rounds;
mod runs;
mod write;

pub use lock::Lock;
pub use origin::{Base, Mark, Origin};
pub use read::{Error, Item, Reader};
pub use runs::Runs;
pub use write::{GroupWriter, failure};

const MAGIC: &[u8; 16] = b"quorate backup\n\0";
const VERSION: u64 = 1;
/// The version of an archive that leaves groups out, so that older readers do not take it for complete.
const VERSION_PARTIAL: u64 = 2;
const VERSION_ROUND: u64 = 3;
const HEAD_BYTES: usize = 21;
/// The part of a head that the chain covers.
const CHAINED_BYTES: usize = 17;

const MANIFEST: u8 = 1;
const SEGMENT: u8 = 2;
const BLOB: u8 = 3;
const END: u8 = 4;
const FAILURE: u8 = 5;
const LIVE: u8 = 6;
/// The only frame after the manifest in the plain files of [`rounds`].
const INDEX: u8 = 7;

/// Describes an archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// A random number.
    pub id: u64,
    /// The time of the cut. Unit: milliseconds since 1970.
    pub time_ms: u64,
    /// The number of shard groups.
    pub shards: u32,
    /// The number of blobs in all groups.
    pub blobs: u64,
    /// The longest time for which the cut has paused a shard group. Unit: microseconds.
    pub pause_us: u64,
    /// The cluster's name.
    pub cluster_name: String,
    /// The groups that had queues but were unavailable. The archive has them without any state, or if it is joined from
    /// rounds, perhaps with an older one.
    pub left_out: Vec<u32>,
    /// Set for a round.
    pub origin: Option<Origin>,
}

/// The running checksum of frame heads.
#[derive(Clone, Copy, Debug, Default)]
struct Chain(u32);

impl Chain {
    fn of_group(id: u64, group: u32) -> Self {
        Chain::default().with(&id.to_le_bytes()).with(&group.to_le_bytes())
    }

    fn with(self, bytes: &[u8]) -> Self {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.0);
        hasher.update(bytes);
        Chain(hasher.finalize())
    }
}

#[cfg(test)]
mod tests;

//! Snapshots: writes a machine's whole state as segments of bytes, and builds a machine from them.
//!
//! The state is written as a stream of items that is cut into segments between items. Segment 0 holds the header alone;
//! the others hold queues by id, small ones together, a large one in several. Numbers are varints (LEB128).
//!
//! ```text
//! header   = version | time | next index | queues | segments | nodes | node* | segments of streams (3)
//! node     = id | 1 or 0 | fenced boot | 1 or 0 | boot | last seq, where 0 says that what follows is not there
//! format   = tag 52 | number (5), then
//! remains  = tag 55 | index | first slot | count (5), for messages that are gone but not released, then
//! closing  = tag 59 | queue | node | serial | 1 or 0: its node was lost (5), for sessions that are still to end, then
//! ended    = tag 6 | id (2), for all queues that are over, then
//! source   = tag 9 | id | greatest number | how many | refused number - number before, each (2), then
//! receipt  = tag 16 | source | used at | runs | rejections | first position and last - first, for each run | position
//!                  and queue, for each rejection (3); in data format 4 also tag 29 | tenant | the same, then
//! moves    = tag 17 | epoch | attempt | 1 or 0: it has not ended (3), if there ever was one, then its
//! staged   = tag 18 | index | first slot | count | bytes
//! state    = tag 19 | length | bytes of a segment that has arrived
//! inactive = tag 20 | length | bytes of a segment of the snapshot of a machine with one queue, then
//! tables   = tag 21 | id (3), followed by the sources and receipts of that queue, then
//! offers   = tag 27 | complete at, only in data format 4, then
//! offered  = tag 28 | queue | 0 and the id of a source, or 1 and that of a receipt, then
//! queue    = tag 1 | id | enqueued | delivered | settled | returned | discarded | purged
//!          | used at (2) | next position (2) | expired (2) | dropped (2) | given up (2) | rejected (2)
//!          | next consumer's order (2), then in this order its
//! config   = tag 7 | settings (2), unless they are the usual ones
//! rare     = tag 53 | dropped offline | earlier duplicates | 1 or 0: it awaits its letters (5), unless all are zero
//! plain    = tag 54 | the priority of messages with none or 0 (5), unless the queue is empty
//! behind   = tag 56 | 1 or 0: it has expired messages (5), if work is left for ticks, then each message that was
//! given up = tag 57 | kind | 1 or 0: its node was lost | node | serial | number | message, or
//! purged   = tag 58 | 1 or 0: it was never ready | message
//! run      = tag 15 | offset, index and time, each - that of the run before | first slot | count | bytes | 1 or 0: it
//!                  begins a segment; only in streams of data format 2
//! place    = tag 8 | priority | position | expiry of the pieces that follow, unless they continue those before (2)
//! piece    = tag 2 | index - index of the piece before | first slot | count | size of each
//! loose    = tag 3 | message; in version 1: position | index | slot | size | delivery count
//! delayed  = tag 14 | due | 1 or 0 | message (2), where 1 says that its position is not known yet and its expiry is a
//!                  duration
//! letters  = tag 10 | next number | told up to | made, for each reason | settled | dropped (2), if any, then its
//! pending  = tag 11 | number | letter (2)
//! retry    = tag 12 | due | letter (2)
//! withheld = tag 26 | 0 | letter, only in data format 4
//! parked   = tag 60 | key | letter | cause (6)
//! tries    = tag 61 | next key | tries left | list of number, key and cause (6), if any message is parked
//! letter   = index | slot | size | delivery count | reason | died at (2)
//! leases   = tag 22 | until | how many | node, serial, number and duration, for each (3)
//! holder   = tag 42 | holder | 1, node, serial and number, or 0 and until (4)
//! quota    = tag 23 | messages | bytes (3), if it has keyed state, then its
//! retained = tag 24 | key | record | expiry, where a key is a length and bytes, and a record is index | slot | size
//! client   = tag 25 | key | 1, node, serial, number and earlier session, or 0 and since | duration | 1 and will, or 0
//!                  | how many | name and value as keys, for each note; in data format 4 also tag 30 | key | user and
//!                  key of the will, as keys | the same
//! will     = record | delay | 0, or 1 | key | 1 or 0 | time to live | 1 and record, or 0
//! keys     = tag 37 | duplicates (4), if it has had deduplication keys, then each
//! key      = tag 38 | time or index - that of the key before | number or slot | 16 bytes
//! refusal  = tag 39 | position | node | serial | number (4)
//! excluded = tag 40 | list of node, serial and number (4), then the messages that these consumers do not get
//! declined = tag 41 | message
//! arrivals = tag 43 | first time | list of position and time (4)
//! early    = tag 44 | position | due | 1 or 0: it was never ready (4), or 2: its consumer has asked for that time (6); a
//!                  message that was parked has its time of death | 3 | key | reason | cause (6)
//! index    = tag 45 | epoch | round | version | next turn (4), then its
//! column   = tag 46 | length | definition | number | scanned to | consumers | end | salt
//! selector = tag 47 | order | node | serial | number | priority, zigzag | turn | 1 or 0 | column | list of match keys
//! backlog  = tag 48 | id | turn | 1 or 0 | match key | 1 or 0: it is draining
//! labels   = tag 49 | position | priority, + 256 if it is declined | group | list of match keys
//! unready  = tag 50 | position | version | 1 or 0: its group's owner holds it
//! labelled = tag 51 | message
//! consumer = tag 4 | place in the ring + 1 or 0 | node | serial | number | flags | prefetch | initial credit | credit
//!                  | next seq | order (2) | priority, zigzag (2) | 1 or 0 | timeout (2), then its
//! mark     = tag 13 | seq | since when it and those after it are held (2)
//! held     = tag 5 | seq - seq before | message
//! part     = tag 31 | queue | node | serial | prepared at | generation | timeout | list of groups (4), after all queues
//! batch    = tag 32 | list of: index | first slot | reserved | time to live | priority | delay | key | list of sizes
//! lock     = tag 33 | first | last | kind, + 8 if it halts its queue (5) | node | serial | number | list of messages
//! decision = tag 34 | node | serial | list of: group | list of queues (4)
//! fence    = tag 35 | node | serial (4)
//! commits  = tag 36 | group | list of node and serial (4)
//! list     = how many | items
//! message  = position | index | slot | size | delivery count * 2 + redelivered | priority (2), + 256 if it was interrupted (5),
//!                  + 512 for each counted return (5) | expiry (2)
//! expiry   = time + 1, or 0 for never
//! ```
//! A (4), (5) or (6) marks what came with that data format.
//! A (2) marks what version 2 has added; version 1 is still read. Version 3 is that of a group that has adopted data
//! format 3. The segments of its [stream machine](stream::Machine::snapshot) follow those that the header counts first.
//!
//! What can be computed from the rest is not written: live counts, depths, the index of sessions. Equal machines write
//! equal bytes, whatever entries made them so.

mod config;
mod declined;
mod decode;
mod deduplication;
mod encode;
mod index;
mod keyed;
mod legacy_runs;
mod letters;
mod moves;
mod receipts;
mod steps;
mod times;
mod transactions;
mod values;
mod varint;

use bytes::Bytes;

pub(crate) use self::{encode::relocated, moves::restore_one};
use crate::Machine;

/// The version that is written. Older ones are read as long as clusters with them may be upgraded.
const VERSION: u64 = 3;
/// The version that is written until the group adopts data format 3, so that older nodes can read it.
const VERSION_BEFORE_STREAM_FORMAT: u64 = 2;
/// The oldest version that is read.
const VERSION_MIN: u64 = 1;

const TAG_QUEUE: u8 = 1;
const TAG_PIECE: u8 = 2;
const TAG_LOOSE: u8 = 3;
const TAG_CONSUMER: u8 = 4;
const TAG_HELD: u8 = 5;
const TAG_ENDED: u8 = 6;
const TAG_CONFIG: u8 = 7;
const TAG_PLACE: u8 = 8;
const TAG_SOURCE: u8 = 9;
const TAG_LETTERS: u8 = 10;
const TAG_LETTER: u8 = 11;
const TAG_RETRY: u8 = 12;
const TAG_MARK: u8 = 13;
const TAG_PARKED: u8 = 14;
const TAG_RUN: u8 = 15;
const TAG_RECEIPT: u8 = 16;
const TAG_MOVES: u8 = 17;
const TAG_STAGED: u8 = 18;
const TAG_STATE: u8 = 19;
const TAG_INACTIVE: u8 = 20;
const TAG_TABLES: u8 = 21;
const TAG_LEASES: u8 = 22;
const TAG_QUOTA: u8 = 23;
const TAG_RETAINED: u8 = 24;
const TAG_CLIENT: u8 = 25;
const TAG_WITHHELD: u8 = 26;
const TAG_OFFERS: u8 = 27;
const TAG_OFFERED: u8 = 28;
const TAG_TENANT_RECEIPT: u8 = 29;
const TAG_USER_CLIENT: u8 = 30;
const TAG_PART: u8 = 31;
const TAG_BATCH: u8 = 32;
const TAG_LOCK: u8 = 33;
const TAG_DECISION: u8 = 34;
const TAG_FENCE: u8 = 35;
const TAG_COMMITS: u8 = 36;
const TAG_KEYS: u8 = 37;
const TAG_KEY: u8 = 38;
const TAG_REFUSAL: u8 = 39;
const TAG_EXCLUDED: u8 = 40;
const TAG_DECLINED: u8 = 41;
const TAG_HOLDER: u8 = 42;
const TAG_ARRIVALS: u8 = 43;
const TAG_EARLY: u8 = 44;
const TAG_INDEX: u8 = 45;
const TAG_COLUMN: u8 = 46;
const TAG_SELECTOR: u8 = 47;
const TAG_GROUP_BACKLOG: u8 = 48;
const TAG_LABELS: u8 = 49;
const TAG_NOT_READY: u8 = 50;
const TAG_LABELLED: u8 = 51;
const TAG_FORMAT: u8 = 52;
const TAG_RARE: u8 = 53;
const TAG_PLAIN_PRIORITY: u8 = 54;
const TAG_REMAINS: u8 = 55;
const TAG_BEHIND: u8 = 56;
const TAG_GIVEN_UP: u8 = 57;
const TAG_PURGED: u8 = 58;
const TAG_CLOSING: u8 = 59;
const TAG_PARKED_LETTER: u8 = 60;
const TAG_TRIES: u8 = 61;

const FLAG_ATTACHED: u64 = 1;
const FLAG_NO_ACK: u64 = 2;
const FLAG_EXCLUSIVE: u64 = 4;
const FLAG_ACTIVE: u64 = 8;
const FLAG_TIMED_OUT: u64 = 16;
const FLAG_TAKEN_OVER: u64 = 32;

/// Why a machine could not be restored from a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The snapshot has no segments.
    #[error("queue snapshot is empty")]
    Empty,
    /// The snapshot has a format version that this program does not know.
    #[error("queue snapshot has version {0}, which is not known")]
    UnknownVersion(u64),
    /// A segment is missing. Segments are numbered from zero without gaps, and there are as many as the header says.
    #[error("queue snapshot segment {expected} is missing")]
    Missing {
        /// The key of the missing segment.
        expected: u64,
    },
    /// A segment ends early, or a value in it is out of its range.
    #[error("queue snapshot segment {segment} is damaged: {what}")]
    Damaged {
        /// The segment's key.
        segment: u64,
        /// What is wrong with it.
        what: &'static str,
    },
    /// All segments can be read, but together they describe a state that cannot be.
    #[error("queue snapshot contradicts itself: {0}")]
    Contradiction(String),
    /// The segments of the streams are damaged.
    #[error(transparent)]
    Streams(#[from] stream::RestoreError),
}

impl Machine {
    /// The machine's whole state, as segments with ascending keys from 0 without gaps. To be called between entries.
    ///
    /// It walks the whole state; called on a clone of the machine, it holds up nothing.
    pub fn snapshot(&self) -> Vec<(u64, Bytes)> {
        relocated(self, &|record, _| record)
    }

    /// Builds a machine from a snapshot's segments, given in ascending order of their keys.
    ///
    /// # Errors
    /// When segments are missing or damaged. A machine that is returned holds all invariants.
    pub fn restore(segments: impl IntoIterator<Item = (u64, Bytes)>) -> Result<Machine, RestoreError> {
        decode::restore(&mut segments.into_iter(), true)
    }

    /// A hash of the machine's whole state: equal for replicas that applied the same entries, restored or not. Walks
    /// the whole state.
    pub fn digest(&self) -> u64 {
        self.snapshot().iter().fold(0, |hash, (_, segment)| hash_bytes(hash, segment))
    }
}

/// Multiplies eight bytes at a time into the hash (the mixing of FxHash and the finish of MurmurHash3).
fn hash_bytes(seed: u64, bytes: &[u8]) -> u64 {
    const FACTOR: u64 = 0x517c_c1b7_2722_0a95;
    let mix = |hash: u64, word: u64| (hash.rotate_left(5) ^ word).wrapping_mul(FACTOR);
    let (words, rest) = bytes.as_chunks::<8>();
    let hash = words.iter().fold(seed, |hash, word| mix(hash, u64::from_le_bytes(*word)));
    let hash = rest.iter().fold(hash, |hash, byte| mix(hash, u64::from(*byte) + 1));
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    hash ^ (hash >> 33)
}

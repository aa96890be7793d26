//! Snapshots: writes a machine's whole state as segments of bytes, and builds a machine from them.
//!
//! The state is a sequence of items that is cut into segments between items. Numbers are varints (LEB128). The host
//! keeps the version and the order of the segments.
//!
//! ```text
//! stream        = tag 1 | id | age: option | size: option | segment size | next offset | expired | last epoch
//!               | 1 or 0: its consumer is exclusive, then in this order its
//! run           = tag 2 | offset, index and time, each - that of the run before | first slot | count | bytes
//!               | 1 or 0: it begins a segment
//! offset        = tag 3 | name | value
//! publishing id = tag 4 | name | value
//! hashed entry  = tag 5 | hash | value
//! reserved hash = tag 6 | hash
//! consumer      = tag 7 | key, for those without a group
//! group         = tag 8 | name | partition, or
//! hashed group  = tag 9 | hash, then, the oldest first, its
//! member        = tag 10 | key | the epoch of its grant, or 0; or
//! claimant      = tag 11 | key | claims, for a member that has joined in data format 2
//! option        = 0, or 1 | number
//! name          = length | bytes
//! key           = node | serial | number
//! ```
//! Equal machines write equal bytes, whatever commands made them so.

mod decode;
mod encode;

use bytes::Bytes;
use types::Timestamp;

use crate::{InvariantBroken, Machine};

const TAG_STREAM: u8 = 1;
const TAG_RUN: u8 = 2;
const TAG_OFFSET: u8 = 3;
const TAG_PUBLISHING_ID: u8 = 4;
const TAG_HASHED_ENTRY: u8 = 5;
const TAG_RESERVED_HASH: u8 = 6;
const TAG_CONSUMER: u8 = 7;
const TAG_GROUP: u8 = 8;
const TAG_HASHED_GROUP: u8 = 9;
const TAG_MEMBER: u8 = 10;
const TAG_CLAIMANT: u8 = 11;

/// The reason why a machine could not be restored from a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// A segment ends early, or a value in it is out of its range or out of order.
    #[error("the snapshot of streams is damaged: {0}")]
    Damaged(&'static str),
    /// All segments can be read, but together they describe a state that cannot be.
    #[error(transparent)]
    Contradiction(#[from] InvariantBroken),
}

impl Machine {
    /// Returns the machine's whole state; no segment for a machine without streams. It walks the whole state.
    pub fn snapshot(&self) -> Vec<Bytes> {
        encode::snapshot(self)
    }

    /// Builds a machine from all segments of a snapshot, in order. `now` is the host's time. The host counts the
    /// references of the restored runs.
    ///
    /// # Errors
    /// When the segments are damaged. A machine that is returned holds all invariants.
    pub fn restore(segments: impl IntoIterator<Item = Bytes>, now: Timestamp) -> Result<Machine, RestoreError> {
        let machine = decode::restore(segments, now).map_err(RestoreError::Damaged)?;
        machine.check()?;
        Ok(machine)
    }
}

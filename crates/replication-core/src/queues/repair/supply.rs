//! Answers another replica that asks for message bodies.

use bytes::Bytes;
use proto::generated::peer::{BodiesReply, BodyCopy, body_copy::State};
use sha2::{Digest, Sha256};
use tokio::time::Instant;
use types::Blob;

use super::ENTRIES_MAX;
use crate::{bodies::Body, log_codec, peers::wire, queues::shard::ShardMachine, raft::group::Group};

/// A reply ends with the blob that brings it to this size. Unit: bytes.
const REPLY_BYTES: usize = 4 * 1024 * 1024;

/// Reads the first of these entries. Those that this replica cannot read are repaired in turn. May wait for the disk.
pub fn read(group: &Group<ShardMachine>, indexes: &[u64]) -> BodiesReply {
    let (mut copies, mut bytes) = (Vec::new(), 0);
    for index in indexes.iter().take(ENTRIES_MAX) {
        let copy = copy_of(group, *index);
        bytes += copy.blob.len();
        copies.push(copy);
        if bytes >= REPLY_BYTES {
            break;
        }
    }
    // After the reads: whatever was trimmed from these blobs is consumed in this state.
    BodiesReply { copies, next_index: group.machine.lock().queues().next_index() }
}

fn copy_of(group: &Group<ShardMachine>, index: u64) -> BodyCopy {
    let without_blob = |state: State| BodyCopy { state: state.into(), ..BodyCopy::default() };
    match group.bodies.is_referenced(index) {
        Some(true) => {}
        Some(false) => return without_blob(State::Consumed),
        None if group.log.last_log_id().is_some_and(|last| last.index >= index) => {
            return unapplied(group, index).unwrap_or_else(|| without_blob(State::Unspecified));
        }
        None => return without_blob(State::Missing),
    }
    if let Some(blob) = group.log.cached_blob(index) {
        return found(&blob);
    }
    match group.bodies.read(index) {
        Body::Found(blob) => found(&blob),
        Body::Consumed => without_blob(State::Consumed),
        // A first read may fail for a passing reason, which the repair task finds out.
        Body::Awaited if !group.bodies.faults().is_verified(index) => without_blob(State::Unspecified),
        Body::Awaited if group.bodies.faults().may_return(index, Instant::now()) => without_blob(State::Unspecified),
        Body::Awaited | Body::Lost => without_blob(State::Missing),
    }
}

/// Reads an entry that is not applied. Another one may be committed at its index, so the copy names it.
fn unapplied(group: &Group<ShardMachine>, index: u64) -> Option<BodyCopy> {
    let record = group.bodies.store.read_log(group.id, index..index + 1, usize::MAX).ok()?.pop()?;
    let log_id = Some(wire::log_id(&log_codec::record_log_id(&record).ok()?));
    let blob = Blob::from_bytes(record.blob).ok().filter(|blob| blob.slot_count() > 0)?;
    Some(BodyCopy { log_id, ..found(&blob) })
}

pub(super) fn found(blob: &Blob) -> BodyCopy {
    let digest = Bytes::copy_from_slice(&Sha256::digest(blob.as_bytes()));
    BodyCopy { state: State::Found.into(), blob: blob.as_bytes().clone(), digest, log_id: None }
}

//! Decodes the records that Raft needs.

use bytes::Bytes;
use replication::fuzzing;
use types::{Blob, MessageRecord, RecordMeta};

use crate::{input::Input, memory};

/// Decodes the input as one of Raft's own records, as they lie on a disk or come from a peer. The first byte chooses
/// which. What is accepted must be read as the same after it was written again.
pub fn raft_records(data: &[u8]) {
    let mut input = Input(data);
    let kind = input.byte();
    memory::bounded(data.len(), 0, || match kind {
        0 => entry(input),
        1 => settled(input, fuzzing::batch_head),
        2 => settled(input, fuzzing::vote),
        3 => settled(input, fuzzing::log_id),
        4 => settled(input, fuzzing::snapshot_meta),
        5 => {
            let more = (u64::from(input.byte()), u64::from(input.byte()), u64::MAX - u64::from(input.byte()));
            settled(input, |bytes| fuzzing::proposals(bytes, more));
        }
        _ => blob(input),
    });
}

/// Checks that what is read and written again is read and written in the same way.
fn settled(input: Input<'_>, read: impl Fn(Bytes) -> Option<Bytes>) {
    let Some(once) = read(Bytes::copy_from_slice(input.0)) else { return };
    assert_eq!(read(once.clone()), Some(once));
}

fn entry(mut input: Input<'_>) {
    let head = Bytes::copy_from_slice(input.piece());
    let Some((head, blob)) = fuzzing::entry(7, head, Bytes::copy_from_slice(input.0)) else { return };
    assert_eq!(fuzzing::entry(7, head.clone(), blob.clone()), Some((head, blob)));
}

/// Reads the records of a blob, each by its slot, and compares them with those of the blob twice in one.
fn blob(input: Input<'_>) {
    let Ok(blob) = Blob::from_bytes(Bytes::copy_from_slice(input.0)) else { return };
    let twice = Blob::concat(&[blob.clone(), blob.clone()]);
    assert_eq!(Blob::from_bytes(twice.as_bytes().clone()).as_ref(), Ok(&twice));
    for slot in 0..blob.slot_count() {
        let record = blob.record(slot).expect("there is such a slot");
        assert_eq!(twice.record(blob.slot_count() + slot).as_ref(), Ok(&record));
        MessageRecord::is_dead_letter(&record);
        if let Ok((message, meta)) = MessageRecord::decode_with_meta(record.clone()) {
            assert_eq!(MessageRecord::decode(record.clone()).as_ref(), Ok(&message));
            assert_eq!(MessageRecord::format_of(&record), Ok(meta.format));
            let names = 2 + message.exchange.len() + message.routing_key.len();
            let rest = message.properties.len() + message.body.len();
            assert_eq!(names + meta_len(&record[names..], &meta) + rest, record.len());
        }
    }
    blob.record(blob.slot_count()).expect_err("there are no more");
}

/// Returns how many bytes lie between a record's names and its properties. `rest` starts behind the names.
fn meta_len(rest: &[u8], meta: &RecordMeta<Bytes>) -> usize {
    let (has_stamp, has_format) = (rest[3] & 0x40 != 0, rest[3] & 0x20 != 0);
    let stamp_at = 4 + usize::from(has_format) + meta.filter.as_ref().map_or(0, |filter| 2 + filter.len());
    let stamp_head = match has_stamp.then(|| rest[stamp_at]) {
        None => 0,
        Some(u8::MAX) => 3,
        Some(_) => 1,
    };
    stamp_at + stamp_head + meta.stamp.len()
}

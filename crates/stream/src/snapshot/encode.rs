//! Writes a snapshot.

use bytes::Bytes;
use types::{ConsumerKey, QueueId};

use super::{
    TAG_CLAIMANT, TAG_CONSUMER, TAG_GROUP, TAG_HASHED_ENTRY, TAG_HASHED_GROUP, TAG_MEMBER, TAG_OFFSET,
    TAG_PUBLISHING_ID, TAG_RESERVED_HASH, TAG_RUN, TAG_STREAM,
};
use crate::{EntryKind, Key, Machine, Name, Stream, consumers::Consumers, entries::Entries, injected_bugs};

/// The size at which a segment is ended, so that the store writes one without a noticeable delay. Unit: bytes.
const SEGMENT_BYTES: usize = 256 * 1024;

/// The segments that are written, and the one that is being filled.
#[derive(Debug, Default)]
struct Writer {
    done: Vec<Bytes>,
    current: Vec<u8>,
}

pub(super) fn snapshot(machine: &Machine) -> Vec<Bytes> {
    let mut writer = Writer::default();
    for (id, stream) in machine.iter() {
        write_messages(&mut writer, id, stream);
        write_entries(&mut writer, &stream.entries);
        write_consumers(&mut writer, &stream.consumers);
    }
    writer.end_segment();
    writer.done
}

fn write_messages(writer: &mut Writer, id: QueueId, stream: &Stream) {
    let (retention, consumers) = (stream.retention, &stream.consumers);
    writer.item(TAG_STREAM).numbers(&[id.0]).option(retention.age_ms).option(retention.bytes);
    writer.numbers(&[retention.segment_bytes, stream.next_offset, stream.expired]);
    writer.numbers(&[consumers.last_epoch, u64::from(consumers.is_exclusive)]);
    let (mut offset, mut index, mut time) = (0, 0, 0);
    for run in stream.index.runs() {
        writer.item(TAG_RUN).numbers(&[run.offset - offset, run.index.wrapping_sub(index), run.time.0 - time]);
        writer.numbers(&[u64::from(run.first_slot), u64::from(run.count), run.bytes, u64::from(run.begins_segment)]);
        (offset, index, time) = (run.end(), run.index, run.time.0);
    }
}

fn write_entries(writer: &mut Writer, entries: &Entries) {
    let lost = usize::from(injected_bugs::lose_offset_in_checkpoint());
    for (name, value) in entries.table(EntryKind::Offset).values.iter().skip(lost) {
        writer.item(TAG_OFFSET).name(name).numbers(&[*value]);
    }
    for (name, value) in &entries.table(EntryKind::PublishingId).values {
        writer.item(TAG_PUBLISHING_ID).name(name).numbers(&[*value]);
    }
    for (hash, value) in &entries.hashed.values {
        writer.item(TAG_HASHED_ENTRY).numbers(&[hash.bits(), *value]);
    }
    for hash in &entries.hashed.reserved {
        writer.item(TAG_RESERVED_HASH).numbers(&[hash.bits()]);
    }
}

fn write_consumers(writer: &mut Writer, consumers: &Consumers) {
    for (consumer, _) in consumers.seats.iter().filter(|(_, seat)| seat.is_none()) {
        writer.item(TAG_CONSUMER).consumer(*consumer);
    }
    for (key, group) in &consumers.groups {
        match key {
            Key::Name(name) => writer.item(TAG_GROUP).name(name).numbers(&[u64::from(group.partition)]),
            Key::Hash(hash) => writer.item(TAG_HASHED_GROUP).numbers(&[hash.bits()]),
        };
        for member in group.members.values().copied() {
            let epoch = group.grant.filter(|grant| grant.holder == member).map_or(0, |grant| grant.epoch);
            match group.claims.of(member) {
                None => writer.item(TAG_MEMBER).consumer(member).numbers(&[epoch]),
                Some(claims) => writer.item(TAG_CLAIMANT).consumer(member).numbers(&[claims]),
            };
        }
    }
}

impl Writer {
    fn item(&mut self, tag: u8) -> &mut Self {
        if self.current.len() >= SEGMENT_BYTES {
            self.end_segment();
        }
        self.current.push(tag);
        self
    }

    fn numbers(&mut self, numbers: &[u64]) -> &mut Self {
        for mut number in numbers.iter().copied() {
            while number >= 0x80 {
                self.current.push(number.to_le_bytes()[0] | 0x80);
                number >>= 7;
            }
            self.current.push(number.to_le_bytes()[0]);
        }
        self
    }

    fn option(&mut self, number: Option<u64>) -> &mut Self {
        self.numbers(&[u64::from(number.is_some())]).numbers(number.as_slice())
    }

    fn name(&mut self, name: &Name) -> &mut Self {
        self.numbers(&[u64::try_from(name.as_bytes().len()).expect("names are short")]);
        self.current.extend_from_slice(name.as_bytes());
        self
    }

    fn consumer(&mut self, consumer: ConsumerKey) -> &mut Self {
        self.numbers(&[consumer.session.node.0, consumer.session.serial, u64::from(consumer.number)])
    }

    fn end_segment(&mut self) {
        if !self.current.is_empty() {
            self.done.push(Bytes::from(std::mem::take(&mut self.current)));
        }
    }
}

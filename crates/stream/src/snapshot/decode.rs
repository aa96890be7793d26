//! Reads a snapshot. Nothing in it is trusted: no bytes cause a panic, or take more memory than they account for.

use bytes::Bytes;
use types::{ConsumerKey, NodeId, QueueId, SessionId, Timestamp};

use super::{
    TAG_CLAIMANT, TAG_CONSUMER, TAG_GROUP, TAG_HASHED_ENTRY, TAG_HASHED_GROUP, TAG_MEMBER, TAG_OFFSET,
    TAG_PUBLISHING_ID, TAG_RESERVED_HASH, TAG_RUN, TAG_STREAM,
};
use crate::{EntryKind, Key, Machine, Membership, Name, NameHash, Retention, Run, Stream, group::Grant};

/// Counters beyond this are damage: counting on from them must not overflow.
const COUNTER_MAX: u64 = 1 << 60;

/// A value that was read, or what is wrong with it.
type Parsed<T> = Result<T, &'static str>;

/// The bytes of a segment that are still to be read.
struct Reader<'a>(&'a [u8]);

/// A stream whose items are being read.
struct PartialStream {
    id: QueueId,
    stream: Stream,
    is_exclusive: bool,
    /// The group that the next members belong to.
    group: Option<Key>,
}

pub(super) fn restore(segments: impl IntoIterator<Item = Bytes>, now: Timestamp) -> Parsed<Machine> {
    let mut machine = Machine::default();
    let mut partial: Option<PartialStream> = None;
    for segment in segments {
        let mut reader = Reader(&segment);
        while let Some(tag) = reader.byte() {
            if tag != TAG_STREAM {
                partial.as_mut().ok_or("an item without a stream")?.item(tag, &mut reader, now)?;
            } else if let Some(before) = partial.replace(PartialStream::read(&mut reader)?) {
                before.finish(&mut machine)?;
            }
        }
    }
    if let Some(last) = partial {
        last.finish(&mut machine)?;
    }
    Ok(machine)
}

impl PartialStream {
    fn read(reader: &mut Reader<'_>) -> Parsed<Self> {
        let id = QueueId(reader.number()?);
        let retention =
            Retention { age_ms: reader.option()?, bytes: reader.option()?, segment_bytes: reader.number()? };
        let mut stream = Stream::new(id, retention);
        stream.next_offset = reader.counter()?;
        stream.expired = reader.counter()?;
        stream.consumers.last_epoch = reader.counter()?;
        Ok(PartialStream { id, stream, is_exclusive: reader.flag()?, group: None })
    }

    fn item(&mut self, tag: u8, reader: &mut Reader<'_>, now: Timestamp) -> Parsed<()> {
        let stream = &mut self.stream;
        match tag {
            TAG_RUN => {
                let run = read_run(reader, stream, now)?;
                stream.index.push(run);
            }
            TAG_OFFSET => stream.entries_mut().set(EntryKind::Offset, &reader.name()?, reader.number()?),
            TAG_PUBLISHING_ID => stream.entries_mut().set(EntryKind::PublishingId, &reader.name()?, reader.number()?),
            TAG_HASHED_ENTRY => stream.entries_mut().set_by_hash(NameHash::new(reader.number()?), reader.number()?),
            TAG_RESERVED_HASH => stream.entries_mut().reserve(NameHash::new(reader.number()?)),
            TAG_GROUP => {
                let membership = Membership { name: reader.name()?, partition: reader.small()? };
                self.group = Some(stream.consumers.open_group(&membership));
            }
            TAG_HASHED_GROUP => self.group = Some(Key::Hash(NameHash::new(reader.number()?))),
            TAG_CONSUMER | TAG_MEMBER | TAG_CLAIMANT => self.consumer(tag, reader)?,
            _ => return Err("an item of an unknown kind"),
        }
        Ok(())
    }

    fn consumer(&mut self, tag: u8, reader: &mut Reader<'_>) -> Parsed<()> {
        let session = SessionId { node: NodeId(reader.number()?), serial: reader.number()? };
        let consumer = ConsumerKey { session, number: reader.small()? };
        if self.stream.consumers.add(consumer, false) != Ok(true) {
            return Err("a consumer is there twice, or has no number");
        }
        if tag == TAG_CONSUMER {
            return Ok(());
        }
        let group = self.stream.consumers.seat(consumer, self.group.as_ref().ok_or("a member without a group")?);
        let number = reader.number()?;
        if tag == TAG_CLAIMANT {
            group.claims.insert(consumer, number);
        } else if number > 0 && group.grant.replace(Grant { holder: consumer, epoch: number }).is_some() {
            return Err("two members of a group are active");
        }
        Ok(())
    }

    fn finish(mut self, machine: &mut Machine) -> Parsed<()> {
        if machine.streams.last_key() >= Some(self.id) {
            return Err("streams are out of order");
        }
        self.stream.consumers.is_exclusive = self.is_exclusive;
        machine.insert(self.id, self.stream);
        Ok(())
    }
}

/// Reads the run that follows those of the stream.
fn read_run(reader: &mut Reader<'_>, stream: &Stream, now: Timestamp) -> Parsed<Run> {
    let before = stream.index.runs().next_back();
    let (offset, index, time) = before.map_or((0, 0, 0), |run| (run.end(), run.index, run.time.0));
    let run = Run {
        offset: offset + reader.counter()?,
        index: index.wrapping_add(reader.number()?),
        time: Timestamp(time.saturating_add(reader.number()?)),
        first_slot: reader.small()?,
        count: reader.small()?,
        bytes: reader.counter()?,
        begins_segment: reader.flag()?,
    };
    if run.count == 0 || run.first_slot.checked_add(run.count - 1).is_none() || stream.index.bytes() > COUNTER_MAX {
        return Err("a run does not fit its blob");
    }
    if run.time > now || run.offset > stream.next_offset {
        return Err("a stream has messages from the future");
    }
    Ok(run)
}

impl Reader<'_> {
    fn byte(&mut self) -> Option<u8> {
        let (first, rest) = self.0.split_first()?;
        self.0 = rest;
        Some(*first)
    }

    fn number(&mut self) -> Parsed<u64> {
        let mut number = 0;
        for shift in (0..64_u32).step_by(7) {
            let byte = self.byte().ok_or("a number is cut short")?;
            let bits = u64::from(byte & 0x7f);
            if bits.leading_zeros() < shift {
                break;
            }
            number |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(number);
            }
        }
        Err("a number is too large")
    }

    fn small(&mut self) -> Parsed<u32> {
        u32::try_from(self.number()?).map_err(|_| "a number is too large")
    }

    fn counter(&mut self) -> Parsed<u64> {
        let number = self.number()?;
        if number <= COUNTER_MAX { Ok(number) } else { Err("a counter is too large") }
    }

    fn flag(&mut self) -> Parsed<bool> {
        match self.number()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err("a flag is neither 0 nor 1"),
        }
    }

    fn option(&mut self) -> Parsed<Option<u64>> {
        self.flag()?.then(|| self.number()).transpose()
    }

    fn name(&mut self) -> Parsed<Name> {
        let length = usize::try_from(self.number()?).map_err(|_| "a name is too long")?;
        let (name, rest) = self.0.split_at_checked(length).ok_or("a name is cut short")?;
        self.0 = rest;
        Name::new(name).map_err(|_| "a name is too long")
    }
}

//! Converts the commands of streams, and the names and keys in them.

use bytes::Bytes;
use stream::{Append, Command, EntryKind, Key, Membership, Messages, Name, NameHash, Retention};
use types::QueueId;

use crate::{
    DecodeError,
    generated::shard::{self as wire, stream_command::Command as W, stream_key::Key as WireKey},
};

pub(crate) fn to_wire(command: &Command) -> wire::StreamCommand {
    let converted = match command {
        Command::Create { retention, .. } => W::Create(retention_to_wire(*retention)),
        Command::Configure { retention, .. } => W::Configure(retention_to_wire(*retention)),
        Command::Append(append) => W::Append(append_to_wire(append)),
        Command::StoreOffset { name, offset, .. } => {
            W::StoreOffset(wire::StoreOffset { name: name_to_wire(name), offset: *offset })
        }
        Command::DeleteEntry { kind, key, .. } => {
            W::DeleteEntry(wire::DeleteEntry { kind: kind_to_wire(*kind), key: Some(key_to_wire(key)) })
        }
        Command::Subscribe { number, exclusive, group, .. } => {
            let to_wire =
                |group: &Membership| wire::Membership { name: name_to_wire(&group.name), partition: group.partition };
            let membership = group.as_ref().map(to_wire);
            W::Subscribe(wire::Subscribe { number: *number, exclusive: *exclusive, membership })
        }
        Command::Release { number, epoch, .. } => W::Release(wire::Release { number: *number, epoch: *epoch }),
    };
    let first_offset = if let Command::Create { first_offset, .. } = command { *first_offset } else { 0 };
    wire::StreamCommand { first_offset, stream: command.stream().0, command: Some(converted) }
}

pub(crate) fn from_wire(command: wire::StreamCommand) -> Result<Command, DecodeError> {
    let first_offset = command.first_offset;
    let (stream, missing) = (QueueId(command.stream), DecodeError::new("stream command"));
    Ok(match command.command.ok_or(missing)? {
        W::Create(c) => Command::Create { stream, first_offset, retention: retention_from_wire(c) },
        W::Configure(c) => Command::Configure { stream, retention: retention_from_wire(c) },
        W::Append(c) => Command::Append(append_from_wire(stream, c)?),
        W::StoreOffset(c) => Command::StoreOffset { stream, name: name_from_wire(&c.name)?, offset: c.offset },
        W::DeleteEntry(c) => {
            Command::DeleteEntry { stream, kind: kind_from_wire(c.kind)?, key: key_from_wire(c.key.ok_or(missing)?)? }
        }
        W::Subscribe(c) => {
            let group = match c.membership {
                Some(group) => Some(Membership { name: name_from_wire(&group.name)?, partition: group.partition }),
                None => None,
            };
            Command::Subscribe { stream, number: c.number, exclusive: c.exclusive, group }
        }
        W::Release(c) => Command::Release { stream, number: c.number, epoch: c.epoch },
    })
}

fn retention_to_wire(retention: Retention) -> wire::Retention {
    wire::Retention { age_ms: retention.age_ms, size_bytes: retention.bytes, segment_bytes: retention.segment_bytes }
}

fn retention_from_wire(retention: wire::Retention) -> Retention {
    Retention { age_ms: retention.age_ms, bytes: retention.size_bytes, segment_bytes: retention.segment_bytes }
}

fn append_to_wire(append: &Append) -> wire::Append {
    let Messages { first_slot, sizes, ids, batch_max } = &append.messages;
    let is_uniform = sizes.len() == ids.len() && sizes.windows(2).all(|pair| pair[0] == pair[1]);
    let before = std::iter::once(&0).chain(ids);
    wire::Append {
        publisher: name_to_wire(&append.publisher),
        first_slot: *first_slot,
        sizes: if is_uniform { sizes.iter().take(1).copied().collect() } else { sizes.clone() },
        id_steps: ids.iter().zip(before).map(|(id, before)| id.wrapping_sub(*before)).collect(),
        batch_max: *batch_max,
    }
}

fn append_from_wire(stream: QueueId, append: wire::Append) -> Result<Append, DecodeError> {
    let mut ids = append.id_steps;
    let mut last = 0_u64;
    for id in &mut ids {
        last = last.wrapping_add(*id);
        *id = last;
    }
    let sizes = match append.sizes[..] {
        [size] => vec![size; ids.len()],
        _ => append.sizes,
    };
    let messages = Messages { first_slot: append.first_slot, sizes, ids, batch_max: append.batch_max };
    Ok(Append { stream, publisher: name_from_wire(&append.publisher)?, messages })
}

pub(crate) fn name_to_wire(name: &Name) -> Bytes {
    Bytes::copy_from_slice(name.as_bytes())
}

pub(crate) fn name_from_wire(name: &[u8]) -> Result<Name, DecodeError> {
    Name::new(name).map_err(|_| DecodeError::new("name in a stream"))
}

pub(crate) fn key_to_wire(key: &Key) -> wire::StreamKey {
    let key = match key {
        Key::Name(name) => WireKey::Name(name_to_wire(name)),
        Key::Hash(hash) => WireKey::Hash(hash.bits()),
    };
    wire::StreamKey { key: Some(key) }
}

pub(crate) fn key_from_wire(key: wire::StreamKey) -> Result<Key, DecodeError> {
    match key.key {
        Some(WireKey::Name(name)) => name_from_wire(&name).map(Key::Name),
        Some(WireKey::Hash(bits)) => Ok(Key::Hash(NameHash::new(bits))),
        None => Err(DecodeError::new("key in a stream")),
    }
}

pub(crate) fn kind_to_wire(kind: EntryKind) -> i32 {
    match kind {
        EntryKind::Offset => wire::EntryKind::Offset,
        EntryKind::PublishingId => wire::EntryKind::PublishingId,
    }
    .into()
}

pub(crate) fn kind_from_wire(kind: i32) -> Result<EntryKind, DecodeError> {
    match wire::EntryKind::try_from(kind) {
        Ok(wire::EntryKind::Offset) => Ok(EntryKind::Offset),
        Ok(wire::EntryKind::PublishingId) => Ok(EntryKind::PublishingId),
        Err(_) => Err(DecodeError::new("kind of a stream's entry")),
    }
}

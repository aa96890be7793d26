//! Encodes and decodes the commands for keyed state.

use bytes::Bytes;
use queue::{Claim, Command, Handover, KeyedCommand, NewRetained, NewWill, Quota, SessionUser};
use types::{NodeId, QueueId, ShortStr};

use super::wire::{
    Keyed,
    keyed::{self as w, Command as W},
};

pub(super) fn to_wire(queue: QueueId, number: u32, command: &KeyedCommand) -> Keyed {
    let command = match command {
        KeyedCommand::Claim(Claim {
            id,
            is_clean,
            expiry_ms,
            will,
            quota,
            user,
            handover,
            awaited_nodes,
            wait_ms,
            has_waited,
        }) => W::Claim(w::Claim {
            id: id.bytes(),
            awaited_nodes: awaited_nodes.iter().map(|node| node.0).collect(),
            wait_ms: *wait_ms,
            has_waited: *has_waited,
            is_clean: *is_clean,
            expiry_ms: *expiry_ms,
            will: will.as_ref().map(|&NewWill { slot, size, delay_ms, ref retained }| w::Will {
                slot,
                size,
                delay_ms,
                retained: retained.as_ref().map(retained_to_wire),
            }),
            messages_max: quota.messages,
            bytes_max: quota.bytes,
            user: user.as_ref().map(|user| user.name.bytes()),
            will_key: user.as_ref().map(|user| user.will_key.bytes()).unwrap_or_default(),
            handover: match handover {
                Handover::Resume => 0,
                Handover::Discard => 1,
                Handover::Refuse => 2,
            },
        }),
        &KeyedCommand::Release { expiry_ms, keeps_will } => W::Release(w::Release { expiry_ms, keeps_will }),
        KeyedCommand::Update { notes, retained } => W::Update(w::Update {
            notes: notes.iter().map(|(name, value)| w::Note { name: name.bytes(), value: value.clone() }).collect(),
            retained: retained.iter().map(retained_to_wire).collect(),
        }),
        KeyedCommand::Scan { pattern, from } => W::Scan(w::Scan { pattern: pattern.bytes(), from: from.bytes() }),
        KeyedCommand::ScanMany { patterns, from } => {
            W::ScanMany(w::ScanMany { patterns: patterns.iter().map(ShortStr::bytes).collect(), from: from.bytes() })
        }
        KeyedCommand::DeleteRetained { pattern, from } => {
            W::DeleteRetained(w::Scan { pattern: pattern.bytes(), from: from.bytes() })
        }
        KeyedCommand::List { from, part, limit } => {
            W::List(w::List { from: from.bytes(), part: part.bytes(), limit: *limit })
        }
        KeyedCommand::Disconnect { id, discards } => {
            W::Disconnect(w::Disconnect { id: id.bytes(), discards: *discards })
        }
        KeyedCommand::Keep { id } => W::Keep(id.bytes()),
    };
    Keyed { queue: queue.0, number, command: Some(command) }
}

pub(super) fn from_wire(Keyed { queue, number, command }: Keyed) -> Option<Command> {
    let command = match command? {
        W::Claim(w::Claim {
            id,
            is_clean,
            expiry_ms,
            will,
            messages_max,
            bytes_max,
            user,
            will_key,
            handover,
            awaited_nodes,
            wait_ms,
            has_waited,
        }) => {
            let will = match will {
                Some(will) => Some(will_from_wire(will)?),
                None => None,
            };
            KeyedCommand::Claim(Claim {
                id: short(id)?,
                awaited_nodes: awaited_nodes.into_iter().map(NodeId).collect(),
                wait_ms,
                has_waited,
                is_clean,
                expiry_ms,
                will,
                quota: Quota { messages: messages_max, bytes: bytes_max },
                user: match user {
                    Some(name) => Some(SessionUser { name: short(name)?, will_key: short(will_key)? }),
                    None => None,
                },
                handover: match handover {
                    0 => Handover::Resume,
                    1 => Handover::Discard,
                    2 => Handover::Refuse,
                    _ => return None,
                },
            })
        }
        W::Release(w::Release { expiry_ms, keeps_will }) => KeyedCommand::Release { expiry_ms, keeps_will },
        W::Update(w::Update { notes, retained }) => KeyedCommand::Update {
            notes: notes.into_iter().map(|note| Some((short(note.name)?, note.value))).collect::<Option<_>>()?,
            retained: retained.into_iter().map(retained_from_wire).collect::<Option<_>>()?,
        },
        W::Scan(w::Scan { pattern, from }) => KeyedCommand::Scan { pattern: short(pattern)?, from: short(from)? },
        W::ScanMany(w::ScanMany { patterns, from }) => KeyedCommand::ScanMany {
            patterns: patterns.into_iter().map(short).collect::<Option<_>>()?,
            from: short(from)?,
        },
        W::DeleteRetained(w::Scan { pattern, from }) => {
            KeyedCommand::DeleteRetained { pattern: short(pattern)?, from: short(from)? }
        }
        W::List(w::List { from, part, limit }) => KeyedCommand::List { from: short(from)?, part: short(part)?, limit },
        W::Disconnect(w::Disconnect { id, discards }) => KeyedCommand::Disconnect { id: short(id)?, discards },
        W::Keep(id) => KeyedCommand::Keep { id: short(id)? },
    };
    Some(Command::Keyed { queue: QueueId(queue), number, command: Box::new(command) })
}

fn retained_to_wire(&NewRetained { ref key, slot, size, ttl_ms }: &NewRetained) -> w::Retained {
    w::Retained { key: key.bytes(), slot, size, ttl_ms }
}

fn retained_from_wire(w::Retained { key, slot, size, ttl_ms }: w::Retained) -> Option<NewRetained> {
    Some(NewRetained { key: short(key)?, slot, size, ttl_ms })
}

fn will_from_wire(w::Will { slot, size, delay_ms, retained }: w::Will) -> Option<NewWill> {
    let retained = match retained {
        Some(retained) => Some(retained_from_wire(retained)?),
        None => None,
    };
    Some(NewWill { slot, size, delay_ms, retained })
}

fn short(bytes: Bytes) -> Option<ShortStr> {
    ShortStr::from_bytes(bytes).ok()
}

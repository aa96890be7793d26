//! The state of a persistent session beside its queues and bindings, as notes under its client id.
//!
//! ```text
//! name              value
//! q, QoS (1)        1
//! u                 1
//! d                 written by the state queue: see `DISCARDED_NOTE`
//! s, filter         options (1) | subscription identifier or 0 (4)
//! x, filter         written by the state queue in place of `s`, when the session ends
//! i, packet id (2)  1 if routed, or 0 | source (8) | position (8)
//! o, packet id (2)  1 if released, or 0 | position (8) and queue (8), unless the message is in no queue
//! ```
//! A restore or a forced recovery drops the notes `i`, since the client may have released their packet ids since.

use broker_core::request::{ForwardId, INHERITED_NOTE};
use bytes::{Buf, BufMut, Bytes};
use mqtt_codec::{Options, Qos};
use types::{QueueId, ShortStr};

use crate::subscriptions::SubscribeParams;

/// A note, or with `None` its removal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Note {
    /// The session has the queue for this QoS, and is incomplete without it.
    Queue(Qos),
    /// The session has belonged to another user, whose subscriptions it may have.
    Inherited,
    /// A shared subscription, by its whole filter.
    Shared(Bytes, Option<SubscribeParams>),
    /// A shared subscription of an earlier session, whose lease has to be revoked.
    EndedShare(Bytes),
    /// A PUBLISH of the client at QoS 2 that it has not released.
    Received(u16, Option<Received>),
    /// A delivery at QoS 2 that is not complete.
    Sent(u16, Option<Sent>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Received {
    /// Some of its queues may have it, under this id.
    InDoubt(ForwardId),
    Routed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    /// Set if the client has answered with PUBREC.
    pub(crate) is_released: bool,
    /// The message's position in the session's queue; `None` for a retained message.
    pub(crate) position: Option<u64>,
    /// The queue in which the position counts. Notes of data format 3 lack it.
    pub(crate) queue: Option<QueueId>,
}

impl Note {
    pub(crate) fn encode(&self) -> (ShortStr, Bytes) {
        let name = match self {
            Note::Inherited => INHERITED_NOTE.as_bytes().to_vec(),
            Note::Queue(qos) => vec![b'q', qos.number()],
            Note::Shared(filter, _) => [b"s", &filter[..]].concat(),
            Note::EndedShare(filter) => [b"x", &filter[..]].concat(),
            Note::Received(id, _) => [&b"i"[..], &id.to_be_bytes()].concat(),
            Note::Sent(id, _) => [&b"o"[..], &id.to_be_bytes()].concat(),
        };
        let mut value = Vec::new();
        match self {
            Note::Inherited | Note::Queue(_) | Note::EndedShare(_) | Note::Received(_, Some(Received::Routed)) => {
                value.put_u8(1)
            }
            Note::Shared(_, Some(SubscribeParams { options, id })) => {
                value.put_u8(options.to_byte());
                value.put_u32(id.unwrap_or(0));
            }
            Note::Received(_, Some(Received::InDoubt(id))) => {
                value = [&[0][..], &id.source.to_be_bytes(), &id.position.to_be_bytes()].concat()
            }
            Note::Sent(_, Some(Sent { is_released, position, queue })) => {
                value.put_u8((*is_released).into());
                if let Some(position) = position {
                    value.put_u64(*position);
                    queue.iter().for_each(|queue| value.put_u64(queue.0));
                }
            }
            Note::Shared(_, None) | Note::Received(_, None) | Note::Sent(_, None) => {}
        }
        (ShortStr::from_bytes(name.into()).expect("the name of a shared queue is longer"), value.into())
    }

    /// Returns `None` for a note that this version does not know.
    pub(crate) fn decode((name, value): &(ShortStr, Bytes)) -> Option<Note> {
        let ((kind, mut name), (&first, mut value)) = (name.as_bytes().split_first()?, value.split_first()?);
        Some(match kind {
            b'u' => Note::Inherited,
            b'x' => Note::EndedShare(Bytes::copy_from_slice(name)),
            b'q' => Note::Queue(Qos::from_number(*name.first()?)?),
            b's' => Note::Shared(
                Bytes::copy_from_slice(name),
                Some(SubscribeParams {
                    options: Options::from_byte(first)?,
                    id: value.try_get_u32().ok().filter(|id| *id > 0),
                }),
            ),
            b'i' if first == 1 => Note::Received(name.try_get_u16().ok()?, Some(Received::Routed)),
            b'i' => {
                let id = ForwardId { source: value.try_get_u64().ok()?, position: value.try_get_u64().ok()? };
                Note::Received(name.try_get_u16().ok()?, Some(Received::InDoubt(id)))
            }
            b'o' => Note::Sent(
                name.try_get_u16().ok()?,
                Some(Sent {
                    is_released: first == 1,
                    position: value.try_get_u64().ok(),
                    queue: value.try_get_u64().ok().map(QueueId),
                }),
            ),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_notes_keep_their_bytes() {
        let params = SubscribeParams { options: Options { qos: Qos::AtLeastOnce, ..Options::default() }, id: Some(7) };
        let golden: [(Note, &[u8], &[u8]); 7] = [
            (Note::Queue(Qos::AtLeastOnce), b"q\x01", &[1]),
            (Note::Shared("$share/g/t".into(), Some(params)), b"s$share/g/t", &[1, 0, 0, 0, 7]),
            (Note::Received(258, Some(Received::Routed)), b"i\x01\x02", &[1]),
            (
                Note::Received(1, Some(Received::InDoubt(ForwardId { source: 2, position: 3 }))),
                b"i\0\x01",
                &[0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3],
            ),
            (
                Note::Sent(1, Some(Sent { is_released: true, position: Some(9), queue: None })),
                b"o\0\x01",
                &[1, 0, 0, 0, 0, 0, 0, 0, 9],
            ),
            (Note::Sent(1, Some(Sent { is_released: false, position: None, queue: None })), b"o\0\x01", &[0]),
            (
                Note::Sent(1, Some(Sent { is_released: true, position: Some(9), queue: Some(QueueId(4)) })),
                b"o\0\x01",
                &[1, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 4],
            ),
        ];
        for (note, name, value) in golden {
            let encoded = note.encode();
            assert_eq!((encoded.0.as_bytes(), &encoded.1[..]), (name, value));
            assert_eq!(Note::decode(&encoded), Some(note));
        }
    }
}

//! The deliveries that the client has not finished, by packet id.
//!
//! At QoS 2 in a persistent session, each step is committed before the next:
//!
//! ```text
//! find the position → note id and position → PUBLISH → PUBREC → note "released" → PUBREL, settle → PUBCOMP → remove the note
//! ```
//! The next connection recognizes a redelivered message by its position. It repeats the PUBLISH under the same id, or drops
//! the message if it was released.

use std::collections::BTreeMap;

use broker_core::request::{Call, Disposition, Settled};
use mqtt_codec::{Ack, AckKind, Error, Packet, Qos, Reason};
use types::{QueueId, SeqRange};

use crate::{
    MqttConnection,
    deliver::Outgoing,
    notes::{Note, Sent},
    progress::Pending,
    update::Action,
};

#[derive(Debug, Default)]
pub(crate) struct Inflight {
    /// The most deliveries that the client takes at once.
    pub(crate) window: u16,
    /// A delivery at QoS 2 that was settled, and whose note has to stay until that is committed.
    pub(crate) uncommitted_ack: Option<Settled>,
    by_id: BTreeMap<u16, InflightPublish>,
    /// The ids of earlier connections' deliveries whose messages may come again, by position.
    interrupted: BTreeMap<u64, u16>,
    in_window: u16,
}

#[derive(Clone, Copy, Debug)]
struct InflightPublish {
    /// `None` if the client has finished it, but its message may come again.
    awaits: Option<AckKind>,
    held: Option<Settled>,
    position: Option<u64>,
    queue: Option<QueueId>,
    /// Set if this connection has sent its PUBLISH.
    is_in_window: bool,
}

impl Inflight {
    pub(crate) fn unacknowledged(&self) -> u16 {
        self.in_window
    }

    pub(crate) fn has_interrupted(&self) -> bool {
        !self.interrupted.is_empty()
    }

    fn free_id(&self, preferred: u16) -> Result<u16, Error> {
        let is_free = |id: &u16| *id != 0 && !self.by_id.contains_key(id);
        // From a random start, since the ids in flight are mostly consecutive.
        let start = Some(preferred).filter(is_free).unwrap_or_else(rand::random);
        (start..=u16::MAX)
            .chain(0..start)
            .find(is_free)
            .ok_or_else(|| Error::new(Reason::QUOTA_EXCEEDED, "the client has left all packet ids unfinished"))
    }
}

impl MqttConnection {
    /// Sends a message, or adds it to those whose positions are needed. Gives it back if it has to wait.
    pub(crate) fn start_delivery(
        &mut self,
        next: Outgoing,
        unlocated: &mut Vec<Outgoing>,
    ) -> Result<Option<Outgoing>, Error> {
        let (qos, seq) = (next.publish.qos, |one: &Outgoing| one.held.map_or(0, |held| held.range.first));
        let needs_position = qos == Qos::ExactlyOnce
            && next.held.is_some()
            && (self.session.is_persistent() || self.inflight.has_interrupted());
        let is_full = usize::from(self.inflight.in_window) + unlocated.len() >= self.inflight.window.into();
        if (is_full && qos != Qos::AtMostOnce)
            || unlocated.last().is_some_and(|last| !needs_position || seq(last) + 1 != seq(&next))
        {
            return Ok(Some(next));
        }
        if needs_position {
            unlocated.push(next);
        } else if qos == Qos::AtMostOnce {
            self.settle(next.held, Disposition::Ack);
            self.after(None, Action::Deliver(next.publish));
        } else {
            self.send_as(self.inflight.free_id(next.publish.id)?, next, None);
        }
        Ok(None)
    }

    /// Asks for the positions of consecutive deliveries, if there are any.
    pub(crate) fn locate(&mut self, batch: Vec<Outgoing>) {
        if let Some((first, last)) = batch.first().and_then(|one| one.held).zip(batch.last().and_then(|one| one.held)) {
            let range = SeqRange { first: first.range.first, last: last.range.last };
            self.call(Call::Locate(Settled { range, ..first }), Pending::Locate(batch));
        }
    }

    pub(crate) fn on_located(&mut self, batch: Vec<Outgoing>, runs: &[SeqRange]) -> Result<(), Error> {
        let mut positions = runs.iter().flat_map(|run| run.first..=run.last);
        for mut next in batch {
            let position = positions
                .next()
                .ok_or_else(|| Error::new(Reason::UNSPECIFIED_ERROR, "the queue has taken its messages back"))?;
            // Messages come in the order of their positions, so the earlier ones have left the queue.
            while let Some(earlier) = self.inflight.interrupted.first_entry().filter(|entry| *entry.key() < position) {
                let id = earlier.remove();
                self.finish_without_message(id);
            }
            match self.inflight.interrupted.remove(&position) {
                None => self.send_as(self.inflight.free_id(next.publish.id)?, next, Some(position)),
                Some(id)
                    if self.inflight.by_id.get(&id).is_some_and(|flight| flight.awaits == Some(AckKind::PubRec)) =>
                {
                    next.publish.dup = true;
                    self.send_as(id, next, Some(position));
                }
                Some(id) => {
                    self.inflight.uncommitted_ack = next.held;
                    self.settle(next.held, Disposition::Ack);
                    self.finish_without_message(id);
                }
            }
        }
        Ok(())
    }

    /// Goes on with a delivery of an earlier connection.
    pub(crate) fn restore_inflight(&mut self, id: u16, Sent { is_released, position, queue }: Sent) {
        let awaits = if is_released || position.is_none() { AckKind::PubComp } else { AckKind::PubRec };
        self.inflight
            .by_id
            .insert(id, InflightPublish { awaits: Some(awaits), held: None, position, queue, is_in_window: false });
        self.inflight.interrupted.extend(position.map(|position| (position, id)));
        if awaits == AckKind::PubComp {
            self.release(id);
        }
    }

    /// Acts on PUBACK, PUBREC or PUBCOMP.
    pub(crate) fn on_ack(&mut self, &Ack { kind, id, reason, .. }: &Ack) {
        let is_received = kind == AckKind::PubRec && !reason.is_failure();
        match self.inflight.by_id.get_mut(&id) {
            Some(flight) if flight.awaits == Some(kind) && is_received => self.note_released(id),
            Some(flight) if flight.awaits == Some(kind) => {
                let (held, is_refused) = (flight.held.take(), reason.is_failure() && kind != AckKind::PubComp);
                flight.awaits = None;
                self.inflight.in_window -= u16::from(std::mem::take(&mut flight.is_in_window));
                if !flight.position.is_some_and(|position| self.inflight.interrupted.contains_key(&position)) {
                    self.inflight.by_id.remove(&id);
                    if kind != AckKind::PubAck {
                        self.note(&Note::Sent(id, None));
                    }
                }
                self.settle(held, if is_refused { Disposition::Discard } else { Disposition::Ack });
            }
            known if is_received => {
                let reason = if known.is_some() { Reason::SUCCESS } else { Reason::PACKET_IDENTIFIER_NOT_FOUND };
                self.after(None, Action::Ack(Ack::new(AckKind::PubRel, id, reason)));
            }
            _ => {}
        }
    }

    /// Settles a delivery that the client has received, and sends PUBREL.
    pub(crate) fn release(&mut self, id: u16) {
        let held = self.inflight.by_id.get_mut(&id).and_then(|flight| flight.held.take());
        if held.is_some() && self.session.is_persistent() {
            self.inflight.uncommitted_ack = held;
        }
        self.settle(held, Disposition::Ack);
        self.wire.send(&Packet::Ack(Ack::new(AckKind::PubRel, id, Reason::SUCCESS)));
    }

    fn send_as(&mut self, id: u16, Outgoing { mut publish, held }: Outgoing, position: Option<u64>) {
        let queue = held.map(|held| held.queue);
        let is_exact = publish.qos == Qos::ExactlyOnce;
        let awaits = Some(if is_exact { AckKind::PubRec } else { AckKind::PubAck });
        self.inflight.by_id.insert(id, InflightPublish { awaits, held, position, queue, is_in_window: true });
        self.inflight.in_window += 1;
        publish.id = id;
        self.after(
            is_exact.then_some(Note::Sent(id, Some(Sent { is_released: false, position, queue }))),
            Action::Deliver(publish),
        );
    }

    fn note_released(&mut self, id: u16) {
        let Some(flight) = self.inflight.by_id.get_mut(&id) else { return };
        flight.awaits = Some(AckKind::PubComp);
        let sent = Sent { is_released: true, position: flight.position, queue: flight.queue };
        self.after(Some(Note::Sent(id, Some(sent))), Action::Release(id));
    }

    /// Frees the id of an interrupted delivery whose message does not come again, in the client too.
    fn finish_without_message(&mut self, id: u16) {
        match self.inflight.by_id.get(&id).and_then(|flight| flight.awaits) {
            Some(AckKind::PubRec) => self.note_released(id),
            Some(_) => {}
            None => {
                self.inflight.by_id.remove(&id);
                self.note(&Note::Sent(id, None));
            }
        }
    }
}

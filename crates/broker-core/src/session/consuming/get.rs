//! Get and purge: one question to the queue's group, one answer to the client.
//!
//! What a session fetches from a queue is numbered without gap, and held until it is settled. When a leader dies
//! before it has answered, the next one sends what is held again: then the fetched message is known from that, or, if
//! another was fetched meanwhile, from the gap, and goes back to the queue.

use std::collections::BTreeMap;

use auth::{Access, Kind};
use bytes::Bytes;
use message::Stored;
use origin::Stamped;
use queue::Got;
use replication::{DeliveredRecord, Pace, SessionDelivery};
use types::{ConsumerKey, MessageRef, QueueId, SeqRange, ShortStr};

use super::{
    super::{
        Delivery, Protocol,
        declaring::{LastQueue, Place, Step},
        endpoint::Endpoint,
        request::{Disposition, Get, Purge},
        shared::{Context, Shared},
    },
    Consuming,
    supply::{give_back_unsent, withhold},
    view::SenderView,
};
use crate::{
    failure::{self, Failure},
    statistics::Count,
};

/// What a channel knows of the messages that it has fetched.
#[derive(Debug, Default)]
pub(crate) struct Gets {
    /// The last number of each queue.
    last: BTreeMap<QueueId, u64>,
    /// A message that came again before the answer that it belongs to.
    early: Option<(QueueId, Got, Bytes)>,
}

/// Returns the step that fetches one message.
pub(crate) fn get(
    cx: &mut Context<'_, impl Protocol>,
    endpoint: &mut Endpoint,
    last_queue: &LastQueue,
    get: &Get,
) -> Result<Step, Failure> {
    let (name, place) = readable(cx, last_queue, &get.queue, "basic.get")?;
    if name == metadata::STATE_QUEUE {
        return Err(Failure::exclusive_use(&name, &cx.shared.client.vhost));
    }
    endpoint.holds_in(place.group);
    Ok(Step::Get { place, name, no_ack: get.no_ack })
}

/// Returns the step that empties a queue.
pub(crate) fn purge(
    cx: &mut Context<'_, impl Protocol>,
    last_queue: &LastQueue,
    purge: &Purge,
) -> Result<Step, Failure> {
    let (name, place) = readable(cx, last_queue, &purge.queue, "queue.purge")?;
    Ok(Step::Purge { place, name, no_wait: purge.no_wait, is_again: false })
}

impl Consuming {
    /// Returns whether a queue must have this consumer. That of `basic.get` exists from its first message on.
    pub(crate) fn has_consumer(&self, queue: QueueId, number: u32) -> bool {
        if number == ConsumerKey::GET {
            self.gets.last.contains_key(&queue)
        } else {
            self.consumers.get(number).is_some()
        }
    }

    /// Gives up a fetched message whose body its queue could not read. The get is to be repeated.
    ///
    /// # Errors
    /// Before data format 4, in which the next get would find the same message.
    pub(crate) fn got_lost(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        place: Place,
        seq: u64,
    ) -> Result<(), Failure> {
        self.note_got(cx, endpoint, place, seq);
        if !cx.shared.client.services.metadata().read().has_format_4() {
            give_back(cx, endpoint, place, SeqRange::one(seq));
            return Err(Failure::unreadable());
        }
        withhold(cx.shared, endpoint, place, ConsumerKey::GET, seq);
        Ok(())
    }

    /// Gives back what a get that is not answered yet may have fetched, when its channel ends.
    pub(crate) fn abandon_get(&self, shared: &mut Shared, endpoint: &mut Endpoint, step: Option<&Step>) {
        if let Some(Step::Get { place, .. }) = step {
            let last_seq = self.gets.last.get(&place.queue).map_or(0, |last| *last);
            give_back_unsent(shared, endpoint, *place, ConsumerKey::GET, last_seq);
        }
    }

    /// Notes the number of a fetched message, and gives back those before it whose answers were lost.
    fn note_got(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, place: Place, seq: u64) {
        self.gets.early = None;
        let last = self.gets.last.insert(place.queue, seq).unwrap_or(0);
        if seq > last + 1 {
            give_back(cx, endpoint, place, SeqRange { first: last + 1, last: seq - 1 });
        }
    }

    /// Sends the client a message that was fetched.
    pub(crate) fn got<P: Protocol>(
        &mut self,
        cx: &mut Context<'_, P>,
        endpoint: &mut Endpoint,
        place: Place,
        no_ack: bool,
        (got, record): (&Got, Bytes),
    ) -> Result<(), Failure> {
        self.note_got(cx, endpoint, place, got.seq);
        let mut view = SenderView::default();
        view.refresh(cx.shared, place.queue);
        let format = view.input_format(P::FORMAT);
        let stamped = Stored::decode(record).and_then(|stored| stored.into_format(format, &view.queue));
        let mut fetched = [stamped.map_err(|_| Failure::unreadable())?];
        view.show(cx.shared, &mut fetched, P::FORMAT)?;
        let [Stamped { message, stamp }] = fetched;

        let delivery = Delivery {
            consumer: ConsumerKey::GET,
            queue: place.queue,
            seq: got.seq,
            no_ack,
            redelivered: got.redelivered,
            delivery_count: got.delivery_count,
            format: P::FORMAT,
            message,
        };
        if endpoint.is_open {
            let what = if no_ack { Count::GetNoAck } else { Count::Get };
            cx.shared.client.tally.delivered += 1;
            let counts = cx.shared.client.tally.with_queue(endpoint.number, place.queue);
            counts.add(what, 1);
            counts.add(Count::Redeliver, u64::from(got.redelivered));
            if cx.shared.client.services.traced_vhosts().are_any() {
                cx.shared.tap_out(endpoint.number, place.queue, got.redelivered, P::FORMAT, &delivery.message);
            }
            cx.protocol.fetched(endpoint.number, delivery, stamp, got.remaining);
            if no_ack {
                let range = SeqRange::one(got.seq);
                endpoint.chunk(cx.shared, place.group).settle(Disposition::Ack, place.queue, ConsumerKey::GET, range);
            }
        }
        Ok(())
    }

    /// Takes what a get holds, which a new leader sends again. `step` is what the channel waits for.
    pub(crate) fn got_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        step: Option<&Step>,
        delivery: SessionDelivery,
    ) {
        let Some(group) = self.group_of(cx.shared, ConsumerKey::GET, delivery.queue) else { return };
        let place = Place { queue: delivery.queue, group };
        let count = u64::try_from(delivery.messages.len()).unwrap_or(u64::MAX);
        if delivery.has_more {
            let seen = self.gets.last.get(&place.queue).map_or(0, |last| *last);
            let next = seen.max(delivery.first_seq.saturating_add(count).saturating_sub(1)) + 1;
            cx.shared.client.services.groups().pace(
                group,
                endpoint.key(ConsumerKey::GET),
                place.queue,
                Pace::From(next),
            );
        }
        for (seq, message) in (delivery.first_seq..).zip(delivery.messages) {
            if self.gets.last.get(&place.queue).is_some_and(|last| seq <= *last) {
                cx.shared.client.tally.repeated += 1;
                continue;
            }
            if is_getting_from(step, place.queue) && !message.is_lost {
                let DeliveredRecord { record, redelivered, delivery_count, .. } = message;
                let at = MessageRef::default();
                let got = Got { seq, message: at, redelivered, delivery_count, remaining: 0 };
                self.gets.early = Some((place.queue, got, record));
            } else {
                self.gets.last.insert(place.queue, seq);
                give_back(cx, endpoint, place, SeqRange::one(seq));
            }
        }
    }

    /// Answers a get, whose answer is lost, with the message that came again. Returns whether one has.
    pub(crate) fn answer_get_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        place: Place,
        no_ack: bool,
    ) -> bool {
        match self.gets.early.take() {
            Some((queue, got, record)) if queue == place.queue => {
                self.got(cx, endpoint, place, no_ack, (&got, record)).is_ok()
            }
            Some(_) | None => false,
        }
    }
}

fn is_getting_from(step: Option<&Step>, queue: QueueId) -> bool {
    matches!(step, Some(Step::Get { place, .. }) if place.queue == queue)
}

fn give_back(cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, place: Place, range: SeqRange) {
    let disposition = Disposition::Requeue { failed: false };
    endpoint.chunk(cx.shared, place.group).settle(disposition, place.queue, ConsumerKey::GET, range);
}

/// A queue that the client may take messages from by that method.
pub(super) fn readable(
    cx: &mut Context<'_, impl Protocol>,
    last_queue: &LastQueue,
    name: &ShortStr,
    method: &str,
) -> Result<(ShortStr, Place), Failure> {
    let name = last_queue.unless_named(name)?;
    cx.shared.client.check(Access::Read, Kind::Queue, &name)?;
    let machine = cx.shared.client.services.metadata().read();
    let queue = machine
        .queue_for(&cx.shared.client.vhost, &name, cx.shared.client.id)
        .map_err(|why| Failure::from_metadata(&why))?;
    if queue.is_stream() {
        let named = failure::queue(&name, &cx.shared.client.vhost);
        return Err(Failure::not_implemented(format!("{method} not supported by stream queues {named}")));
    }
    let place = Place { queue: queue.id, group: queue.address() };
    drop(machine);
    Ok((name, place))
}

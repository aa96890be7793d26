//! Get and purge: one question to the queue's group, one answer to the client.
//!
//! What a session fetches from a queue is numbered without gap, and held until it is settled. When a leader dies
//! before it has answered, the next one sends what is held again: then the fetched message is known from that. If it has
//! not come in time, it goes back to the queue, and the get is repeated.

use std::collections::BTreeMap;

use bytes::Bytes;
use message::Stored;
use origin::Stamped;
use queue::Got;
use replication::{DeliveredRecord, Pace, PeekedRecords, SessionDelivery};
use types::{ConsumerKey, MessageRef, QueueId, SeqRange, ShortStr};

use super::{
    super::{
        Delivery, Protocol,
        declaring::{Getting, LastQueue, Place, Step},
        endpoint::Endpoint,
        request::{Disposition, Get, Purge},
        shared::{Context, Shared},
    },
    Consuming,
    supply::{give_back_unsent, withhold},
    view::SenderView,
};
use crate::{
    QueueUse,
    failure::{self, Failure},
    statistics::Count,
};

/// A channel looks for deleted queues among those that it has fetched from only when they are more than this.
const REMEMBERED_MIN: usize = 64;

/// What a channel knows of the messages that it has fetched.
#[derive(Debug, Default)]
pub(crate) struct Gets {
    /// The last number of each queue.
    last: BTreeMap<QueueId, u64>,
    /// The size of `last` when its deleted queues were last removed.
    kept: usize,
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
    let (name, place) = readable(cx, last_queue, &get.queue, QueueUse::Take, "basic.get")?;
    cx.shared.client.note_consumer();
    endpoint.holds_in(place.group);
    Ok(Step::Get(Getting { place, name, no_ack: get.no_ack, is_again: false, label_waits: 0 }))
}

/// Returns the step that empties a queue.
pub(crate) fn purge(
    cx: &mut Context<'_, impl Protocol>,
    last_queue: &LastQueue,
    purge: &Purge,
) -> Result<Step, Failure> {
    let (name, place) = readable(cx, last_queue, &purge.queue, QueueUse::Purge, "queue.purge")?;
    place.require_majority(cx, &name, "purged")?;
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

    /// Returns the step that asks for the record of a fetched message that came without it.
    pub(crate) fn got_without_record(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        getting: &Getting,
        got: Got,
    ) -> Step {
        self.note_got(cx, endpoint, getting.place, got.seq);
        Step::Reread(getting.clone(), got)
    }

    /// Takes the answer to that step. Returns a new get if the message is lost, or its queue has taken it back.
    ///
    /// # Errors
    /// When the record is malformed.
    pub(crate) fn reread(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        getting: &Getting,
        got: &Got,
        mut held: PeekedRecords,
    ) -> Result<Option<Step>, Failure> {
        let Getting { place, no_ack, .. } = *getting;
        match held.records.pop() {
            Some(record) if !record.is_empty() => {
                self.got(cx, endpoint, place, no_ack, (got, record))?;
                return Ok(None);
            }
            Some(_) => withhold(cx.shared, endpoint, place, ConsumerKey::GET, got.seq),
            None => {}
        }
        Ok(Some(Step::Get(getting.clone())))
    }

    /// Gives back what a get that is not answered yet may have fetched.
    pub(crate) fn abandon_get(&self, shared: &mut Shared, endpoint: &mut Endpoint, step: Option<&Step>) {
        let (place, last_sent) = match step {
            Some(Step::Get(Getting { place, .. })) => (place, self.gets.last.get(&place.queue).map_or(0, |last| *last)),
            Some(Step::Reread(Getting { place, .. }, got)) => (place, got.seq - 1),
            Some(_) | None => return,
        };
        give_back_unsent(shared, endpoint, *place, ConsumerKey::GET, last_sent);
    }

    /// Notes the number of a fetched message, and gives back those before it whose answers were lost.
    fn note_got(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, place: Place, seq: u64) {
        self.gets.early = None;
        let last = self.gets.last.insert(place.queue, seq).unwrap_or(0);
        if last == 0 && self.gets.last.len() > 2 * self.gets.kept + REMEMBERED_MIN {
            let machine = cx.shared.client.services.metadata().read();
            self.gets.last.retain(|queue, _| machine.queue_by_id(*queue).is_some());
            self.gets.kept = self.gets.last.len();
        }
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
            delivery_count: super::count::shown(cx.shared, place.queue, P::FORMAT, got.delivery_count),
            format: P::FORMAT,
            message,
            more_keys: Box::default(),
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
            match step {
                Some(Step::Get(getting)) if getting.place.queue == place.queue => {
                    let DeliveredRecord { record, redelivered, delivery_count, is_lost, .. } = message;
                    let got = Got {
                        seq,
                        message: MessageRef::default(),
                        redelivered,
                        delivery_count,
                        remaining: 0,
                        ttl_ms: None,
                    };
                    // After a lost answer it may be the message that was given back.
                    self.gets.early = (!is_lost && !getting.is_again).then_some((place.queue, got, record));
                }
                Some(_) | None => {
                    self.gets.last.insert(place.queue, seq);
                    give_back(cx, endpoint, place, SeqRange::one(seq));
                }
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

fn give_back(cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, place: Place, range: SeqRange) {
    let disposition = Disposition::Requeue { failed: false };
    endpoint.chunk(cx.shared, place.group).settle(disposition, place.queue, ConsumerKey::GET, range);
}

/// A queue that the client may take messages from by that method.
pub(super) fn readable(
    cx: &mut Context<'_, impl Protocol>,
    last_queue: &LastQueue,
    name: &ShortStr,
    purpose: QueueUse,
    method: &str,
) -> Result<(ShortStr, Place), Failure> {
    let name = last_queue.unless_named(name)?;
    let user = cx.shared.client.check_use(&name, purpose)?;
    let machine = cx.shared.client.services.metadata().read();
    let queue = purpose.find(&machine, &cx.shared.client.vhost, &name, user)?;
    if queue.is_stream() {
        let named = failure::queue(&name, &cx.shared.client.vhost);
        return Err(Failure::not_implemented(format!("{method} not supported by stream queues {named}")));
    }
    let place = Place { queue: queue.id, group: queue.address() };
    drop(machine);
    Ok((name, place))
}

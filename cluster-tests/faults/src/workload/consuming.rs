//! A consumer's connection in either protocol. Over AMQP 1.0, credit takes the place of the prefetch, a message without
//! `first-acquirer` is redelivered, and an acknowledgement is committed when the broker settles it.

use std::{collections::BTreeSet, time::Instant};

use amqp_codec::{BasicProperties, Method, methods::basic};
use amqp10_client::{
    Error, Event, LinkId, Payload, Settling,
    codec::{Modified, Outcome, Rejected, Role},
};
use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use super::{Seat, consumer::id_of};
use crate::{
    amqp::{self, ANSWER_TIME_MAX, Incoming},
    amqp10,
    history::{Id, Op},
    plan::ConsumerPlan,
};

/// A connection that consumes from one queue.
pub(super) enum Consuming {
    Amqp091(Box<amqp::Client>),
    Amqp10(Box<Receiver>),
}

/// A connection of AMQP 1.0 with its link.
pub(super) struct Receiver {
    client: amqp10::Client,
    link: LinkId,
    plan: ConsumerPlan,
    /// The deliveries that have an outcome, and that the broker has yet to settle.
    unsettled: BTreeSet<u64>,
}

/// Something that the broker says to a consumer.
pub(super) enum Notice {
    Delivery(Delivery),
    Cancelled,
}

/// The facts of a delivery that a history has.
#[derive(Clone, Copy)]
pub(super) struct Delivery {
    pub(super) id: Id,
    pub(super) tag: u64,
    pub(super) redelivered: bool,
    /// The number of failed deliveries before it.
    pub(super) count: u64,
    /// Set if that includes an interruption by the broker.
    pub(super) counts_interruption: bool,
}

impl Consuming {
    /// Connects as [`Seat::connect`] does.
    pub(super) fn connect(seat: &mut Seat, queue: &str, plan: &ConsumerPlan) -> Result<Option<Self>> {
        if !seat.is_amqp10() {
            return Ok(seat.connect()?.map(Box::new).map(Consuming::Amqp091));
        }
        seat.connect_with(|address, name| {
            let mut client = amqp10::Client::open(address, name)?;
            let settling = if plan.is_fenced { Settling::Second } else { Settling::First };
            let link = client.attach(Role::Receiver, &format!("/queues/{queue}"), settling)?;
            Ok(Consuming::Amqp10(Box::new(Receiver { client, link, plan: *plan, unsettled: BTreeSet::new() })))
        })
    }

    /// Asks for messages.
    pub(super) fn begin(&mut self, queue: &str, plan: &ConsumerPlan) -> Result<()> {
        let client = match self {
            Consuming::Amqp091(client) => client,
            Consuming::Amqp10(receiver) => {
                receiver.renew_credit();
                return Ok(());
            }
        };
        if plan.is_fenced {
            client.tx_select()?;
        }
        let mut arguments = FieldTable::default();
        if plan.priority != 0 {
            arguments.push(ShortStr::from_static("x-priority"), FieldValue::I32(plan.priority));
        }
        client.consume(queue, plan.prefetch, arguments)
    }

    /// Returns the next notice; `None` at the deadline, or after something of no concern.
    pub(super) fn next(&mut self, until: Instant) -> Result<Option<Notice>> {
        let incoming = match self {
            Consuming::Amqp091(client) => client.next(until)?,
            Consuming::Amqp10(receiver) => return Ok(receiver.next(until)?.map(Notice::Delivery)),
        };
        match incoming {
            Some(Incoming::Content { method: Method::BasicDeliver(deliver), properties, body }) => {
                let basic::Deliver { delivery_tag: tag, redelivered, .. } = deliver;
                let count = if redelivered { delivery_count(properties)? } else { 0 };
                Ok(Some(Notice::Delivery(Delivery {
                    id: id_of(&body),
                    tag,
                    redelivered,
                    count,
                    counts_interruption: false,
                })))
            }
            Some(Incoming::Method(Method::ConnectionBlocked(_) | Method::ConnectionUnblocked(_))) | None => Ok(None),
            Some(Incoming::Method(Method::BasicCancel(_))) => Ok(Some(Notice::Cancelled)),
            Some(other) => bail!("a consumer gets {other:?}"),
        }
    }

    /// Requeues, rejects or acknowledges a delivery.
    pub(super) fn settle(&mut self, tag: u64, op: Op) {
        match (self, op) {
            (Consuming::Amqp10(receiver), _) => receiver.settle(tag, op),
            (Consuming::Amqp091(client), Op::Requeue | Op::Reject) => {
                client.push(&basic::Reject { delivery_tag: tag, requeue: op == Op::Requeue });
            }
            (Consuming::Amqp091(client), _) => client.push(&basic::Ack { delivery_tag: tag, multiple: false }),
        }
    }

    /// Returns when all that was settled is committed.
    pub(super) fn fence(&mut self) -> Result<()> {
        match self {
            Consuming::Amqp091(client) => client.fence(),
            Consuming::Amqp10(receiver) => receiver.fence(),
        }
    }

    /// Closes the connection in good order.
    pub(super) fn close(self) -> Result<()> {
        match self {
            Consuming::Amqp091(client) => client.close(),
            Consuming::Amqp10(receiver) => receiver.client.close(),
        }
    }
}

impl Receiver {
    fn renew_credit(&mut self) {
        let (session, prefetch) = (self.client.session(), self.plan.prefetch.into());
        if session.credit(self.link) <= prefetch / 2 {
            session.set_credit(self.link, prefetch, false);
        }
    }

    fn next(&mut self, until: Instant) -> Result<Option<Delivery>> {
        let delivery = match self.client.next(until)? {
            Some(Event::Delivery(delivery)) => delivery,
            Some(event) => return self.note_settled(event).map(|()| None),
            None => return Ok(None),
        };
        ensure!(delivery.had_credit, Error::Violation("a delivery exceeds the credit".to_owned()));
        let Payload { is_redelivered: redelivered, delivery_count, body, .. } = Payload::parse(&delivery.payload)?;
        Ok(Some(Delivery {
            id: id_of(body),
            tag: delivery.number,
            redelivered,
            count: delivery_count.into(),
            counts_interruption: true,
        }))
    }

    fn settle(&mut self, tag: u64, op: Op) {
        let outcome = match op {
            Op::Requeue if tag.is_multiple_of(2) => Outcome::RELEASED,
            Op::Requeue => Modified { delivery_failed: true, ..Modified::default() }.into(),
            Op::Reject => Rejected::default().into(),
            _ => Outcome::ACCEPTED,
        };
        self.client.session().settle(self.link, tag, outcome);
        self.unsettled.extend(self.plan.is_fenced.then_some(tag));
        self.renew_credit();
    }

    fn fence(&mut self) -> Result<()> {
        while !self.unsettled.is_empty() {
            let event = self.client.answer(ANSWER_TIME_MAX, |event| matches!(event, Event::Settled(_)))?;
            self.note_settled(event)?;
        }
        Ok(())
    }

    fn note_settled(&mut self, event: Event) -> Result<()> {
        if let Event::Settled(mut tags) = event {
            let were_due = tags.all(|tag| self.unsettled.remove(&tag));
            ensure!(were_due, Error::Violation("a delivery is settled twice, or without an outcome".to_owned()));
        }
        Ok(())
    }
}

fn delivery_count(properties: Bytes) -> Result<u64> {
    let properties = BasicProperties::decode(properties)?;
    let count = properties.headers.as_ref().and_then(|headers| headers.get("x-delivery-count")?.as_i64());
    Ok(count.and_then(|count| u64::try_from(count).ok()).unwrap_or(0))
}

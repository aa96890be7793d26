//! A worker's session over AMQP 1.0, with a link for each queue and one to the coordinator.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use amqp10_client::{
    Error, Event, Header, LinkId, Payload, Settling,
    codec::{self, Control, Declare, Discharge, Role},
};
use bytes::Bytes;
use test_streams::bank::{Delivery, Message, Outcome, Queue, Session};

use crate::{
    agents::Agent,
    amqp10::Connection,
    client::{ANSWER_TIMEOUT, Gone},
};

pub(super) struct Amqp10Session<'a> {
    agent: &'a mut Agent,
    connection: &'a mut Connection,
    coordinator: LinkId,
    senders: BTreeMap<&'static str, LinkId>,
    /// The deliveries that the worker has not taken yet.
    deliveries: VecDeque<amqp10_client::Delivery>,
    /// The id of the last declared transaction.
    txn_id: Bytes,
}

impl<'a> Amqp10Session<'a> {
    pub(super) async fn open(agent: &'a mut Agent, connection: &'a mut Connection) -> Result<Self, Gone> {
        let coordinator = connection.session().attach_coordinator()?;
        let (senders, deliveries, txn_id) = Default::default();
        Ok(Amqp10Session { agent, connection, coordinator, senders, deliveries, txn_id })
    }

    /// Returns the next event, and keeps it if it is a delivery.
    async fn hear(&mut self, timeout: Duration) -> Result<Option<Event>, Gone> {
        let event = self.connection.hear(timeout).await?;
        if let Some(Event::Delivery(delivery)) = &event {
            self.deliveries.push_back(delivery.clone());
        }
        Ok(event)
    }

    async fn attach(&mut self, role: Role, queue: Queue) -> Result<LinkId, Gone> {
        let link = self.connection.session().attach(role, &format!("/queues/{}", queue.name), Settling::First)?;
        while self.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)? != Event::Attached(link) {}
        Ok(link)
    }

    async fn sender(&mut self, queue: Queue) -> Result<LinkId, Gone> {
        if let Some(link) = self.senders.get(queue.name) {
            return Ok(*link);
        }
        let link = self.attach(Role::Sender, queue).await?;
        self.senders.insert(queue.name, link);
        Ok(link)
    }

    async fn wait_for_credit(&mut self, link: LinkId) -> Result<(), Gone> {
        while !self.connection.session().can_send(link) {
            self.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)?;
        }
        Ok(())
    }

    /// Sends a request to the coordinator. Returns the answer, or `None` if the server is silent for `timeout`.
    async fn control(&mut self, control: Control, timeout: Duration) -> Result<Option<codec::Outcome>, Gone> {
        self.wait_for_credit(self.coordinator).await?;
        self.agent.event(format_args!("sends {control:?}"));
        let number = self.connection.session().send(self.coordinator, &control.to_message());
        while let Some(event) = self.hear(timeout).await? {
            if let Event::Outcome(numbers, outcome) = event
                && numbers.contains(&number)
            {
                self.agent.event(format_args!("hears {outcome:?}"));
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }
}

impl Session for Amqp10Session<'_> {
    type Error = Gone;
    type Tag = (LinkId, u64);
    const TIMEOUT: Duration = ANSWER_TIMEOUT;
    const HOLDS_AFTER_ROLLBACK: bool = false;

    async fn consume(&mut self, queue: Queue, prefetch: u16) -> Result<(), Gone> {
        let link = self.attach(Role::Receiver, queue).await?;
        self.connection.session().set_credit(link, prefetch.into(), false);
        self.hear(Duration::ZERO).await.map(drop)
    }

    async fn pause(&mut self) {
        super::pause(self.agent).await;
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Delivery<Self::Tag>>, Gone> {
        while self.deliveries.is_empty() && self.hear(timeout).await?.is_some() {}
        let Some(delivery) = self.deliveries.pop_front() else { return Ok(None) };
        let session = self.connection.session();
        session.set_credit(delivery.link, session.credit(delivery.link) + 1, false);
        let body = Bytes::copy_from_slice(Payload::parse(&delivery.payload)?.body);
        self.agent.event(format_args!("gets {} over AMQP 1.0", body.escape_ascii()));
        Ok(Some(Delivery { tag: (delivery.link, delivery.number), body }))
    }

    async fn begin(&mut self, acks: &[Self::Tag], outputs: &[Message]) -> Result<(), Gone> {
        self.txn_id = match self.control(Control::Declare(Declare::default()), ANSWER_TIMEOUT).await? {
            Some(codec::Outcome::Declared(declared)) => declared.txn_id,
            Some(other) => return Err(unexpected(&other)),
            None => return Err(Gone::Silence),
        };
        for &(link, number) in acks {
            let session = self.connection.session();
            session.settle_in_transaction(self.txn_id.clone(), link, number, codec::Outcome::ACCEPTED);
        }
        for output in outputs {
            let link = self.sender(output.queue).await?;
            self.wait_for_credit(link).await?;
            self.agent.event(format_args!("publishes {output}"));
            let message = Header { is_durable: true, priority: None }.with_body(output.to_string().as_bytes());
            self.connection.session().send_in_transaction(self.txn_id.clone(), link, &message);
        }
        self.hear(Duration::ZERO).await.map(drop)
    }

    async fn commit(&mut self, timeout: Duration) -> Result<Option<Outcome>, Gone> {
        let discharge = Discharge { txn_id: self.txn_id.clone(), fail: false };
        match self.control(Control::Discharge(discharge), timeout).await? {
            Some(codec::Outcome::Accepted(_)) => Ok(Some(Outcome::Committed)),
            // Qpid JMS reports every rejected commit as rolled back, whatever its condition.
            Some(codec::Outcome::Rejected(_)) => Ok(Some(Outcome::RolledBack)),
            Some(other) => Err(unexpected(&other)),
            None => Ok(None),
        }
    }

    async fn roll_back(&mut self) -> Result<(), Gone> {
        let discharge = Discharge { txn_id: self.txn_id.clone(), fail: true };
        self.control(Control::Discharge(discharge), ANSWER_TIMEOUT).await?.map(drop).ok_or(Gone::Silence)
    }
}

fn unexpected(outcome: &codec::Outcome) -> Gone {
    Error::Violation(format!("the coordinator answers with {outcome:?}")).into()
}

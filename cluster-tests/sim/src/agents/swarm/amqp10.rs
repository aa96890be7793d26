//! A swarm's client of AMQP 1.0.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use amqp10_client::{
    Delivery, Error, Event, Header, LinkId, Payload, Settling,
    codec::{Control, Declare, Discharge, Modified, Outcome, Rejected, Released, Role},
};
use bytes::Bytes;

use super::{Agent, Incoming, Outgoing, Peer, Settlement, id_of};
use crate::{
    amqp10::Connection,
    client::{ANSWER_TIMEOUT, Gone},
    plan::swarm::Worker,
    swarm::{ledger::Id, queue_name},
};

pub(super) struct Links {
    connection: Connection,
    coordinator: Option<LinkId>,
    senders: BTreeMap<usize, LinkId>,
    receiver: Option<LinkId>,
    /// The credit that is granted when the client next listens, for what it has settled.
    credit_due: u32,
    deliveries: VecDeque<Delivery>,
    unconfirmed: BTreeMap<u64, Id>,
    outcomes: VecDeque<(Vec<Id>, bool)>,
    txn_id: Option<Bytes>,
}

impl Links {
    /// Returns the next event. Deliveries and the outcomes of messages are kept too.
    async fn hear(&mut self, limit: Duration) -> Result<Option<Event>, Gone> {
        let event = self.connection.hear(limit).await?;
        match &event {
            Some(Event::Delivery(delivery)) => self.deliveries.push_back(delivery.clone()),
            Some(Event::Outcome(numbers, outcome)) => {
                let ids = numbers.clone().filter_map(|number| self.unconfirmed.remove(&number));
                self.outcomes.push_back((ids.collect(), matches!(outcome, Outcome::Accepted(_))));
            }
            _ => {}
        }
        Ok(event)
    }

    async fn next_event(&mut self) -> Result<Event, Gone> {
        self.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)
    }

    async fn attach(&mut self, role: Role, queue: usize) -> Result<LinkId, Gone> {
        let link =
            self.connection.session().attach(role, &format!("/queues/{}", queue_name(queue)), Settling::First)?;
        while self.next_event().await? != Event::Attached(link) {}
        Ok(link)
    }

    async fn await_credit(&mut self, link: LinkId) -> Result<(), Gone> {
        while !self.connection.session().can_send(link) {
            self.next_event().await?;
        }
        Ok(())
    }

    async fn control(&mut self, control: Control) -> Result<Outcome, Gone> {
        let link = self.coordinator.expect("a transacted client has a coordinator");
        self.await_credit(link).await?;
        let number = self.connection.session().send(link, &control.to_message());
        loop {
            if let Event::Outcome(numbers, outcome) = self.next_event().await?
                && numbers.contains(&number)
            {
                return Ok(outcome);
            }
        }
    }
}

impl Peer for Links {
    type Tag = (LinkId, u64);
    const HAS_HEADERS: bool = false;
    const ROLLBACK_REQUEUES: bool = true;

    async fn open(agent: &Agent, is_transacted: bool) -> Result<Self, Gone> {
        let mut connection = Connection::open(&agent.broker, 1_000).await?;
        let coordinator = is_transacted.then(|| connection.session().attach_coordinator()).transpose()?;
        let (senders, deliveries, unconfirmed, outcomes) = Default::default();
        let (receiver, credit_due, txn_id) = Default::default();
        Ok(Links { connection, coordinator, senders, receiver, credit_due, deliveries, unconfirmed, outcomes, txn_id })
    }

    async fn consume(&mut self, worker: &Worker) -> Result<(), Gone> {
        self.receiver = Some(self.attach(Role::Receiver, worker.queue).await?);
        self.credit_due = worker.prefetch.into();
        Ok(())
    }

    async fn receive(&mut self, limit: Duration) -> Result<Option<Incoming<Self::Tag>>, Gone> {
        if let Some(link) = self.receiver.filter(|_| self.credit_due > 0) {
            let session = self.connection.session();
            session.set_credit(link, session.credit(link) + std::mem::take(&mut self.credit_due), false);
        }
        while self.deliveries.is_empty() && self.hear(limit).await?.is_some() {}
        let Some(delivery) = self.deliveries.pop_front() else { return Ok(None) };
        let Payload { body, is_redelivered, .. } = Payload::parse(&delivery.payload)?;
        Ok(Some(Incoming { tag: (delivery.link, delivery.number), id: id_of(body), is_redelivered }))
    }

    async fn begin(&mut self) -> Result<(), Gone> {
        match self.control(Control::Declare(Declare::default())).await? {
            Outcome::Declared(declared) => self.txn_id = Some(declared.txn_id),
            other => return Err(Error::Violation(format!("the coordinator answers with {other:?}")).into()),
        }
        Ok(())
    }

    async fn publish(&mut self, message: Outgoing) -> Result<(), Gone> {
        if !self.senders.contains_key(&message.queue) {
            let link = self.attach(Role::Sender, message.queue).await?;
            self.senders.insert(message.queue, link);
        }
        let link = self.senders[&message.queue];
        self.await_credit(link).await?;
        let header = Header { is_durable: true, priority: message.lane.priority };
        let payload = header.with_body(message.id.to_string().as_bytes());
        let session = self.connection.session();
        match self.txn_id.clone() {
            Some(txn_id) => drop(session.send_in_transaction(txn_id, link, &payload)),
            None => drop(self.unconfirmed.insert(session.send(link, &payload), message.id)),
        }
        Ok(())
    }

    async fn outcomes(&mut self) -> Result<(Vec<Id>, bool), Gone> {
        loop {
            if let Some(outcomes) = self.outcomes.pop_front() {
                return Ok(outcomes);
            }
            self.next_event().await?;
        }
    }

    fn settle(&mut self, (link, number): Self::Tag, settlement: Settlement) {
        let outcome = match settlement {
            Settlement::Ack => Outcome::ACCEPTED,
            Settlement::Requeue => Released {}.into(),
            Settlement::Fail => Modified { delivery_failed: true, ..Modified::default() }.into(),
            Settlement::Discard => Rejected::default().into(),
        };
        self.credit_due += 1;
        match self.txn_id.clone() {
            Some(txn_id) => self.connection.session().settle_in_transaction(txn_id, link, number, outcome),
            None => self.connection.session().settle(link, number, outcome),
        }
    }

    async fn end(&mut self, commits: bool) -> Result<bool, Gone> {
        let txn_id = self.txn_id.take().expect("a transaction has begun");
        let outcome = self.control(Control::Discharge(Discharge { txn_id, fail: !commits })).await?;
        Ok(commits && matches!(outcome, Outcome::Accepted(_)))
    }
}

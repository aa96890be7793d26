//! A client that takes messages over AMQP 1.0. It raises, lowers and drains its credit, accepts, releases and modifies
//! messages, keeps some for a while, and ends by detaching, by closing, or without a word.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use amqp10_client::{
    Delivery, Error, Event, LinkId, Payload, Settling,
    codec::{Map, Modified, Outcome, Role, Value},
};
use rand::{RngExt, seq::IndexedRandom};

use crate::{
    agents::Agent,
    amqp10::Connection,
    client::{ANSWER_TIMEOUT, Gone},
    oracle::{ConsumerId, MessageId},
    world::Phase,
};

/// The annotation that the outcome `modified` sets.
const ANNOTATION: &str = "x-opt-returns";

/// One link, which is one consumer for the oracle.
struct Receiver<'a> {
    agent: &'a mut Agent,
    connection: &'a mut Connection,
    link: LinkId,
    me: ConsumerId,
    settling: Settling,
    /// The messages that it holds, with their numbers, in order.
    held: VecDeque<(u64, MessageId)>,
    /// The outcomes that the server has yet to settle, in the mode `second`.
    unsettled: BTreeMap<u64, (MessageId, Effect)>,
}

/// The effect of an outcome that the oracle holds the server to, once it is committed.
enum Effect {
    Acked,
    Annotated(u32),
    Requeued,
}

pub(super) async fn run(mut agent: Agent) {
    // The run does not end while a drain or a settlement is unanswered.
    let _waiting = agent.world.publishes();
    while let Some(mut connection) = agent.connect_amqp10().await {
        if let Err(gone) = consume(&mut agent, &mut connection).await {
            agent.lost(&gone);
        }
    }
}

/// Uses one link after the other.
async fn consume(agent: &mut Agent, connection: &mut Connection) -> Result<(), Gone> {
    while agent.world.phase() == Phase::Work {
        let queue = agent.plan.queues[agent.random.random_range(0..agent.plan.queues.len())].name.clone();
        let settling = if agent.random.random_bool(0.5) { Settling::First } else { Settling::Second };
        let link = connection.attach(Role::Receiver, &queue, settling).await?;
        agent.number = agent.world.oracle.lock().number();
        agent.event(format_args!("consumes {queue} over AMQP 1.0 (settles {settling:?})"));
        let me = ConsumerId { node: agent.at, number: agent.number };
        let (held, unsettled) = (VecDeque::new(), BTreeMap::new());
        let worked = Receiver { agent, connection, link, me, settling, held, unsettled }.work().await;
        agent.world.oracle.lock().gone(me);
        worked?;
        let ending = agent.random.random_range(0..3);
        agent.event(format_args!("{}", ["detaches", "closes", "hangs up"][ending]));
        match ending {
            0 => connection.detach(link).await?,
            1 => return connection.close().await,
            _ => {
                connection.hang_up().await;
                break;
            }
        }
    }
    Ok(())
}

impl Receiver<'_> {
    async fn work(&mut self) -> Result<(), Gone> {
        let credit_max = *[1, 3, 20].choose(&mut self.agent.random).unwrap_or(&3);
        for _ in 0..self.agent.random.random_range(10..200) {
            if self.agent.world.phase() != Phase::Work {
                self.drain(credit_max).await?;
                return self.wait(|this| this.unsettled.is_empty(), "a settlement").await;
            }
            let credit = self.connection.session().credit(self.link);
            match self.agent.random.random_range(0..20) {
                0 => self.drain(credit_max).await?,
                1 | 2 if credit > 0 => {
                    let lower = self.agent.random.random_range(0..credit);
                    self.set_credit(lower, false);
                }
                3..16 if credit + u32::try_from(self.held.len()).unwrap_or(0) < 2 * credit_max => {
                    self.set_credit(credit_max, false);
                }
                _ => {}
            }
            for _ in 0..self.agent.random.random_range(0..=credit_max.min(6)) {
                self.settle();
            }
            let pause = Duration::from_millis(self.agent.random.random_range(0..30));
            while let Some(event) = self.connection.hear(pause).await? {
                self.take(event)?;
            }
        }
        Ok(())
    }

    fn set_credit(&mut self, credit: u32, drain: bool) {
        self.agent.event(format_args!("sets its credit to {credit} (drain: {drain})"));
        self.connection.session().set_credit(self.link, credit, drain);
    }

    async fn drain(&mut self, credit: u32) -> Result<(), Gone> {
        self.set_credit(credit, true);
        self.wait(|this| this.connection.session().credit(this.link) == 0, "a drain").await
    }

    /// Listens until the server has answered, which it must do once the faults are over.
    async fn wait(&mut self, is_answered: impl Fn(&mut Self) -> bool, request: &str) -> Result<(), Gone> {
        while !is_answered(self) {
            let were_faults_over = self.agent.world.phase() != Phase::Work;
            match self.connection.hear(ANSWER_TIMEOUT).await? {
                Some(event) => self.take(event)?,
                None if were_faults_over => return Err(Error::Violation(format!("{request} has no answer")).into()),
                None => {}
            }
        }
        Ok(())
    }

    fn take(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Delivery(delivery) => self.take_delivery(&delivery),
            Event::Settled(mut numbers) => numbers.try_for_each(|number| self.take_settlement(number)),
            _ => Ok(()),
        }
    }

    fn take_delivery(&mut self, delivery: &Delivery) -> Result<(), Error> {
        let (agent, number) = (&*self.agent, delivery.number);
        let payload @ Payload { is_redelivered, body, .. } = Payload::parse(&delivery.payload)?;
        let body = String::from_utf8_lossy(body);
        let annotation = payload.annotation(ANNOTATION)?.and_then(Value::as_integer).unwrap_or(0);
        agent.event(format_args!("receives {body} as {number} (redelivered: {is_redelivered}, returns: {annotation})"));
        if !delivery.had_credit {
            return Err(Error::Violation(format!("{body} exceeds the credit")));
        }
        let was_calm = |holder: ConsumerId, since| agent.world.is_calm_since(holder.node, since);
        let now = agent.world.trace.elapsed();
        let verdict = agent.world.oracle.lock().delivered(&body, is_redelivered, self.me, now, was_calm);
        if let Some(id) = agent.verdict(verdict) {
            let verdict = agent.world.oracle.lock().annotated(&id, annotation);
            agent.verdict(verdict);
            self.held.push_back((number, id));
        }
        Ok(())
    }

    fn take_settlement(&mut self, number: u64) -> Result<(), Error> {
        let Some((id, effect)) = self.unsettled.remove(&number) else {
            return Err(Error::Violation(format!("delivery {number} is settled twice, or without an outcome")));
        };
        self.agent.event(format_args!("outcome of {id} is committed"));
        match effect {
            Effect::Acked => self.agent.world.oracle.lock().ack_committed(&id),
            Effect::Annotated(value) => self.agent.world.oracle.lock().annotation_committed(&id, value),
            Effect::Requeued => {}
        }
        Ok(())
    }

    /// Gives an outcome to the oldest message that is held, or to one in the middle.
    fn settle(&mut self) {
        let random = &mut self.agent.random;
        let at =
            if self.held.is_empty() || random.random_bool(0.7) { 0 } else { random.random_range(0..self.held.len()) };
        let Some((number, id)) = self.held.remove(at) else { return };
        let (dice, delivery_failed) = (random.random_range(0..8), random.random_bool(0.5));
        let mut oracle = self.agent.world.oracle.lock();
        let (verb, outcome, effect) = match dice {
            0 => ("releases", Outcome::RELEASED, Effect::Requeued),
            1 | 2 => {
                let value = oracle.annotate(&id);
                let message_annotations = Map::of_symbols([(ANNOTATION, Value::Uint(value))]);
                let modified = Modified { delivery_failed, undeliverable_here: false, message_annotations };
                ("modifies", modified.into(), Effect::Annotated(value))
            }
            _ => ("accepts", Outcome::ACCEPTED, Effect::Acked),
        };
        match effect {
            Effect::Acked => oracle.ack_sent(&id, self.me),
            Effect::Annotated(_) | Effect::Requeued => oracle.requeued(&id, self.me),
        }
        drop(oracle);
        self.agent.event(format_args!("{verb} {id}"));
        self.connection.session().settle(self.link, number, outcome);
        if self.settling == Settling::Second {
            self.unsettled.insert(number, (id, effect));
        }
    }
}

//! The clients and operators of a [swarm](crate::swarm) seed.

mod amqp091;
mod amqp10;
mod bindings;
mod operator;
mod publisher;
mod stomp;
mod worker;

use std::time::Duration;

use tokio::{task::spawn_local, time::sleep};

use super::{AGAIN, Agent};
use crate::{
    client::{Client, Gone},
    plan::swarm::{Protocol, SwarmPlan, Worker},
    swarm::{
        ledger::Id,
        order::Lane,
        queue_name,
        settings::{self, Source},
    },
    world::Phase,
};

/// A message to publish.
#[derive(Clone, Copy, Debug)]
struct Outgoing {
    id: Id,
    queue: usize,
    lane: Lane,
    ttl_ms: Option<u64>,
    /// Its key for deduplication.
    key: Id,
}

/// A delivery.
#[derive(Clone, Debug)]
struct Incoming<Tag> {
    tag: Tag,
    id: Id,
    is_redelivered: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Settlement {
    Ack,
    Requeue,
    /// Requeues as a failed delivery, where the protocol can say so.
    Fail,
    Discard,
}

/// A connection in any protocol. Between `begin` and its end, all publishes and settlements belong to the transaction.
trait Peer: Sized {
    type Tag: Clone;
    /// Set if its messages have headers.
    const HAS_HEADERS: bool = true;
    /// Set if a transaction that is rolled back requeues the deliveries that it has settled.
    const ROLLBACK_REQUEUES: bool = false;

    async fn open(agent: &Agent, is_transacted: bool) -> Result<Self, Gone>;
    async fn consume(&mut self, worker: &Worker) -> Result<(), Gone>;
    /// Returns `None` if nothing comes in that time.
    async fn receive(&mut self, limit: Duration) -> Result<Option<Incoming<Self::Tag>>, Gone>;
    async fn begin(&mut self) -> Result<(), Gone>;
    async fn publish(&mut self, message: Outgoing) -> Result<(), Gone>;
    /// Waits for the outcome of any message outside a transaction, and returns those that it confirms or refuses.
    async fn outcomes(&mut self) -> Result<(Vec<Id>, bool), Gone>;
    fn settle(&mut self, tag: Self::Tag, settlement: Settlement);
    /// Commits or rolls back. Returns whether it has committed.
    async fn end(&mut self, commits: bool) -> Result<bool, Gone>;
}

pub(super) fn start(plan: &SwarmPlan, at: usize, agent: impl Fn() -> Agent) {
    spawn_local(operator::run(agent()));
    for habits in plan.publishers.iter().copied().filter(|habits| habits.node == at) {
        match habits.protocol {
            Protocol::Amqp091 => spawn_local(publisher::run::<amqp091::Channel>(agent(), habits)),
            Protocol::Amqp10 => spawn_local(publisher::run::<amqp10::Links>(agent(), habits)),
            Protocol::Stomp => spawn_local(publisher::run::<stomp::Stomp>(agent(), habits)),
        };
    }
    for habits in plan.workers.iter().copied().filter(|habits| habits.node == at) {
        match habits.protocol {
            Protocol::Amqp091 => spawn_local(worker::run::<amqp091::Channel>(agent(), habits)),
            Protocol::Amqp10 => spawn_local(worker::run::<amqp10::Links>(agent(), habits)),
            Protocol::Stomp => spawn_local(worker::run::<stomp::Stomp>(agent(), habits)),
        };
    }
    let nodes = agent().plan.nodes;
    for queue in (at..plan.queues.len()).step_by(nodes) {
        spawn_local(worker::drain::<amqp091::Channel>(agent(), queue));
    }
    bindings::start(&agent);
    let missing = settings::missing_keys();
    if !missing.is_empty() {
        agent()
            .world
            .violation(format!("the swarm test draws no value for {missing:?}: add some to swarm/settings.rs"));
    }
}

impl Agent {
    fn swarm(&self) -> &SwarmPlan {
        self.plan.swarm.as_ref().expect("only a swarm seed has these agents")
    }

    fn now(&self) -> Duration {
        self.world.trace.elapsed()
    }

    fn is_working(&self) -> bool {
        self.world.phase() == Phase::Work
    }

    /// Waits until somebody has declared a queue, or the work is over.
    async fn await_queue(&self, queue: usize) {
        let is_there = || {
            let mut ledger = self.world.swarm.lock();
            ledger.is_set_up && !ledger.requests(queue).declarations.is_empty()
        };
        while self.is_working() && !is_there() {
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn open<P: Peer>(&mut self, is_transacted: bool) -> Result<P, Gone> {
        self.number = self.world.oracle.lock().number();
        P::open(self, is_transacted).await
    }

    /// Declares a queue, on a connection of its own.
    async fn declare(&self, queue: usize) -> Result<(), Gone> {
        let start = self.now();
        let arguments = Source::Arguments.table(&self.swarm().queues[queue].arguments);
        let declared = Client::connect(&self.broker).await?.declare(&queue_name(queue), arguments).await;
        if let Err(Gone::Closed(406, text)) = &declared {
            self.world.violation(format!("a declaration is refused: {text}"));
        }
        declared?;
        self.event(format_args!("has declared {}", queue_name(queue)));
        self.world.swarm.lock().requests(queue).declarations.push(start..self.now());
        Ok(())
    }

    /// Notes the outcome of messages.
    fn note_outcome(&self, ids: &[Id], is_confirmed: bool) {
        self.event(format_args!("hears {ids:?} confirmed: {is_confirmed}"));
        let mut ledger = self.world.swarm.lock();
        for id in ids {
            let message = &mut ledger.messages[*id];
            message.confirmed_at = is_confirmed.then(|| self.now());
            message.is_rolled_back = message.is_transacted && !is_confirmed;
        }
    }

    async fn reconnect_after(&self, result: Result<(), Gone>) {
        if let Err(gone) = result {
            self.lost(&gone);
        }
        sleep(AGAIN).await;
    }
}

/// Returns whether an error says that a transaction has had no effect.
fn is_rollback(gone: &Gone) -> bool {
    format!("{gone:?}").contains("the transaction was rolled back")
}

fn id_of(body: &[u8]) -> Id {
    str::from_utf8(body).ok().and_then(|body| body.parse().ok()).expect("each body is a number")
}

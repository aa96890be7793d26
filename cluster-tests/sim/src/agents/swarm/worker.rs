//! A client that consumes from one queue in batches, and may publish an output for each message in the same transaction.

use std::time::Duration;

use rand::RngExt;
use tokio::time::sleep;

use super::{AGAIN, Agent, Incoming, Outgoing, Peer, Settlement, is_rollback};
use crate::{
    client::Gone,
    plan::swarm::{Protocol, Worker},
    swarm::{
        fates::Judge,
        ledger::{Handled, Id, Message},
        order::{Lane, Order, Origin},
    },
};

/// The time for which a worker waits for more messages of a batch.
const BATCH_WAIT: Duration = Duration::from_millis(30);
/// One of so many messages is poison.
const POISON: Id = 10;
/// Parts of the errors for which no client is to blame.
const BROKERS_ERRORS: [&str; 5] =
    ["rolled back", "was not answered", "considered this node down", "by the operator", "refused for user"];

/// One connection of a worker.
struct Shift<'a, P: Peer> {
    agent: &'a mut Agent,
    habits: Worker,
    peer: P,
    held: Vec<Incoming<P::Tag>>,
    order: Order,
}

pub(super) async fn run<P: Peer>(mut agent: Agent, habits: Worker) {
    let _publishing = agent.world.publishes();
    sleep(habits.starts_at.saturating_sub(agent.now())).await;
    agent.await_queue(habits.queue).await;
    while agent.is_working() {
        let result = connect::<P>(&mut agent, habits, Agent::is_working).await;
        agent.reconnect_after(result).await;
    }
}

/// Acknowledges all messages of a queue, once the faults are over.
pub(super) async fn drain<P: Peer>(mut agent: Agent, queue: usize) {
    let habits = Worker {
        node: agent.at,
        protocol: Protocol::Amqp091,
        queue,
        prefetch: 50,
        is_exclusive: false,
        is_transacted: false,
        output: None,
        starts_at: Duration::ZERO,
        pause_max: Duration::from_millis(1),
        requeues: 0.0,
        mishaps: 0.0,
        meets_poison: false,
    };
    while agent.is_working() || !agent.world.swarm.lock().is_set_up {
        sleep(AGAIN).await;
    }
    loop {
        let mut result = agent.declare(queue).await;
        if result.is_ok() {
            result = connect::<P>(&mut agent, habits, |_| true).await;
        }
        agent.reconnect_after(result).await;
    }
}

async fn connect<P: Peer>(agent: &mut Agent, habits: Worker, goes_on: fn(&Agent) -> bool) -> Result<(), Gone> {
    let mut peer: P = agent.open(habits.is_transacted).await?;
    peer.consume(&habits).await?;
    agent.event(format_args!("consumes as {habits:?}"));
    let mut shift = Shift { agent, habits, peer, held: Vec::new(), order: Order::default() };
    let result = shift.work(goes_on).await;
    // The broker may have sent more.
    while let Ok(Some(delivery)) = shift.peer.receive(Duration::ZERO).await {
        shift.take(delivery);
    }
    let is_brokers = |gone: &Gone| BROKERS_ERRORS.iter().any(|part| format!("{gone:?}").contains(part));
    if !result.as_ref().is_err_and(is_brokers) {
        shift.agent.event(format_args!("hangs up with {:?}", shift.held_ids()));
        shift.count(|handled| handled.failures += 1);
    }
    result
}

impl<P: Peer> Shift<'_, P> {
    async fn work(&mut self, goes_on: fn(&Agent) -> bool) -> Result<(), Gone> {
        while goes_on(self.agent) {
            while self.held.len() < self.habits.prefetch.into()
                && let Some(delivery) = self.peer.receive(BATCH_WAIT).await?
            {
                self.take(delivery);
            }
            sleep(self.agent.random.random_range(Duration::ZERO..self.habits.pause_max)).await;
            let random = &mut self.agent.random;
            let mishap = if self.habits.meets_poison && self.held.iter().any(|held| held.id.is_multiple_of(POISON)) {
                Some(random.random_range(0..4).min(1))
            } else {
                random.random_bool(self.habits.mishaps).then(|| random.random_range(0..4))
            };
            let usual = if random.random_bool(self.habits.requeues) { Settlement::Requeue } else { Settlement::Ack };
            match mishap {
                _ if self.held.is_empty() => {}
                Some(0) => return Ok(()),
                Some(1) => self.settle(Settlement::Fail, true).await?,
                Some(2) => self.settle(Settlement::Discard, true).await?,
                Some(_) => self.settle(usual, !self.habits.is_transacted).await?,
                None => self.settle(usual, true).await?,
            }
        }
        Ok(())
    }

    fn take(&mut self, delivery: Incoming<P::Tag>) {
        let Incoming { id, is_redelivered, .. } = delivery;
        let (agent, queue) = (&*self.agent, self.habits.queue);
        agent.event(format_args!("gets {id} (redelivered: {is_redelivered})"));
        let mut ledger = agent.world.swarm.lock();
        agent.verdict(Judge { plan: agent.swarm(), ledger: &ledger, now: agent.now() }.check_delivery(id, queue));
        agent.verdict(self.order.delivered(&ledger, (queue, &agent.swarm().queues[queue]), id, !is_redelivered));
        ledger.handled(id, queue).deliveries += 1;
        self.held.push(delivery);
    }

    /// Settles all that it holds in one way.
    async fn settle(&mut self, settlement: Settlement, commits: bool) -> Result<(), Gone> {
        self.agent.event(format_args!("settles {:?}: {settlement:?}, commits: {commits}", self.held_ids()));
        if self.habits.is_transacted {
            self.peer.begin().await?;
        }
        let mut outputs = Vec::new();
        if let Some(queue) = self.habits.output.filter(|_| settlement == Settlement::Ack) {
            for input in self.held_ids() {
                let output = self.output_for(input, queue);
                outputs.push(output.id);
                self.peer.publish(output).await?;
            }
        }
        for delivery in &self.held {
            self.peer.settle(delivery.tag.clone(), settlement);
        }
        // The ledger comes first, since the effect of a commit can be seen before its answer.
        let effect = match (commits, P::ROLLBACK_REQUEUES) {
            (true, _) => settlement,
            (false, true) => Settlement::Fail,
            (false, false) => Settlement::Requeue,
        };
        self.count(|handled| counter(handled, effect).into_iter().for_each(|count| *count += 1));
        if !self.habits.is_transacted {
            self.release(settlement);
            // It is sent when the client listens.
            let delivery = self.peer.receive(Duration::ZERO).await?;
            delivery.into_iter().for_each(|delivery| self.take(delivery));
            return Ok(());
        }
        let ended = self.peer.end(commits).await;
        if ended.as_ref().is_ok_and(|is_committed| *is_committed) {
            self.agent.note_outcome(&outputs, true);
            self.release(settlement);
        } else if ended.as_ref().err().is_none_or(is_rollback) {
            self.agent.note_outcome(&outputs, false);
            if commits {
                self.count(|handled| counter(handled, effect).into_iter().for_each(|count| *count -= 1));
            }
            if P::ROLLBACK_REQUEUES {
                self.release(Settlement::Requeue);
            }
        }
        ended.map(drop)
    }

    fn output_for(&self, input: Id, queue: usize) -> Outgoing {
        let (agent, source) = (&*self.agent, self.habits.queue);
        let mut ledger = agent.world.swarm.lock();
        let group = ledger.messages[input].lane.group;
        let shared = agent.swarm().queues[source].shared_origin(source, group);
        let origin = shared.filter(|_| ledger.requests(source).deletions.is_empty());
        let lane = Lane {
            origin: origin.unwrap_or(Origin::Connection(agent.number)),
            group: group.filter(|_| P::HAS_HEADERS),
            priority: Some(1),
        };
        let id = ledger.add(Message { queue, sent_at: agent.now(), is_transacted: true, lane, ..Message::default() });
        Outgoing { id, queue, lane, ttl_ms: None, key: id }
    }

    /// Forgets what it holds.
    fn release(&mut self, settlement: Settlement) {
        let Worker { queue, prefetch, is_exclusive, .. } = self.habits;
        let ledger = self.agent.world.swarm.lock();
        for Incoming { id, .. } in self.held.drain(..) {
            if matches!(settlement, Settlement::Requeue | Settlement::Fail) {
                let settings = &self.agent.swarm().queues[queue];
                self.order.requeues(settings, id, ledger.messages[id].lane, prefetch, is_exclusive);
            }
            self.order.settled();
        }
    }

    fn count(&self, change: impl Fn(&mut Handled)) {
        let mut ledger = self.agent.world.swarm.lock();
        self.held.iter().for_each(|delivery| change(ledger.handled(delivery.id, self.habits.queue)));
    }

    fn held_ids(&self) -> Vec<Id> {
        self.held.iter().map(|delivery| delivery.id).collect()
    }
}

fn counter(handled: &mut Handled, settlement: Settlement) -> Option<&mut u64> {
    match settlement {
        Settlement::Ack => Some(&mut handled.acks),
        Settlement::Fail => Some(&mut handled.failures),
        Settlement::Discard => Some(&mut handled.discards),
        Settlement::Requeue => None,
    }
}

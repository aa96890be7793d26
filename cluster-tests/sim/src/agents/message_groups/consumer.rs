//! A consumer, with or without a selector, that holds messages, acknowledges and requeues them in any order, and vanishes.
//!
//! After the faults it has a fixed selector and stays connected, so that no new consumer frees a message that is stuck.

use std::time::Duration;

use amqp_codec::methods::{Method, basic};
use rand::{RngExt, seq::IndexedRandom};
use tokio::time::{Instant, sleep};

use super::pause_end;
use crate::{
    agents::{AGAIN, Agent},
    client::{Client, Gone},
    invariants::ordered_groups::check_owner,
    message_groups::{Queue, SELECTORS, Selector},
    oracle::{ConsumerId, MessageId, Verdict},
    world::{Phase, Repairs},
};

const PAUSE_MAX: Duration = Duration::from_millis(200);

/// The consumer of one connection.
struct Consumer {
    id: ConsumerId,
    selector: Option<Selector>,
    prefetch: u16,
    is_draining: bool,
    /// The unsettled messages, with their delivery tags.
    held: Vec<(u64, MessageId)>,
    settled: u64,
}

pub(super) async fn run(mut agent: Agent, queue: Queue, draining_selector: Selector) {
    loop {
        let mut client = agent.connect().await;
        let mut consumer = Consumer::draw(&mut agent, draining_selector);
        if let Err(gone) = consumer.consume(&mut agent, &mut client, queue).await {
            agent.lost(&gone);
        }
        agent.event(format_args!("hangs up"));
        agent.world.oracle.lock().gone(consumer.id);
        drop(client);
        sleep(AGAIN).await;
    }
}

impl Consumer {
    fn draw(agent: &mut Agent, draining_selector: Selector) -> Self {
        let is_draining = agent.world.phase() == Phase::Drain;
        let selector = SELECTORS.choose(&mut agent.random).copied().filter(|_| agent.random.random_bool(0.5));
        Consumer {
            id: ConsumerId { node: agent.at, number: agent.number },
            selector: if is_draining { Some(draining_selector) } else { selector },
            prefetch: *[1, 3, 20].choose(&mut agent.random).unwrap_or(&3),
            is_draining,
            held: Vec::new(),
            settled: 0,
        }
    }

    async fn consume(&mut self, agent: &mut Agent, client: &mut Client, queue: Queue) -> Result<(), Gone> {
        while self.is_draining && *agent.world.repairs.lock() == Repairs::Awaited {
            sleep(AGAIN).await;
        }
        client.declare(queue.name, queue.arguments()).await?;
        client.consume(queue.name, self.prefetch, self.selector.map(Selector::arguments).unwrap_or_default()).await?;
        agent.event(format_args!("consumes {} with prefetch {} and {:?}", queue.name, self.prefetch, self.selector));
        loop {
            let until = pause_end(agent, PAUSE_MAX);
            while let Some(heard) = client.hear(until - Instant::now()).await? {
                match &heard.method {
                    Method::BasicDeliver(deliver) => {
                        agent.verdict(self.take(agent, deliver, &String::from_utf8_lossy(&heard.body)));
                    }
                    Method::BasicCancel(_) => return Ok(()),
                    other => agent.event(format_args!("hears {other:?}")),
                }
                if self.is_draining {
                    self.settle(agent, client);
                }
            }
            if !self.is_draining && (agent.world.phase() == Phase::Drain || agent.random.random_bool(0.03)) {
                return Ok(());
            }
            self.settle(agent, client);
        }
    }

    fn take(&mut self, agent: &Agent, deliver: &basic::Deliver, body: &str) -> Verdict {
        let basic::Deliver { delivery_tag, redelivered, .. } = *deliver;
        agent.event(format_args!("gets {body} as {delivery_tag} (redelivered: {redelivered})"));
        let was_calm = |consumer: ConsumerId, since| agent.world.is_calm_since(consumer.node, since);
        let mut oracle = agent.world.oracle.lock();
        let id = oracle.delivered(body, redelivered, self.id, agent.world.trace.elapsed(), was_calm)?;
        if let Some(selector) = self.selector.filter(|selector| !selector.matches(&id)) {
            return Err(format!("{id} was delivered to {:?}, though it does not match {}", self.id, selector.text));
        }
        check_owner(&oracle.messages, &id, self.id, was_calm)?;
        // A queue continues without the messages that are reported as lost.
        if !agent.plan.repair.has_outage {
            agent.world.ordered_groups.lock().check_order(&oracle.messages, &id, self.id, delivery_tag)?;
        }
        self.held.push((delivery_tag, id));
        Ok(())
    }

    fn settle(&mut self, agent: &mut Agent, client: &mut Client) {
        for (delivery_tag, id) in std::mem::take(&mut self.held) {
            if !self.is_draining && agent.random.random_bool(0.2) {
                self.held.push((delivery_tag, id));
                continue;
            }
            if !self.is_draining && agent.random.random_bool(0.2) {
                agent.event(format_args!("requeues {id}"));
                agent.world.oracle.lock().requeued(&id, self.id);
                agent.world.ordered_groups.lock().requeued(&id, self.id, self.settled + u64::from(self.prefetch));
                client.send(basic::Nack { delivery_tag, multiple: false, requeue: true });
            } else {
                agent.event(format_args!("acks {id}"));
                agent.world.oracle.lock().ack_sent(&id, self.id);
                client.send(basic::Ack { delivery_tag, multiple: false });
            }
            self.settled += 1;
        }
    }
}

//! The clients of one node. They end with the node's process, and others take their place when it starts again.

mod amqp10;
pub(crate) mod backups;
mod bank;
mod bystander;
mod consumer;
mod declarer;
pub(crate) mod disaster;
mod fanout;
pub(crate) mod follower;
mod hoarder;
mod links;
mod message_groups;
mod mover;
mod publisher;
mod streams;
mod swarm;

use std::{sync::Arc, time::Duration};

use amqp10_client::Error;
use broker_core::Broker;
use rand::{SeedableRng, rngs::SmallRng};
use replication::Metadata;

use crate::{
    client::{Client, Gone},
    mqtt,
    plan::Plan,
    world::{World, name},
};

/// The pause before a client that lost its connection connects again.
const AGAIN: Duration = Duration::from_millis(200);

/// The state that every kind of client has.
struct Agent {
    world: Arc<World>,
    plan: Arc<Plan>,
    broker: Arc<Broker>,
    at: usize,
    /// The number of the publisher or consumer, which is new for each connection.
    number: u64,
    random: SmallRng,
}

/// Starts the node's clients.
pub(crate) fn start(world: &Arc<World>, plan: &Arc<Plan>, at: usize, broker: &Arc<Broker>) {
    let agent = || {
        let number = world.oracle.lock().number();
        Agent {
            world: Arc::clone(world),
            plan: Arc::clone(plan),
            broker: Arc::clone(broker),
            at,
            number,
            random: SmallRng::seed_from_u64(plan.seed ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15)),
        }
    };
    if plan.has_moves {
        tokio::task::spawn_local(mover::run(agent()));
    }
    if plan.has_follower() {
        tokio::task::spawn_local(follower::run(agent()));
    }
    if let Some(plan) = &plan.disaster {
        return disaster::start(plan, at, agent);
    }
    if let Some(plan) = &plan.swarm {
        return swarm::start(plan, at, agent);
    }
    if plan.has_bank {
        return bank::start(agent);
    }
    if plan.has_message_groups {
        return message_groups::start(agent);
    }
    if plan.has_mqtt {
        tokio::task::spawn_local(mqtt::listener::run(Arc::clone(world), at, Arc::clone(broker)));
        return;
    }
    if plan.has_backups {
        return backups::start(agent);
    }
    if let Some(plan) = &plan.links {
        links::start(plan, at, agent);
        if plan.is_ordered {
            return;
        }
    }
    for _ in 0..plan.publishers {
        tokio::task::spawn_local(publisher::run(agent()));
    }
    for _ in 0..plan.consumers {
        tokio::task::spawn_local(consumer::run(agent()));
    }
    tokio::task::spawn_local(declarer::run(agent()));
    if plan.has_hoarder() && at == 0 {
        tokio::task::spawn_local(hoarder::run(agent()));
    }
    if let Some(fanout) = plan.fanout {
        tokio::task::spawn_local(fanout::run(agent(), fanout));
        if fanout.is_undisturbed {
            tokio::task::spawn_local(bystander::run(agent()));
        }
    }
    if plan.has_amqp10 {
        amqp10::start(agent);
    }
    if let Some(plan) = plan.streams {
        streams::start(plan, agent);
    }
}

impl Agent {
    fn who(&self) -> String {
        format!("{} c{}", name(self.at), self.number)
    }

    fn event(&self, what: std::fmt::Arguments<'_>) {
        self.world.trace.event(&self.who(), what);
    }

    fn verdict<T>(&self, verdict: Result<T, String>) -> Option<T> {
        verdict.map_err(|what| self.world.violation(what)).ok()
    }

    /// Connects, and tries until it succeeds. Each connection has a number of its own.
    async fn connect(&mut self) -> Client {
        self.connect_to("/").await
    }

    async fn connect_to(&mut self, vhost: &str) -> Client {
        loop {
            while !self.is_served() {
                tokio::time::sleep(AGAIN).await;
            }
            self.number = self.world.oracle.lock().number();
            match Client::connect_to(&self.broker, vhost).await {
                Ok(client) => return client,
                Err(gone) => self.lost(&gone),
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    fn is_served(&self) -> bool {
        self.world.running(self.at).is_some_and(|running| running.replication.own_state().serves_clients())
    }

    fn has_metadata(&self, is_so: impl FnOnce(&metadata::Machine) -> bool) -> bool {
        let Some(running) = self.world.running(self.at) else { return false };
        let metadata = running.replication.read();
        is_so(&metadata)
    }

    fn lost(&self, gone: &Gone) {
        match gone {
            Gone::Closed(code, text) => self.event(format_args!("closed by the server: {code} {text}")),
            Gone::Amqp10(error @ Error::Violation(_)) => self.world.violation(format!("{}: {error}", self.who())),
            Gone::Amqp10(error) => self.event(format_args!("{error}")),
            Gone::Silence => self.event(format_args!("no answer")),
        }
    }

    /// Returns the names of all queues of `/` that this node knows, without the streams.
    fn all_queues(&self) -> Vec<String> {
        let Some(running) = self.world.running(self.at) else { return Vec::new() };
        let metadata = running.replication.read();
        let queues = metadata.queues().filter(|queue| queue.vhost == "/" && !queue.is_stream());
        queues.map(|queue| queue.name.to_string()).collect()
    }

    /// Declares the queues that are there all the time.
    async fn declare_all(&self, client: &mut Client) -> Result<(), Gone> {
        for queue in &self.plan.queues {
            client.declare(&queue.name, queue.arguments()).await?;
        }
        Ok(())
    }
}

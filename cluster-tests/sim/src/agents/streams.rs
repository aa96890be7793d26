//! The clients of streams on one node. `test-streams` has what they do on a connection of the stream protocol, and the
//! invariants.

mod amqp;

use std::{sync::Arc, time::Duration};

use rand::{RngExt, seq::IndexedRandom};
use test_streams::{Client, Error, Workload};
use tokio::{task::spawn_local, time::sleep};

use super::{AGAIN, Agent};
use crate::{
    node,
    plan::StreamsPlan,
    stream_connection::StreamConnection,
    streams::Stream,
    world::{Phase, name},
};

/// The number of batches that a publisher sends in a run without faults, however long the run is.
const BATCHES: u32 = 60;

/// Starts the clients. `agent` makes the state of one.
pub(super) fn start(plan: StreamsPlan, agent: impl Fn() -> Agent) {
    spawn_local(set_up(agent(), plan));
    spawn_local(publish(agent()));
    spawn_local(amqp::publish(agent()));
    spawn_local(read(agent()));
    for stream in 0..plan.retention.len() {
        spawn_local(consume_in_group(agent(), stream));
    }
    spawn_local(audit(agent()));
}

/// Declares the streams, and switches the data format when the plan says so.
async fn set_up(mut agent: Agent, plan: StreamsPlan) {
    let world = Arc::clone(&agent.world);
    let Some(running) = world.running(agent.at) else { return };
    let replication = running.replication;
    for stream in &world.streams.all {
        while !agent.knows(stream) {
            let mut client = agent.connect().await;
            if let Err(gone) = client.declare(&stream.name, stream.retention.arguments()).await {
                agent.lost(&gone);
            }
            sleep(AGAIN).await;
        }
    }
    let Some(switch_at) = plan.switch_at else { return };
    sleep(switch_at.saturating_sub(world.trace.elapsed())).await;
    node::adopt_format(replication).await;
    agent.event(format_args!("has the newest data format"));
}

/// Publishes under one free name after the other, so that a name moves between nodes with its unconfirmed messages.
async fn publish(mut agent: Agent) {
    let world = Arc::clone(&agent.world);
    let _publishing = world.publishes();
    while agent.wait_for_streams().await {
        let lease = world.streams.lease(|count| agent.random.random_range(0..count));
        let (goes_on, batches) = (|| world.phase() == Phase::Work, agent.random.random_range(2..20));
        let workload = Workload { batches, ..agent.workload(lease.stream(), &goes_on) };
        agent.on_stream_connection(async |client| workload.publish(client, &lease.name).await).await;
    }
}

/// Reads the streams, in either protocol, from where this node's last reader has stopped.
async fn read(mut agent: Agent) {
    let world = Arc::clone(&agent.world);
    let reader = format!("the reader of {}", name(agent.at));
    while agent.wait_for_streams().await {
        let Some(stream) = world.streams.all.choose(&mut agent.random) else { return };
        let (goes_on, batches) = (|| world.phase() == Phase::Work, agent.random.random_range(5..60_u64));
        if agent.random.random_bool(0.5) {
            amqp::read(&mut agent, stream, &reader, 2 * batches).await;
        } else {
            let workload = Workload { batches, ..agent.workload(stream, &goes_on) };
            agent.on_stream_connection(async |client| workload.read(client, &reader).await).await;
        }
    }
}

async fn consume_in_group(mut agent: Agent, stream: usize) {
    let (world, node) = (Arc::clone(&agent.world), agent.at);
    while agent.wait_for_streams().await {
        let (goes_on, batches) = (|| world.phase() == Phase::Work, agent.random.random_range(5..40));
        let workload = Workload { batches, ..agent.workload(&world.streams.all[stream], &goes_on) };
        agent.on_stream_connection(async |client| workload.consume_in_group(client, node).await).await;
    }
}

/// Checks each stream when the faults are over: it has everything, stores an offset, and activates a member of its group.
async fn audit(mut agent: Agent) {
    let (world, node) = (Arc::clone(&agent.world), agent.at);
    let is_quiet = || world.phase() == Phase::Drain && world.publishing() == 0;
    while !is_quiet() {
        sleep(AGAIN).await;
    }
    let auditor = format!("the auditor of {}", name(node));
    for stream in &world.streams.all {
        let activations = stream.oracle.progress().activations;
        let (always, is_inactive) = (|| true, || stream.oracle.progress().activations == activations);
        let (workload, member) = (agent.workload(stream, &always), agent.workload(stream, &is_inactive));
        let check = async |client: &mut Client<StreamConnection>| {
            workload.audit(client, &auditor).await?;
            let stored = workload.store_offset(client, &auditor, 1).await?;
            if stored == Some(1) { Ok(()) } else { Err(Error::Timeout) }
        };
        while !agent.on_stream_connection(&check).await {}
        while !agent.on_stream_connection(async |client| member.consume_in_group(client, node).await).await {}
    }
    world.streams.audited.lock().insert(node);
}

impl Agent {
    fn knows(&self, stream: &Stream) -> bool {
        self.has_metadata(|metadata| metadata.queue(b"/", stream.name.as_bytes()).is_some())
    }

    /// Waits until this node knows all streams. Returns `false` when clients are to finish.
    async fn wait_for_streams(&self) -> bool {
        while self.world.phase() == Phase::Work && !self.world.streams.all.iter().all(|stream| self.knows(stream)) {
            sleep(AGAIN).await;
        }
        self.world.phase() == Phase::Work
    }

    fn stream_pause(&self) -> Duration {
        self.plan.work / BATCHES
    }

    fn workload<'a>(&self, stream: &'a Stream, goes_on: &'a dyn Fn() -> bool) -> Workload<'a> {
        Workload {
            stream: &stream.name,
            oracle: &stream.oracle,
            pause: self.stream_pause(),
            batches: u64::MAX,
            goes_on,
        }
    }

    /// Does the work on a new connection of the stream protocol, and drops that. Returns whether the work succeeded.
    async fn on_stream_connection(
        &mut self,
        work: impl AsyncFn(&mut Client<StreamConnection>) -> Result<(), Error>,
    ) -> bool {
        while !self.is_served() {
            sleep(AGAIN).await;
        }
        self.number = self.world.oracle.lock().number();
        let done = match Client::connect(StreamConnection::new(&self.broker, &self.world, self.who())).await {
            Ok(mut client) => work(&mut client).await,
            Err(error) => Err(error),
        };
        match &done {
            Ok(()) => self.event(format_args!("hangs up")),
            Err(error) if error.is_protocol_error() => self.world.violation(format!("{}: {error}", self.who())),
            Err(error) => self.event(format_args!("{error}")),
        }
        sleep(AGAIN).await;
        done.is_ok()
    }
}

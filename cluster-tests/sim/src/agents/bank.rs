//! The clients of the bank on one node. `test_streams::bank` has the workers' transactions and the checks.

mod amqp091;
mod amqp10;
mod auditor;
mod publisher;

use std::{sync::Arc, time::Duration};

use rand::{RngExt, SeedableRng, rngs::SmallRng};
use replication::Metadata;
use test_streams::bank::{Argument, QUEUES, Queue, Worker};
use tokio::{task::spawn_local, time::sleep};
use types::{FieldTable, FieldValue};

use super::{AGAIN, Agent};
use crate::{
    amqp10::Connection,
    client::{Client, Gone, short},
};

/// The longest pause of a client. It decides what a seed costs. Unit: milliseconds.
const PAUSE_MS_MAX: u64 = 400;
/// The shortest pause, which keeps a client that fails at once from stopping the simulated time.
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// The number of transfer frames that a worker of AMQP 1.0 accepts at a time.
const WINDOW: u32 = 1000;

/// Starts the clients once the queues exist. `agent` makes the state of one.
pub(super) fn start(agent: impl Fn() -> Agent) {
    let (mut declarer, publisher, worker) = (agent(), agent(), agent());
    spawn_local(auditor::run(agent()));
    spawn_local(async move {
        while let Err(gone) = declare_missing(&mut declarer).await {
            declarer.lost(&gone);
            sleep(AGAIN).await;
        }
        spawn_local(publisher::run(publisher));
        spawn_local(run_worker(worker));
    });
}

async fn declare_missing(agent: &mut Agent) -> Result<(), Gone> {
    let Some(running) = agent.world.running(agent.at) else { return Ok(()) };
    crate::node::adopt_format(running.replication.clone()).await;
    let mut client = agent.connect().await;
    for queue in QUEUES {
        let is_missing = running.replication.read().queue(b"/", queue.name.as_bytes()).is_none();
        if is_missing && agent.world.bank.is_open() {
            declare(&mut client, queue).await?;
        }
    }
    Ok(())
}

/// Declares a queue, and returns the number of its ready messages.
async fn declare(client: &mut Client, queue: Queue) -> Result<u32, Gone> {
    let value = |argument| match argument {
        Argument::True => FieldValue::Bool(true),
        Argument::Number(number) => FieldValue::I64(number),
        Argument::Text(text) => FieldValue::LongStr(text.into()),
    };
    let arguments = queue.arguments().into_iter().map(|(name, argument)| (short(name), value(argument)));
    Ok(client.declare(queue.name, FieldTable(arguments.collect())).await?.message_count)
}

async fn run_worker(mut agent: Agent) {
    while agent.world.bank.is_open() {
        if !agent.is_served() {
            sleep(AGAIN).await;
        } else if let Err(gone) = work_on_connection(&mut agent).await {
            agent.lost(&gone);
            sleep(AGAIN).await;
        }
    }
}

async fn work_on_connection(agent: &mut Agent) -> Result<(), Gone> {
    let world = Arc::clone(&agent.world);
    let _publishing = world.publishes();
    agent.number = world.oracle.lock().number();
    let mut random = SmallRng::from_rng(&mut agent.random);
    let mut worker = Worker {
        ledger: &world.bank.ledger,
        random: &mut |count| random.random_range(0..count),
        goes_on: &|| world.bank.is_open(),
    };
    if agent.random.random_ratio(1, 3) {
        let mut connection = Connection::open(&agent.broker, WINDOW).await?;
        let done = worker.run(&mut amqp10::Amqp10Session::open(agent, &mut connection).await?).await;
        connection.hang_up().await;
        done?;
    } else {
        worker.run(&mut amqp091::Amqp091Session::open(agent).await?).await?;
    }
    agent.event(format_args!("cuts its connection"));
    Ok(())
}

/// Waits for a random time, but not into a burst.
async fn pause(agent: &mut Agent) {
    let pause = Duration::from_millis(agent.random.random_range(0..PAUSE_MS_MAX));
    sleep(pause.min(agent.plan.until_burst(agent.world.trace.elapsed())).max(PAUSE_MIN)).await;
}

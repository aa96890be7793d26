//! A client that publishes over AMQP 1.0, with a link for each queue, and waits for the outcomes.

use std::{collections::BTreeMap, time::Duration};

use amqp10_client::{
    Error, Event, Header, Settling,
    codec::{Outcome, Role},
};
use rand::{RngExt, seq::IndexedRandom};

use crate::{
    agents::{Agent, publisher::UNCONFIRMED_MAX},
    amqp10::Connection,
    client::Gone,
    oracle::{MessageId, QueueKey},
    world::Phase,
};

/// The messages without an outcome, by their numbers in the session.
type Unsettled = BTreeMap<u64, MessageId>;

pub(super) async fn run(mut agent: Agent) {
    let _publishing = agent.world.publishes();
    while let Some(mut connection) = agent.connect_amqp10().await {
        if let Err(gone) = publish(&mut agent, &mut connection).await {
            agent.lost(&gone);
        }
    }
}

async fn publish(agent: &mut Agent, connection: &mut Connection) -> Result<(), Gone> {
    let mut links = Vec::new();
    for queue in &agent.plan.queues {
        let link = connection.attach(Role::Sender, &queue.name, Settling::First).await?;
        links.push((link, QueueKey { name: queue.name.clone(), generation: 0 }));
    }
    let (mut unsettled, mut seq) = (Unsettled::new(), 0);
    let pause_ms = *[20_u64, 60, 120].choose(&mut agent.random).unwrap_or(&60);
    loop {
        let is_working = agent.world.phase() == Phase::Work;
        if !is_working && unsettled.is_empty() {
            return connection.close().await;
        }
        let mut hangs_up = false;
        if is_working && unsettled.len() < UNCONFIRMED_MAX {
            let (link, queue) = &links[agent.random.random_range(0..links.len())];
            for _ in 0..agent.random.random_range(1..=6) {
                if connection.session().can_send(*link) {
                    seq += 1;
                    let id = MessageId { queue: queue.clone(), publisher: agent.number, seq };
                    agent.event(format_args!("publishes {id} over AMQP 1.0"));
                    agent.world.oracle.lock().attempted(id.clone());
                    let message = Header { is_durable: true, priority: None }.with_body(id.to_string().as_bytes());
                    unsettled.insert(connection.session().send(*link, &message), id);
                }
            }
            hangs_up = agent.random.random_bool(0.01);
        }
        let pause = Duration::from_millis(if hangs_up { 0 } else { agent.random.random_range(0..=pause_ms) });
        while let Some(event) = connection.hear(pause).await? {
            take(agent, &mut unsettled, event)?;
        }
        if hangs_up {
            agent.event(format_args!("hangs up"));
            connection.hang_up().await;
            return Ok(());
        }
    }
}

/// Notes outcomes, of which each message must get one (I4).
fn take(agent: &Agent, unsettled: &mut Unsettled, event: Event) -> Result<(), Error> {
    let Event::Outcome(numbers, outcome) = event else { return Ok(()) };
    for number in numbers {
        let id = unsettled.remove(&number);
        let id = id.ok_or_else(|| Error::Violation(format!("publish {number} got a second outcome")))?;
        match &outcome {
            Outcome::Accepted(_) => {
                agent.event(format_args!("accepted {id}"));
                agent.world.oracle.lock().confirmed(&id);
            }
            Outcome::Released(_) => {
                agent.event(format_args!("released {id}"));
                agent.world.oracle.lock().unroutable(&id);
            }
            Outcome::Rejected(_) => agent.event(format_args!("rejected {id}")),
            other => return Err(Error::Violation(format!("{id} got the outcome {other:?}"))),
        }
    }
    Ok(())
}

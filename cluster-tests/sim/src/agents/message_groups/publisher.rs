//! A client that publishes messages with keys and colours, and waits for confirms.

use std::time::Duration;

use amqp_codec::{BasicProperties, methods::basic};
use rand::RngExt;
use tokio::time::{Instant, sleep};

use super::pause_end;
use crate::{
    agents::{
        AGAIN, Agent,
        publisher::{Sent, UNCONFIRMED_MAX, take},
    },
    client::{Client, Gone, short},
    message_groups::{QUEUES, Queue},
    oracle::{MessageId, QueueKey},
    world::Phase,
};

const PAUSE_MAX: Duration = Duration::from_millis(500);

pub(super) async fn run(mut agent: Agent) {
    let _publishing = agent.world.publishes();
    while agent.world.phase() == Phase::Work {
        let mut client = agent.connect().await;
        if let Err(gone) = publish(&mut agent, &mut client).await {
            agent.lost(&gone);
        }
        drop(client);
        sleep(AGAIN).await;
    }
}

async fn publish(agent: &mut Agent, client: &mut Client) -> Result<(), Gone> {
    for queue in QUEUES {
        client.declare(queue.name, queue.arguments()).await?;
    }
    client.select_confirms().await?;
    let mut sent = Sent::default();
    while agent.world.phase() == Phase::Work || !sent.unconfirmed.is_empty() {
        if agent.world.phase() == Phase::Work && sent.unconfirmed.len() < UNCONFIRMED_MAX {
            let queue = QUEUES[agent.random.random_range(0..QUEUES.len())];
            for _ in 0..agent.random.random_range(1..=8) {
                send(agent, client, &mut sent, queue);
            }
        }
        let until = pause_end(agent, PAUSE_MAX);
        while let Some(heard) = client.hear(until - Instant::now()).await? {
            take(agent, &mut sent, &heard);
        }
    }
    Ok(())
}

fn send(agent: &Agent, client: &mut Client, sent: &mut Sent, queue: Queue) {
    sent.last += 1;
    let key = QueueKey { name: queue.name.to_owned(), generation: 0 };
    let id = MessageId { queue: key, publisher: agent.number, seq: sent.last };
    let headers = queue.headers(&id);
    agent.event(format_args!("publishes {id} with {headers:?}"));
    let mut oracle = agent.world.oracle.lock();
    oracle.attempted(id.clone());
    agent.world.ordered_groups.lock().published(&oracle.messages, &id);
    let publish =
        basic::Publish { exchange: short(""), routing_key: short(queue.name), mandatory: true, immediate: false };
    let properties = BasicProperties { headers: Some(headers), ..BasicProperties::default() };
    client.push_message(&publish, &properties, &id.to_string());
    sent.unconfirmed.insert(sent.last, id);
}

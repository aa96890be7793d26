//! Clients that add bindings and publish by them at once, through any node.
//!
//! Each publisher also has a queue in its own node's memory, so that a node which is cut off has somewhere to put a message.

use std::{mem::ManuallyDrop, time::Duration};

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic, queue},
};
use tokio::{task::spawn_local, time::sleep};
use types::FieldTable;

use super::{AGAIN, Agent, id_of};
use crate::client::{Client, Gone, short};

const EXCHANGE: &str = "amq.topic";
/// The durable queue that gets the new bindings.
const QUEUE: &str = "bound";
const BIND_EVERY: Duration = Duration::from_millis(1500);
const PUBLISH_EVERY: Duration = Duration::from_millis(300);
/// One of so many seeds has these clients.
const SEEDS: u64 = 5;

pub(super) fn start(agent: impl Fn() -> Agent) {
    if !agent().plan.seed.is_multiple_of(SEEDS) {
        return;
    }
    spawn_local(repeat(agent(), bind));
    spawn_local(repeat(agent(), publish));
    spawn_local(repeat(agent(), consume));
}

async fn repeat(agent: Agent, work: impl AsyncFn(&Agent) -> Result<(), Gone>) {
    while !agent.world.swarm.lock().is_set_up {
        sleep(AGAIN).await;
    }
    while let Err(gone) = work(&agent).await {
        agent.reconnect_after(Err(gone)).await;
    }
}

async fn bind_to(client: &mut Client, queue: &str, key: &str) -> Result<(), Gone> {
    let bind = queue::Bind {
        queue: short(queue),
        exchange: short(EXCHANGE),
        routing_key: short(key),
        ..queue::Bind::default()
    };
    client.call(bind, |method| matches!(method, Method::QueueBindOk(_))).await.map(drop)
}

async fn bind(agent: &Agent) -> Result<(), Gone> {
    while agent.is_working() {
        let mut client = Client::connect(&agent.broker).await?;
        client.declare(QUEUE, FieldTable::default()).await?;
        let key = agent.world.oracle.lock().number();
        bind_to(&mut client, QUEUE, &key.to_string()).await?;
        agent.event(format_args!("has bound {key}"));
        agent.world.swarm.lock().bound.key = Some(key);
        sleep(BIND_EVERY).await;
    }
    Ok(())
}

async fn publish(agent: &Agent) -> Result<(), Gone> {
    if !agent.is_working() {
        return Ok(());
    }
    // A killed process runs no destructor. This one would start a task, to delete the exclusive queue.
    let mut client = ManuallyDrop::new(Client::connect(&agent.broker).await?);
    let result = publish_by(agent, &mut client).await;
    drop(ManuallyDrop::into_inner(client));
    result
}

async fn publish_by(agent: &Agent, client: &mut Client) -> Result<(), Gone> {
    let own = format!("own-{}", agent.world.oracle.lock().number());
    let declare = queue::Declare { queue: short(&own), exclusive: true, ..queue::Declare::default() };
    client.call(declare, |method| matches!(method, Method::QueueDeclareOk(_))).await?;
    bind_to(client, &own, "#").await?;
    client.select_confirms().await?;
    while agent.is_working() {
        sleep(PUBLISH_EVERY).await;
        let Some(key) = agent.world.swarm.lock().bound.key else { continue };
        let id = agent.world.oracle.lock().number().to_string();
        let publish = basic::Publish {
            exchange: short(EXCHANGE),
            routing_key: short(&key.to_string()),
            ..basic::Publish::default()
        };
        client.push_message(&publish, &BasicProperties::default(), &id);
        let heard = client.wait_for(|method| matches!(method, Method::BasicAck(_) | Method::BasicNack(_))).await?;
        if matches!(heard.method, Method::BasicAck(_)) {
            agent.event(format_args!("hears {id} for the key {key} confirmed"));
            agent.world.swarm.lock().bound.confirmed.insert(id_of(id.as_bytes()));
        }
    }
    Ok(())
}

async fn consume(agent: &Agent) -> Result<(), Gone> {
    let mut client = Client::connect(&agent.broker).await?;
    client.declare(QUEUE, FieldTable::default()).await?;
    client.consume(QUEUE, 10, FieldTable::default()).await?;
    loop {
        let Some(heard) = client.hear(BIND_EVERY).await? else { continue };
        match heard.method {
            Method::BasicDeliver(basic::Deliver { delivery_tag, .. }) => {
                agent.world.swarm.lock().bound.delivered.insert(id_of(&heard.body));
                client.send(basic::Ack { delivery_tag, multiple: false });
            }
            Method::BasicCancel(_) => return Err(Gone::Closed(0, "the consumer is cancelled".to_owned())),
            _ => {}
        }
    }
}

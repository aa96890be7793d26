//! The clients that publish to the sources of links and consume from their destinations.

mod operator;

use std::{collections::BTreeSet, time::Duration};

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic},
};
use rand::RngExt;
use tokio::{task::spawn_local, time::sleep};

use super::{AGAIN, Agent, publisher::UNCONFIRMED_MAX};
use crate::{
    client::{ANSWER_TIMEOUT, Client, Gone, short},
    links::MessageId,
    plan::{LinksPlan, Route, Source},
    world::Phase,
};

/// The virtual host of the sources.
const UPSTREAM: &str = "up";
/// The virtual host of the destinations, in which the links are defined.
const DOWNSTREAM: &str = "down";

pub(super) fn start(plan: &LinksPlan, at: usize, agent: impl Fn() -> Agent) {
    // If two operators started a link at once, the second start would copy a stream again.
    if at == 0 {
        spawn_local(operator::run(agent(), plan.clone()));
    }
    spawn_local(publisher(agent(), plan.clone()));
    // Only a single consumer sees the order of a queue.
    if at == 0 || !plan.is_ordered {
        spawn_local(consumer(agent(), plan.clone()));
    }
}

async fn wait_for_setup(agent: &Agent) {
    while !agent.world.links.lock().is_set_up {
        sleep(AGAIN).await;
    }
}

async fn publisher(mut agent: Agent, plan: LinksPlan) {
    wait_for_setup(&agent).await;
    let _publishing = agent.world.publishes();
    while agent.world.phase() == Phase::Work {
        let client = agent.connect_to(UPSTREAM).await;
        if let Err(gone) = publish(&mut agent, client, &plan.routes).await {
            agent.lost(&gone);
        }
        sleep(AGAIN).await;
    }
}

async fn publish(agent: &mut Agent, mut client: Client, routes: &[Route]) -> Result<(), Gone> {
    client.select_confirms().await?;
    let mut unconfirmed = BTreeSet::new();
    let mut ready = BTreeSet::new();
    let mut id = MessageId { publisher: agent.number, seq: 0 };
    while agent.world.phase() == Phase::Work || !unconfirmed.is_empty() {
        for route in routes {
            // A source stays ready, so that a link that drops its binding for a moment is seen to lose messages.
            if is_ready(agent, route) {
                ready.insert(route.name);
            }
            if ready.contains(route.name) && agent.world.phase() == Phase::Work && unconfirmed.len() < UNCONFIRMED_MAX {
                id.seq += 1;
                unconfirmed.insert(id.seq);
                send(agent, &mut client, route, id);
            }
        }
        let pause = Duration::from_millis(agent.random.random_range(10..200));
        while let Some(heard) = client.hear(pause).await? {
            let (tag, multiple, is_confirmed) = match heard.method {
                Method::BasicAck(ack) => (ack.delivery_tag, ack.multiple, true),
                Method::BasicNack(nack) => (nack.delivery_tag, nack.multiple, false),
                _ => continue,
            };
            let settled = if multiple { 0..=tag } else { tag..=tag };
            if is_confirmed {
                for &seq in unconfirmed.range(settled.clone()) {
                    agent.world.links.lock().confirmed(MessageId { seq, ..id });
                }
            }
            unconfirmed.retain(|seq| !settled.contains(seq));
        }
    }
    Ok(())
}

/// Returns whether this node routes messages to a link. Federation binds upstream only after it has started.
fn is_ready(agent: &Agent, route: &Route) -> bool {
    let metadata = agent.broker.read_metadata();
    match route.source {
        Source::Queue | Source::Stream => metadata.queue(UPSTREAM.as_bytes(), route.name.as_bytes()).is_some(),
        Source::FederatedExchange => metadata.bindings_from(UPSTREAM.as_bytes(), &short(route.name)).next().is_some(),
    }
}

fn send(agent: &Agent, client: &mut Client, route: &Route, id: MessageId) {
    agent.event(format_args!("publishes {id} to link {}", route.name));
    agent.world.links.lock().published(route, id);
    let exchange = if route.source == Source::FederatedExchange { route.name } else { "" };
    let publish = basic::Publish { exchange: short(exchange), routing_key: short(route.name), ..Default::default() };
    client.push_message(&publish, &BasicProperties::default(), &id.to_string());
}

async fn consumer(mut agent: Agent, plan: LinksPlan) {
    wait_for_setup(&agent).await;
    loop {
        let client = agent.connect_to(DOWNSTREAM).await;
        if let Err(gone) = consume(&agent, client, &plan).await {
            agent.lost(&gone);
        }
        sleep(AGAIN).await;
    }
}

async fn consume(agent: &Agent, mut client: Client, plan: &LinksPlan) -> Result<(), Gone> {
    for route in &plan.routes {
        let consume =
            basic::Consume { queue: short(route.name), consumer_tag: short(route.name), ..Default::default() };
        client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await?;
    }
    loop {
        let Some(heard) = client.hear(ANSWER_TIMEOUT).await? else { continue };
        let deliver = match heard.method {
            Method::BasicDeliver(deliver) => deliver,
            Method::BasicCancel(_) => return Ok(()),
            _ => continue,
        };
        let route = plan.routes.iter().find(|route| deliver.consumer_tag == route.name);
        let route = route.expect("consumers are named after their links");
        let id = MessageId::parse(&heard.body).expect("links do not change bodies");
        agent.event(format_args!("receives {id} from link {}", route.name));
        let verdict = agent.world.links.lock().arrived(route, id, deliver.redelivered, plan.is_ordered);
        agent.verdict(verdict);
        client.send(basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
    }
}

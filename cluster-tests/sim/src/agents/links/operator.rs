//! An operator who defines the links, and then keeps transferring leadership, so that they change their nodes.

use std::time::Duration;

use amqp_codec::methods::{Method, exchange, queue};
use broker_core::AdminError;
use capabilities::DataFormat;
use futures_util::future::try_join_all;
use links::{
    Component,
    store::{Definition, Owner},
};
use metadata::{Command, Permissions, PutPolicy, PutVhost, SetPermissions};
use rand::{RngExt, seq::IndexedRandom};
use replication::Groups;
use serde_json::json;
use tokio::time::sleep;
use types::{FieldTable, FieldValue};

use super::{AGAIN, Agent, DOWNSTREAM, UPSTREAM};
use crate::{
    client::{Client, Gone, short},
    plan::{LinksPlan, Route, Source},
    world::{Phase, name},
};

pub(super) async fn run(mut agent: Agent, plan: LinksPlan) {
    let Some(running) = agent.world.running(agent.at) else { return };
    while !agent.broker.read_metadata().is_bootstrapped() || !running.replication.adopt(DataFormat::LATEST).await {
        sleep(AGAIN).await;
    }
    if !agent.world.links.lock().is_set_up {
        set_up(&agent, &plan.routes).await;
    }
    loop {
        sleep(Duration::from_millis(agent.random.random_range(100..3000))).await;
        if agent.world.phase() != Phase::Work {
            return;
        }
        let Some(&group) = running.replication.shards().choose(&mut agent.random) else { continue };
        let leader = name(agent.random.random_range(0..agent.plan.nodes));
        let result = running.replication.transfer_leader(group, &leader).await;
        agent.event(format_args!("transfers group {group} to {leader}: {result:?}"));
    }
}

/// Repeats each step until it succeeds.
async fn set_up(agent: &Agent, routes: &[Route]) {
    while let Err(error) = try_join_all([UPSTREAM, DOWNSTREAM].map(|vhost| add_vhost(agent, vhost))).await {
        agent.event(format_args!("cannot add a virtual host: {error}"));
        sleep(AGAIN).await;
    }
    while let Err(gone) = try_join_all(routes.iter().map(|route| declare(agent, route))).await {
        agent.lost(&gone);
        sleep(AGAIN).await;
    }
    while let Err(error) = try_join_all(routes.iter().map(|route| define(agent, route))).await {
        agent.event(format_args!("cannot define a link: {error}"));
        sleep(AGAIN).await;
    }
    agent.event(format_args!("has started the links"));
    agent.world.links.lock().is_set_up = true;
}

async fn add_vhost(agent: &Agent, vhost: &str) -> Result<(), AdminError> {
    agent.broker.change(Command::PutVhost(PutVhost { vhost: short(vhost), ..PutVhost::default() })).await?;
    let permissions = Permissions { configure: ".*".to_owned(), write: ".*".to_owned(), read: ".*".to_owned() };
    let set = SetPermissions { user: short("guest"), vhost: short(vhost), permissions };
    agent.broker.change(Command::SetPermissions(set)).await?;
    Ok(())
}

async fn declare(agent: &Agent, route: &Route) -> Result<(), Gone> {
    let mut upstream = Client::connect_to(&agent.broker, UPSTREAM).await?;
    let mut downstream = Client::connect_to(&agent.broker, DOWNSTREAM).await?;
    downstream.declare(route.name, table("x-queue-leader-locator", "balanced")).await?;
    match route.source {
        Source::Queue => {
            upstream.declare(route.name, FieldTable::default()).await?;
        }
        Source::Stream => {
            upstream.declare(route.name, table("x-queue-type", "stream")).await?;
        }
        Source::FederatedExchange => {
            let name = short(route.name);
            let declare = exchange::Declare {
                exchange: name.clone(),
                type_: short("direct"),
                durable: true,
                ..Default::default()
            };
            downstream.call(declare, |method| matches!(method, Method::ExchangeDeclareOk(_))).await?;
            let bind =
                queue::Bind { queue: name.clone(), exchange: name.clone(), routing_key: name, ..Default::default() };
            downstream.call(bind, |method| matches!(method, Method::QueueBindOk(_))).await?;
        }
    }
    Ok(())
}

async fn define(agent: &Agent, route: &Route) -> Result<(), AdminError> {
    let source = uris(agent, UPSTREAM, route.is_source_remote);
    let (component, value) = if route.source == Source::FederatedExchange {
        agent.broker.change(Command::PutPolicy(federation_policy(route))).await?;
        (Component::Upstream, json!({ "uri": source, "prefetch-count": route.prefetch, "reconnect-delay": 1 }))
    } else {
        let shovel = json!({
            "src-uri": source,
            "src-queue": route.name,
            "src-prefetch-count": route.prefetch,
            "dest-uri": uris(agent, DOWNSTREAM, route.is_destination_remote),
            "dest-queue": route.name,
            "reconnect-delay": 1,
        });
        (Component::Shovel, shovel)
    };
    let definition = Definition { vhost: short(DOWNSTREAM), component, name: short(route.name) };
    definition.put(&agent.broker, value.to_string()).await?;
    definition.start(&agent.broker, &value.to_string(), Owner::Operator).await
}

fn federation_policy(route: &Route) -> PutPolicy {
    PutPolicy {
        vhost: short(DOWNSTREAM),
        name: short(route.name),
        pattern: format!("^{}$", route.name),
        priority: 0,
        apply_to: short("exchanges"),
        definition: table("federation-upstream", route.name),
        operator: false,
    }
}

fn uris(agent: &Agent, vhost: &str, is_remote: bool) -> Vec<String> {
    if !is_remote {
        return vec![format!("amqp:///{vhost}")];
    }
    let uri = |at| format!("amqp://{}/{vhost}?heartbeat=2&connection_timeout=3000", name(at));
    (0..agent.plan.nodes).map(uri).collect()
}

fn table(key: &str, value: &'static str) -> FieldTable {
    FieldTable(vec![(short(key), FieldValue::LongStr(value.into()))])
}

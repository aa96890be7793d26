//! The operator who sets the queues and shovels up, takes backups, and recovers the cluster.

use std::{sync::Arc, time::Duration};

use broker_core::AdminError;
use capabilities::DataFormat;
use futures_util::future::try_join_all;
use links::{
    Component,
    store::{Definition, Owner},
};
use replication::Replication;
use serde_json::json;
use tokio::time::sleep;
use types::{FieldTable, FieldValue};

use super::{AGAIN, Agent, BACKLOGS, EXPIRING, SHOVELLED, SINK};
use crate::{
    agents::backups::download,
    client::{Client, Gone, short},
    disaster::{Numbers, Stage},
    plan::{DisasterPlan, Remedy},
    world::{World, name},
};

pub(super) async fn run(agent: Agent, remedy: Remedy) {
    let Some(running) = agent.world.running(agent.at) else { return };
    let replication = running.replication;
    loop {
        let stage = agent.world.disaster.lock().stage;
        match (stage, remedy) {
            (Stage::Setup, _) => set_up(&agent, &replication).await,
            (Stage::Before, Remedy::Restore) | (Stage::Struck, Remedy::PartialRestore) => {
                back_up(&agent, &replication, remedy).await
            }
            // The node has become ready, which it does only after the recovery that it was ordered to do.
            (Stage::Struck, Remedy::Offline) => agent.world.disaster.lock().stage = Stage::Recovered,
            (Stage::Recovered, _) => drop_lost(&agent, &replication).await,
            _ => {}
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Orders the recovery once nodes are lost, until it succeeds. The node need not be ready.
pub(crate) async fn recover(world: Arc<World>, plan: DisasterPlan, replication: Replication) {
    loop {
        sleep(AGAIN).await;
        if world.disaster.lock().stage != Stage::Struck {
            continue;
        }
        let result = replication.recover(plan.lost.iter().copied().map(name).collect(), true).await;
        world.trace.event("operator", format_args!("recovers: {result:?}"));
        if result.is_ok() {
            world.disaster.lock().stage = Stage::Recovered;
        }
    }
}

async fn back_up(agent: &Agent, replication: &Replication, remedy: Remedy) {
    let (backup, kept) = match remedy {
        Remedy::PartialRestore => (replication.backup_of_available(), Numbers::new()),
        _ => (replication.backup(), agent.world.disaster.lock().confirmed.clone()),
    };
    match download(backup).await {
        Ok(archive) => agent.world.disaster.lock().backup = Some((archive, kept)),
        Err(error) => agent.event(format_args!("no backup: {error}")),
    }
}

/// A survivor that was catching up may refer to messages that had been consumed.
async fn drop_lost(agent: &Agent, replication: &Replication) {
    if replication.incomplete_replicas().is_empty() {
        return;
    }
    for lost in replication.disks().await.lost {
        let dropped = replication.drop_lost(lost.queue, false).await;
        agent.event(format_args!("drops {lost:?}: {dropped:?}"));
    }
}

async fn set_up(agent: &Agent, replication: &Replication) {
    if !replication.adopt(DataFormat::LATEST).await {
        return;
    }
    let queues = BACKLOGS.into_iter().chain(SHOVELLED).chain([SINK, EXPIRING]);
    if let Err(gone) = try_join_all(queues.map(|queue| declare(agent, queue))).await {
        return agent.lost(&gone);
    }
    match try_join_all(SHOVELLED.map(|source| define(agent, source))).await {
        Ok(_) => agent.world.disaster.lock().stage = Stage::Before,
        Err(error) => agent.event(format_args!("cannot define a shovel: {error}")),
    }
}

async fn declare(agent: &Agent, queue: &str) -> Result<(), Gone> {
    let kind = if queue.ends_with("stream") { "stream" } else { "quorum" };
    let mut texts = vec![("x-queue-type", kind), ("x-queue-leader-locator", "balanced")];
    let mut arguments = FieldTable::default();
    if queue == EXPIRING {
        arguments.push(short("x-message-ttl"), FieldValue::I64(50));
        texts.extend([
            ("x-overflow", "reject-publish"),
            ("x-dead-letter-strategy", "at-least-once"),
            ("x-dead-letter-exchange", ""),
            ("x-dead-letter-routing-key", SINK),
        ]);
    }
    for (name, text) in texts {
        arguments.push(short(name), FieldValue::LongStr(text.into()));
    }
    Client::connect(&agent.broker).await?.declare(queue, arguments).await.map(drop)
}

async fn define(agent: &Agent, source: &str) -> Result<(), AdminError> {
    let remote = format!("amqp://{}?heartbeat=2&connection_timeout=3000", name(agent.at));
    let uri = if source.starts_with("remote") { &remote } else { "amqp://" };
    let value =
        json!({"src-uri": uri, "src-queue": source, "dest-uri": "amqp://", "dest-queue": SINK, "reconnect-delay": 1});
    let definition = Definition { vhost: short("/"), component: Component::Shovel, name: short(source) };
    definition.put(&agent.broker, value.to_string()).await?;
    definition.start(&agent.broker, &value.to_string(), Owner::Operator).await
}

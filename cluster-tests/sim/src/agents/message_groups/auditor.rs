//! An operator who takes backups and restores them. Each must have the confirmed messages that no consumer has acknowledged.

use std::{collections::BTreeSet, time::Duration};

use rand::RngExt;
use replication::RequestHandlers;
use tokio::time::sleep;

use crate::{
    agents::{
        Agent,
        backups::{download, restored_messages},
    },
    oracle::{MessageId, Verdict},
    world::Phase,
};

pub(super) async fn run(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    running.replication.serve_requests(RequestHandlers::default());
    while agent.world.phase() == Phase::Work {
        sleep(Duration::from_millis(agent.random.random_range(500..5_000))).await;
        let before = outstanding(&agent);
        match download(running.replication.backup()).await {
            Ok(archive) => {
                agent.verdict(check(&agent, &archive, &before));
            }
            Err(error) => agent.event(format_args!("no backup: {error}")),
        }
    }
}

/// Returns the messages that are confirmed and unacknowledged.
fn outstanding(agent: &Agent) -> BTreeSet<MessageId> {
    let oracle = agent.world.oracle.lock();
    let messages = oracle.messages.iter().filter(|(_, message)| message.confirmed && !message.ack_sent);
    messages.map(|(id, _)| id.clone()).collect()
}

fn check(agent: &Agent, archive: &[u8], before: &BTreeSet<MessageId>) -> Verdict {
    let found = restored_messages(agent, archive).map_err(|why| format!("cannot restore a backup: {why:#}"))?;
    for id in before.intersection(&outstanding(agent)).map(MessageId::to_string) {
        let copies = found.iter().filter(|(_, body)| *body == id).count();
        if copies != 1 {
            return Err(format!("a backup has {copies} copies of {id}"));
        }
    }
    agent.world.jobs.lock().backups += u64::from(!before.is_empty());
    Ok(())
}

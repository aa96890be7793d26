//! Audits restored backups while the bank is open, and the queues themselves after it has closed.

use std::time::Duration;

use amqp_codec::methods::{Method, queue};
use rand::RngExt;
use replication::{Replication, RequestHandlers};
use test_streams::bank::{Kind, QUEUES};
use tokio::time::{Instant, sleep};
use types::{FieldTable, FieldValue};

use crate::{
    agents::{AGAIN, Agent, backups},
    bank::Stage,
    client::{Gone, short},
    invariants::Invariant,
    transactions,
};

/// The longest time between two backups through one node. Unit: milliseconds.
const BACKUP_PAUSE_MS_MAX: u64 = 3_000;
/// Leaders look for abandoned transactions once a second.
const RECOUNT_PAUSE: Duration = Duration::from_secs(1);
/// The pause between two looks at the bank's stage.
const POLL: Duration = Duration::from_millis(20);

pub(super) async fn run(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    running.replication.serve_requests(RequestHandlers::default());
    while wait_for_backup(&mut agent).await {
        audit_backup(&agent, &running.replication).await;
    }
    while agent.world.bank.stage() != (Stage::FinishingTransactions { node: agent.at }) {
        sleep(POLL).await;
    }
    while let left @ (Ok(1..) | Err(_)) = transactions::count_unfinished(&running.replication).await {
        agent.event(format_args!("unfinished transactions: {:?}", left.map_err(|error| error.to_string())));
        sleep(RECOUNT_PAUSE).await;
    }
    *agent.world.bank.stage.lock() = Stage::Audit;
    while let Err(gone) = audit_queues(&mut agent).await {
        agent.lost(&gone);
        sleep(AGAIN).await;
    }
    *agent.world.bank.stage.lock() = Stage::Deleting;
    while let Err(gone) = delete_queues(&mut agent).await {
        agent.lost(&gone);
        sleep(AGAIN).await;
    }
}

/// Waits for a random time, and then until a worker sends a commit. Returns `false` when the bank has closed.
async fn wait_for_backup(agent: &mut Agent) -> bool {
    let due = Instant::now() + Duration::from_millis(agent.random.random_range(0..BACKUP_PAUSE_MS_MAX));
    let bank = &agent.world.bank;
    while bank.is_open() && Instant::now() < due {
        sleep(POLL).await;
    }
    let before = bank.ledger.counts().commits_sent();
    while bank.is_open() && bank.ledger.counts().commits_sent() == before {
        sleep(Duration::from_millis(agent.random.random_range(1..10))).await;
    }
    bank.is_open()
}

async fn audit_backup(agent: &Agent, replication: &Replication) {
    // The queues must not be deleted meanwhile.
    let _publishing = agent.world.publishes();
    let bank = &agent.world.bank;
    let since = bank.ledger.now();
    agent.event(format_args!("starts a backup"));
    let archive = match backups::download(replication.backup()).await {
        Ok(archive) => archive,
        Err(error) => return agent.event(format_args!("no backup: {error}")),
    };
    let contents = backups::restored_messages(agent, &archive).map_err(|why| format!("cannot restore it: {why:#}"));
    match contents.and_then(|contents| bank.ledger.audit(since, &contents)) {
        Ok(()) => *bank.backups.lock() += 1,
        Err(what) => {
            agent.world.violation(Invariant::AtomicCommits.broken(format_args!("a backup of the bank: {what}")))
        }
    }
}

/// Reads all messages without acknowledging them, so that a redelivery is not taken for a duplicate.
async fn audit_queues(agent: &mut Agent) -> Result<(), Gone> {
    let mut client = agent.connect().await;
    let mut contents = Vec::new();
    for queue in QUEUES {
        let count = super::declare(&mut client, queue).await?;
        let mut arguments = FieldTable::default();
        if queue.kind == Kind::Stream {
            arguments.push(short("x-stream-offset"), FieldValue::I64(0));
        }
        client.consume(queue.name, u16::MAX, arguments).await?;
        for _ in 0..count {
            let heard = client.wait_for(|method| matches!(method, Method::BasicDeliver(_))).await?;
            contents.push((queue.name.to_owned(), heard.body));
        }
    }
    let ledger = &agent.world.bank.ledger;
    agent.verdict(ledger.audit(ledger.now(), &contents).map_err(|what| format!("the bank at the end: {what}")));
    Ok(())
}

async fn delete_queues(agent: &mut Agent) -> Result<(), Gone> {
    let mut client = agent.connect().await;
    for queue in QUEUES {
        let delete = queue::Delete { queue: short(queue.name), ..queue::Delete::default() };
        client.call(delete, |method| matches!(method, Method::QueueDeleteOk(_))).await?;
    }
    Ok(())
}

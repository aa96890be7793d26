//! Jobs go around a ring of queues: two workers consume, publish and acknowledge, and the third rejects, so that the job
//! moves on as a dead letter. Every backup that is taken meanwhile is restored, and must have every job.

use std::{collections::BTreeMap, io::Read, sync::Arc, time::Duration};

use amqp_codec::methods::{Method, basic};
use amqp10_client::Payload;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use queue::StreamStart;
use rand::RngExt;
use replication::{
    Backup, BackupError, RequestHandlers,
    restore::{self, Contents},
};
use storage::{
    LogStore,
    sim::{SimStore, SyncMode},
};
use tokio::{task::spawn_local, time::sleep};
use types::{Blob, FieldTable, FieldValue, GroupId, MessageRecord, MessageRef};

use super::{AGAIN, Agent};
use crate::{
    client::{Client, Gone, short},
    disk::Disk,
    invariants::Invariant,
    node,
    world::Phase,
};

const QUEUES: [&str; 3] = ["first", "second", "third"];
const JOBS: u64 = 9;
const FORMAT_AMQP091: u8 = 0;

/// The highest step of each job. A message's body is its job and its step.
type Steps = BTreeMap<u64, u64>;

#[derive(Debug, Default)]
pub(crate) struct Jobs {
    confirmed: Steps,
    pub(crate) backups: u64,
}

pub(super) fn start(agent: impl Fn() -> Agent) {
    spawn_local(operator(agent()));
    for stage in 0..QUEUES.len() {
        let mut agent = agent();
        spawn_local(async move {
            // A queue is placed near its first declarer.
            sleep(AGAIN * u32::from(agent.at != stage)).await;
            loop {
                let mut client = agent.connect().await;
                work(&agent, &mut client, stage).await.unwrap_or_else(|gone| agent.lost(&gone));
                drop(client);
                sleep(AGAIN).await;
            }
        });
    }
}

async fn work(agent: &Agent, client: &mut Client, stage: usize) -> Result<(), Gone> {
    let texts = [
        ("x-queue-type", "quorum"),
        ("x-overflow", "reject-publish"),
        ("x-dead-letter-strategy", "at-least-once"),
        ("x-dead-letter-exchange", ""),
        ("x-dead-letter-routing-key", QUEUES[0]),
    ];
    client
        .declare(
            QUEUES[stage],
            FieldTable(texts.map(|(name, text)| (short(name), FieldValue::LongStr(text.into()))).into()),
        )
        .await?;
    client.select_confirms().await?;
    for job in (0..JOBS).filter(|_| stage == 0) {
        pass(agent, client, QUEUES[0], (job, 0)).await?;
    }
    let qos = basic::Qos { prefetch_count: 1, ..basic::Qos::default() };
    client.call(qos, |method| matches!(method, Method::BasicQosOk(_))).await?;
    let consume = basic::Consume { queue: short(QUEUES[stage]), ..basic::Consume::default() };
    client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await?;
    loop {
        let Some(heard) = client.hear(AGAIN).await? else { continue };
        let Method::BasicDeliver(basic::Deliver { delivery_tag, .. }) = heard.method else { return Ok(()) };
        let (job, step) = parse(&heard.body).expect("only jobs are published");
        if let Some(next) = QUEUES.get(stage + 1) {
            pass(agent, client, next, (job, step + 1)).await?;
            client.send(basic::Ack { delivery_tag, multiple: false });
        } else {
            client.send(basic::Reject { delivery_tag, requeue: false });
        }
    }
}

/// Publishes a step and waits for its confirm, unless it has one already: duplicates would hide a loss.
async fn pass(agent: &Agent, client: &mut Client, queue: &str, (job, step): (u64, u64)) -> Result<(), Gone> {
    if agent.world.phase() == Phase::Drain || agent.world.jobs.lock().confirmed.get(&job) >= Some(&step) {
        return Ok(());
    }
    client.publish(queue, &format!("{job} {step}"));
    match client.wait_for(|method| !matches!(method, Method::BasicDeliver(_))).await?.method {
        Method::BasicAck(_) => note(&mut agent.world.jobs.lock().confirmed, (job, step)),
        _ => return Err(Gone::Silence),
    }
    Ok(())
}

async fn operator(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    running.replication.serve_requests(RequestHandlers::default());
    while agent.world.phase() == Phase::Work {
        sleep(Duration::from_millis(agent.random.random_range(0..500))).await;
        let confirmed = agent.world.jobs.lock().confirmed.clone();
        match download(running.replication.backup()).await {
            Ok(archive) if agent.world.phase() == Phase::Work => {
                let Some(found) = agent
                    .verdict(restored(&agent, &archive).map_err(|why| format!("cannot restore a backup: {why:#}")))
                else {
                    return;
                };
                if let Some((job, step)) = confirmed.iter().find(|(job, step)| found.get(job) < Some(step)) {
                    agent.world.violation(
                        Invariant::BackupIsWhole.broken(format_args!(
                            "a backup lacks job {job}, whose step {step} was confirmed: {found:?}"
                        )),
                    );
                }
                agent.world.jobs.lock().backups += u64::from(!confirmed.is_empty());
            }
            Ok(_) => {}
            Err(error) => agent.event(format_args!("no backup: {error}")),
        }
    }
}

pub(crate) async fn download(cut: replication::BoxFuture<Result<Backup, BackupError>>) -> Result<Vec<u8>, BackupError> {
    let mut backup = cut.await?;
    let mut archive = backup.manifest().encode().to_vec();
    while let Some(frames) = backup.next_frames().await? {
        archive.extend(frames);
    }
    Ok(archive)
}

/// Restores an archive into a store, and returns the jobs in its queues.
fn restored(agent: &Agent, archive: &[u8]) -> Result<Steps> {
    let mut found = Steps::new();
    for (_, body) in restored_messages(agent, archive)? {
        note(&mut found, parse(&body).context("no job")?);
    }
    Ok(found)
}

/// Restores an archive into a store, and returns the queue or stream and the body of each message.
pub(super) fn restored_messages(agent: &Agent, mut archive: &[u8]) -> Result<Vec<(String, Bytes)>> {
    let store: Arc<dyn LogStore> = Arc::new(SimStore::new(SyncMode::Immediate));
    let config = node::config(&agent.world, &agent.plan, &Disk::new(0, 0), agent.at);
    let (mut contents, mut found) = (Contents::<&mut dyn Read>::open(&mut archive)?, Vec::new());
    restore::into_store(&mut contents, &config, &store)?;
    for group in (1..=contents.manifest().shards).map(GroupId) {
        let machine = queue::Machine::restore(store.read_checkpoint(group)?.context("no checkpoint")?.segments)?;
        ensure!(machine.prepared().is_empty(), "group {group} has a prepared transaction");
        let machine = queue::OfflineMachine::new(machine, |_| true);
        for queue in contents.metadata.queues_in_group(group) {
            let parts = machine.read_stream(queue.id, StreamStart::Offset(0));
            let appended = parts.flat_map(|part| part.slots.map(move |slot| MessageRef { index: part.index, slot }));
            for message in machine.messages_of(queue.id).chain(appended) {
                let blob = Blob::from_bytes(store.read_blob(group, message.index)?.context("no blob")?)?;
                found.push((queue.name.to_string(), body_of(blob.record(message.slot)?)?));
            }
        }
    }
    Ok(found)
}

/// Returns the body of a stored message of either version of AMQP.
fn body_of(record: Bytes) -> Result<Bytes> {
    let (record, meta) = MessageRecord::decode_with_meta(record)?;
    if meta.format != FORMAT_AMQP091 {
        return Ok(Bytes::copy_from_slice(Payload::parse(&record.body)?.body));
    }
    Ok(record.body)
}

fn note(steps: &mut Steps, (job, step): (u64, u64)) {
    steps.entry(job).and_modify(|highest| *highest = step.max(*highest)).or_insert(step);
}

fn parse(body: &[u8]) -> Option<(u64, u64)> {
    let (job, step) = std::str::from_utf8(body).ok()?.split_once(' ')?;
    Some((job.parse().ok()?, step.parse().ok()?))
}

//! S35-backlog: a queue with a backlog of 1 GB moves to a group with another leader. On each node it has a publisher, a
//! consumer, and a consumer that holds its messages. Each of them must notice a short pause and nothing else.

use std::{
    env,
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    thread::{self, ScopedJoinHandle},
    time::{Duration, Instant},
};

use amqp_codec::methods::basic;
use anyhow::{Context, Result, anyhow, ensure};
use types::{FieldTable, ShortStr};

use super::bounds;
use crate::{
    amqp::Client,
    api::{Depth, groups::Move},
    check::Finding,
    numbered::{self, BODY_BYTES, Expected, Message},
    stage::{RECOVERY_MAX, Stage},
};

const QUEUE: &str = "large";
/// The size of the backlog, unless the variable `FAULTS_BACKLOG_MESSAGES` is set.
const MESSAGES: usize = 1_000_000;
/// The messages that each holder keeps unacknowledged during the move.
const HELD: u16 = 100;
/// The messages that a publisher sends at once. Consumers take one at a time, so the backlog does not shrink.
const BATCH: usize = 5;
/// The pause of a client between two batches or deliveries.
const INTERVAL: Duration = Duration::from_millis(5);
/// How long clients go on after the move, while the old group deletes its copy.
const AFTERMATH: Duration = Duration::from_secs(2);

/// The observations of one client.
#[derive(Debug, Default)]
struct Seen {
    confirmed: usize,
    delivered: Vec<Message>,
    longest_gap: Duration,
}

impl Seen {
    fn note_progress(&mut self, last: &mut Instant) {
        self.longest_gap = self.longest_gap.max(std::mem::replace(last, Instant::now()).elapsed());
    }
}

pub(super) fn run(stage: &mut Stage) -> Result<()> {
    let count = env::var("FAULTS_BACKLOG_MESSAGES").map_or(Ok(MESSAGES), |text| text.parse());
    let (count, begun) = (count.context("FAULTS_BACKLOG_MESSAGES is not a number")?, Instant::now());
    numbered::fill(stage.world.amqp(1), QUEUE, count)?;
    println!("   backlog: {count} messages, {} MB, filled in {:.1?}", count * BODY_BYTES / 1_000_000, begun.elapsed());

    let [publishers, consumers, holders] = move_with_clients(stage)?;
    check_gaps(stage, "confirms", &publishers);
    check_gaps(stage, "deliveries", &consumers);

    // Together, the consumers must have had the first messages of each publisher, and each of them once.
    let confirmed = publishers.iter().map(|seen| seen.confirmed);
    let (mut expected, mut delivered) = (Expected::new([count].into_iter().chain(confirmed.clone())), Vec::new());
    for mut seen in consumers.into_iter().chain(holders) {
        seen.delivered.sort_by_key(|message| message.publisher);
        ensure!(seen.delivered.is_sorted(), "a consumer got messages out of order");
        delivered.extend(seen.delivered);
    }
    delivered.sort_unstable();
    delivered.iter().try_for_each(|message| expected.take(*message))?;
    let (confirmed, delivered, begun) = (confirmed.sum::<usize>(), delivered.len(), Instant::now());
    println!("   around the move: {confirmed} confirmed, {delivered} acknowledged, {HELD} held on each node");
    expected.drain(stage.world.amqp(2), QUEUE)?;
    let api = stage.world.api(1);
    let is_empty = stage.wait(RECOVERY_MAX, |_| api.depth(QUEUE).is_ok_and(|depth| depth == Depth::default()));
    ensure!(is_empty, "messages remain after all were acknowledged: {:?}", api.depth(QUEUE));
    println!("   the rest is complete and in order, drained in {:.1?}", begun.elapsed());
    Ok(())
}

/// Returns what the publishers, the consumers and the holders have seen, each in the order of their nodes.
fn move_with_clients(stage: &mut Stage) -> Result<[Vec<Seen>; 3]> {
    let is_over = &AtomicBool::new(false);
    let mut clients = Vec::new();
    for node in stage.world.all() {
        let address = stage.world.amqp(node);
        let mut publisher = Client::open(address, "publisher")?;
        publisher.confirm_select()?;
        clients.push((node, publisher, Consumer::open(address, 1)?, Consumer::open(address, HELD)?));
    }
    thread::scope(|scope| {
        let (mut publishers, mut consumers, mut holders) = (Vec::new(), Vec::new(), Vec::new());
        for (node, publisher, consumer, holder) in clients {
            publishers.push(scope.spawn(move || publish(publisher, node, is_over).context("a publisher")));
            consumers.push(scope.spawn(move || consumer.consume(is_over).context("a consumer")));
            holders.push(scope.spawn(move || holder.hold(is_over).context("a holder")));
        }
        let moved = stage.fault("the other queues during the move", bounds::MOVE, |stage| {
            let (leader, api) = (stage.leader_of(QUEUE)?, stage.world.api(1));
            let from = api.group_of(QUEUE)?;
            let to = api.shards()?.into_iter().find(|group| group.id != from && group.leader() != Some(leader));
            super::apply(stage, &[Move { name: QUEUE.to_owned(), to: to.context("one node leads all groups")?.id }])
        });
        stage.work_for(AFTERMATH);
        is_over.store(true, Ordering::Relaxed);
        moved?;
        Ok([join(publishers)?, join(consumers)?, join(holders)?])
    })
}

fn join(threads: Vec<ScopedJoinHandle<'_, Result<Seen>>>) -> Result<Vec<Seen>> {
    threads.into_iter().map(|thread| thread.join().map_err(|_| anyhow!("a client panicked"))?).collect()
}

/// Holds each single client to the bound, with no allowance for stalls of the machine.
fn check_gaps(stage: &mut Stage, kind: &str, clients: &[Seen]) {
    let gaps: Vec<u128> = clients.iter().map(|seen| seen.longest_gap.as_millis()).collect();
    let text = format!("longest gap in {kind} on each node: {gaps:?} ms of {} ms", bounds::MOVE.as_millis());
    println!("   {text}");
    if stage.is_timed && clients.iter().any(|seen| seen.longest_gap >= bounds::MOVE) {
        stage.findings.push(Finding { invariant: "I12", count: 1, text });
    }
}

fn publish(mut client: Client, publisher: usize, is_over: &AtomicBool) -> Result<Seen> {
    let (mut seen, mut last) = (Seen::default(), Instant::now());
    while !is_over.load(Ordering::Relaxed) {
        thread::sleep(INTERVAL);
        numbered::publish(&mut client, QUEUE, publisher, seen.confirmed..seen.confirmed + BATCH)?;
        seen.confirmed += BATCH;
        seen.note_progress(&mut last);
    }
    client.close().map(|()| seen)
}

/// A consumer that has received as many messages as its prefetch allows, so that none is in flight.
struct Consumer {
    client: Client,
    unacked: Vec<u64>,
    seen: Seen,
}

impl Consumer {
    fn open(node: SocketAddr, prefetch: u16) -> Result<Self> {
        let mut client = Client::open(node, "consumer")?;
        client.consume(QUEUE, prefetch, FieldTable::default())?;
        let mut consumer = Consumer { client, unacked: Vec::new(), seen: Seen::default() };
        consumer.receive(prefetch.into())?;
        Ok(consumer)
    }

    /// Works with a prefetch of one, since buffered messages would hide a pause.
    fn consume(mut self, is_over: &AtomicBool) -> Result<Seen> {
        let mut last = Instant::now();
        while !is_over.load(Ordering::Relaxed) {
            thread::sleep(INTERVAL);
            self.acknowledge();
            self.receive(1)?;
            self.seen.note_progress(&mut last);
        }
        self.close()
    }

    /// Acknowledges only after the move, and must then get as many new messages.
    fn hold(mut self, is_over: &AtomicBool) -> Result<Seen> {
        while !is_over.load(Ordering::Relaxed) {
            let incoming = self.client.next(Instant::now() + 10 * INTERVAL)?;
            ensure!(incoming.is_none(), "a consumer at its prefetch limit gets {incoming:?}");
        }
        self.acknowledge();
        self.receive(HELD.into())?;
        self.close()
    }

    fn receive(&mut self, count: usize) -> Result<()> {
        for _ in 0..count {
            let (message, tag) = numbered::receive(&mut self.client)?;
            self.seen.delivered.push(message);
            self.unacked.push(tag);
        }
        Ok(())
    }

    fn acknowledge(&mut self) {
        self.unacked.drain(..).for_each(|delivery_tag| self.client.push(&basic::Ack { delivery_tag, multiple: false }));
    }

    /// Cancels before it acknowledges, so that no further message is delivered and requeued.
    fn close(mut self) -> Result<Seen> {
        self.client.call(&basic::Cancel { consumer_tag: ShortStr::from_static("c"), no_wait: false })?;
        self.acknowledge();
        self.client.close().map(|()| self.seen)
    }
}

//! Puts copies of running nodes through the offline tools, preferably while a large command is half done.
//!
//! The nodes have tiny budgets, so that every seed has such moments. An audit restores the node's replicas as a backup or a
//! round would have them, and salvages a copy of its disk with one more damaged entry. The nodes notice nothing of it.

use std::{collections::BTreeMap, fmt, time::Duration};

use anyhow::{Context, Result, ensure};
use archive::{GroupWriter, Manifest, Origin};
use bytes::BytesMut;
use queue::{Machine, QueueStats};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use replication::{
    Metadata,
    restore::{Contents, Part},
    salvage,
};
use storage::{
    LogStore, ReadableHeads,
    sim::{BlobDamage, SimStore},
};
use types::{Blob, GroupId, MessageRef, Timestamp};

use crate::{
    invariants::Invariant,
    world::{Running, World, name},
};

/// The least time between two audits. Each replays a node's logs.
const PAUSE: Duration = Duration::from_secs(2);
/// The time after which a node is audited although it has no half-done command.
const PAUSE_MAX: Duration = Duration::from_secs(6);
/// The most audits of a run.
const AUDITS_MAX: u64 = 8;

type Replicas = BTreeMap<GroupId, Machine>;

/// Decides when to audit which node.
#[derive(Debug)]
pub(crate) struct Auditor {
    random: SmallRng,
    last_at: Duration,
    pub(crate) counts: Counts,
}

/// The number of audits, and of those that met a half-done command.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) audits: u64,
    half_done: u64,
}

impl Auditor {
    pub(crate) fn new(seed: u64) -> Self {
        Auditor { random: SmallRng::seed_from_u64(seed), last_at: Duration::ZERO, counts: Counts::default() }
    }

    /// Looks at one of the nodes, and audits it if that is due.
    pub(crate) fn look(&mut self, world: &World, nodes: usize) {
        let now = world.trace.elapsed();
        if now < self.last_at + PAUSE || self.counts.audits == AUDITS_MAX {
            return;
        }
        let at = self.random.random_range(0..nodes);
        let Some(node) = world.running(at).filter(|node| !node.store.has_failed()) else { return };
        let replicas = Replicas::from_iter(node.replication.inspect_queues());
        // Only steps are due at the beginning of time.
        let is_half_done = replicas.values().any(|queues| queues.next_deadline() == Some(Timestamp(0)));
        if replicas.is_empty() || !(is_half_done || now > self.last_at + PAUSE_MAX) {
            return;
        }
        self.last_at = now;
        self.counts.audits += 1;
        self.counts.half_done += u64::from(is_half_done);
        let restored = restore(&node, &replicas).context("restore");
        let salvaged = self.salvage(&node.store, &replicas).context("salvage");
        for why in [restored, salvaged].into_iter().filter_map(Result::err) {
            world.violation(Invariant::OfflineToolsAgree.broken(format_args!("{}: {why:#}", name(at))));
        }
    }

    fn salvage(&mut self, store: &SimStore, replicas: &Replicas) -> Result<()> {
        let copy = store.backup();
        for (group, queues) in replicas {
            // Consumers hold the oldest messages.
            let live = queues.live_indexes();
            if let Some(index) = live[..live.len().min(4)].choose(&mut self.random) {
                copy.damage_blob(*group, *index, BlobDamage::Unreadable);
            }
        }
        let heads = |group, from| {
            let (first, last) = copy.log_bounds(group).unwrap_or_default();
            let records = copy.read_heads(group, first.max(from)..last + 1, usize::MAX).unwrap_or_default();
            ReadableHeads { records, is_cut_off: false }
        };
        let (source, mut archive) = (salvage::Source { store: &copy, heads: &heads }, Vec::new());
        let report = match salvage::write(source, 1, Timestamp(0), &mut archive) {
            // The node has just begun.
            Err(salvage::Error::Metadata(_)) if copy.read_checkpoint(GroupId::META)?.is_none() => return Ok(()),
            written => written?,
        };
        let restored = read(&archive, |_, _| Ok(()))?;
        ensure!(restored == report.messages, "{} messages are reported, and {restored} restored", report.messages);
        Ok(())
    }
}

/// Restores the replicas of a node, and compares each queue with what its clients are told at that moment.
fn restore(node: &Running, replicas: &Replicas) -> Result<()> {
    let compare = |group, restored: &Machine| {
        let Some(running) = replicas.get(&group) else { return Ok(()) };
        // A round moves the offsets of streams, and MQTT's state keeps no counts.
        let metadata = node.replication.read();
        let queues = metadata.queues_in_group(group).filter(|queue| !queue.is_stream() && !queue.is_state());
        for id in queues.map(|queue| queue.id) {
            let Some((before, after)) = running.stats(id).zip(restored.stats(id)) else { continue };
            // Transactions that the restore commits add and settle messages.
            let is_exact = running.prepared().is_empty();
            let is_same = (after.enqueued, after.settled) == (before.enqueued, before.settled);
            let is_kept = after.purged >= before.purged && (is_same || !is_exact);
            ensure!(is_kept && adds_up(&after), "queue {id} had {before:?}, and has {after:?}");
        }
        Ok(())
    };
    read(&archive_of(node, replicas), compare).map(drop)
}

fn adds_up(stats: &QueueStats) -> bool {
    stats.published() == stats.settled + stats.held() + stats.unconsumed()
}

/// Returns a backup of a node's replicas, or a partial round if it lacks bodies. The groups are not of one moment.
fn archive_of(node: &Running, replicas: &Replicas) -> Vec<u8> {
    let (mut frames, mut blobs, mut is_whole) = (BytesMut::new(), 0, true);
    let shards = replicas.keys().map(|group| group.0).fold(1, u32::max);
    for group in (0..=shards).map(GroupId) {
        let (mut writer, queues) = (GroupWriter::new(1, group.0), replicas.get(&group).cloned().unwrap_or_default());
        let metadata = || proto::metadata::encode_snapshot(&node.replication.read());
        for (key, segment) in if group == GroupId::META { metadata() } else { queues.snapshot() } {
            writer.segment(key, &segment, &mut frames);
        }
        for index in queues.live_indexes() {
            let blob = node.store.read_blob(group, index).ok().flatten();
            is_whole &= blob.is_some();
            blobs += u64::from(blob.is_some());
            blob.into_iter().for_each(|blob| writer.blob(index, &blob, &mut frames));
        }
        writer.end(&mut frames);
    }
    let manifest = Manifest {
        id: 1,
        time_ms: replicas.values().map(|queues| queues.time().0).fold(0, u64::max),
        shards,
        blobs,
        pause_us: 0,
        cluster_name: String::new(),
        left_out: Vec::new(),
        origin: (!is_whole)
            .then(|| Origin { marks: (0..=shards).map(|_| Default::default()).collect(), ..Origin::default() }),
    };
    [manifest.encode().to_vec(), frames.to_vec()].concat()
}

/// Reads an archive as the offline tools do, and checks that they list what they count. Returns the number of messages.
fn read(archive: &[u8], check: impl Fn(GroupId, &Machine) -> Result<()>) -> Result<u64> {
    let mut contents = Contents::open(archive)?;
    let (now, metadata) = (Timestamp(contents.manifest().time_ms), contents.metadata.clone());
    let (mut blobs, mut states) = (BTreeMap::<(GroupId, u64), Blob>::new(), Vec::new());
    let totals = contents.read_shards(now, &mut |group, part| {
        match part {
            Part::Blob { index, blob, .. } => drop(blobs.insert((group, index), blob)),
            Part::State(queues) => states.push((group, queues)),
        }
        Ok(())
    })?;
    for (group, queues) in states {
        let has_body =
            |at: &MessageRef| blobs.get(&(group, at.index)).is_some_and(|blob| blob.kept_record(at.slot).is_some());
        let mut in_queues = 0;
        queues.for_each_reference_by_queue(|_, reference| in_queues += u64::from(reference.count));
        let total = queues.live_messages();
        ensure!(total == in_queues, "group {group} counts {total} messages, and its queues have {in_queues}");
        for queue in metadata.queues_in_group(group).filter(|queue| !queue.is_stream() && !queue.is_state()) {
            let Some(stats) = queues.stats(queue.id) else { continue };
            let (counted, listed) = (stats.held() + stats.dead_letters.waiting, queues.messages_of(queue.id).count());
            ensure!(
                counted == u64::try_from(listed)?,
                "queue {} counts {counted} messages, and lists {listed}",
                queue.name
            );
            ensure!(
                queues.messages_of(queue.id).all(|at| has_body(&at)),
                "a message of queue {} has no body",
                queue.name
            );
        }
        check(group, &queues)?;
    }
    Ok(totals.messages)
}

impl Counts {
    /// Returns whether the summary of a seed says that an audit has met a half-done command.
    pub(crate) fn has_met_steps(line: &str) -> bool {
        line.ends_with(" in a half-done command") && !line.contains(", 0 ")
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} restores and salvages, {} in a half-done command", self.audits, self.half_done)
    }
}

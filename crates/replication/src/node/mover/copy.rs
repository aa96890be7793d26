//! Copies the records of a queue into the log of another group, and remembers where the copies are.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use queue::{Export, Move, Reference, Reply};
use replication_core::{blocking, bodies::Body, host::Host, metrics};
use types::{Blob, BlobBuilder, GroupId, MessageRef};

use super::{Mover, Outcome, Shard, attempt::CANCELLED};

/// A batch takes no further entry once it has this size. Unit: bytes.
const BATCH_BYTES: usize = 1024 * 1024;
/// The other queues of the destination wait behind at most so many batches.
const BATCHES_IN_FLIGHT: usize = 3;
/// A queue knows only the size of bodies. This is a guess at the rest of a record. Unit: bytes.
const RECORD_BYTES: u64 = 200;

/// How long the copying waits for the repair of one entry.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// The copying of one attempt.
pub(super) struct Copier<'a> {
    mover: &'a Mover,
    pub(super) source: &'a Shard,
    pub(super) attempt: u64,
    pub(super) to: GroupId,
    /// The size of all copies. Unit: bytes.
    pub(super) bytes: usize,
    /// The first entry of the source that no round has covered.
    next_index: u64,
    /// Ascending.
    copies: Vec<CopiedRun>,
}

#[derive(Clone, Copy, Debug)]
struct CopiedRun {
    original: MessageRef,
    count: u32,
    /// Until the batch is staged, only the slot in the batch.
    copy: MessageRef,
}

#[derive(Default)]
struct Batch {
    records: BlobBuilder,
    runs: Vec<CopiedRun>,
    body_bytes: u64,
}

impl<'a> Copier<'a> {
    pub(super) fn new(mover: &'a Mover, source: &'a Shard, attempt: u64, to: GroupId) -> Self {
        Copier { mover, source, attempt, to, bytes: 0, next_index: 0, copies: Vec::new() }
    }

    /// Copies the records that earlier exports did not have. Returns their size. Unit: bytes.
    pub(super) async fn copy_new(&mut self, export: &Export) -> Outcome<usize> {
        let (export, from, before) =
            (export.clone(), std::mem::replace(&mut self.next_index, export.next_index()), self.bytes);
        let mut left = VecDeque::from(self.blocking(move || export.records_from(from)).await?);
        self.check_room(&left)?;
        let mut in_flight = VecDeque::new();
        loop {
            while !left.is_empty() && in_flight.len() < BATCHES_IN_FLIGHT {
                let mut batch;
                (batch, left) = self.read(left).await?;
                self.bytes += batch.records.record_bytes();
                metrics::move_copied(batch.records.record_bytes());
                if !batch.runs.is_empty() {
                    let stage = Move::Stage { attempt: self.attempt, bytes: batch.body_bytes };
                    in_flight.push_back((self.mover.step(self.to, stage, batch.records.finish()), batch.runs));
                }
            }
            let Some((reply, runs)) = in_flight.pop_front() else { return Ok(self.bytes - before) };
            let Reply::Staged(MessageRef { index, slot }) = reply.await? else { return Err(CANCELLED.to_owned()) };
            self.copies.extend(
                runs.into_iter().map(|run| CopiedRun { copy: MessageRef { index, slot: slot + run.copy.slot }, ..run }),
            );
        }
    }

    /// Returns the state of the frozen queue for the destination.
    pub(super) async fn encode(&mut self, frozen: Export) -> Outcome<Vec<Bytes>> {
        let copies = std::mem::take(&mut self.copies);
        let copy_of = move |first: MessageRef, count: u32| {
            let run = copies[..copies.partition_point(|run| run.original <= first)].last()?;
            let skipped = (run.original.index == first.index).then(|| first.slot - run.original.slot)?;
            (skipped + count <= run.count).then(|| MessageRef { slot: run.copy.slot + skipped, ..run.copy })
        };
        let segments = self.blocking(move || frozen.encode(copy_of)).await?;
        Ok(segments
            .ok_or("a message of the queue is missing on its leader: transfer the leadership to another node")?)
    }

    /// Checks that the copies fit on each disk of the destination. A disk alarm would block the publishers of all nodes.
    fn check_room(&self, runs: &VecDeque<Reference>) -> Outcome {
        let Host { members, health, .. } = &*self.mover.host;
        let needed: u64 = runs.iter().map(|run| run.bytes + u64::from(run.count) * RECORD_BYTES).sum();
        for node in members.placement(self.to).unwrap_or_default().holders {
            if let Some(room) = health.disk_of(self.mover.host.node, node).room.filter(|room| *room < needed) {
                return Err(format!(
                    "the copy needs {} MiB, but node {} has room for {}: consume messages, or enlarge its disk",
                    needed.div_ceil(1 << 20),
                    members.name(node),
                    room >> 20
                ));
            }
        }
        Ok(())
    }

    /// Reads the next batch, and returns it with the runs that are left.
    async fn read(&self, mut left: VecDeque<Reference>) -> Outcome<(Batch, VecDeque<Reference>)> {
        self.mover.host.meta.read().moves().may_commit(self.attempt).then_some(()).ok_or(CANCELLED)?;
        let holders = self.mover.host.members.placement(self.to).unwrap_or_default().holders;
        if let Some((node, kind)) =
            self.mover.host.alarms.standing().into_iter().find(|(node, _)| holders.contains(node))
        {
            return Err(format!("node {} has a {} alarm", self.mover.host.members.name(node), kind.as_str()));
        }
        let source = Arc::clone(self.source);
        let read = move || {
            let mut batch = Batch::default();
            while let Some(index) =
                left.front().map(|run| run.index).filter(|_| batch.records.record_bytes() < BATCH_BYTES)
            {
                let blob = match source.log.cached_blob(index).map_or_else(|| source.bodies.read(index), Body::Found) {
                    Body::Found(blob) => blob,
                    Body::Consumed => Blob::default(),
                    Body::Awaited | Body::Lost => return (batch, left, Some(index)),
                };
                let count = left.iter().take_while(|run| run.index == index).count();
                left.drain(..count).for_each(|run| batch.add(&blob, run));
            }
            (batch, left, None)
        };
        let (batch, left, unreadable) = self.blocking(read).await?;
        if let Some(index) = unreadable
            && matches!(self.source.bodies.read_repaired(index, REPAIR_TIMEOUT).await, Body::Awaited | Body::Lost)
        {
            return Err("the leader of the queue lacks messages: see `quorate ctl disks status`".to_owned());
        }
        Ok((batch, left))
    }

    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Outcome<T> {
        blocking::read(self.mover.host.store.is_in_memory(), work).await.map_err(|error| error.to_string())
    }
}

impl Batch {
    /// Adds the records of a run. Those that are missing have been consumed since the export, or else encoding fails.
    fn add(&mut self, blob: &Blob, Reference { index, first_slot, count, bytes, .. }: Reference) {
        self.body_bytes += bytes;
        for (slot, record) in (first_slot..first_slot + count).filter_map(|slot| Some((slot, blob.kept_record(slot)?)))
        {
            let copy = MessageRef { index: 0, slot: self.records.push_record(&record) };
            match self
                .runs
                .last_mut()
                .filter(|run| run.original.index == index && run.original.slot + run.count == slot)
            {
                Some(run) => run.count += 1,
                None => self.runs.push(CopiedRun { original: MessageRef { index, slot }, count: 1, copy }),
            }
        }
    }
}

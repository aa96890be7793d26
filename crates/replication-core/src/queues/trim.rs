//! Trims blobs: rewrites the blob of an entry without its dead records once these are half of it, so that a few
//! messages that stay do not keep the space of all that shared their entries.
//!
//! Each replica does this by itself, and nothing of it is in the log. Records keep their slots, so the machine's
//! references stay valid. It is safe for the reason for which deleting a blob is: what killed the records is committed,
//! and no replica delivers before it has applied everything that is committed.

mod ledger;
mod live_slots;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use parking_lot::Mutex;
use storage::LogStore;
use tokio::sync::oneshot;
use types::{Blob, GroupId};

use self::ledger::Entry;
pub use self::{ledger::Ledger, live_slots::LiveSlots};
use crate::{
    blocking,
    bodies::Body,
    metrics,
    queues::{
        effects::{Blobs, Effect, EffectQueue},
        shard::ShardMachine,
        spill::LocalBodies,
    },
    rounds::Rounds,
};

/// Time between two rounds on disk. An entry is trimmed in the second round after it lost messages, so messages that
/// are consumed within this time are never rewritten.
pub(crate) const DISK_ROUND: Duration = Duration::from_secs(5);
/// The same in memory, which is scarcer and cheap to copy.
pub(crate) const MEMORY_ROUND: Duration = Duration::from_secs(1);
/// Pause after a round for each reference and entry that it looked at. Looking at one takes about a hundredth of this,
/// which bounds the share of a core.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(3);
/// Blobs are read until they have this many bytes, and then those that were trimmed are written.
const STEP_BYTES: u64 = 4 * 1024 * 1024;
/// Most bytes that a round reads without finding anything to trim: of blobs whose size is known, and of the others. The
/// latter may be a whole backlog, after an upgrade or a snapshot.
const FRUITLESS_BYTES_MAX: [u64; 2] = [64 * 1024 * 1024, 16 * 1024 * 1024];
/// A read counts for at least this many bytes.
const READ_BYTES_MIN: u64 = 4096;

/// The machine and the blobs of one group on this node.
#[derive(Clone)]
pub(crate) enum Replica {
    Stored { machine: Arc<Mutex<ShardMachine>>, store: Arc<dyn LogStore> },
    Memory { machine: Arc<Mutex<queue::Machine>>, ledger: Arc<Ledger>, bodies: Arc<LocalBodies> },
}

/// The task that trims the blobs of one group.
#[derive(Clone)]
pub(crate) struct Trimmer {
    pub group: GroupId,
    pub replica: Replica,
    pub effects: Arc<EffectQueue>,
    /// Whether work is done on the calling thread, as in a simulation.
    pub is_inline: bool,
}

/// The blobs that a round has yet to read.
struct Reads {
    waiting: VecDeque<(Entry, LiveSlots)>,
    /// What is left of [`FRUITLESS_BYTES_MAX`].
    allowances: [u64; 2],
}

/// The result of reading some blobs.
#[derive(Default)]
struct Step {
    checked: Vec<Entry>,
    /// Index and new content of each trimmed blob, and the number of bytes by which it has shrunk.
    trimmed: Vec<(u64, Bytes, u64)>,
}

impl Trimmer {
    /// Runs until the future is dropped.
    pub(crate) async fn run(self, rounds: Rounds, period: Duration) {
        loop {
            rounds.next(period).await;
            // A round ends early when the disk is full or has failed, which the store reports.
            if let Some(items) = self.round().await
                && let Some(pause) =
                    PAUSE_PER_ITEM.saturating_mul(u32::try_from(items).unwrap_or(u32::MAX)).checked_sub(period)
            {
                tokio::time::sleep(pause).await;
            }
        }
    }

    /// Trims what is due. Returns how many references and entries it looked at.
    async fn round(&self) -> Option<usize> {
        let (ledger, counts) = self.replica.locked(|queues, ledger| {
            ledger.may_have_work(queues).then(|| (Arc::clone(ledger), queues.reference_counts()))
        })?;
        let (due, listed) = self.work(&ledger, move |_, ledger| ledger.due(&counts)).await?;
        if due.is_empty() {
            return Some(listed);
        }
        let queues = self.replica.locked(|queues, _| queues.clone());
        let find = move |_: &Self, ledger: &Ledger| {
            let (slots, walked) = LiveSlots::find(&queues, due.iter().map(|entry| entry.index));
            let counted = due.into_iter().map(|entry| entry.counted(queues.reference_count(entry.index)));
            let (waiting, sound): (VecDeque<_>, VecDeque<_>) =
                counted.zip(slots).partition(|(entry, live)| entry.may_be_half_dead(live));
            ledger.update(sound.into_iter().map(|(entry, live)| entry.unread(&live)));
            (Reads { waiting, allowances: FRUITLESS_BYTES_MAX }, walked)
        };
        let (mut reads, walked) = self.work(&ledger, find).await?;
        if !reads.waiting.is_empty() {
            // A record that is dead in that state may still be waiting to be delivered, to a consumer that sends no
            // acknowledgements. And the store may still have another blob under its index, before a snapshot's.
            self.effects_done().await?;
            self.replica.written().await?;
        }
        while !reads.waiting.is_empty() {
            let step;
            (step, reads) = self.work(&ledger, move |this, _| (this.read(&mut reads), reads)).await?;
            self.replace(step.trimmed).await?;
            ledger.update(step.checked.into_iter());
        }
        Some(listed + walked)
    }

    /// Runs work that takes time or waits for the disk where it holds up no other task.
    async fn work<T: Send + 'static>(
        &self,
        ledger: &Arc<Ledger>,
        work: impl FnOnce(&Self, &Ledger) -> T + Send + 'static,
    ) -> Option<T> {
        let (this, ledger) = (self.clone(), Arc::clone(ledger));
        blocking::read(self.is_inline, move || work(&this, &ledger)).await.ok()
    }

    /// Waits until the effects of all entries that were applied so far are carried out.
    async fn effects_done(&self) -> Option<()> {
        if self.effects.unsettled().is_none() {
            return Some(());
        }
        let (sender, done) = oneshot::channel();
        self.effects.push(Effect::Barrier(sender));
        done.await.ok()
    }

    /// Reads the next blobs, and makes the trimmed form of those that are half dead. A blob that is skipped stays due.
    fn read(&self, reads: &mut Reads) -> Step {
        let (mut step, mut step_bytes) = (Step::default(), 0);
        while step_bytes < STEP_BYTES
            && let Some((entry, live)) = reads.waiting.pop_front()
        {
            let allowance = &mut reads.allowances[usize::from(!entry.has_size())];
            if *allowance == 0 {
                continue;
            }
            let blob = self.replica.read(entry.index).unwrap_or_default();
            let (checked, trimmed) = entry.examine(&blob, &live);
            let size = |blob: &Blob| u64::try_from(blob.as_bytes().len()).unwrap_or(u64::MAX);
            let cost = size(&blob).max(READ_BYTES_MIN);
            step_bytes += cost;
            step.checked.push(checked);
            match trimmed {
                Some(trimmed) => {
                    let freed_bytes = size(&blob) - size(&trimmed);
                    step.trimmed.push((entry.index, self.replica.encode(&trimmed), freed_bytes));
                }
                None => *allowance = allowance.saturating_sub(cost),
            }
        }
        step
    }

    async fn replace(&self, mut trimmed: Vec<(u64, Bytes, u64)>) -> Option<()> {
        if trimmed.is_empty() {
            return Some(());
        }
        // Under the machine's lock: the deletion of a blob that is live now comes after its replacement, so that no
        // deleted blob comes back.
        self.replica.locked(|queues, _| {
            trimmed.retain(|(index, ..)| queues.reference_count(*index) > 0);
            let freed_bytes = trimmed.iter().map(|(.., freed)| freed).sum();
            let blobs = trimmed.into_iter().map(|(index, blob, _)| (index, blob));
            match &self.replica {
                Replica::Stored { store, .. } if store.is_full() => return None,
                Replica::Stored { store, .. } => store.replace_blobs(self.group, blobs.collect(), freed_bytes),
                Replica::Memory { bodies, .. } => blobs.for_each(|(index, blob)| bodies.insert(index, blob)),
            }
            metrics::trimmed(freed_bytes);
            Some(())
        })?;
        // One step at a time, so that publishers never wait behind more.
        self.replica.written().await
    }
}

impl Replica {
    fn locked<T>(&self, look: impl FnOnce(&queue::Machine, &Arc<Ledger>) -> T) -> T {
        match self {
            Replica::Stored { machine, .. } => {
                let machine = machine.lock();
                look(machine.queues(), machine.ledger())
            }
            Replica::Memory { machine, ledger, .. } => look(&machine.lock(), ledger),
        }
    }

    fn read(&self, index: u64) -> Option<Blob> {
        match self {
            Replica::Stored { machine, .. } => {
                let bodies = Arc::clone(machine.lock().body_store());
                if let Body::Found(blob) = bodies.read(index) { Some(blob) } else { None }
            }
            Replica::Memory { bodies, .. } => Blob::from_bytes(bodies.read(index).ok()??).ok(),
        }
    }

    /// Returns the bytes to keep for a trimmed blob. The store packs them itself, when its format allows it.
    fn encode(&self, blob: &Blob) -> Bytes {
        match self {
            Replica::Stored { .. } => blob.as_bytes().clone(),
            Replica::Memory { .. } => storage::packed::pack(blob.as_bytes().clone()),
        }
    }

    /// Waits until the store has written everything that was queued. Returns `None` when it has failed.
    async fn written(&self) -> Option<()> {
        let store = match self {
            Replica::Stored { store, .. } => store,
            Replica::Memory { bodies, .. } => {
                bodies.wait_for_room().await;
                return Some(());
            }
        };
        let (sender, done) = oneshot::channel();
        store.barrier(Box::new(move |result| drop(sender.send(result))));
        done.await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests;

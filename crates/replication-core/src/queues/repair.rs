//! Repairs the message bodies of one replica from the others, and counts the messages that none of them has.
//!
//! Each replica does this by itself, and nothing of it is in the log. Only committed entries are repaired, so an index names
//! the same messages on every replica. A leader also [withholds](lost) lost messages, and releases those that it finds.

mod borrow;
mod lost;
mod search;
mod set_aside;
pub mod supply;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use types::{Blob, NodeId};

use self::search::{Search, Verdict, Wanted};
use crate::{
    blocking,
    bodies::{BodyStore, Stored},
    meta::machine::MetaState,
    peers::{ask::Asking, liveness::Liveness},
    queues::{shard::ShardMachine, trim::LiveSlots},
    raft::group::Group,
    raft_types::LeaderId,
};

/// The time between two rounds while there are faults.
const ROUND: Duration = Duration::from_secs(1);
/// The most entries, and about the most bytes, of one round. A consumer may wait behind so much.
const ENTRIES_MAX: usize = 1024;
/// A round is written twice, and the last before the disk counts as full must fit into the store's reserve.
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// The most damaged entries that are repaired out of that reserve.
const DAMAGED_WHILE_FULL_MAX: usize = 8;
/// How often bodies are looked for again that all replicas lack. Reading a bad sector may take seconds.
const LOST_RETRY: Duration = Duration::from_secs(60);
/// How often lost messages are counted while nothing is known to have changed. That walks the whole machine.
const RECOUNT: Duration = Duration::from_secs(5);
/// The most log entries that one command names.
pub const COMMAND_ENTRIES_MAX: usize = 32 * 1024;

/// The task that repairs the bodies of one replica.
pub(crate) struct Repairer {
    pub group: Arc<Group<ShardMachine>>,
    pub asking: Arc<Asking>,
    pub liveness: Arc<Liveness>,
    pub meta: Arc<MetaState>,
    /// The replica that has last failed to answer. It is asked after the others, since its reads may hang.
    pub slow_peer: Mutex<Option<NodeId>>,
}

/// An entry as this replica has it, with the slots that its machine needs.
struct Checked {
    index: u64,
    stored: Stored,
    needed: LiveSlots,
    leader: Option<LeaderId>,
}

impl Repairer {
    /// Runs until the future is dropped. Costs nothing while there are no faults.
    pub(crate) async fn run(self) {
        tokio::join!(self.repair_bodies(), self.borrow_bodies());
    }

    async fn repair_bodies(&self) {
        let (bodies, mut counted_at) = (&self.group.bodies, Instant::now());
        let mut repaired_while_full = 0;
        let (mut is_withholding_due, mut withheld_at) = (false, Instant::now());
        loop {
            let is_idle = bodies.faults().is_empty();
            if is_idle {
                bodies.woken().await;
            } else {
                timeout(ROUND, bodies.woken()).await.ok();
            }
            let is_reviewed = bodies.take_review();
            let mut has_changed = self.forget_consumed();
            let is_full = bodies.store.is_full();
            let due = self.due(is_full, &mut repaired_while_full);
            if !due.is_empty() {
                // Only a store that has failed ends a round early, and that stops the node.
                let Some(has_decided) = self.repair(due).await else { return std::future::pending().await };
                has_changed |= has_decided;
            }
            if has_changed || is_reviewed || counted_at.elapsed() >= RECOUNT {
                self.count_lost().await;
                self.release_withheld().await;
                counted_at = Instant::now();
                is_withholding_due = true;
            }
            // Each command walks its queue on every replica.
            if is_withholding_due && withheld_at.elapsed() >= ROUND {
                self.withhold_lost().await;
                (is_withholding_due, withheld_at) = (false, Instant::now());
            }
            self.note_blockage();
            if has_changed || is_reviewed {
                self.group.machine.lock().resume_after_repair();
            }
            bodies.faults().count();
            bodies.announce();
            if !is_full && bodies.faults().untried(Instant::now()) > 0 {
                bodies.review();
            }
            // Bounds the share of a core, however often the task is woken.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Returns the entries of the next round. A full disk gets only one that stands in the way of freeing space: a reader waits for
    /// it, or it is damaged, which keeps the store from moving the other bodies out of its file.
    fn due(&self, is_full: bool, repaired_while_full: &mut usize) -> Vec<u64> {
        let faults = self.group.bodies.faults();
        if !is_full {
            *repaired_while_full = 0;
            return faults.due(Instant::now(), ENTRIES_MAX);
        }
        let due = faults.due(Instant::now(), usize::MAX);
        if let Some(requested) = due.iter().find(|index| faults.is_requested(**index)) {
            return vec![*requested];
        }
        let damaged = due.into_iter().find(|index| faults.is_damage(*index));
        let damaged = damaged.filter(|_| *repaired_while_full < DAMAGED_WHILE_FULL_MAX);
        *repaired_while_full += usize::from(damaged.is_some());
        Vec::from_iter(damaged)
    }

    /// Ends the faults of entries that the machine does not need any more. Returns whether a reader may have waited for one.
    fn forget_consumed(&self) -> bool {
        if self.group.bodies.faults().is_empty() {
            return false;
        }
        let counts = self.group.machine.lock().queues().reference_counts();
        self.group.bodies.faults().retain(|index| counts.get(index) != Some(0))
    }

    /// Makes one attempt for each entry, as far as the limit of bytes goes. Returns whether any was repaired or given up.
    async fn repair(&self, due: Vec<u64>) -> Option<bool> {
        let bodies = &self.group.bodies;
        // An entry is applied before this node has written it, if the others are faster.
        bodies.written().await?;
        let group = Arc::clone(&self.group);
        let (checked, next_index) = self.blocking(move || check(&group, due)).await?;
        let (mut copies, mut wanted, mut has_decided) = (Vec::new(), BTreeMap::new(), false);
        // The bodies may be whole where a read is refused, so these are never given up.
        let mut refused = BTreeSet::new();
        for Checked { index, stored, needed, leader } in checked {
            match stored {
                _ if index >= next_index => bodies.faults().postpone(index, Instant::now() + ROUND),
                // A sector that fails only sometimes is left behind too.
                Stored::Blob(blob) if needed.are_in(&blob) && bodies.faults().is_damage(index) => {
                    copies.push((index, blob))
                }
                Stored::Blob(blob) if needed.are_in(&blob) => {
                    has_decided |= bodies.faults().lacks(index);
                    bodies.faults().resolve(index);
                }
                // It may have been a passing shortage, such as of file descriptors.
                Stored::Unknown(_) if bodies.faults().is_untried(index) => {
                    bodies.faults().postpone(index, Instant::now() + ROUND);
                }
                lacking => {
                    if bodies.is_referenced(index) != Some(true) {
                        has_decided |= bodies.faults().lacks(index);
                        bodies.faults().resolve(index);
                        continue;
                    }
                    bodies.faults().verify(index, Instant::now());
                    if let Stored::Damaged(cause) | Stored::Unknown(cause) = &lacking {
                        bodies.confirm_damage(index, cause);
                    }
                    if let Some(blob) = self.group.log.cached_blob(index).filter(|blob| needed.are_in(blob)) {
                        copies.push((index, blob));
                        continue;
                    }
                    if let Stored::Unknown(_) = lacking {
                        refused.insert(index);
                    }
                    wanted.insert(index, Wanted { needed, leader });
                }
            }
        }
        let mut newly_lost = 0;
        let mut verdicts = Search::new(self, wanted.clone(), next_index).run().await;
        self.search_set_aside(wanted, &mut verdicts).await?;
        for (index, verdict) in verdicts {
            match verdict {
                Verdict::Found(blob) => copies.push((index, blob)),
                Verdict::Pending => bodies.faults().postpone(index, Instant::now() + ROUND),
                Verdict::NotFound { .. } if refused.contains(&index) => {
                    bodies.faults().postpone(index, Instant::now() + RECOUNT);
                }
                Verdict::NotFound { unanswered } => newly_lost += u64::from(self.not_found(index, unanswered)),
            }
        }
        if newly_lost > 0 {
            tracing::error!(
                group_id = %self.group.id,
                entries = newly_lost,
                "no replica has supplied message bodies that this node lacks, see `quorate ctl disks status`"
            );
        }
        has_decided |= newly_lost > 0 || !copies.is_empty();
        self.write(copies).await?;
        Some(has_decided)
    }

    /// Notes that no replica has supplied an entry. Returns whether it is given up now.
    fn not_found(&self, index: u64, unanswered: Vec<NodeId>) -> bool {
        let bodies = &self.group.bodies;
        let is_final = unanswered.is_empty() && !bodies.faults().may_return(index, Instant::now());
        let is_lost = is_final || bodies.faults().is_overdue(index, Instant::now());
        let pause = if is_final { bodies.faults().pause(index, Instant::now(), LOST_RETRY) } else { ROUND };
        bodies.faults().not_supplied(index, Instant::now() + pause, unanswered);
        if !is_lost {
            return false;
        }
        bodies.confirm_damage(index, "the store lacks them");
        bodies.faults().give_up(index)
    }

    async fn write(&self, mut copies: Vec<(u64, Blob)>) -> Option<()> {
        if copies.is_empty() {
            return Some(());
        }
        let bodies = &self.group.bodies;
        {
            // Under the machine's lock: the deletion of a blob that is live now comes later, so no deleted blob comes back.
            let machine = self.group.machine.lock();
            copies.retain(|(index, _)| machine.queues().reference_count(*index) > 0);
            let blobs = copies.iter().map(|(index, blob)| (*index, blob.as_bytes().clone()));
            bodies.store.replace_blobs(self.group.id, blobs.collect(), 0);
        }
        bodies.written().await?;
        copies.iter().for_each(|(index, _)| bodies.repaired(*index));
        tracing::info!(group_id = %self.group.id, entries = copies.len(), "repaired message bodies");
        Some(())
    }

    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        blocking::read(self.group.bodies.store.is_in_memory(), work).await.ok()
    }
}

/// Reads entries from the disk, as far as the limit of bytes goes. Returns them, and the machine's next index.
fn check(group: &Group<ShardMachine>, due: Vec<u64>) -> (Vec<Checked>, u64) {
    let bodies: &BodyStore = &group.bodies;
    let (mut read, mut bytes) = (Vec::new(), 0);
    for index in due {
        if bodies.faults().has_just_failed(index, Instant::now()) {
            read.push((index, Stored::Damaged("an earlier read has failed".to_owned())));
            continue;
        }
        let stored = bodies.read_stored(index);
        if let Stored::Damaged(cause) = &stored {
            bodies.faults().read_failed(index, Instant::now(), storage::may_pass(cause));
        }
        if let Stored::Blob(blob) = &stored {
            bytes += blob.as_bytes().len();
        }
        read.push((index, stored));
        if bytes >= BYTES_MAX {
            break;
        }
    }
    // After the reads, so that no record that was trimmed before them counts as needed.
    let queues = group.machine.lock().queues().clone();
    let (needed, _) = LiveSlots::find(&queues, read.iter().map(|(index, _)| *index));
    let checked = read.into_iter().zip(needed).map(|((index, stored), needed)| Checked {
        index,
        stored,
        needed,
        leader: group.log.terms().leader_with(index),
    });
    (checked.collect(), queues.next_index())
}

//! Counts the messages that no replica has supplied. A leader withholds them, and releases them when they are found.

use std::collections::{BTreeMap, BTreeSet};

use queue::Command;
use types::QueueId;

use super::{COMMAND_ENTRIES_MAX, Repairer};
use crate::queues::chores::system_chunk;

/// About the most messages that one round withholds. The machine handles them one by one, and its group waits meanwhile.
const WITHHELD_MAX: u64 = 128 * 1024;

/// Log indexes by queue.
type Entries = BTreeMap<QueueId, BTreeSet<u64>>;

impl Repairer {
    /// Counts the messages of the lost entries, by queue.
    pub(super) async fn count_lost(&self) {
        let lost = self.group.bodies.faults().lost();
        let mut messages = BTreeMap::<QueueId, u64>::new();
        if !lost.is_empty() {
            let queues = self.group.machine.lock().queues().clone();
            let count = move || {
                queues.for_each_reference_by_queue(|queue, reference| {
                    if lost.binary_search(&reference.index).is_ok() {
                        *messages.entry(queue).or_default() += u64::from(reference.count);
                    }
                });
                messages
            };
            let Some(counted) = self.blocking(count).await else { return };
            messages = counted;
        }
        self.group.bodies.faults().summary.lost_messages = messages;
    }

    /// Proposes to return the withheld messages that are not known to be unreadable, if this replica leads. If they are
    /// unreadable after all, their next delivery finds that.
    pub(super) async fn release_withheld(&self) {
        let Some(term) = self.group.batcher.leading() else { return };
        let queues = self.group.machine.lock().queues().clone();
        let withheld: Option<BTreeSet<(QueueId, u64)>> = self.blocking(move || queues.withheld().collect()).await;
        let mut released = Entries::new();
        for (queue, index) in withheld.unwrap_or_default() {
            if !self.group.bodies.faults().lacks(index) {
                released.entry(queue).or_default().insert(index);
            }
        }
        self.propose(term, released, |queue, entries| Command::ReleaseWithheld { queue, entries });
    }

    /// Proposes to withhold the lost messages that wait in their queues, if this replica leads.
    pub(super) async fn withhold_lost(&self) {
        let lost = self.group.bodies.faults().lost();
        let Some(term) = self.group.batcher.leading().filter(|_| !lost.is_empty()) else { return };
        let queues = self.group.machine.lock().queues().clone();
        let find = move || {
            let (mut waiting, mut messages) = (Entries::new(), 0);
            queues.for_each_waiting(|queue, index, count| {
                if messages < WITHHELD_MAX && lost.binary_search(&index).is_ok() {
                    waiting.entry(queue).or_default().insert(index);
                    messages += u64::from(count);
                }
            });
            waiting
        };
        let waiting = self.blocking(find).await.unwrap_or_default();
        self.propose(term, waiting, |queue, entries| Command::WithholdEntries { queue, entries });
    }

    /// Notes whether lost entries keep this leader from bringing a majority up to date, and logs when that begins.
    pub(super) fn note_blockage(&self) {
        let Repairer { group, liveness, .. } = self;
        let has_lost = !group.bodies.faults().lost().is_empty();
        let is_blocked = has_lost && group.raft.is_leader() && !group.has_current_majority(liveness);
        if group.bodies.faults().set_blocking(is_blocked) {
            tracing::error!(
                group_id = %group.id,
                "the group has no majority until a replica catches up, which needs lost messages: start the missing nodes"
            );
        }
    }

    fn propose(&self, term: u64, entries: Entries, command: fn(QueueId, Vec<u64>) -> Command) {
        for (queue, entries) in entries {
            for entries in Vec::from_iter(entries).chunks(COMMAND_ENTRIES_MAX) {
                self.group.batcher.push_in_term(term, system_chunk(vec![command(queue, entries.to_vec())]));
            }
        }
    }
}

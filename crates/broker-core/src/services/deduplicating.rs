//! The queues that drop duplicates. While there are none, a publish costs one look at a number.

pub(crate) mod keys;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use metadata::{Deduplication, Event, Machine};
use parking_lot::RwLock;
use types::QueueId;

#[derive(Debug, Default)]
pub(crate) struct DeduplicatingQueues {
    version: AtomicU64,
    settings: RwLock<BTreeMap<QueueId, Arc<Deduplication>>>,
}

impl DeduplicatingQueues {
    /// Returns a number that grows with each change; zero if there never was such a queue.
    #[inline]
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Returns those of the queues that drop duplicates, by id.
    pub(crate) fn among(&self, queues: impl Iterator<Item = QueueId>) -> Vec<(QueueId, Arc<Deduplication>)> {
        let settings = self.settings.read();
        let mut found: Vec<_> = queues.filter_map(|queue| Some((queue, Arc::clone(settings.get(&queue)?)))).collect();
        found.sort_unstable_by_key(|(queue, _)| *queue);
        found
    }

    pub(crate) fn follow(&self, machine: &Machine, events: &[Event]) {
        for event in events {
            if let Event::QueueDeclared { queue, .. }
            | Event::QueueSettingsChanged { queue, .. }
            | Event::QueueDeleted { queue, .. } = event
            {
                self.update(machine, *queue);
            }
        }
    }

    pub(crate) fn rebuild(&self, machine: &Machine) {
        let known: Vec<QueueId> = self.settings.read().keys().copied().collect();
        for queue in known.into_iter().chain(machine.queues().map(|queue| queue.id)) {
            self.update(machine, queue);
        }
    }

    fn update(&self, machine: &Machine, id: QueueId) {
        let queue = machine.queue_by_id(id);
        let mut settings = self.settings.write();
        if let Some(new) = queue.and_then(|queue| machine.effective_queue(queue).deduplication) {
            settings.insert(id, Arc::new(new));
        } else if settings.remove(&id).is_none() {
            return;
        }
        self.version.fetch_add(1, Ordering::Release);
    }
}

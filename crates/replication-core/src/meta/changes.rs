//! Collects the queues whose settings have changed in the metadata, for the leaders of their groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use metadata::Event;
use parking_lot::Mutex;
use tokio::sync::Notify;
use types::{GroupId, QueueId};

/// Queues whose settings have changed in the metadata, by group. Their machines may not have been told yet.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    groups: Mutex<BTreeMap<GroupId, Arc<GroupChanges>>>,
    /// Notified when the metadata has lost a queue that lived in a node's memory.
    memory: Notify,
}

/// The queues of one group whose settings have changed.
#[derive(Debug, Default)]
pub(crate) struct GroupChanges {
    queues: Mutex<BTreeSet<QueueId>>,
    wake: Notify,
}

impl Changes {
    /// Returns the changes of a group of which this node has a replica. They are collected from now on.
    pub(crate) fn of(&self, group: GroupId) -> Arc<GroupChanges> {
        Arc::clone(self.groups.lock().entry(group).or_default())
    }

    /// Collects the changes from events of the metadata.
    pub(crate) fn note(&self, events: &[Event]) {
        for event in events {
            if let Event::QueueSettingsChanged { queue, group } = event
                && let Some(changes) = self.groups.lock().get(group)
            {
                changes.queues.lock().insert(*queue);
                changes.wake.notify_one();
            }
        }
        if events.iter().any(is_of_memory) {
            self.memory.notify_one();
        }
    }

    /// Waits until metadata has lost a queue that was in a node's memory. Cancel safe.
    pub(crate) async fn memory_lost(&self) {
        self.memory.notified().await;
    }
}

impl GroupChanges {
    /// Waits for the next change. Cancel safe.
    pub(crate) async fn changed(&self) {
        self.wake.notified().await;
    }

    /// Drops the collected changes: the caller is about to compare the settings of all queues.
    pub(crate) fn clear(&self) {
        self.queues.lock().clear();
    }

    /// Returns the queues that were collected since the last call.
    pub(crate) fn take(&self) -> BTreeSet<QueueId> {
        std::mem::take(&mut self.queues.lock())
    }
}

fn is_of_memory(event: &Event) -> bool {
    matches!(event, Event::QueueDeleted { group, .. } if group.local_node().is_some())
}

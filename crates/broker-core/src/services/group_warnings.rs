//! Warns once about each queue that gets messages with a `JMSXGroupID` and has no message groups.

use std::{collections::BTreeSet, time::Instant};

use metadata::Event;
use parking_lot::{Mutex, RwLock};
use telemetry::Seldom;
use types::QueueId;

use super::Services;
use crate::message::route::Route;

/// The number of queues that are each named in the log. Beyond it, lines are limited by time.
const NAMED_MAX: u64 = 100;

#[derive(Debug, Default)]
pub(crate) struct GroupWarnings {
    checked: RwLock<BTreeSet<QueueId>>,
    /// The number of queues that were warned about.
    lines: Mutex<(u64, Seldom)>,
}

impl GroupWarnings {
    pub(crate) fn check(&self, services: &Services, route: &Route) {
        let checked = self.checked.read();
        let queues = route.parts.iter().flat_map(|part| part.destinations());
        let new: Vec<QueueId> = queues.filter(|queue| !checked.contains(queue)).collect();
        drop(checked);
        for id in new {
            let machine = services.metadata().read();
            let Some(queue) = machine.queue_by_id(id) else { continue };
            let is_first = self.checked.write().insert(id);
            let settings = machine.effective_queue(queue);
            let has_one_reader = queue.is_stream() || queue.owner.is_some() || settings.single_active_consumer;
            if is_first && !has_one_reader && settings.groups.is_none() && self.is_line_due() {
                tracing::warn!(
                    vhost = ?queue.vhost.to_string_lossy(),
                    queue = ?queue.name.to_string_lossy(),
                    "a queue gets messages with JMSXGroupID and ignores it: set the policy key message-groups to ordered"
                );
            }
        }
    }

    pub(crate) fn follow(&self, events: &[Event]) {
        for event in events {
            if let Event::QueueDeleted { queue, .. } | Event::QueueSettingsChanged { queue, .. } = event {
                self.checked.write().remove(queue);
            }
        }
    }

    fn is_line_due(&self) -> bool {
        let (count, seldom) = &mut *self.lines.lock();
        *count += 1;
        *count <= NAMED_MAX || seldom.happened(Instant::now()).is_some()
    }
}

//! Log warnings about queue settings that are not honoured.

use std::{collections::BTreeMap, time::Instant};

use metadata::{Event, Machine, Queue, QueueSettings};
use parking_lot::Mutex;
use telemetry::Seldom;
use tracing::warn;

use crate::services::Services;

/// The key under which warnings about replica counts are limited.
const REPLICAS: &str = "replicas";

/// Limits the rate of the warnings for each setting, since clients may declare thousands of equal queues.
#[derive(Debug, Default)]
pub(super) struct QueueWarnings(Mutex<BTreeMap<&'static str, Seldom>>);

impl QueueWarnings {
    /// Warns about the queues that were created through this process. Other nodes, and a replay of the log after a
    /// restart, do not repeat the warning. A policy change has no such origin, so every node warns about it.
    pub(super) fn check(&self, services: &Services, machine: &Machine, events: &[Event]) {
        let Some(backend) = services.attached() else { return };
        let created = events.iter().filter_map(|event| match event {
            Event::QueueDeclared { queue, .. } => machine.queue_by_id(*queue),
            _ => None,
        });
        for queue in created.filter(|queue| queue.home == services.config().home()) {
            let settings = machine.effective_queue(queue);
            self.check_arguments(queue);
            self.check_group_key(services, queue, &settings);
            self.check_dead_letters(queue, &settings);
            // Replication has yet to hear of a group that was added for this queue.
            let placed = machine.cluster().placements.get(&queue.group).map(|placement| placement.wanted.len());
            if !queue.is_local()
                && let Some(replicas) = placed.or_else(|| backend.groups.replica_count(queue.group))
            {
                self.check_replicas(queue, &settings, replicas);
            }
        }
        for event in events {
            if let Event::QueueSettingsChanged { queue, .. } = event
                && let Some(queue) = machine.queue_by_id(*queue)
            {
                let settings = machine.effective_queue(queue);
                self.check_dead_letters(queue, &settings);
                self.check_group_key(services, queue, &settings);
            }
        }
    }

    fn check_dead_letters(&self, queue: &Queue, settings: &QueueSettings) {
        let reason = "the queue has no dead letter exchange: set one";
        if settings.lacks_dead_letter_exchange
            && let Some(times) = self.happened(reason)
        {
            let (vhost, queue) = (queue.vhost.to_string_lossy(), queue.name.to_string_lossy());
            warn!(?vhost, ?queue, reason, times, "at-least-once dead lettering has no effect");
        }
    }

    fn check_arguments(&self, queue: &Queue) {
        for (argument, reason) in queue.arguments_without_effect() {
            if let Some(times) = self.happened(argument) {
                let (vhost, queue) = (queue.vhost.to_string_lossy(), queue.name.to_string_lossy());
                warn!(?vhost, ?queue, argument, reason, times, "an argument of a new queue has no effect");
            }
        }
    }

    fn check_group_key(&self, services: &Services, queue: &Queue, settings: &QueueSettings) {
        if settings.groups.as_ref().is_some_and(|groups| groups.key == "sender")
            && !services.senders().is_recording()
            && let Some(times) = self.happened("senders.record")
        {
            let (vhost, queue) = (queue.vhost.to_string_lossy(), queue.name.to_string_lossy());
            warn!(?vhost, ?queue, times, "message groups by sender have no effect: set senders.record");
        }
    }

    fn check_replicas(&self, queue: &Queue, settings: &QueueSettings, replicas: usize) {
        let mut counts = [settings.initial_group_size, settings.target_group_size].into_iter().flatten();
        if let Some(requested) = counts.find(|count| usize::try_from(*count) != Ok(replicas))
            && let Some(times) = self.happened(REPLICAS)
        {
            let (vhost, queue) = (queue.vhost.to_string_lossy(), queue.name.to_string_lossy());
            warn!(?vhost, ?queue, requested, replicas, times, "the replica count of a new queue is not honoured");
        }
    }

    /// Counts a queue. If a line is due, returns the number of queues since the last one.
    fn happened(&self, setting: &'static str) -> Option<u64> {
        self.0.lock().entry(setting).or_default().happened(Instant::now())
    }
}

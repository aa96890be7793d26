//! Samples the node's tasks, sockets, syncs and memory for `/api/nodes`.

use api_documents::{Problem, ProblemObject};
use replication::clock;
use serde_json::{Value, json};
use telemetry::procfs::{ContextSwitches, Process};
use tokio::runtime::Handle;

use super::{
    SampledNode, float,
    memory::{MemoryParts, QueueMemory},
    recorded::Recorded,
};
use crate::problems::{
    self, VHOST_HELD_FOR_MEMORY,
    watch::{Reading, Watch},
};

/// The field of a node's document that has its memory by category.
pub(crate) const MEMORY_FIELD: &str = "memory_parts";

/// The counts of the previous sample.
#[derive(Debug, Default)]
pub(super) struct Meter {
    switches: ContextSwitches,
    syncs: u64,
    sync_seconds: f64,
    watch: Watch,
}

impl Meter {
    /// Returns the sampled fields of the node's document. Blocks, and must be called on the blocking pool of the runtime
    /// that serves clients: its tasks are counted.
    pub(super) fn read(&mut self, here: &SampledNode, queues: QueueMemory) -> Value {
        here.view.refresh_metrics();
        let page = here.prometheus.render();
        let recorded = Recorded::read(&page);
        let runtime = Handle::current().metrics();
        let sync_ms = self.average_sync_ms(recorded.syncs.unwrap_or(0), recorded.sync_seconds.unwrap_or(0.0));
        let mut fields = json!({
            "proc_used": runtime.num_alive_tasks(), "run_queue": runtime.global_queue_depth(),
            "context_switches": self.switches.read(), "sockets_used": here.broker.connection_count(),
            "io_sync_count": self.syncs, "io_sync_avg_time": sync_ms,
        });
        if let Some(limit) = here.connections_max {
            fields["sockets_total"] = json!(limit);
        }
        if let Some(used) = here.view.process().memory_used {
            let parts = MemoryParts::new(&Process::read(), &recorded, queues);
            fields[MEMORY_FIELD] = parts.by_name(used).into_iter().collect();
        }
        fields[problems::FIELD] = json!(self.problems(here, &page));
        fields
    }

    fn problems(&mut self, here: &SampledNode, page: &str) -> Vec<Problem> {
        let (node, process) = (here.view.cluster().node, here.view.process());
        let mut found =
            self.watch.check(Reading { node: &node, page, process: &process, now_s: clock::now().0 / 1000 });
        found.extend(here.broker.vhosts_held_for_memory().iter().map(|vhost| {
            let cause =
                format!("Virtual host '{vhost}' takes much of the memory of node {node}, which blocks its publishers.");
            VHOST_HELD_FOR_MEMORY.of(ProblemObject::Vhost { name: vhost.to_string() }, cause)
        }));
        found
    }

    /// Takes the totals of all syncs, and returns the average duration of those since the previous sample.
    fn average_sync_ms(&mut self, syncs: u64, seconds: f64) -> f64 {
        let (new_syncs, new_seconds) = (syncs.saturating_sub(self.syncs), seconds - self.sync_seconds);
        (self.syncs, self.sync_seconds) = (syncs, seconds);
        if new_syncs == 0 { 0.0 } else { new_seconds * 1000.0 / float(new_syncs) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_average_is_that_of_the_syncs_since_the_previous_sample() {
        let mut meter = Meter::default();
        let averages = [(4, 1.0), (5, 1.5), (5, 1.5)].map(|(syncs, seconds)| meter.average_sync_ms(syncs, seconds));
        assert_eq!(averages, [250.0, 500.0, 0.0]);
    }
}

//! What the nodes of a broker have used so far. The bytes that they have written to disk are RocksDB's count.
//!
//! The kernel's count for a process is of no use: it includes a whole folio for each small write.

use anyhow::{Context, Result, ensure};
use harness::http;

use super::{Broker, activity::Busiest, relay::Relay};

/// The counters of a node's store that together are all bytes that RocksDB writes. Those of flushes and compactions
/// include blob files.
const WRITTEN: [&str; 3] = [
    "quorate_storage_wal_bytes_total",
    "quorate_storage_flush_bytes_total",
    "quorate_storage_compaction_write_bytes_total",
];

/// One reading, or the difference of two. What is not known is empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Usage {
    /// Bytes that RocksDB wrote, from the nodes' metrics.
    pub(super) store: Vec<u64>,
    /// Bytes that all nodes have sent each other.
    pub(super) between_nodes: Option<u64>,
    pub(super) busiest: Option<Busiest>,
    /// The most resident memory that all nodes had together.
    pub(super) peak_mib: Option<f64>,
}

impl Usage {
    pub(super) fn of(broker: &Broker) -> Result<Self> {
        let store = broker.http.iter().map(|address| written_by_store(address)).collect::<Result<_>>()?;
        Ok(Usage { store, between_nodes: broker.relay.as_ref().map(Relay::bytes), ..Usage::default() })
    }

    /// The bytes written since an earlier reading.
    pub(super) fn since(&self, before: &Usage) -> Usage {
        let store = self.store.iter().zip(&before.store).map(|(now, then)| now.saturating_sub(*then)).collect();
        let between_nodes = self.between_nodes.zip(before.between_nodes).map(|(now, then)| now - then);
        Usage { store, between_nodes, ..Usage::default() }
    }
}

fn written_by_store(address: &str) -> Result<u64> {
    let (status, text) = http::get(address, "/metrics")?;
    ensure!(status == 200, "{address}/metrics answered {status}");
    WRITTEN.iter().map(|name| counter(&text, name)).sum()
}

/// The value of a counter without labels in Prometheus' text format.
fn counter(text: &str, name: &str) -> Result<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.and_then(|value| value.trim().parse().ok()).with_context(|| format!("the metrics have no counter {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_is_found_by_its_whole_name() {
        let text = "# TYPE a_bytes_total counter\na_bytes_total_more 7\na_bytes_total 42\n";
        assert_eq!(counter(text, "a_bytes_total").unwrap(), 42);
        assert!(counter(text, "a_bytes").is_err());
    }

    #[test]
    fn a_difference_is_taken_node_by_node() {
        let usage = |store: &[u64]| Usage { store: store.to_vec(), ..Usage::default() };
        assert_eq!(usage(&[10, 20]).since(&usage(&[4, 5])), usage(&[6, 15]));
    }
}

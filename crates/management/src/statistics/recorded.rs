//! Figures that the recorder has: they are counted where they arise, and read back from its page for RabbitMQ's names.

use std::str::FromStr;

/// Figures of the recorder.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Recorded {
    /// Syncs of the write-ahead log.
    pub(crate) syncs: Option<u64>,
    /// How long they took together.
    pub(crate) sync_seconds: Option<f64>,
    /// Memory of data that is not in files yet. Unit: bytes.
    pub(crate) memtable_bytes: Option<u64>,
    /// Memory of the caches of log entries and table file blocks. Unit: bytes.
    pub(crate) cache_bytes: Option<u64>,
}

impl Recorded {
    /// Reads them from the recorder's page.
    pub(crate) fn read(page: &str) -> Self {
        Recorded {
            syncs: value(page, "quorate_storage_sync_seconds_count"),
            sync_seconds: value(page, "quorate_storage_sync_seconds_sum"),
            memtable_bytes: value(page, "quorate_storage_memtable_bytes"),
            cache_bytes: value(page, "quorate_replication_cache_bytes"),
        }
    }
}

/// Returns the metrics of the recorder that have RabbitMQ's names.
pub(crate) fn with_rabbitmq_names(page: &str) -> String {
    let is_one = |line: &&str| {
        let name = line.strip_prefix("# HELP ").or_else(|| line.strip_prefix("# TYPE ")).unwrap_or(line);
        name.starts_with("rabbitmq_")
    };
    page.lines().filter(is_one).flat_map(|line| [line, "\n"]).collect()
}

/// The value of a sample without labels.
fn value<T: FromStr>(page: &str, name: &str) -> Option<T> {
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# HELP rabbitmq_a_total A\n# TYPE rabbitmq_a_total counter\nrabbitmq_a_total{x=\"1\"} 2\n\n\
        # TYPE quorate_replication_cache_bytes gauge\nquorate_replication_cache_bytes 3\n\
        quorate_storage_sync_seconds_sum 0.25\nquorate_storage_memtable_bytes 4096\n";

    #[test]
    fn samples_are_found_by_their_whole_name() {
        let recorded = Recorded::read(PAGE);
        assert_eq!((recorded.cache_bytes, recorded.syncs), (Some(3), None));
        assert_eq!((recorded.sync_seconds, recorded.memtable_bytes), (Some(0.25), Some(4096)));
        assert_eq!(with_rabbitmq_names(PAGE), PAGE.split_once("\n\n").unwrap().0.to_owned() + "\n");
    }
}

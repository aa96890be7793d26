//! The threads of a node: one runtime for clients and replication, and one for HTTP (ADR 0047).
//!
//! A worker of tokio wakes another whenever it has two tasks, which a message gives it several times. So the runtime leaves one core to
//! the store, whose threads need it under load; on two cores no worker wakes another. HTTP has threads of its own, so that an export
//! of 100,000 queues holds up neither messages nor heartbeats.

use std::{env, io, thread};

use tokio::runtime::{Builder, Runtime};

/// With this variable tokio chooses the number of workers itself.
const TOKIO_VARIABLE: &str = "TOKIO_WORKER_THREADS";

/// Starts the runtime for clients and replication. `threads` is the setting `node.threads`.
pub(crate) fn for_messages(threads: u8) -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    if threads > 0 || env::var_os(TOKIO_VARIABLE).is_none() {
        builder.worker_threads(workers(threads, thread::available_parallelism().map_or(1, usize::from)));
    }
    builder.enable_all().build()
}

/// Starts the runtime for HTTP.
pub(crate) fn for_http() -> io::Result<Runtime> {
    Builder::new_multi_thread().thread_name("http").enable_all().build()
}

fn workers(threads: u8, cores: usize) -> usize {
    if threads > 0 { threads.into() } else { cores.saturating_sub(1).max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_core_is_left_to_the_store_unless_the_setting_says_otherwise() {
        assert_eq!([1, 2, 8].map(|cores| workers(0, cores)), [1, 1, 7]);
        assert_eq!(for_messages(3).unwrap().metrics().num_workers(), 3);
    }
}

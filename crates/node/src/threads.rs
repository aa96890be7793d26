//! The threads of a node: a pool for clients, single threads for Raft groups, and a pool for HTTP (ADR 0047 and 0074).
//!
//! A worker of tokio wakes another whenever it has two tasks, which a log entry gives it dozens of times. So each group stays on one
//! thread. One core is left to the store, whose threads need it under load; on two cores, one worker serves clients and groups. HTTP has
//! threads of its own, so that an export of 100,000 queues holds up neither messages nor heartbeats.

use std::{
    env, io,
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use replication::GroupThreads;
use tokio::runtime::{Builder, Runtime};

/// With this variable tokio chooses the number of workers itself, and they serve clients and groups.
const TOKIO_VARIABLE: &str = "TOKIO_WORKER_THREADS";
/// There is a thread for groups for this many cores: the workers, and the one that is left to the store.
const CORES_PER_GROUP_THREAD: usize = 4;
/// Idle threads for blocking work take jobs in turn. With tokio's ten seconds, the periodic jobs keep all that a peak has started.
const BLOCKING_IDLE_MAX: Duration = Duration::from_secs(1);

/// The runtimes for clients and replication.
pub(crate) struct MessageThreads {
    pub(crate) clients: Runtime,
    groups: Vec<Runtime>,
}

impl MessageThreads {
    /// Starts them. `threads` is the setting `node.threads`.
    pub(crate) fn start(threads: u8) -> io::Result<Self> {
        let mut clients = builder();
        let mut groups = Vec::new();
        if threads > 0 || env::var_os(TOKIO_VARIABLE).is_none() {
            let workers = workers(threads, thread::available_parallelism().map_or(1, usize::from));
            for _ in 0..group_threads(workers) {
                groups.push(group_runtime()?);
            }
            clients.worker_threads(workers - groups.len());
        }
        Ok(MessageThreads { clients: clients.enable_all().build()?, groups })
    }

    /// Returns the threads of the groups.
    pub(crate) fn for_groups(&self) -> GroupThreads {
        GroupThreads::new(self.groups.iter().map(|runtime| runtime.handle().clone()).collect())
    }
}

/// Starts the runtime for HTTP.
pub(crate) fn for_http() -> io::Result<Runtime> {
    builder().thread_name("http").enable_all().build()
}

/// Starts one `raft` thread. Its runtime's later threads, which do blocking work, have another name.
fn group_runtime() -> io::Result<Runtime> {
    let has_worker = AtomicBool::new(false);
    let name = move || if has_worker.swap(true, Ordering::Relaxed) { "raft-blocking" } else { "raft" }.to_owned();
    let runtime = builder().worker_threads(1).thread_name_fn(name).enable_all().build()?;
    // Until the worker runs, the first thread could take a blocking job instead.
    let (sender, has_run) = mpsc::sync_channel(1);
    runtime.spawn(async move { sender.send(()) });
    has_run.recv().map_err(io::Error::other)?;
    Ok(runtime)
}

fn builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.thread_keep_alive(BLOCKING_IDLE_MAX);
    builder
}

fn workers(threads: u8, cores: usize) -> usize {
    if threads > 0 { threads.into() } else { cores.saturating_sub(1).max(1) }
}

fn group_threads(workers: usize) -> usize {
    if workers == 1 { 0 } else { ((workers + 1) / CORES_PER_GROUP_THREAD).max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_core_is_left_to_the_store_unless_the_setting_says_otherwise() {
        assert_eq!([1, 2, 8].map(|cores| workers(0, cores)), [1, 1, 7]);
    }

    #[test]
    fn only_the_worker_of_a_group_runtime_is_named_raft() {
        let name = || thread::current().name().unwrap().to_owned();
        let runtime = group_runtime().unwrap();
        let tasks = [runtime.spawn(async move { name() }), runtime.spawn_blocking(name)];
        assert_eq!(tasks.map(|task| runtime.block_on(task).unwrap()), ["raft", "raft-blocking"]);
    }

    #[test]
    fn clients_and_groups_share_the_workers() {
        let split = |threads| {
            let threads = MessageThreads::start(threads).unwrap();
            (threads.clients.metrics().num_workers(), threads.groups.len())
        };
        assert_eq!([1, 2, 6, 7, 15].map(split), [(1, 0), (1, 1), (5, 1), (5, 2), (11, 4)]);
    }
}

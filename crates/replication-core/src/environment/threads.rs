//! The threads on which a node's groups run (ADR 0074).
//!
//! One entry passes through some eighty polls of a dozen tasks. On a pool of workers, each can wake another thread.

use std::{future::poll_fn, pin::pin};

use tokio::runtime::Handle;
use types::GroupId;

/// Runtimes with one worker each. Each has connections for its groups' appends. The first has all others, and the metadata group. Without any, everything
/// runs on the runtime that starts the node.
#[derive(Clone, Debug, Default)]
pub struct GroupThreads(Vec<Handle>);

impl GroupThreads {
    /// Takes the runtimes, which have to outlive the node.
    pub fn new(runtimes: Vec<Handle>) -> Self {
        GroupThreads(runtimes)
    }

    /// Returns whether groups run on the runtime of the clients.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Runs `start` so that its tasks, sockets and timers belong to the first thread.
    pub async fn start_on_first<F: Future>(&self, start: F) -> F::Output {
        within(self.0.first(), start).await
    }

    /// Runs `start` so that its tasks belong to the thread at that position.
    pub(crate) async fn start_on<F: Future>(&self, lane: u8, start: F) -> F::Output {
        within(self.get(lane), start).await
    }

    /// Returns the position of a shard group's thread, in a cluster of that many nodes. The groups that the nodes fill first share the first.
    pub(crate) fn lane_of(&self, group: GroupId, nodes: usize) -> u8 {
        let number = usize::try_from(group.0.saturating_sub(1)).unwrap_or(0);
        u8::try_from(number / nodes.max(1) % usize::from(self.count().max(1))).unwrap_or(0)
    }

    pub(crate) fn count(&self) -> u8 {
        u8::try_from(self.0.len()).unwrap_or(u8::MAX)
    }

    pub(crate) fn get(&self, lane: u8) -> Option<&Handle> {
        self.0.get(usize::from(lane))
    }
}

async fn within<F: Future>(runtime: Option<&Handle>, start: F) -> F::Output {
    let mut start = pin!(start);
    poll_fn(|cx| {
        let _entered = runtime.map(Handle::enter);
        start.as_mut().poll(cx)
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::thread;

    use telemetry::TaskKind;
    use tokio::{runtime::Builder, sync::oneshot};

    use super::*;

    #[test]
    fn tasks_run_on_the_thread_of_their_group() {
        let runtimes =
            ["a", "b"].map(|name| Builder::new_multi_thread().worker_threads(1).thread_name(name).build().unwrap());
        let threads = GroupThreads::new(runtimes.iter().map(|runtime| runtime.handle().clone()).collect());
        let thread_of_a_task = async || {
            tokio::task::yield_now().await;
            let (sender, name) = oneshot::channel();
            let task = async { drop(sender.send(thread::current().name().unwrap().to_owned())) };
            telemetry::spawn(TaskKind::Background, "test", task);
            name.await.unwrap()
        };
        let caller = Builder::new_current_thread().build().unwrap();
        let of_group = |id| caller.block_on(threads.start_on(threads.lane_of(GroupId(id), 3), thread_of_a_task()));
        assert_eq!([1, 3, 4, 6, 7].map(of_group), ["a", "a", "b", "b", "a"]);
        assert_eq!(caller.block_on(threads.start_on_first(thread_of_a_task())), "a");
    }
}

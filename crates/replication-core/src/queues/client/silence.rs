//! Tells when the node of a memory group has fallen silent, and releases those who need not wait for it.

use std::time::Duration;

use queue::Command;
use tokio::time::Instant;

use super::GroupClient;
use crate::queues::request::Waiter;

/// A node that has answered nothing for this long is silent. A healthy one answers from its memory.
const SILENT_AFTER: Duration = Duration::from_millis(300);

/// The time for which the oldest chunk has been unanswered.
#[derive(Clone, Copy, Debug)]
pub(super) struct Silence {
    /// The incarnation and the number of that chunk.
    oldest: (u64, u64),
    since: Instant,
    /// The number of chunks that were examined.
    examined: usize,
}

impl GroupClient {
    /// Returns whether the group is known to have answered nothing for a while.
    pub(crate) fn is_silent(&self) -> bool {
        let inner = self.inner.lock();
        inner.silence.is_some_and(|silence| silence.oldest == (inner.boot, inner.base_seq) && silence.examined > 0)
    }

    /// Returns this node's incarnation in the group, and whether it keeps messages for which nobody waits.
    pub(crate) fn kept(&self) -> (u64, bool) {
        let inner = self.inner.lock();
        (inner.boot, inner.kept_bytes > 0)
    }

    /// If the group is silent, takes the waiters of the chunks that `may_release` by their commands and size, each with its
    /// number of commands. The
    /// chunks are kept, and are applied if the group returns. To be called several times a second.
    pub(crate) fn release_if_silent(
        &self,
        mut may_release: impl FnMut(&[Command], usize) -> bool,
    ) -> Vec<(Waiter, usize)> {
        let inner = &mut *self.inner.lock();
        let oldest = (inner.boot, inner.base_seq);
        inner.silence.take_if(|silence| silence.oldest != oldest);
        if inner.in_flight.is_empty() {
            return Vec::new();
        }
        let silence = inner.silence.get_or_insert_with(|| Silence { oldest, since: Instant::now(), examined: 0 });
        if silence.since.elapsed() < SILENT_AFTER {
            return Vec::new();
        }
        let from = std::mem::replace(&mut silence.examined, inner.in_flight.len());
        let mut released = Vec::new();
        for pending in inner.in_flight.iter_mut().skip(from).flatten() {
            if pending.origin.waiter.is_some()
                && let Ok(chunk) = proto::chunk::decode(pending.chunk.clone())
                && may_release(&chunk.commands, pending.chunk.len() + pending.blob.as_bytes().len())
                && let Some(waiter) = pending.origin.waiter.take()
            {
                inner.kept_bytes += pending.blob.as_bytes().len();
                released.push((waiter, chunk.commands.len()));
            }
        }
        released
    }
}

//! Tells when the node of a memory group has fallen silent, and releases those who need not wait for it.

use std::time::Duration;

use queue::Command;
use tokio::time::Instant;

use super::GroupClient;
use crate::queues::request::Waiter;

/// A node that has answered nothing for this long is silent. A healthy one answers from its memory.
const SILENT_AFTER: Duration = Duration::from_millis(300);

/// The messages that are kept for a silent node after their publishers were released. Unit: bytes.
const RELEASED_BYTES_MAX: usize = 16 * 1024 * 1024;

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

    /// Returns whether no more messages are kept for a silent group.
    pub(crate) fn is_overflowing(&self) -> bool {
        let inner = self.inner.lock();
        inner.kept_bytes >= if inner.is_given_up { super::KEPT_BYTES_MAX } else { RELEASED_BYTES_MAX }
    }

    /// If the group is silent, takes the waiters of the chunks that `may_release`, each with its number of commands. The
    /// chunks are kept, and are applied if the group returns. To be called several times a second.
    pub(crate) fn release_if_silent(&self, may_release: impl Fn(&[Command]) -> bool) -> Vec<(Waiter, usize)> {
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
            if let Ok(chunk) = proto::chunk::decode(pending.chunk.clone())
                && may_release(&chunk.commands)
                && let Some(waiter) = pending.origin.waiter.take()
            {
                inner.kept_bytes += pending.blob.as_bytes().len();
                released.push((waiter, chunk.commands.len()));
            }
        }
        released
    }
}

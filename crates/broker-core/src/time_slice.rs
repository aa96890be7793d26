//! How long one client's work may keep a thread. A node may have a single thread for all clients and for replication.

use std::time::Duration;

use tokio::time::Instant;

/// The length of a time slice: far less than peers wait for a heartbeat, and long enough for some thousand messages.
const LENGTH: Duration = Duration::from_millis(10);

/// After how many steps the routing of one message pauses: some milliseconds' worth. Only a message with hundreds of
/// keys, or one that meets some hundred thousand bindings, takes that many.
pub(crate) const ROUTING_STEPS: usize = 200_000;

/// The time that some work has taken since its task last yielded.
#[derive(Debug, Default)]
pub struct TimeSlice {
    began: Option<Instant>,
}

impl TimeSlice {
    /// Begins a slice now.
    pub fn begin() -> Self {
        TimeSlice { began: Some(Instant::now()) }
    }

    /// Returns whether the task has to yield. A default slice begins with the first call, so that it gets something done.
    #[inline]
    pub fn is_over(&mut self) -> bool {
        let now = Instant::now();
        now - *self.began.get_or_insert(now) >= LENGTH
    }

    /// Yields to other tasks, and begins a new slice.
    pub async fn pass(&mut self) {
        tokio::task::yield_now().await;
        *self = TimeSlice::default();
    }
}

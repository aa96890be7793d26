//! How long one client's work may keep a thread. A node may have a single thread for all clients and for replication.

use std::time::{Duration, Instant};

/// How long a turn lasts: far less than what peers wait for a heartbeat, and long enough for some thousand messages.
const TURN: Duration = Duration::from_millis(10);

/// After how many steps the routing of one message pauses: some milliseconds' worth. Only a message with hundreds of
/// keys, or one that meets some hundred thousand bindings, takes that many.
pub(crate) const ROUTING_STEPS: usize = 200_000;

/// The time that some work has taken since others last had a turn.
#[derive(Debug, Default)]
pub(crate) struct Turn {
    began: Option<Instant>,
}

impl Turn {
    /// Returns whether others are to have a turn. The first call begins the turn, so that each turn gets something done.
    pub(crate) fn is_over(&mut self) -> bool {
        let now = Instant::now();
        now - *self.began.get_or_insert(now) >= TURN
    }

    /// Lets others have their turn.
    pub(crate) async fn pass(&mut self) {
        tokio::task::yield_now().await;
        *self = Turn::default();
    }
}

//! A connection ends very many consumers in steps. Each costs this thread and a Raft thread some microseconds (ADR 0081).

use std::time::Duration;

use tokio::time::Instant;

use super::{order::Session, shared::Shared};

/// A session with up to this many consumers never waits.
const FEW_CONSUMERS: usize = 16;
/// A step ends when a group's consumers bring it to this many.
const STEP_CONSUMERS: usize = 1000;
/// The pause after a step, in which the groups apply it.
const PAUSE: Duration = Duration::from_millis(10);

/// The current step of a connection.
#[derive(Debug, Default)]
pub(super) struct Leaving {
    consumers: usize,
    pause_ends_at: Option<Instant>,
}

impl Leaving {
    fn has_room(&mut self) -> bool {
        if self.pause_ends_at.is_some_and(|at| at <= Instant::now()) {
            *self = Leaving::default();
        }
        self.consumers < STEP_CONSUMERS
    }

    fn add(&mut self, consumers: usize) {
        self.consumers += consumers;
        self.pause_ends_at = Some(Instant::now() + PAUSE);
    }
}

impl Session {
    /// Ends an idle session in one group after the other, and returns whether the rest may end at once. If not, the connection
    /// gets mail after the pause.
    pub(super) fn leave_in_steps(&mut self, shared: &mut Shared) -> bool {
        // A client id has to be released before the session ends in its group.
        while self.state_queue.is_none() && self.consuming.consumers.len() > FEW_CONSUMERS {
            if !shared.leaving.has_room() {
                shared.client.retry_in(PAUSE);
                return false;
            }
            let Some(group) = self.endpoint.holding.pop() else { break };
            let ended = self.consuming.end_where(shared, &mut self.endpoint, |consumer| consumer.group == group);
            self.close_in(shared, group);
            shared.leaving.add(ended);
        }
        true
    }
}

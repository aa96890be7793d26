//! Lets time pass in a group: its leader sleeps until something is due there, and then proposes a tick.
//!
//! The queue machine decides what is due. A group without deadlines is never woken.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use queue::{Chunk, Command};
use tokio::{sync::Notify, time::Instant};
use types::{NodeId, Timestamp};

use crate::{
    queues::{chores::system_chunk, shard::ShardMachine},
    raft::group::Group,
};

/// Shortest time from one tick of a group to the next: many messages that expire one by one share their ticks.
const TICK_PAUSE: Duration = Duration::from_millis(5);
/// Longest sleep: the wall clock may be set in the meantime.
const SLEEP_MAX: Duration = Duration::from_secs(30);
/// Pause of a leader that may not propose now, because its lease has run out or it has just lost the group.
const NO_LEASE_PAUSE: Duration = Duration::from_millis(100);

/// The next deadline of a group, shared by its machine and its ticker.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    state: Mutex<State>,
    wake: Notify,
}

#[derive(Debug, Default)]
struct State {
    leading: bool,
    due: Option<Timestamp>,
    /// Whether a tick was proposed and is not applied yet.
    ticking: bool,
}

impl Deadlines {
    /// Notes that this node leads from now on, and when the next deadline is.
    pub(crate) fn lead(&self, due: Option<Timestamp>) {
        *self.state.lock() = State { leading: true, due, ticking: false };
        self.wake.notify_one();
    }

    /// Notes that this node no longer leads.
    pub(crate) fn follow(&self) {
        *self.state.lock() = State::default();
    }

    /// Notes the next deadline after an entry of this node's term was applied, and whether that entry `ticked`, that is
    /// contained a tick.
    pub(crate) fn applied(&self, due: Option<Timestamp>, ticked: bool) {
        let mut state = self.state.lock();
        // The ticker finds out by itself when its sleep was too short.
        let is_earlier = due.is_some_and(|due| state.due.is_none_or(|known| due < known));
        state.due = due;
        if ticked {
            state.ticking = false;
        }
        let wake = state.leading && due.is_some() && (ticked || (is_earlier && !state.ticking));
        drop(state);
        if wake {
            self.wake.notify_one();
        }
    }

    /// Returns when the next tick is due; `None` when there is no deadline, a tick is under way, or this node does not
    /// lead.
    fn next(&self) -> Option<Timestamp> {
        let state = self.state.lock();
        state.due.filter(|_| state.leading && !state.ticking)
    }

    /// Notes that a tick is about to be proposed. Returns `false` when this node no longer leads, so that none may be.
    fn tick(&self) -> bool {
        let mut state = self.state.lock();
        state.ticking = state.leading;
        state.leading
    }
}

/// Returns when a machine's next tick is due. A deadline that has passed by the machine's own time is due at once,
/// since that time may be ahead of this node's clock.
pub(crate) fn due(machine: &queue::Machine) -> Option<Timestamp> {
    let due = machine.next_deadline()?;
    Some(if due <= machine.time() { Timestamp::default() } else { due })
}

/// Returns whether a chunk contains a tick.
pub(crate) fn is_tick(chunk: &Chunk) -> bool {
    chunk.producer.node == NodeId::default() && chunk.commands.contains(&Command::Tick)
}

/// Keeps ticks at least [`TICK_PAUSE`] apart.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    last: Option<Instant>,
}

impl Pace {
    /// Returns how long to wait for a tick that is due at `due`; zero when it is time.
    pub(crate) fn wait(&self, due: Timestamp, now: Timestamp) -> Duration {
        let until_due = Duration::from_millis(due.0.saturating_sub(now.0));
        let pause = self.last.map_or(Duration::ZERO, |last| TICK_PAUSE.saturating_sub(last.elapsed()));
        until_due.max(pause).min(SLEEP_MAX)
    }

    pub(crate) fn ticked(&mut self) {
        self.last = Some(Instant::now());
    }
}

/// Proposes the ticks of one replicated group.
pub(crate) struct Ticker {
    pub group: Arc<Group<ShardMachine>>,
    pub deadlines: Arc<Deadlines>,
}

impl Ticker {
    /// Runs until it is dropped.
    pub(crate) async fn run(self) {
        let mut pace = Pace::default();
        loop {
            let Some(due) = self.deadlines.next() else {
                self.deadlines.wake.notified().await;
                continue;
            };
            let wait = pace.wait(due, self.group.batcher.time(self.group.health.time()));
            if !wait.is_zero() {
                tokio::select! {
                    () = tokio::time::sleep(wait) => {}
                    () = self.deadlines.wake.notified() => {}
                }
            } else if !self.group.is_leader() {
                // Its lease is over, or it has just lost the group: a proposal would be refused.
                tokio::time::sleep(NO_LEASE_PAUSE).await;
            } else if self.deadlines.tick() {
                pace.ticked();
                self.group.batcher.push(system_chunk(vec![Command::Tick]));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    //! When a ticker has something to wait for.

    use super::*;

    const NOW: Timestamp = Timestamp(1_000_000);
    const AT: fn(u64) -> Option<Timestamp> = |ms| Some(Timestamp(ms));

    #[test]
    fn there_is_one_tick_at_a_time_and_only_while_the_node_leads() {
        let deadlines = Deadlines::default();
        deadlines.applied(AT(5), false);
        assert_eq!(deadlines.next(), None);
        deadlines.lead(AT(7));
        assert_eq!(deadlines.next(), AT(7));
        assert!(deadlines.tick());
        deadlines.applied(AT(6), false);
        assert_eq!(deadlines.next(), None, "the tick is under way");
        deadlines.applied(AT(9), true);
        assert_eq!(deadlines.next(), AT(9));
        deadlines.follow();
        assert_eq!(deadlines.next(), None);
        assert!(!deadlines.tick());
    }

    #[test]
    fn a_tick_that_got_lost_with_a_leadership_is_not_waited_for() {
        let deadlines = Deadlines::default();
        deadlines.lead(AT(1));
        assert!(deadlines.tick());
        deadlines.lead(AT(1));
        assert_eq!(deadlines.next(), AT(1));
    }

    #[test]
    fn ticks_keep_apart_however_much_is_due() {
        let mut pace = Pace::default();
        assert_eq!(pace.wait(Timestamp(0), NOW), Duration::ZERO);
        pace.ticked();
        let wait = pace.wait(Timestamp(0), NOW);
        assert!(wait <= TICK_PAUSE);
        assert_eq!(pace.wait(Timestamp(u64::MAX), NOW), SLEEP_MAX);
    }
}

//! The figures of one thing, now and before.

use broker_core::statistics::{Activity, Count};

use super::series::{Depth, Series};

/// Where the number of ready messages stands.
pub(crate) const READY: usize = Count::ALL.len();
/// Where the number of messages that consumers hold stands.
pub(crate) const UNACKED: usize = READY + 1;

/// What clients have done, in the order of [`Count::ALL`], then the numbers of ready and of held messages.
pub(crate) type Values = [u64; Count::ALL.len() + 2];

/// The figures of a queue, an exchange, a vhost or the cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tracked {
    pub(crate) now: Values,
    /// The figures at the tick before, if they have changed since.
    pub(crate) before: Option<Box<Values>>,
    /// The tick at which they last changed.
    pub(crate) changed_at: u64,
    pub(crate) history: Option<Box<Series>>,
}

impl Tracked {
    /// Takes the figures of this tick. The first ones have no change: nobody knows since when they have been so.
    pub(crate) fn update(&mut self, tick: u64, values: Values) {
        if values == self.now && self.changed_at != 0 {
            return;
        }
        let before = std::mem::replace(&mut self.now, values);
        self.before = (self.changed_at != 0).then(|| Box::new(before));
        self.changed_at = tick;
    }

    /// Keeps the figures of this tick for later, and forgets what only the tick before needed.
    pub(crate) fn end_tick(&mut self, tick: u64) {
        if self.changed_at != tick {
            self.before = None;
        }
        if let Some(history) = &mut self.history {
            history.push(tick, &self.now);
        }
    }

    /// Keeps its past from now on.
    pub(crate) fn remember(&mut self, depths: &[Depth]) {
        if self.history.is_none() {
            self.history = Some(Box::new(Series::new(depths)));
        }
    }
}

/// Returns the figures for what clients have done, and the messages that there are.
pub(crate) fn values(activity: &Activity, ready: u64, unacked: u64) -> Values {
    let mut values = Values::default();
    values[..READY].copy_from_slice(&activity.counts());
    (values[READY], values[UNACKED]) = (ready, unacked);
    values
}

//! The figures of one thing, now and before.

use api_documents::MessageCounts;
use broker_core::statistics::{Activity, Count};

use super::series::{Depth, Series};

/// Where the number of ready messages stands.
pub(crate) const READY: usize = Count::ALL.len();
/// Where the number of messages that consumers hold stands.
pub(crate) const UNACKED: usize = READY + 1;
/// Where the number of delayed messages and waiting dead letters stands.
pub(crate) const SET_ASIDE: usize = READY + 2;

/// The client activity counters in the order of [`Count::ALL`], followed by the counts of [`Messages`].
pub(crate) type Values = [u64; Count::ALL.len() + 3];

/// The messages of one or more queues. Each is in exactly one of these states.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Messages {
    pub(crate) ready: u64,
    pub(crate) unacked: u64,
    /// Delayed messages, and dead letters that have not reached their targets.
    pub(crate) set_aside: u64,
}

impl Messages {
    pub(crate) fn of(values: &Values) -> Self {
        Messages { ready: values[READY], unacked: values[UNACKED], set_aside: values[SET_ASIDE] }
    }

    pub(crate) fn total(self) -> u64 {
        self.ready + self.unacked + self.set_aside
    }

    pub(crate) fn add(&mut self, other: Messages) {
        self.ready += other.ready;
        self.unacked += other.unacked;
        self.set_aside += other.set_aside;
    }

    pub(crate) fn remove(&mut self, other: Messages) {
        self.ready = self.ready.saturating_sub(other.ready);
        self.unacked = self.unacked.saturating_sub(other.unacked);
        self.set_aside = self.set_aside.saturating_sub(other.set_aside);
    }

    /// Returns them without the ready messages that streams retain.
    pub(crate) fn without_retained(self, retained: u64) -> Self {
        Messages { ready: self.ready.saturating_sub(retained), ..self }
    }

    /// Sets the three counts of a document.
    pub(crate) fn shown_in(self, counts: MessageCounts) -> MessageCounts {
        MessageCounts { messages: Some(self.total()), ..counts.with(self.ready, self.unacked) }
    }
}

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
pub(crate) fn values(activity: &Activity, messages: Messages) -> Values {
    let mut values = Values::default();
    values[..READY].copy_from_slice(&activity.counts());
    values[READY..].copy_from_slice(&[messages.ready, messages.unacked, messages.set_aside]);
    values
}

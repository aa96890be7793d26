//! Records what the users of a swarm seed have done and been told, in true time.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use super::order::Lane;

/// The number of a message, which is also its body.
pub(crate) type Id = usize;

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) messages: Vec<Message>,
    pub(crate) queues: BTreeMap<usize, Requests>,
    /// The times in which no node was running, ascending.
    pub(crate) outages: Vec<Range<Duration>>,
    /// Set once the first policies and queues are there.
    pub(crate) is_set_up: bool,
    /// Since when the drained queues have been empty, and all nodes well.
    pub(crate) quiet_since: Option<Duration>,
    pub(crate) bound: Bound,
}

/// The messages that were published by a binding after its `bind-ok`. They have ids of their own.
#[derive(Debug, Default)]
pub(crate) struct Bound {
    /// The key of the latest binding.
    pub(crate) key: Option<u64>,
    pub(crate) confirmed: std::collections::BTreeSet<Id>,
    pub(crate) delivered: std::collections::BTreeSet<Id>,
}

/// A message that a client has sent.
#[derive(Debug, Default)]
pub(crate) struct Message {
    /// The queue that it was published to.
    pub(crate) queue: usize,
    pub(crate) sent_at: Duration,
    pub(crate) confirmed_at: Option<Duration>,
    pub(crate) is_transacted: bool,
    pub(crate) is_rolled_back: bool,
    pub(crate) ttl_ms: Option<u64>,
    /// Set if another message has its deduplication key.
    pub(crate) shares_key: bool,
    pub(crate) lane: Lane,
    /// What consumers have done with it in each queue.
    pub(crate) handled: BTreeMap<usize, Handled>,
}

/// Counts the deliveries of one message from one queue, and what clients did that may have taken effect.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Handled {
    pub(crate) deliveries: u64,
    pub(crate) acks: u64,
    pub(crate) discards: u64,
    /// Only those that the client has caused.
    pub(crate) failures: u64,
}

/// The requests that concern a whole queue.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// The declarations that have succeeded, each from the request to its answer.
    pub(crate) declarations: Vec<Range<Duration>>,
    /// These end with `Duration::MAX` until they have succeeded.
    pub(crate) purges: Vec<Range<Duration>>,
    pub(crate) deletions: Vec<Range<Duration>>,
}

impl Ledger {
    pub(crate) fn add(&mut self, message: Message) -> Id {
        self.messages.push(message);
        self.messages.len() - 1
    }

    pub(crate) fn handled(&mut self, id: Id, queue: usize) -> &mut Handled {
        self.messages[id].handled.entry(queue).or_default()
    }

    pub(crate) fn requests(&mut self, queue: usize) -> &mut Requests {
        self.queues.entry(queue).or_default()
    }

    /// Notes that no node runs during one more step.
    pub(crate) fn note_outage(&mut self, step: Range<Duration>) {
        match self.outages.last_mut() {
            Some(last) if last.end == step.start => last.end = step.end,
            _ => self.outages.push(step),
        }
    }

    /// Returns the end of a time span that does not pass during outages.
    pub(crate) fn after_uptime(&self, start: Duration, span: Duration) -> Duration {
        let later = self.outages.iter().filter(|outage| outage.start >= start);
        later.fold(start + span, |end, outage| if outage.start < end { end + (outage.end - outage.start) } else { end })
    }

    pub(crate) fn summary(&self) -> String {
        let confirmed = self.messages.iter().filter(|message| message.confirmed_at.is_some());
        let acked = confirmed.clone().filter(|message| message.handled.values().any(|handled| handled.acks > 0));
        format!(
            "{} sent, {} confirmed, {} of those acknowledged",
            self.messages.len(),
            confirmed.count(),
            acked.count()
        )
    }
}

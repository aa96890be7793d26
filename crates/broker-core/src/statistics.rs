//! What clients have done on this node since it started, counted in the words of RabbitMQ's HTTP API.

mod by_protocol;
mod totals;

use std::collections::BTreeMap;

use types::{QueueId, ShortStr};

pub use self::{
    by_protocol::ByProtocol,
    totals::{MessageSizes, ProtocolTotals, Totals},
};

/// What is counted. Each is a field of `message_stats`, or of Prometheus' metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Count {
    /// Messages that clients published.
    Publish,
    /// Those of them that were published in confirm mode.
    PublishConfirm,
    /// Messages that came into an exchange.
    PublishIn,
    /// Messages that went from an exchange into queues; a message counts for each queue.
    PublishOut,
    /// Messages that were confirmed to their publishers.
    Confirm,
    /// Messages that went back to their publishers, since no queue was there for them.
    ReturnUnroutable,
    /// Messages that were dropped, since no queue was there for them.
    DropUnroutable,
    /// Messages that were sent to consumers, which have to acknowledge them.
    Deliver,
    /// Messages that were sent to consumers, which need not acknowledge them.
    DeliverNoAck,
    /// Messages that were fetched with `basic.get`, and have to be acknowledged.
    Get,
    /// Messages that were fetched with `basic.get`, and need not be acknowledged.
    GetNoAck,
    /// Calls of `basic.get` that found nothing.
    GetEmpty,
    /// Messages among those that were sent or fetched which had been before.
    Redeliver,
    /// Messages that clients acknowledged.
    Ack,
    /// What came from clients. Unit: bytes.
    ReceivedBytes,
    /// What was sent to clients. Unit: bytes.
    SentBytes,
}

/// How often each thing has happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Activity([u64; Count::ALL.len()]);

/// How often connections, channels and queues came and went.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Churn {
    /// Connections that clients opened.
    pub connections_created: u64,
    /// Connections that are over.
    pub connections_closed: u64,
    /// Channels that clients opened.
    pub channels_created: u64,
    /// Channels that are over.
    pub channels_closed: u64,
    /// Declarations of queues that succeeded, also of those that were there.
    pub queues_declared: u64,
    /// Queues that came into being so.
    pub queues_created: u64,
    /// Queues that clients deleted.
    pub queues_deleted: u64,
}

/// What clients have done on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// Everything, in vhosts that are gone included. Never less than before.
    pub total: Activity,
    /// By vhost.
    pub vhosts: BTreeMap<ShortStr, Activity>,
    /// By vhost and exchange. What was published and confirmed counts here, confirms where the exchange is known.
    pub exchanges: BTreeMap<(ShortStr, ShortStr), Activity>,
    /// By queue. Deliveries and acks count here.
    pub queues: BTreeMap<QueueId, Activity>,
    /// How often connections, channels and queues came and went.
    pub churn: Churn,
}

impl Count {
    /// All of them, in the order of their declaration.
    pub const ALL: [Count; 16] = [
        Count::Publish,
        Count::PublishConfirm,
        Count::PublishIn,
        Count::PublishOut,
        Count::Confirm,
        Count::ReturnUnroutable,
        Count::DropUnroutable,
        Count::Deliver,
        Count::DeliverNoAck,
        Count::Get,
        Count::GetNoAck,
        Count::GetEmpty,
        Count::Redeliver,
        Count::Ack,
        Count::ReceivedBytes,
        Count::SentBytes,
    ];

    /// Returns the field's name in RabbitMQ's `message_stats`.
    pub fn as_str(self) -> &'static str {
        match self {
            Count::Publish => "publish",
            Count::PublishConfirm => "publish_confirm",
            Count::PublishIn => "publish_in",
            Count::PublishOut => "publish_out",
            Count::Confirm => "confirm",
            Count::ReturnUnroutable => "return_unroutable",
            Count::DropUnroutable => "drop_unroutable",
            Count::Deliver => "deliver",
            Count::DeliverNoAck => "deliver_no_ack",
            Count::Get => "get",
            Count::GetNoAck => "get_no_ack",
            Count::GetEmpty => "get_empty",
            Count::Redeliver => "redeliver",
            Count::Ack => "ack",
            Count::ReceivedBytes => "recv_oct",
            Count::SentBytes => "send_oct",
        }
    }

    /// Returns its place in [`Count::ALL`].
    #[expect(clippy::as_conversions, reason = "an enumeration without fields; a test checks the order")]
    pub const fn index(self) -> usize {
        self as usize
    }
}

impl Activity {
    /// Returns how often that has happened.
    pub fn get(&self, what: Count) -> u64 {
        self.0[what.index()]
    }

    /// Counts something that has happened.
    pub fn add(&mut self, what: Count, times: u64) {
        self.0[what.index()] += times;
    }

    /// Adds what was counted elsewhere.
    pub fn merge(&mut self, other: &Activity) {
        for (here, there) in self.0.iter_mut().zip(other.0) {
            *here += there;
        }
    }

    /// Returns what has happened since `before`. What seems to have become less counts from zero.
    #[must_use]
    pub fn since(&self, before: &Activity) -> Activity {
        let mut since = *self;
        for (now, before) in since.0.iter_mut().zip(before.0) {
            *now = now.checked_sub(before).unwrap_or(*now);
        }
        since
    }

    /// Returns the sum of all deliveries: to consumers and with `basic.get`.
    pub fn deliver_get(&self) -> u64 {
        [Count::Deliver, Count::DeliverNoAck, Count::Get, Count::GetNoAck].iter().map(|what| self.get(*what)).sum()
    }

    /// Returns whether nothing has happened.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|times| *times == 0)
    }

    /// Returns how often each thing has happened, in the order of [`Count::ALL`].
    pub fn counts(&self) -> [u64; Count::ALL.len()] {
        self.0
    }

    /// Makes an activity of counts in the order of [`Count::ALL`].
    pub fn from_counts(counts: [u64; Count::ALL.len()]) -> Self {
        Activity(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_count_has_a_place_of_its_own() {
        for (at, count) in Count::ALL.into_iter().enumerate() {
            assert_eq!(count.index(), at, "{count:?}");
        }
    }

    #[test]
    fn what_happened_since_is_the_difference_or_all_after_a_restart() {
        let (mut before, mut now) = (Activity::default(), Activity::default());
        before.add(Count::Publish, 3);
        before.add(Count::Ack, 9);
        now.add(Count::Publish, 5);
        now.add(Count::Ack, 2);
        let since = now.since(&before);
        assert_eq!((since.get(Count::Publish), since.get(Count::Ack)), (2, 2));
        assert!(Activity::default().since(&Activity::default()).is_empty());
    }
}

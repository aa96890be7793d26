//! Figures of the whole node, which cost the same however many queues there are.

use super::{Activity, ByProtocol, Churn};

/// What clients have done on this node, all together. No counter is ever less than before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Totals {
    /// Everything.
    pub all: Activity,
    /// The share of each protocol.
    pub protocols: ByProtocol<ProtocolTotals>,
    /// The deliveries and acks over AMQP 0-9-1 of queues that are declared as `quorum`.
    pub quorum: Activity,
    /// The deliveries and acks of streams that are read over AMQP 0-9-1.
    pub streams_over_amqp: Activity,
    /// The part of AMQP 1.0.
    pub amqp10: ProtocolTotals,
    /// The part of that which concerns queues that are declared as `quorum`.
    pub quorum_over_amqp10: Activity,
    /// The part of that which concerns streams.
    pub streams_over_amqp10: Activity,
    /// How large the messages were that clients published.
    pub sizes: MessageSizes,
    /// How often connections, channels and queues came and went.
    pub churn: Churn,
    /// Open channels on which a client has published, and publishers of the stream protocol.
    pub publishers: u64,
    /// The share of AMQP clients.
    pub amqp: ProtocolTotals,
    /// The share of stream protocol clients.
    pub stream: ProtocolTotals,
}

/// The totals of the clients of one protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProtocolTotals {
    /// Everything that they have done.
    pub activity: Activity,
    /// The part of that which concerns queues that are declared as `quorum`.
    pub quorum: Activity,
    /// The part of that which concerns streams.
    pub streams: Activity,
    /// The sizes of the messages that they published.
    pub sizes: MessageSizes,
    /// Their open publishers.
    pub publishers: u64,
    /// Their consumers.
    pub consumers: u64,
}

/// How many messages there were of each size, and how large they were together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageSizes {
    counts: [u64; MessageSizes::BOUNDS.len() + 1],
    bytes: u64,
}

impl MessageSizes {
    /// The largest size of each class but the last, which has no limit. Unit: bytes.
    pub const BOUNDS: [usize; 8] = [100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 50_000_000, 100_000_000];

    /// Counts a message whose body has that size. Unit: bytes.
    pub fn add(&mut self, size: usize) {
        let class = Self::BOUNDS.iter().take_while(|bound| size > **bound).count();
        self.counts[class] += 1;
        self.bytes += u64::try_from(size).unwrap_or(u64::MAX);
    }

    /// Adds what was counted elsewhere.
    pub fn merge(&mut self, other: &MessageSizes) {
        for (here, there) in self.counts.iter_mut().zip(other.counts) {
            *here += there;
        }
        self.bytes += other.bytes;
    }

    /// Returns how many messages there were of each class.
    pub fn counts(&self) -> &[u64] {
        &self.counts
    }

    /// Returns the sum of all sizes. Unit: bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_as_large_as_a_bound_is_in_its_class() {
        let mut sizes = MessageSizes::default();
        for size in [0, 100, 101, 100_000_000, 100_000_001] {
            sizes.add(size);
        }
        let mut twice = sizes;
        twice.merge(&sizes);
        assert_eq!(sizes.counts(), [2, 1, 0, 0, 0, 0, 0, 1, 1]);
        assert_eq!((twice.counts()[0], twice.bytes()), (4, 2 * sizes.bytes()));
        assert_eq!(sizes.bytes(), 200_000_202);
    }
}

//! The timestamp of each queue's oldest message.
//!
//! A queue's state has only the position of that message, and reading it can cost a log entry from disk. So it is read
//! once, and one sample reads a bounded number of messages.

use std::{collections::BTreeMap, time::Duration};

use broker_core::Broker;
use message::{BasicProperties, Stored};
use tokio::time::{Instant, timeout_at};
use types::{GroupId, MessageRef, QueueId, ShortStr};

/// The most messages that one sample reads.
const READS_MAX: usize = 200;
/// How long these reads may delay the sample.
const READS_TIMEOUT: Duration = Duration::from_millis(500);

/// Where the oldest message of a queue is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Position {
    pub(super) queue: QueueId,
    pub(super) group: GroupId,
    pub(super) message: MessageRef,
}

/// The oldest messages of this node's replicas.
#[derive(Debug, Default)]
pub(super) struct Heads(BTreeMap<QueueId, Head>);

#[derive(Debug)]
struct Head {
    position: Position,
    is_read: bool,
    timestamp: Option<u64>,
    /// The tick since which the queue has waited for a read.
    waits_since: u64,
    /// Set only within [`Heads::follow`].
    is_seen: bool,
}

impl Heads {
    /// Takes the current positions, and returns the queues to read next. Those that have waited longest come first. Blocks.
    pub(super) fn follow(&mut self, positions: &[Position], tick: u64) -> Vec<QueueId> {
        for &position in positions {
            let unread = |waits_since| Head { position, is_read: false, timestamp: None, waits_since, is_seen: true };
            let head = self.0.entry(position.queue).or_insert_with(|| unread(tick));
            if head.position != position {
                *head = unread(head.waits_since);
            }
            head.is_seen = true;
        }
        self.0.retain(|_, head| std::mem::take(&mut head.is_seen));
        let mut due: Vec<&Head> = self.0.values().filter(|head| !head.is_read).collect();
        due.sort_unstable_by_key(|head| head.waits_since);
        due.into_iter().take(READS_MAX).map(|head| head.position.queue).collect()
    }

    /// Reads the oldest messages of these queues.
    pub(super) async fn read<F>(&mut self, due: Vec<QueueId>, tick: u64, read: impl Fn(Position) -> F)
    where
        F: Future<Output = Option<BasicProperties>>,
    {
        let deadline = Instant::now() + READS_TIMEOUT;
        for queue in due {
            let Some(head) = self.0.get_mut(&queue) else { continue };
            head.waits_since = tick;
            let Ok(properties) = timeout_at(deadline, read(head.position)).await else { break };
            head.is_read = properties.is_some();
            head.timestamp = properties.and_then(|properties| properties.timestamp);
        }
    }

    /// Returns the timestamp of a queue's oldest message; `None` if it has none, or has not been read yet.
    pub(super) fn timestamp(&self, queue: QueueId) -> Option<u64> {
        self.0.get(&queue)?.timestamp
    }
}

/// Reads a message's properties from this node's replica; `None` if it was consumed meanwhile, or is damaged.
pub(super) async fn read(broker: &Broker, position: Position) -> Option<BasicProperties> {
    let record = broker.groups().read_message(position.group, position.message).await?;
    let converted = Stored::decode(record).ok()?.into_amqp091(&ShortStr::EMPTY);
    BasicProperties::decode(converted.message.properties).ok()
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    fn positions(count: usize, group: u32) -> Vec<Position> {
        let position = |id| Position { queue: QueueId(id), group: GroupId(group), message: MessageRef::default() };
        (0..).take(count).map(position).collect()
    }

    /// Takes a sample in which each message that is read has the tick as its timestamp. Returns the queues that were read.
    async fn sample(heads: &mut Heads, positions: &[Position], tick: u64) -> Vec<QueueId> {
        let properties = BasicProperties { timestamp: Some(tick), ..BasicProperties::default() };
        let due = heads.follow(positions, tick);
        heads.read(due, tick, |_| ready(Some(properties.clone()))).await;
        positions.iter().map(|position| position.queue).filter(|queue| heads.timestamp(*queue) == Some(tick)).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_is_read_once_and_a_sample_reads_a_bounded_number() {
        let mut heads = Heads::default();
        for (tick, reads) in [(1, READS_MAX), (2, 3), (3, 0)] {
            assert_eq!(sample(&mut heads, &positions(READS_MAX + 3, 1), tick).await.len(), reads);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn busy_queues_take_turns() {
        let mut heads = Heads::default();
        sample(&mut heads, &positions(2 * READS_MAX, 1), 1).await;
        let first = sample(&mut heads, &positions(2 * READS_MAX, 2), 2).await;
        let second = sample(&mut heads, &positions(2 * READS_MAX, 3), 3).await;
        assert!(first.iter().all(|queue| !second.contains(queue)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_disk_leaves_no_outdated_timestamp() {
        let mut heads = Heads::default();
        sample(&mut heads, &positions(1, 1), 1).await;
        let due = heads.follow(&positions(1, 2), 2);
        heads.read(due, 2, |_| pending()).await;
        assert_eq!(heads.timestamp(QueueId(0)), None);
        assert_eq!(sample(&mut heads, &positions(1, 2), 3).await, [QueueId(0)]);
    }
}

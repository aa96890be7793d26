//! The messages of a rig, whose bodies follow from their queues and numbers, and the clients that write and read them.

use std::{
    net::SocketAddr,
    ops::Range,
    time::{Duration, Instant},
};

use amqp_codec::{Method, methods::basic};
use anyhow::{Context, Result, bail, ensure};
use types::{FieldTable, FieldValue};

use super::wait::require;
use crate::{
    amqp::{ANSWER_TIME_MAX, Client, Incoming, table},
    numbered::{self, PADDING},
    world::World,
};

/// The number of messages that are published together, and so usually share a log entry.
const BATCH: usize = 2;
/// The size of bodies that are kept in tables: a batch has less than 4 KiB. Unit: bytes.
const SMALL_BYTES: usize = 600;
/// The size of bodies that are kept in blob files. Unit: bytes.
const LARGE_BYTES: usize = 6000;
/// A prefetch that is larger than any queue, so that readers need not acknowledge.
const PREFETCH: u16 = 1000;
/// The time without a delivery after which a reader asks whether the rest is lost.
const IDLE: Duration = Duration::from_millis(100);

/// A queue or stream of a rig.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Queue {
    Small,
    Large,
    /// Batches of small and of large messages alternate.
    Stream,
}

/// The confirmed messages that the queues must have. Each portion adds some to every queue.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Stock {
    portions: usize,
    /// The number of messages that were consumed from each queue but the stream.
    consumed: usize,
}

/// The treatment of messages that a reader does not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Losses {
    Forbidden,
    /// The node must report as many as are missing.
    Reported,
    /// So many were dropped from the queue.
    Dropped(usize),
}

impl Queue {
    pub(super) const ALL: [Queue; 3] = [Queue::Small, Queue::Large, Queue::Stream];

    pub(super) fn name(self) -> &'static str {
        match self {
            Queue::Small => "small",
            Queue::Large => "large",
            Queue::Stream => "stream",
        }
    }

    /// Returns the text with which a message's body begins.
    pub(super) fn label(self, number: usize) -> String {
        format!("<{} {number}>", self.name())
    }

    fn messages_per_portion(self) -> usize {
        if self == Queue::Small { 5 * BATCH } else { BATCH }
    }

    fn body(self, number: usize) -> Vec<u8> {
        let is_small = self == Queue::Small || (self == Queue::Stream && (number / BATCH).is_multiple_of(2));
        let size = if is_small { SMALL_BYTES } else { LARGE_BYTES };
        [self.label(number).as_bytes(), &PADDING[number % 1000 * SMALL_BYTES..][..size]].concat()
    }

    /// Returns the number of a message of this queue, if the body is exactly that message's.
    fn number_of(self, body: &[u8]) -> Option<usize> {
        let digits = body.split(|byte| b" >".contains(byte)).nth(1)?;
        str::from_utf8(digits).ok()?.parse().ok().filter(|number| self.body(*number) == body)
    }
}

impl Stock {
    pub(super) fn declare(node: SocketAddr) -> Result<Self> {
        let mut client = Client::open(node, "declarer")?;
        for queue in Queue::ALL {
            let kind = if queue == Queue::Stream { "stream" } else { "classic" };
            let mut arguments = table("x-queue-type", FieldValue::LongStr(kind.into()));
            arguments.0.extend(table("x-queue-leader-locator", FieldValue::LongStr("balanced".into())).0);
            client.declare(queue.name(), arguments, false)?;
        }
        client.close()?;
        Ok(Stock::default())
    }

    /// Publishes more portions, and waits for their confirms.
    pub(super) fn publish(&mut self, node: SocketAddr, portions: usize) -> Result<()> {
        let mut client = Client::open(node, "publisher")?;
        client.confirm_select()?;
        let mut published = 0;
        for _ in 0..portions {
            for queue in Queue::ALL {
                let next = self.numbers(queue).end;
                for first in (next..next + queue.messages_per_portion()).step_by(BATCH) {
                    for number in first..first + BATCH {
                        client.publish(queue.name(), true, None, &queue.body(number))?;
                    }
                    numbered::wait_for_confirms(&mut client, published..published + BATCH)?;
                    published += BATCH;
                }
            }
            self.portions += 1;
        }
        client.close()
    }

    /// Consumes one batch of each queue but the stream. These messages must never return.
    pub(super) fn consume_batch(&mut self, node: SocketAddr) -> Result<()> {
        let mut client = Client::open(node, "consumer")?;
        client.tx_select()?;
        for queue in [Queue::Small, Queue::Large] {
            for _ in 0..BATCH {
                let Some(Incoming::Content { method: Method::BasicGetOk(ok), .. }) = client.get(queue.name())? else {
                    bail!("queue {} is empty", queue.name());
                };
                client.push(&basic::Ack { delivery_tag: ok.delivery_tag, multiple: false });
            }
        }
        client.fence()?;
        self.consumed += BATCH;
        client.close()
    }

    /// Reads a queue through a node, checks content and order, and leaves the messages in it. Returns their numbers.
    pub(super) fn read(&self, world: &World, node: usize, queue: Queue, losses: Losses) -> Result<Vec<usize>> {
        let (name, numbers, api) = (queue.name(), self.numbers(queue), world.api(node));
        let missing = || match losses {
            Losses::Forbidden => Ok(0),
            Losses::Reported => api.disks().map(|disks| disks.lost_in(name)),
            Losses::Dropped(count) => Ok(count),
        };
        let mut client = Client::open(world.amqp(node), "reader")?;
        if queue == Queue::Stream {
            let count = usize::try_from(client.declare(name, FieldTable::default(), true)?.message_count)?;
            ensure!(count <= numbers.len(), "the stream has {count} messages instead of {}", numbers.len());
            client.consume(name, PREFETCH, table("x-stream-offset", FieldValue::I64(0)))?;
        } else {
            // Messages that an earlier reader still holds would come out of order.
            let (depth, missing) = (api.depth(name)?, missing()?);
            let ready = usize::try_from(depth.ready)?;
            let is_complete = depth.unacked == 0 && ready + missing == numbers.len();
            ensure!(is_complete, "queue {name} has {depth:?} and {missing} lost of {} messages", numbers.len());
            client.consume(name, PREFETCH, FieldTable::default())?;
        }
        let (mut read, mut lost, mut deadline) = (Vec::new(), missing()?, Instant::now() + ANSWER_TIME_MAX);
        while read.len() + lost < numbers.len() {
            match client.next(Instant::now() + IDLE).with_context(|| format!("queue {name}"))? {
                Some(Incoming::Content { method: Method::BasicDeliver(_), body, .. }) => {
                    let next = read.last().map_or(numbers.start, |last| last + 1);
                    read.push(check_delivery(queue, &body, next..numbers.end, losses)?);
                    deadline = Instant::now() + ANSWER_TIME_MAX;
                }
                Some(other) => bail!("a reader of queue {name} gets {other:?}"),
                None => lost = missing()?,
            }
            ensure!(Instant::now() < deadline, "queue {name} stalls after {} messages, with {lost} lost", read.len());
        }
        client.close()?;
        Ok(read)
    }

    /// Reads all queues through a node. No message may be missing.
    pub(super) fn read_all(&self, world: &World, node: usize) -> Result<()> {
        Queue::ALL.into_iter().try_for_each(|queue| self.read(world, node, queue, Losses::Forbidden).map(drop))
    }

    /// Returns the numbers of the messages that a queue must have.
    pub(super) fn numbers(&self, queue: Queue) -> Range<usize> {
        let first = if queue == Queue::Stream { 0 } else { self.consumed };
        first..self.portions * queue.messages_per_portion()
    }
}

/// Checks that a body is that of the first of the `remaining` messages, or of a later one if losses are allowed.
/// Returns its number.
fn check_delivery(queue: Queue, body: &[u8], remaining: Range<usize>, losses: Losses) -> Result<usize> {
    let (name, next) = (queue.name(), remaining.start);
    let number = queue.number_of(body);
    let is_right = |number: &usize| remaining.contains(number) && (*number == next || losses != Losses::Forbidden);
    require(number.is_some(), || format!("queue {name} delivers a changed body instead of message {next}"))?;
    require(number.as_ref().is_some_and(is_right), || format!("queue {name} delivers {number:?} instead of {next}"))?;
    Ok(number.unwrap_or(next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_foreign_repeated_and_invented_messages_are_rejected() {
        let accepts = |body: &[u8]| check_delivery(Queue::Large, body, 4..8, Losses::Reported).is_ok();
        let mut body = Queue::Large.body(4);
        assert!(accepts(&body));
        body[5000] ^= 1;
        assert!(!accepts(&body) && !accepts(&Queue::Stream.body(6)));
        assert!(!accepts(&Queue::Large.body(3)) && !accepts(&Queue::Large.body(8)));
    }

    #[test]
    fn a_gap_is_accepted_only_where_losses_are() {
        let accepts = |losses| check_delivery(Queue::Small, &Queue::Small.body(5), 4..8, losses).is_ok();
        assert!(accepts(Losses::Reported) && !accepts(Losses::Forbidden));
    }
}

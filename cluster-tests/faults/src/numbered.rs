//! Clients for backlogs that are too large for a history. Each publisher numbers its messages from zero, so a counter
//! for each is enough to check them. They tolerate no fault: a nack, a redelivery or a closed channel is an error.

use std::{collections::BTreeSet, net::SocketAddr, ops::Range, sync::LazyLock, time::Instant};

use amqp_codec::{Method, methods::basic};
use anyhow::{Context, Result, bail, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use types::FieldTable;

use crate::amqp::{ANSWER_TIME_MAX, Client, Incoming};

/// The size of a body. Unit: bytes.
pub(crate) const BODY_BYTES: usize = 1024;
/// The most messages in flight while a queue is filled or drained.
const WINDOW: u16 = 4000;
/// The padding of bodies. It is random, so that a backlog cannot be compressed.
pub(crate) static PADDING: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut padding = vec![0; 1024 * BODY_BYTES];
    StdRng::seed_from_u64(0).fill(&mut padding);
    padding
});

/// The identity of a message, which determines its body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Message {
    pub(crate) publisher: usize,
    pub(crate) number: usize,
}

impl Message {
    fn body(self) -> Vec<u8> {
        let mut body = [self.publisher, self.number].map(usize::to_be_bytes).concat();
        body.extend_from_slice(&PADDING[self.number % 1024 * BODY_BYTES..][body.len()..BODY_BYTES]);
        body
    }

    fn parse(body: &[u8]) -> Option<Self> {
        let (publisher, rest) = body.split_first_chunk()?;
        let [publisher, number] = [*publisher, *rest.first_chunk()?].map(usize::from_be_bytes);
        Some(Message { publisher, number }).filter(|message| message.body() == body)
    }
}

/// Declares a queue, and fills it as publisher 0.
pub(crate) fn fill(node: SocketAddr, queue: &str, count: usize) -> Result<()> {
    let mut client = Client::open(node, queue)?;
    client.declare(queue, FieldTable::default(), false)?;
    client.confirm_select()?;
    for first in (0..count).step_by(WINDOW.into()) {
        let numbers = first..count.min(first + usize::from(WINDOW));
        publish(&mut client, queue, 0, numbers).with_context(|| format!("cannot fill {queue} beyond {first}"))?;
    }
    client.close()
}

/// Publishes messages and waits for their confirms. The channel must have published exactly the earlier numbers.
pub(crate) fn publish(client: &mut Client, queue: &str, publisher: usize, numbers: Range<usize>) -> Result<()> {
    for number in numbers.clone() {
        client.publish(queue, true, None, &Message { publisher, number }.body())?;
    }
    wait_for_confirms(client, numbers)
}

/// Waits for the confirms of the publishes in flight, which are counted from zero on their channel.
pub(crate) fn wait_for_confirms(client: &mut Client, publishes: Range<usize>) -> Result<()> {
    let mut unconfirmed = publishes.map(|publish| u64::try_from(publish + 1)).collect::<Result<BTreeSet<_>, _>>()?;
    while !unconfirmed.is_empty() {
        let basic::Ack { delivery_tag, multiple } = match client.next(Instant::now() + ANSWER_TIME_MAX)? {
            Some(Incoming::Method(Method::BasicAck(ack))) => ack,
            other => bail!("instead of a confirm: {other:?}"),
        };
        ensure!(unconfirmed.remove(&delivery_tag), "tag {delivery_tag} is confirmed but not in flight");
        if multiple {
            unconfirmed = unconfirmed.split_off(&delivery_tag);
        }
    }
    Ok(())
}

/// Waits for a delivery, and returns its message and tag.
pub(crate) fn receive(client: &mut Client) -> Result<(Message, u64)> {
    match client.next(Instant::now() + ANSWER_TIME_MAX)? {
        Some(Incoming::Content { method: Method::BasicDeliver(deliver), body, .. }) => {
            let message = Message::parse(&body).context("a body has changed")?;
            ensure!(!deliver.redelivered, "{message:?} is marked as redelivered");
            Ok((message, deliver.delivery_tag))
        }
        other => bail!("instead of a delivery: {other:?}"),
    }
}

/// The numbers that a queue has yet to deliver, for each publisher.
#[derive(Debug)]
pub(crate) struct Expected(Vec<Range<usize>>);

impl Expected {
    /// Takes the number of confirmed messages of each publisher.
    pub(crate) fn new(counts: impl IntoIterator<Item = usize>) -> Self {
        Expected(counts.into_iter().map(|count| 0..count).collect())
    }

    /// Checks that a message is the next one of its publisher.
    pub(crate) fn take(&mut self, message: Message) -> Result<()> {
        let next = self.0.get_mut(message.publisher).and_then(Iterator::next);
        ensure!(next == Some(message.number), "{message:?} is delivered instead of number {next:?}");
        Ok(())
    }

    /// Consumes the queue, which must have exactly the remaining messages.
    pub(crate) fn drain(mut self, node: SocketAddr, queue: &str) -> Result<()> {
        let mut client = Client::open(node, queue)?;
        let count = self.0.iter().map(Range::len).sum::<usize>();
        let ready = client.declare(queue, FieldTable::default(), true)?.message_count;
        ensure!(usize::try_from(ready)? == count, "queue {queue} has {ready} messages instead of {count}");
        client.consume(queue, WINDOW, FieldTable::default())?;
        for left in (0..count).rev() {
            let taken = receive(&mut client).and_then(|(message, tag)| self.take(message).map(|()| tag));
            let delivery_tag = taken.with_context(|| format!("queue {queue}, {left} messages before its end"))?;
            if left.is_multiple_of(usize::from(WINDOW / 4)) {
                client.push(&basic::Ack { delivery_tag, multiple: true });
            }
        }
        client.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_body_is_rejected() {
        let message = Message { publisher: 2, number: 1023 };
        let mut body = message.body();
        assert_eq!((body.len(), Message::parse(&body)), (BODY_BYTES, Some(message)));
        body[500] ^= 1;
        assert_eq!(Message::parse(&body), None);
    }

    #[test]
    fn missing_duplicated_and_invented_messages_are_rejected() {
        let accepts = |numbers: &[usize]| {
            let mut expected = Expected::new([3]);
            numbers.iter().all(|&number| expected.take(Message { publisher: 0, number }).is_ok())
        };
        assert!(accepts(&[0, 1, 2]));
        assert!(!accepts(&[0, 2]) && !accepts(&[0, 0]) && !accepts(&[0, 1, 2, 3]));
    }
}

//! The messages that wait to be sent on one stream. They are queued without waiting, and taken in batches by whoever
//! writes the stream's body.

use std::sync::Arc;

use futures_util::{Stream, stream};
use parking_lot::Mutex;
use prost::Message as _;
use proto::generated::peer::{Batch, Message};
use tokio::sync::Notify;

use super::link::LinkKind;

/// Most messages of one batch.
const BATCH_MESSAGES_MAX: usize = 256;
/// A batch closes when it has grown to this size.
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A queue of messages. It has no limit of its own: appends are held back by [`Outbox::is_full`], submissions and
/// deliveries by the limits on what each session has in flight.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    state: Mutex<State>,
    /// Wakes those who wait for the stream to be up.
    opened: Notify,
}

#[derive(Debug, Default)]
struct State {
    open: bool,
    messages: std::collections::VecDeque<(Message, usize)>,
    bytes: usize,
    /// Wakes who takes the messages. Each stream has one of its own, so that one that broke takes nothing any more.
    wake: Arc<Notify>,
}

/// Number of waiting bytes above which the appends of groups are held back.
const FULL_BYTES: usize = 16 * 1024 * 1024;

impl Outbox {
    /// Queues a message. Returns `false` when the stream is down: the message is dropped.
    pub(crate) fn push(&self, message: Message) -> bool {
        self.queue(message).map(|wake| wake.notify_one()).is_some()
    }

    /// Queues a message for which nobody waits: it is sent with the next one.
    pub(crate) fn push_quietly(&self, message: Message) {
        self.queue(message);
    }

    fn queue(&self, message: Message) -> Option<Arc<Notify>> {
        let size = message.encoded_len();
        let mut state = self.state.lock();
        if !state.open {
            return None;
        }
        state.bytes += size;
        state.messages.push_back((message, size));
        Some(Arc::clone(&state.wake))
    }

    pub(crate) fn is_full(&self) -> bool {
        self.state.lock().bytes > FULL_BYTES
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state.lock().open
    }

    /// Notes that the stream is up: from now on messages are queued.
    pub(crate) fn open(&self) {
        self.state.lock().open = true;
        self.opened.notify_waiters();
    }

    /// Waits until the stream is up. Cancel safe.
    pub(crate) async fn opened(&self) {
        loop {
            let mut opened = std::pin::pin!(self.opened.notified());
            // From here on nothing is missed.
            opened.as_mut().enable();
            if self.state.lock().open {
                return;
            }
            opened.await;
        }
    }

    /// Notes that the stream is down, and drops the waiting messages. Its batches end.
    pub(crate) fn close(&self) {
        let old = std::mem::take(&mut *self.state.lock());
        old.wake.notify_one();
    }

    /// Returns the messages as the body of a new stream. It ends when the outbox is closed, or another body begins.
    pub(crate) fn batches(self: &Arc<Self>, kind: LinkKind) -> impl Stream<Item = Batch> + Send + 'static {
        let wake = Arc::new(Notify::new());
        let old = std::mem::replace(&mut self.state.lock().wake, Arc::clone(&wake));
        old.notify_one();
        stream::unfold((Arc::clone(self), wake), move |(outbox, wake)| async move {
            let messages = outbox.take(&wake, kind).await?;
            Some((Batch { messages }, (outbox, wake)))
        })
    }

    /// Returns the next batch of messages, in order; waits until there is one. `None`: this is not their taker any more.
    async fn take(&self, wake: &Arc<Notify>, kind: LinkKind) -> Option<Vec<Message>> {
        loop {
            {
                let mut state = self.state.lock();
                if !Arc::ptr_eq(&state.wake, wake) {
                    return None;
                }
                let batch = state.next_batch();
                if !batch.is_empty() {
                    return Some(batch);
                }
            }
            wake.notified().await;
            if kind == LinkKind::Control {
                // The heartbeats of the other groups, or their answers, are about to come.
                tokio::task::yield_now().await;
            }
        }
    }
}

impl State {
    fn next_batch(&mut self) -> Vec<Message> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while let Some((_, size)) = self.messages.front() {
            if batch.len() >= BATCH_MESSAGES_MAX || (!batch.is_empty() && bytes + size > BATCH_BYTES_MAX) {
                break;
            }
            bytes += size;
            batch.extend(self.messages.pop_front().map(|(message, _)| message));
        }
        self.bytes -= bytes;
        batch
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt};
    use proto::generated::peer::{StreamEnd, message::Kind};

    use super::*;

    fn message(stream: u64) -> Message {
        Message { kind: Some(Kind::StreamEnd(StreamEnd { group: 1, stream })) }
    }

    #[test]
    fn what_waits_is_taken_at_once_and_only_by_the_newest_stream() {
        let outbox = Arc::new(Outbox::default());
        assert!(!outbox.push(message(1)), "nobody has opened it");
        let mut broken = Box::pin(outbox.batches(LinkKind::Raft));
        let mut batches = Box::pin(outbox.batches(LinkKind::Raft));
        outbox.open();
        assert!(batches.next().now_or_never().is_none());
        assert!(outbox.push(message(2)) && outbox.push(message(3)));
        assert_eq!(broken.next().now_or_never(), Some(None));
        assert_eq!(batches.next().now_or_never(), Some(Some(Batch { messages: vec![message(2), message(3)] })));
        outbox.push(message(4));
        outbox.close();
        assert_eq!(batches.next().now_or_never(), Some(None));
    }
}

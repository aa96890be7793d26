//! Deliveries that the client does not acknowledge: the session does, once it has sent them.
//!
//! The queue may be led by another node, and what it had settled by itself would be lost with a link or a leader. So it
//! holds these messages like all others. They are settled some milliseconds later, together: a commit for each would
//! cost as much as its publish.

use std::{sync::Arc, time::Duration};

use telemetry::TaskKind;
use types::SeqRange;

use super::{
    super::{declaring::Place, endpoint::Endpoint, request::Disposition, shared::Shared},
    Consuming,
};
use crate::{reply_to, services::mailbox::Mail};

/// How long a message that was sent may stay in its queue: after the loss of this node so much may be delivered a
/// second time.
const SETTLED_AFTER: Duration = Duration::from_millis(20);

/// Returns whether deliveries that need no ack are settled by the session. Only a reply queue settles them by itself. Any
/// other may have its messages on disk, from where they come in parts, and perhaps not at the first attempt.
pub(crate) fn is_settled_here(place: Place) -> bool {
    !reply_to::is_reply_queue(place.queue)
}

/// What a consumer was sent and its queue still holds.
#[derive(Debug, Default)]
pub(crate) struct Sent(Option<SeqRange>);

impl Sent {
    /// Notes that a message was sent. They come in order, and the queue holds none that is skipped.
    pub(crate) fn add(&mut self, seq: u64) {
        let first = self.0.map_or(seq, |sent| sent.first);
        self.0 = Some(SeqRange { first, last: seq });
    }

    /// Returns what is still to be settled.
    pub(crate) fn range(&self) -> Option<SeqRange> {
        self.0
    }
}

impl Consuming {
    /// Has what a consumer was sent settled soon, if that is not its client's business.
    pub(crate) fn settles_soon(&mut self, shared: &Shared, endpoint: &Endpoint, number: u32) {
        if !self.consumers.get(number).is_some_and(|c| c.is_settled_here && c.sent.0.is_some()) {
            return;
        }
        let is_timer_running = !self.settling_soon.is_empty();
        self.settling_soon.insert(number);
        if is_timer_running {
            return;
        }
        let (mailbox, to) = (Arc::clone(&shared.client.mailbox), endpoint.address());
        telemetry::spawn(TaskKind::Background, "automatic acks", async move {
            tokio::time::sleep(SETTLED_AFTER).await;
            mailbox.push(Mail::SettleSent { to });
        });
    }

    /// Settles what was sent to all consumers that need not do so.
    pub(crate) fn settle_all_sent(&mut self, shared: &mut Shared, endpoint: &mut Endpoint) {
        for number in std::mem::take(&mut self.settling_soon) {
            self.settle_sent(shared, endpoint, number);
        }
    }

    /// Settles what was sent to one consumer that need not do so.
    pub(crate) fn settle_sent(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32) {
        let Some(consumer) = self.consumers.get_mut(number) else { return };
        let (queue, group) = (consumer.queue, consumer.group);
        if let Some(range) = consumer.sent.0.take() {
            endpoint.chunk(shared, group).settle(Disposition::Ack, queue, number, range);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_in_a_row_are_settled_as_one_range() {
        let mut sent = Sent::default();
        (3..=5).for_each(|seq| sent.add(seq));
        assert_eq!(sent.0, Some(SeqRange { first: 3, last: 5 }));
    }
}

//! Deliveries that are sent once more: those that may have been lost with a leader or a link, and those that a session
//! asks for.

use types::{ConsumerKey, NodeId, QueueId, SessionId};

use crate::{Delivery, Machine, Outcome, consumers::Consumer};

/// Part of what a consumer holds: messages with consecutive delivery numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldPart {
    /// The messages, as a delivery.
    pub delivery: Delivery,
    /// Whether the consumer holds more messages with higher numbers.
    pub has_more: bool,
}

impl Machine {
    /// Adds to `out` what a new leader has to send again, since its predecessor may not have done so: the deliveries of
    /// all messages that sessions hold, and the dead letters on their way.
    ///
    /// Covers cancelled consumers that still hold messages, and `basic.get` (as consumer zero). Delivery numbers within
    /// a delivery are without gap, so a consumer may get several. A `no_ack` consumer gets an empty one, which tells
    /// its session the next number.
    pub fn reissue(&self, out: &mut Outcome) {
        for (queue, state) in self.queues.iter() {
            for consumer in state.consumers.iter() {
                reissue_consumer(*queue, consumer, &mut out.deliveries);
                out.cancelled.extend(state.notice_for(*queue, consumer));
            }
            state.reissue_letters(*queue, self.format, &mut out.dead_letters);
        }
        out.unlabelled.extend(self.queues.iter().filter(|(_, state)| state.needs_labels()).map(|(id, _)| *id));
    }

    /// Returns the dead letters that were sent to the leader's node and are not answered, by queue.
    pub fn letters_in_flight(&self) -> impl Iterator<Item = crate::DeadLetters> + '_ {
        self.queues.iter().filter_map(|(queue, state)| state.letters_in_flight(*queue, self.format))
    }

    /// Adds to `out` the deliveries of [`Machine::reissue`] for the sessions of one node.
    pub fn reissue_to(&self, node: NodeId, out: &mut Outcome) {
        for (queue, state) in self.queues.iter() {
            for consumer in state.consumers.iter().filter(|consumer| consumer.key.session.node == node) {
                reissue_consumer(*queue, consumer, &mut out.deliveries);
                out.cancelled.extend(state.notice_for(*queue, consumer));
            }
        }
    }

    /// Adds to `out` the deliveries of [`Machine::reissue`] for one session in one queue.
    pub(crate) fn reissue_in(&self, queue: QueueId, session: SessionId, out: &mut Outcome) {
        let Some(state) = self.queues.get(&queue) else { return };
        for slot in state.consumers.of_session(session) {
            let consumer = state.consumers.get(slot);
            reissue_consumer(queue, consumer, &mut out.deliveries);
            out.cancelled.extend(state.notice_for(queue, consumer));
        }
    }

    /// The messages that a consumer holds from a delivery number on, up to the first gap: as many as together weigh
    /// `weight_max`, where each weighs its body and `overhead`, but at least one. `None` when the consumer holds none
    /// from there on.
    pub fn held_from(
        &self,
        queue: QueueId,
        key: ConsumerKey,
        first_seq: u64,
        weight_max: u64,
        overhead: u64,
    ) -> Option<HeldPart> {
        let consumers = &self.queues.get(&queue)?.consumers;
        let consumer = consumers.get(consumers.find(&key)?);
        let mut held = consumer.held.from(first_seq).peekable();
        let first_seq = held.peek()?.0;
        let (mut messages, mut weight) = (Vec::new(), 0);
        for expected in first_seq.. {
            let Some((_, message)) = held.next_if(|(seq, _)| *seq == expected) else { break };
            messages.push(message.delivered());
            weight += u64::from(message.size) + overhead;
            if weight >= weight_max {
                break;
            }
        }
        let delivery = Delivery { consumer: key, queue, first_seq, is_held: true, messages };
        Some(HeldPart { delivery, has_more: held.peek().is_some() })
    }
}

fn reissue_consumer(queue: QueueId, consumer: &Consumer, deliveries: &mut Vec<Delivery>) {
    let delivery =
        |first_seq, is_held| Delivery { consumer: consumer.key, queue, first_seq, is_held, messages: Vec::new() };
    if consumer.options.no_ack && consumer.key.number != ConsumerKey::GET {
        // Nothing is held, but the session has to learn how far its deliveries went, or it never grants more.
        deliveries.push(delivery(consumer.held.next_seq(), false));
        return;
    }
    let mut next_seq = None;
    for (seq, held) in consumer.held.iter() {
        if next_seq != Some(seq) {
            deliveries.push(delivery(seq, true));
        }
        next_seq = Some(seq + 1);
        let delivery = deliveries.last_mut().expect("one was pushed for the first message");
        delivery.messages.push(held.delivered());
    }
}

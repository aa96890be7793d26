//! The consumers of one channel, as their session sees them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use replication::DeliveredRecord;
use smallvec::SmallVec;
use types::{GroupId, QueueId, ShortStr};

use super::{
    super::request::Selector,
    auto_ack::Sent,
    credit::{CreditWindow, tightest},
    explicit_credit::ExplicitCredit,
    reserve::Reserve,
    stop::Stop,
    supply::Supply,
};
use crate::{client::ConsumerDetails, listing::Held, reply_to};

/// How many ended consumers a channel remembers, to know late deliveries from repeated ones.
const ENDED_MAX: usize = 1024;

/// One consumer.
#[derive(Debug)]
pub(crate) struct Consumer {
    /// Its tag.
    pub(crate) tag: ShortStr,
    /// From which queue.
    pub(crate) queue: QueueId,
    /// Where the queue is.
    pub(crate) group: GroupId,
    /// Deliveries are settled as they are made.
    pub(crate) no_ack: bool,
    /// They are settled by the session, when it has sent them: until then the queue, on whatever node, holds them.
    pub(crate) is_settled_here: bool,
    /// It has the queue for itself.
    pub(crate) exclusive: bool,
    /// How long the client may hold a message. Unit: milliseconds.
    pub(crate) timeout_ms: Option<u64>,
    /// As it was declared, encoded.
    pub(crate) arguments: Bytes,
    /// Its place, if its queue is a stream.
    pub(crate) reader: Option<Box<super::reader::Reader>>,
    /// The form in which it gets senders.
    pub(crate) view: super::view::SenderView,
    /// Whether the client knows that it has begun.
    pub(crate) is_active: bool,
    /// Set once its client has asked to end it.
    pub(super) is_cancelled: bool,
    /// The last delivery that came from the group.
    pub(crate) last_seq: u64,
    /// What came and was not sent to the client yet: while it does not know the consumer, while it holds as much as the
    /// channel's shared prefetch allows, or while it does not read.
    pub(crate) waiting: VecDeque<Waiting>,
    /// What it was sent and its queue still holds, where the session settles that.
    pub(crate) sent: Sent,
    /// What the queue's leader still has for it.
    pub(crate) supply: Supply,
    /// For the messages that wait.
    pub(crate) waiting_charge: crate::Charge,
    /// For the consumer itself.
    pub(crate) _charge: crate::Charge,
    /// Most messages that the client may hold; zero means no limit.
    pub(crate) prefetch: u32,
    /// How many it holds.
    pub(crate) unacked: Held,
    /// `None`: the queue knows the prefetch, and gives as much, or the credit is explicit.
    pub(crate) credit: Option<CreditWindow>,
    /// The credit that its client grants, for a consumer without a prefetch.
    pub(crate) explicit: Option<Box<ExplicitCredit>>,
    /// The messages that it may get ahead of its client.
    pub(super) reserve: Reserve,
    /// Set while its queue takes back credit and messages.
    pub(super) stop: Option<Stop>,
    /// The messages that it wants, if not all.
    pub(crate) selector: Option<Arc<Selector>>,
}

/// A message that waits to be sent.
#[derive(Debug)]
pub(crate) struct Waiting {
    /// Its delivery sequence number.
    pub(crate) seq: u64,
    /// The message.
    pub(crate) message: DeliveredRecord,
}

impl Consumer {
    /// Returns the details for its events.
    pub(crate) fn details(&self) -> ConsumerDetails<'_> {
        let Consumer { queue, exclusive, no_ack, prefetch, .. } = *self;
        ConsumerDetails { tag: &self.tag, queue, exclusive, no_ack, prefetch, arguments: &self.arguments }
    }

    /// Returns whether its queue holds what was delivered until it is settled.
    pub(crate) fn is_held(&self) -> bool {
        self.reader.is_none() && (!self.no_ack || self.is_settled_here)
    }

    /// Returns whether its next message waits for the client to settle others, given how many the client holds on the
    /// channel, and the prefetch that the channel's consumers share.
    #[inline]
    pub(crate) fn must_wait(&self, held_on_channel: u64, shared: u16) -> bool {
        let is_channel_full = shared > 0 && held_on_channel >= shared.into();
        // As in RabbitMQ, a delivery that needs no ack takes no place, but waits for one too. Replies never wait: the
        // client may need them to finish what it holds.
        let is_reply = || reply_to::is_reply_queue(self.queue);
        (is_channel_full && !is_reply()) || (!self.no_ack && self.is_full())
    }

    /// Whether it has messages to be sent that its own prefetch allows.
    fn is_ready(&self) -> bool {
        !self.waiting.is_empty() && self.is_active && (self.no_ack || !self.is_full())
    }

    /// Whether the client holds as much as it may.
    #[inline]
    fn is_full(&self) -> bool {
        self.prefetch > 0 && self.unacked.get() >= u64::from(self.prefetch)
    }

    /// Returns whether the place of a settled message has to be granted anew; else the queue knows.
    pub(crate) fn is_granted_by_settling(&self, shared: u16) -> bool {
        !self.no_ack && self.credit.is_some() && tightest(self.prefetch, shared) > 0
    }

    /// Grants what may come now. Returns the sequence number that may be sent up to, if that is more than before.
    pub(crate) fn grant(&mut self, held_on_channel: u64, shared: u16) -> Option<u64> {
        let limit = tightest(self.prefetch, shared);
        let mut room = u64::from(limit).saturating_sub(self.unacked.get());
        if shared > 0 {
            // More would wait in this node, where other workers cannot get it.
            room = room.min(u64::from(shared).saturating_sub(held_on_channel));
        }
        let up_to = self.last_wanted(room);
        let credit = self.credit.as_mut()?;
        if limit > 0 && !self.no_ack { credit.raise_to(up_to) } else { credit.grant() }
    }

    /// Returns the delivery number of the last of the next `count` messages.
    pub(super) fn last_wanted(&self, count: u64) -> u64 {
        match usize::try_from(count).ok().and_then(|count| self.waiting.get(count)) {
            Some(first_unwanted) => first_unwanted.seq - 1,
            None => (self.last_seq + count).saturating_sub(self.waiting.len().try_into().unwrap_or(u64::MAX)),
        }
    }
}

/// All consumers of a channel.
#[derive(Debug, Default)]
pub(crate) struct Consumers {
    last_number: u32,
    /// Those that were added, changed or removed since operators' listing was last updated.
    changed: Vec<u32>,
    by_number: BTreeMap<u32, Consumer>,
    by_tag: BTreeMap<ShortStr, u32>,
    /// The last deliveries that came for consumers that have ended.
    ended: BTreeMap<u32, u64>,
    /// Consumers that held a message for too long: what they held is in its queue again.
    timed_out: BTreeSet<u32>,
    /// Those that have messages to be sent, as far as their own prefetch is concerned.
    ready: BTreeSet<u32>,
    /// The consumer after which sending goes on.
    last_served: u32,
}

impl Consumers {
    /// Returns how many there are.
    pub(crate) fn len(&self) -> usize {
        self.by_number.len()
    }

    /// Returns the numbers of those that were added, changed or removed since the last call, possibly with repeats.
    pub(crate) fn take_changed(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.changed)
    }

    /// Returns the number of the consumer with that tag.
    pub(crate) fn number_of(&self, tag: &ShortStr) -> Option<u32> {
        self.by_tag.get(tag).copied()
    }

    /// Returns the consumer with that number.
    pub(crate) fn get(&self, number: u32) -> Option<&Consumer> {
        self.by_number.get(&number)
    }

    /// Returns the consumer with that number, to be changed.
    pub(crate) fn get_mut(&mut self, number: u32) -> Option<&mut Consumer> {
        self.by_number.get_mut(&number)
    }

    /// Returns the consumer with that number, to be changed in what operators see.
    pub(crate) fn change(&mut self, number: u32) -> Option<&mut Consumer> {
        self.changed.push(number);
        self.by_number.get_mut(&number)
    }

    /// Adds a consumer; returns its number.
    pub(crate) fn add(&mut self, consumer: Consumer) -> u32 {
        self.last_number += 1;
        self.changed.push(self.last_number);
        self.by_tag.insert(consumer.tag.clone(), self.last_number);
        self.by_number.insert(self.last_number, consumer);
        self.last_number
    }

    /// Removes a consumer, and returns it.
    pub(crate) fn remove(&mut self, number: u32) -> Option<Consumer> {
        let consumer = self.by_number.remove(&number)?;
        self.changed.push(number);
        self.ready.remove(&number);
        self.by_tag.remove(&consumer.tag);
        self.ended.insert(number, consumer.last_seq);
        if self.ended.len() > ENDED_MAX {
            self.ended.pop_first();
        }
        Some(consumer)
    }

    /// Returns the last delivery that came for a consumer that has ended, as far as that is remembered. To be raised
    /// with deliveries that still come.
    pub(crate) fn ended_mut(&mut self, number: u32) -> Option<&mut u64> {
        self.ended.get_mut(&number)
    }

    /// Notes that the queue has taken back what the consumer held.
    pub(crate) fn note_timed_out(&mut self, number: u32) {
        self.timed_out.insert(number);
        if self.timed_out.len() > ENDED_MAX {
            self.timed_out.pop_first();
        }
    }

    /// Returns whether the queue has taken back what the consumer held.
    pub(crate) fn has_timed_out(&self, number: u32) -> bool {
        self.timed_out.contains(&number)
    }

    /// Returns all, by number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, &Consumer)> {
        self.by_number.iter().map(|(number, consumer)| (*number, consumer))
    }

    /// Changes the prefetch of all.
    pub(crate) fn set_prefetch(&mut self, prefetch: u16) {
        self.changed.extend(self.by_number.keys());
        self.changed.sort_unstable();
        self.changed.dedup();
        for (number, consumer) in &mut self.by_number {
            consumer.prefetch = prefetch.into();
            if consumer.is_ready() {
                self.ready.insert(*number);
            }
        }
    }

    /// Returns the numbers of those whose messages are granted.
    pub(crate) fn with_credit(&self) -> Vec<u32> {
        self.iter().filter(|(_, consumer)| consumer.credit.is_some()).map(|(number, _)| number).collect()
    }

    /// Returns the numbers of those whose client grants each delivery.
    pub(crate) fn with_explicit_credit(&self) -> SmallVec<u32, 1> {
        self.iter().filter(|(_, consumer)| consumer.explicit.is_some()).map(|(number, _)| number).collect()
    }

    /// Notes whether a consumer has messages to be sent. To be called when that may have changed.
    pub(crate) fn update_ready(&mut self, number: u32) {
        if self.by_number.get(&number).is_some_and(Consumer::is_ready) {
            self.ready.insert(number);
        } else {
            self.ready.remove(&number);
        }
    }

    /// Returns how many consumers have messages to be sent.
    pub(crate) fn ready_count(&self) -> usize {
        self.ready.len()
    }

    /// Returns the next of them, in round-robin order.
    pub(crate) fn next_ready(&mut self) -> Option<u32> {
        let next = self.ready.range(self.last_served.saturating_add(1)..).next().or_else(|| self.ready.first());
        self.last_served = *next?;
        Some(self.last_served)
    }
}

//! The consumers of one channel, as their session sees them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use replication::DeliveredRecord;
use types::{GroupId, QueueId, ShortStr};

use super::{
    auto_ack::Sent,
    credit::{CreditWindow, tightest},
    supply::Supply,
};
use crate::{listing::Held, reply_to};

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
    /// The last delivery that came from the group.
    pub(crate) last_seq: u64,
    /// What came and was not sent to the client yet: while it does not know the consumer, while it holds as much as the
    /// channel's shared prefetch allows, or while it does not read.
    pub(crate) waiting: VecDeque<Waiting>,
    /// What it was sent and its queue still holds, where the session settles that.
    pub(crate) sent: Sent,
    /// What the queue's leader still has for it.
    pub(crate) supply: Supply,
    /// Most messages that the client may hold; zero means no limit.
    pub(crate) prefetch: u32,
    /// How many it holds.
    pub(crate) unacked: Held,
    /// `None`: the queue knows the prefetch, and gives as much.
    pub(crate) credit: Option<CreditWindow>,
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
    /// Returns whether its queue holds what was delivered until it is settled.
    pub(crate) fn is_held(&self) -> bool {
        self.reader.is_none() && (!self.no_ack || self.is_settled_here)
    }

    /// Returns whether its next message waits for the client to settle others, given how many the client holds on the
    /// channel, and the prefetch that the channel's consumers share.
    pub(crate) fn must_wait(&self, held_on_channel: u64, shared: u16) -> bool {
        let is_channel_full = shared > 0 && held_on_channel >= shared.into();
        // As in RabbitMQ, a delivery that needs no ack takes no place, but waits for one too. Replies never wait: the
        // client may need them to finish what it holds.
        let is_reply = || reply_to::is_reply_queue(self.queue);
        (is_channel_full && !is_reply()) || (!self.no_ack && self.is_full())
    }

    /// Whether the client holds as much as it may.
    fn is_full(&self) -> bool {
        self.prefetch > 0 && self.unacked.get() >= u64::from(self.prefetch)
    }

    /// Returns whether the place of a settled message has to be granted anew; else the queue knows.
    pub(crate) fn is_granted_by_settling(&self, shared: u16) -> bool {
        !self.no_ack && self.credit.is_some() && tightest(self.prefetch, shared) > 0
    }

    /// Grants what may come now. Returns the sequence number that may be sent up to, if that is more than before.
    pub(crate) fn grant(&mut self, shared: u16) -> Option<u64> {
        let held = self.unacked.get().saturating_add(u64::try_from(self.waiting.len()).unwrap_or(u64::MAX));
        let credit = self.credit.as_mut()?;
        match tightest(self.prefetch, shared) {
            limit if limit > 0 && !self.no_ack => {
                credit.raise_to(self.last_seq + credit.most(limit).saturating_sub(held))
            }
            _ => credit.grant(),
        }
    }
}

/// All consumers of a channel.
#[derive(Debug, Default)]
pub(crate) struct Consumers {
    last_number: u32,
    /// Grows with each change that operators see.
    version: u64,
    by_number: BTreeMap<u32, Consumer>,
    by_tag: BTreeMap<ShortStr, u32>,
    /// The last deliveries that came for consumers that have ended.
    ended: BTreeMap<u32, u64>,
    /// Consumers that held a message for too long: what they held is in its queue again.
    timed_out: BTreeSet<u32>,
    /// The consumer after which the next round of sending begins.
    pub(crate) round_from: u32,
}

impl Consumers {
    /// Returns how many there are.
    pub(crate) fn len(&self) -> usize {
        self.by_number.len()
    }

    /// Returns a number that grows with each change that operators see.
    pub(crate) fn version(&self) -> u64 {
        self.version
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
        self.version += 1;
        self.by_number.get_mut(&number)
    }

    /// Adds a consumer; returns its number.
    pub(crate) fn add(&mut self, consumer: Consumer) -> u32 {
        self.version += 1;
        self.last_number += 1;
        self.by_tag.insert(consumer.tag.clone(), self.last_number);
        self.by_number.insert(self.last_number, consumer);
        self.last_number
    }

    /// Removes a consumer, and returns it.
    pub(crate) fn remove(&mut self, number: u32) -> Option<Consumer> {
        let consumer = self.by_number.remove(&number)?;
        self.version += 1;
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

    /// Returns the numbers of those whose deliveries the session settles.
    pub(crate) fn settled_here(&self) -> Vec<u32> {
        self.iter().filter(|(_, consumer)| consumer.is_settled_here).map(|(number, _)| number).collect()
    }

    /// Changes the prefetch of all.
    pub(crate) fn set_prefetch(&mut self, prefetch: u16) {
        self.version += 1;
        for consumer in self.by_number.values_mut() {
            consumer.prefetch = prefetch.into();
        }
    }

    /// Returns the numbers of those whose messages are granted.
    pub(crate) fn with_credit(&self) -> Vec<u32> {
        self.iter().filter(|(_, consumer)| consumer.credit.is_some()).map(|(number, _)| number).collect()
    }

    /// Returns the numbers of the active consumers for which something waits, in the order of this round.
    pub(crate) fn waiting(&self) -> Vec<u32> {
        let after = self.by_number.range(self.round_from.saturating_add(1)..);
        let before = self.by_number.range(..=self.round_from);
        let waits = |(_, consumer): &(&u32, &Consumer)| consumer.is_active && !consumer.waiting.is_empty();
        after.chain(before).filter(waits).map(|(number, _)| *number).collect()
    }
}

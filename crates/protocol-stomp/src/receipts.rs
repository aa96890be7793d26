//! Holds each RECEIPT back until the messages and acknowledgements before it are committed.

use std::collections::VecDeque;

use bytes::Bytes;
use types::SeqRange;

/// The number of messages since the oldest unconfirmed one at which reading pauses.
const UNCONFIRMED_MAX: usize = 1 << 16;
/// The size of the waiting receipts at which reading pauses. Unit: bytes.
const WAITING_BYTES_MAX: usize = 4 * 1024 * 1024;

#[derive(Debug, Default)]
pub(crate) struct Receipts {
    pub(crate) barrier: Barrier,
    /// Set if the client has settled deliveries since its last frame with a receipt.
    pub(crate) has_new_acks: bool,
    /// That of the frame whose requests are being passed to the core.
    current: Option<Receipt>,
    /// Set if that frame is a SEND whose receipt follows its COMMIT.
    is_deferred: bool,
    /// If that frame is a COMMIT, the receipts of its SEND frames.
    committing: Vec<Bytes>,
    waiting: VecDeque<Receipt>,
    waiting_bytes: usize,
    /// The number of the last message. The numbers count from 1.
    published: u64,
    /// The number up to which all messages are confirmed.
    confirmed: u64,
    /// For each later message, whether it is confirmed.
    later: VecDeque<bool>,
    first_refused: Option<u64>,
}

/// The core does not answer acknowledgements. They are committed when the connection has nothing in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Barrier {
    #[default]
    Off,
    /// A receipt waits for acknowledgements. The frames of the same batch are still read.
    Due,
    /// Frames and deliveries pause until nothing is in flight.
    Draining,
}

#[derive(Debug, Default)]
struct Receipt {
    id: Bytes,
    /// The number of the last message that it covers.
    after: u64,
    /// Set if its own frame has sent that message.
    is_of_send: bool,
    awaits_barrier: bool,
}

impl Receipt {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.id.len()
    }
}

impl Receipts {
    pub(crate) fn begin_frame(&mut self, id: Option<&Bytes>) {
        self.is_deferred = false;
        self.current =
            id.map(|id| Receipt { id: Bytes::copy_from_slice(id), after: self.published, ..Receipt::default() });
    }

    /// Leaves the receipt of the current frame to its transaction. An error of the frame still names it.
    pub(crate) fn defer(&mut self) -> Option<Bytes> {
        self.is_deferred = true;
        self.current.as_ref().map(|receipt| receipt.id.clone())
    }

    /// Has a deferred receipt sent, unless the current frame fails.
    pub(crate) fn add_to_commit(&mut self, id: Option<Bytes>) {
        self.committing.extend(id);
    }

    /// Notes that the core has all requests of the current frame, and has answered its calls.
    pub(crate) fn end_frame(&mut self) {
        for id in std::mem::take(&mut self.committing) {
            self.enqueue(Receipt { id, after: self.published, ..Receipt::default() });
        }
        if let Some(receipt) = self.current.take()
            && !self.is_deferred
        {
            self.enqueue(receipt);
        }
    }

    fn enqueue(&mut self, receipt: Receipt) {
        let awaits_barrier = std::mem::take(&mut self.has_new_acks);
        if awaits_barrier && self.barrier == Barrier::Off {
            self.barrier = Barrier::Due;
        }
        self.waiting_bytes += receipt.bytes();
        self.waiting.push_back(Receipt { awaits_barrier, ..receipt });
    }

    /// Drops the receipt of the current frame, and returns its id.
    pub(crate) fn fail_frame(&mut self) -> Option<Bytes> {
        self.committing.clear();
        self.current.take().map(|receipt| receipt.id)
    }

    /// Returns the number for the message of the current frame.
    pub(crate) fn publish(&mut self) -> u64 {
        self.published += 1;
        self.later.push_back(false);
        if let Some(receipt) = &mut self.current {
            (receipt.after, receipt.is_of_send) = (self.published, true);
        }
        self.published
    }

    pub(crate) fn confirm(&mut self, numbers: SeqRange) {
        for number in numbers.first.max(self.confirmed + 1)..=numbers.last.min(self.published) {
            self.later[usize::try_from(number - self.confirmed - 1).expect("it is an index")] = true;
        }
        while self.later.front() == Some(&true) {
            self.later.pop_front();
            self.confirmed += 1;
        }
    }

    /// Returns the receipt that the SEND of a message has asked for.
    pub(crate) fn id_of(&self, number: u64) -> Option<Bytes> {
        let first = self.waiting.get(self.count_before(number)).or(self.current.as_ref())?;
        (first.is_of_send && first.after == number).then(|| first.id.clone())
    }

    /// Drops the receipts that cover a message. Returns whether no earlier message is refused.
    pub(crate) fn refuse(&mut self, number: u64) -> bool {
        let kept = self.count_before(number);
        self.waiting_bytes -= self.waiting.drain(kept..).map(|receipt| receipt.bytes()).sum::<usize>();
        self.fail_frame();
        *self.first_refused.insert(self.first_refused.unwrap_or(number).min(number)) == number
    }

    pub(crate) fn pass_barrier(&mut self) {
        (self.barrier, self.has_new_acks) = (Barrier::Off, false);
        self.waiting.iter_mut().for_each(|receipt| receipt.awaits_barrier = false);
    }

    /// Takes the id of the next receipt, if that may be sent.
    pub(crate) fn take_due(&mut self) -> Option<Bytes> {
        let first = self.waiting.front().filter(|first| first.after <= self.confirmed && !first.awaits_barrier)?;
        self.waiting_bytes -= first.bytes();
        self.waiting.pop_front().map(|first| first.id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn stalls_input(&self) -> bool {
        self.barrier == Barrier::Draining
            || self.later.len() >= UNCONFIRMED_MAX
            || self.waiting_bytes >= WAITING_BYTES_MAX
    }

    pub(crate) fn unconfirmed(&self) -> u64 {
        self.published - self.confirmed
    }

    pub(crate) fn trim(&mut self) {
        self.waiting.shrink_to_fit();
        self.later.shrink_to_fit();
    }

    fn count_before(&self, number: u64) -> usize {
        self.waiting.partition_point(|receipt| receipt.after < number)
    }
}

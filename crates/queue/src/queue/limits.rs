//! The limits on a queue's length, and what happens beyond them.
//!
//! Messages that a consumer takes at once never count: a queue is served before a message is dropped or rejected.

use super::{Queue, Work, death::bury};
use crate::{
    DeadLetterStrategy, DeathReason, Overflow, SlotRange,
    backlog::{Piece, Sizes},
    lanes::{Portion, Side},
    number,
    steps::step,
};

impl Queue {
    /// Whether the queue has a greatest length, in messages or in bytes.
    pub(super) fn is_limited(&self) -> bool {
        self.config.max_length.is_some() || self.config.max_length_bytes.is_some()
    }

    /// Returns whether the queue has a limit, and drops its oldest messages beyond it.
    pub(super) fn drops_head(&self) -> bool {
        self.is_limited() && self.config.overflow == Overflow::DropHead
    }

    /// Returns whether that many more messages and bytes fit beside all that are ready or will be. Consumers make no room here,
    /// since they may want none of them.
    pub(super) fn can_keep(&self, messages: u64, bytes: u64) -> bool {
        let stats = self.stats();
        let reserved = self.prepared.as_ref().map_or((0, 0), |it| (it.reserved_messages, it.reserved_bytes));
        let returning_bytes = if self.returning() > 0 { stats.unacked_bytes } else { 0 };
        let messages = messages + stats.ready + stats.delayed + reserved.0;
        let bytes = bytes + stats.ready_bytes + stats.delayed_bytes + reserved.1 + returning_bytes;
        self.config.max_length.is_none_or(|max| messages <= max)
            && self.config.max_length_bytes.is_none_or(|max| bytes <= max)
    }

    /// Drops the oldest messages, of the lowest priority first, as long as the queue is longer than it may be.
    pub(crate) fn drop_overflow(&mut self, work: &mut Work<'_>) {
        if !self.drops_head() {
            return;
        }
        self.bound_parked(work);
        if !self.is_over() {
            return;
        }
        self.serve(work);
        // Expired messages may still count, and consumers have not had their share.
        if self.is_catching_up() {
            return;
        }
        while work.budget.has_some() && self.is_over() {
            let (length, _) = self.length();
            let Queue { lanes, declined, index, letters, counters, config, .. } = self;
            let labelled = index.as_mut().map(|index| &mut index.ready);
            let lanes = labelled.filter(|labelled| labelled.is_dropped_before(lanes)).unwrap_or(lanes);
            let lanes = declined.as_mut().and_then(|declined| declined.first_lanes()).unwrap_or(lanes);
            let excess = config.max_length.map_or(0, |max| lanes.messages().min(length).saturating_sub(max));
            lanes.take(Side::Lowest, excess.clamp(1, work.budget.left()), |portion| {
                step();
                work.budget.spend(portion.count());
                counters.dropped += portion.count();
                bury(letters, config, &portion, DeathReason::MaxLength, work);
            });
        }
    }

    /// Adds as many messages as there is room for, and rejects the others, slot by slot.
    pub(super) fn admit(&mut self, piece: &Piece<'_>, work: &mut Work<'_>, rejected: &mut Vec<SlotRange>) {
        self.catch_up_for(piece.count.into(), piece.bytes(), work);
        self.serve(work);
        let mut from = 0;
        while from < piece.count {
            let left = piece.count - from;
            let taken_at_once = if self.delivers_after_labels() && !self.is_over() {
                self.spare_capacity(left.into())
            } else {
                self.next_capacity().min(left.into())
            };
            let count = match self.room_for(&piece.part(from, left)) {
                0 => u32::try_from(taken_at_once).expect("no more than are left"),
                room => room,
            };
            if count > 0 {
                self.counters.enqueued += u64::from(count);
                self.append(piece.part(from, count));
                self.serve(work);
                from += count;
                continue;
            }
            let is_full = self.config.max_length.is_some_and(|max| self.length().0 >= max);
            let refused = piece.part(from, if is_full { left } else { 1 });
            rejected.push(SlotRange { first: refused.first_slot, count: refused.count });
            self.reject(&refused, work);
            from += refused.count;
        }
    }

    pub(super) fn reject(&mut self, piece: &Piece<'_>, work: &mut Work<'_>) {
        self.counters.rejected += u64::from(piece.count);
        if self.config.overflow == Overflow::RejectPublishDlx {
            bury(&mut self.letters, &self.config, &Portion::Piece(piece), DeathReason::MaxLength, work);
        } else {
            work.releaser.release(piece.index, piece.count);
        }
    }

    /// The length that counts against the limits: messages, and the bytes of their bodies.
    fn length(&self) -> (u64, u64) {
        let (mut messages, mut bytes) = (0, 0);
        for lanes in self.all_lanes() {
            messages += lanes.messages();
            bytes += lanes.bytes();
        }
        let expected = if self.delivers_after_labels() { self.capacity_up_to(self.lanes.messages()) } else { 0 };
        if expected > 0 {
            messages -= expected;
            bytes -=
                self.lanes.bytes().div_ceil(self.lanes.messages()).saturating_mul(expected).min(self.lanes.bytes());
        }
        // Only what can be dropped may make for drops.
        if self.config.overflow == Overflow::DropHead {
            return (messages, bytes);
        }
        if let Some(prepared) = &self.prepared {
            messages += prepared.reserved_messages;
            bytes += prepared.reserved_bytes;
        }
        if self.config.dead_letter == Some(DeadLetterStrategy::AtLeastOnce) {
            let (letters, letters_bytes) = self.dead_waiting();
            messages += letters;
            bytes += letters_bytes;
        }
        (messages, bytes)
    }

    /// Returns whether the queue would be within its limits with that many more messages and bytes.
    pub(super) fn is_sure_to_fit(&self, more_messages: u64, more_bytes: u64) -> bool {
        let (messages, bytes) = self.length();
        self.config.max_length.is_none_or(|max| messages + more_messages <= max)
            && self.config.max_length_bytes.is_none_or(|max| bytes + more_bytes <= max)
    }

    /// Returns how many of `wanted` messages the consumers could take. It looks at no more consumers than that.
    fn capacity_up_to(&self, wanted: u64) -> u64 {
        let mut left = wanted;
        let mut consumers = self.consumers.ring();
        while left > 0
            && let Some(consumer) = consumers.next()
        {
            left = left.saturating_sub(consumer.capacity());
        }
        wanted - left
    }

    /// Returns whether new messages wait for their labels. Until then, those for which consumers have capacity do not count.
    fn delivers_after_labels(&self) -> bool {
        self.index.is_some() && !self.config.is_paused
    }

    /// Returns how many of `wanted` messages the consumers could take after the unlabelled ones.
    fn spare_capacity(&self, wanted: u64) -> u64 {
        let ahead = self.lanes.messages();
        self.capacity_up_to(ahead + wanted).saturating_sub(ahead)
    }

    /// Returns whether the messages of prepared transactions fit, without those that consumers could take at once.
    pub(super) fn has_room_for_reserved(&self) -> bool {
        let Some(prepared) = self.prepared.as_ref().filter(|_| self.is_over()) else { return true };
        let taken = if self.delivers_at_once() {
            self.capacity_up_to(prepared.reserved_messages)
        } else if self.delivers_after_labels() {
            self.spare_capacity(prepared.reserved_messages)
        } else {
            return false;
        };
        // With an index the consumers may want none of them, so a queue that is too long already takes no more.
        if taken == prepared.reserved_messages && self.index.is_none() {
            return true;
        }
        let taken_bytes = prepared.reserved_bytes / prepared.reserved_messages.max(1) * taken;
        let (length, bytes) = self.length();
        self.config.max_length.is_none_or(|max| length - taken <= max)
            && self.config.max_length_bytes.is_none_or(|max| bytes - taken_bytes <= max)
    }

    pub(crate) fn is_over(&self) -> bool {
        let (length, bytes) = self.length();
        self.config.max_length.is_some_and(|max| length > max)
            || self.config.max_length_bytes.is_some_and(|max| bytes > max)
    }

    /// How many of the piece's messages there is room for, from the first on.
    fn room_for(&self, piece: &Piece<'_>) -> u32 {
        let (length, bytes) = self.length();
        let by_length = self.config.max_length.map_or(u64::MAX, |max| max.saturating_sub(length));
        let by_length = u32::try_from(by_length).unwrap_or(u32::MAX).min(piece.count);
        match self.config.max_length_bytes {
            // Only the sizes of messages that may come in are added up: the rest of the piece is offered again.
            Some(max) => max.checked_sub(bytes).map_or(0, |left| fitting(&piece.part(0, by_length), left)),
            None => by_length,
        }
    }
}

/// How many of the piece's messages have bodies of no more than `bytes` together, from the first on.
fn fitting(piece: &Piece<'_>, mut bytes: u64) -> u32 {
    match piece.sizes {
        Sizes::Uniform(0) => piece.count,
        Sizes::Uniform(size) => u32::try_from(bytes / u64::from(size)).unwrap_or(u32::MAX).min(piece.count),
        Sizes::Each(sizes) => {
            let fits = |size: &&u32| {
                step();
                let left = bytes.checked_sub(u64::from(**size));
                bytes = left.unwrap_or(bytes);
                left.is_some()
            };
            let count = number::count(sizes.iter().take_while(fits).count());
            u32::try_from(count).expect("no more than the piece has")
        }
    }
}

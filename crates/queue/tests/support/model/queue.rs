//! One queue of the model.

use std::cmp::Reverse;

use queue::{
    ConsumerOptions, DeadLetterStrategy, DeathReason, Deduplication, DeduplicationKey, Delay, EndReason,
    EnqueueOptions, Offline, Overflow, PEEKED_MAX, Peeked, QueueConfig, Reply, RetryKind,
};
use types::{ConsumerKey, MessageRef, QueueId, SeqRange, SessionId};

use super::{Effects, Letters, Moment, delivered};

/// A message of one queue.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Message {
    /// Where it is among the queue's messages.
    pub place: u64,
    pub reference: MessageRef,
    pub size: u32,
    pub redelivered: bool,
    pub delivery_count: u32,
    pub priority: u8,
    pub expires_at: u64,
    /// When it was given to its holder.
    pub since: u64,
    pub is_interrupted: bool,
    /// How often it has come back while others could have passed it.
    pub returns: u32,
    /// Set if the queue has this key for as long as the message.
    pub key: Option<DeduplicationKey>,
}

#[derive(Clone, Debug)]
pub struct Consumer {
    pub key: ConsumerKey,
    pub options: ConsumerOptions,
    pub credit: u64,
    pub attached: bool,
    pub next_seq: u64,
    pub held: Vec<(u64, Message)>,
    pub order: u64,
    /// Set from its timeout until its session has detached it.
    pub has_timed_out: bool,
    /// When the timeout of its last delivery began. A later one never begins earlier.
    pub last_start: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Queue {
    pub config: QueueConfig,
    pub used_at: u64,
    pub end: Option<EndReason>,
    pub enqueued: Vec<Message>,
    /// By priority and place.
    pub ready: Vec<Message>,
    pub consumers: Vec<Consumer>,
    /// Who can be given a message, in the order of service.
    pub turns: Vec<ConsumerKey>,
    pub settled: u64,
    pub discarded: u64,
    pub purged: u64,
    pub expired: u64,
    pub dropped: u64,
    pub given_up: u64,
    pub rejected: u64,
    pub letters: Letters,
    pub parked: Vec<Parked>,
    next_place: u64,
    /// The single active consumer.
    pub active: Option<ConsumerKey>,
    pub next_order: u64,
    pub moment: Moment,
    /// Set while its end waits for its dead letters.
    awaits_letters: bool,
    /// Set if it would have ended with its last consumer.
    is_abandoned: bool,
    /// When it last did what was due.
    pub visited_at: u64,
    /// The priority that 0 and none share until the queue is empty.
    joined_priority: Option<u8>,
    pub duplicates: u64,
    pub offline: u64,
    /// Keys, oldest first, and when they came.
    pub window: Vec<(DeduplicationKey, u64)>,
    /// Messages without a body.
    pub withheld: Vec<Message>,
}

/// A message that may not be delivered yet.
#[derive(Clone, Debug)]
pub struct Parked {
    due: u64,
    pub message: Message,
    /// Of one that was never in the queue: what it asked for.
    new: Option<EnqueueOptions>,
}

impl Queue {
    pub fn peek(&self, from: u64, bytes_max: u64) -> Peeked {
        let mut all: Vec<_> = self.ready.iter().filter(|message| message.place >= from).collect();
        all.sort_by_key(|message| message.place);
        let mut bytes = 0;
        let fits = all.iter().take(PEEKED_MAX).take_while(|message| {
            bytes += u64::from(message.size);
            bytes <= bytes_max
        });
        let count = fits.count().max(1).min(all.len());
        Peeked {
            is_half_done: false,
            next_key: None,
            counts: Vec::new(),
            places: Vec::new(),
            next_place: None,
            messages: all[..count].iter().map(|message| message.reference).collect(),
            next: all.get(count).map(|message| message.place),
        }
    }
}

impl Consumer {
    pub fn new(key: ConsumerKey, options: ConsumerOptions, attached: bool) -> Self {
        Consumer {
            key,
            options,
            credit: options.initial_credit,
            last_start: 0,
            attached,
            next_seq: 1,
            held: Vec::new(),
            order: 0,
            has_timed_out: false,
        }
    }

    pub fn has_capacity(&self) -> bool {
        if self.options.prefetch == 0 || self.options.no_ack {
            self.attached && self.next_seq <= self.credit
        } else {
            self.attached && self.held.len() < self.options.prefetch as usize
        }
    }

    /// When it has held a message for too long.
    pub fn timeout_at(&self) -> Option<u64> {
        let (_, oldest) = self.held.first().filter(|_| self.attached)?;
        Some(oldest.since + self.options.timeout_ms?.max(1))
    }
}

impl Queue {
    pub fn new(config: QueueConfig, moment: Moment) -> Self {
        Queue { config, used_at: moment.lives_from, moment, ..Queue::default() }
    }

    pub fn find(&mut self, key: ConsumerKey) -> Option<&mut Consumer> {
        self.consumers.iter_mut().find(|consumer| consumer.key == key)
    }

    /// All that it has, apart from dead letters.
    pub fn messages(&self) -> impl Iterator<Item = &Message> {
        let held = self.consumers.iter().flat_map(|consumer| &consumer.held).map(|(_, message)| message);
        let parked = self.parked.iter().map(|parked| &parked.message);
        self.ready.iter().chain(held).chain(parked).chain(&self.withheld)
    }

    pub fn attached(&self) -> usize {
        self.consumers.iter().filter(|consumer| consumer.attached).count()
    }

    pub fn sort(&mut self) {
        self.ready.sort_by_key(|message| (Reverse(message.priority), message.place));
        self.consumers.sort_by_key(|consumer| consumer.key);
        self.consumers.retain(|consumer| {
            consumer.attached
                || consumer.has_timed_out
                || !consumer.held.is_empty()
                || consumer.key.number == ConsumerKey::GET
        });
        let only = self.choose();
        let may_get =
            |consumer: &&Consumer| consumer.has_capacity() && only.is_none_or(|only| only == Some(consumer.key));
        let able: Vec<_> = self.consumers.iter().filter(may_get).map(|consumer| consumer.key).collect();
        self.turns.retain(|key| able.contains(key));
        self.turns.extend(able.into_iter().filter(|key| !self.turns.contains(key)).collect::<Vec<_>>());
    }

    /// Who may get messages; `None`: all.
    pub fn choose(&mut self) -> Option<Option<ConsumerKey>> {
        if !self.config.single_active_consumer {
            self.active = None;
            return None;
        }
        let attached: Vec<&Consumer> = self.consumers.iter().filter(|consumer| consumer.attached).collect();
        let best = attached.iter().min_by_key(|consumer| (Reverse(consumer.options.priority), consumer.order));
        let active = attached.iter().find(|consumer| Some(consumer.key) == self.active);
        let (Some(best), active) = (best, active.copied()) else {
            self.active = None;
            return Some(None);
        };
        let active = active.unwrap_or(best);
        let waits = best.options.priority > active.options.priority;
        let (chosen, may_get) = match waits {
            true if active.held.is_empty() => (best.key, true),
            true => (active.key, false),
            false => (active.key, true),
        };
        self.active = Some(chosen);
        Some(may_get.then_some(chosen))
    }

    /// Takes who is next out of the turns.
    pub fn next_turn(&mut self) -> ConsumerKey {
        let priority = |key: &ConsumerKey| self.consumers.iter().find(|it| it.key == *key).unwrap().options.priority;
        let highest = self.turns.iter().map(priority).max();
        let next = self.turns.iter().position(|key| Some(priority(key)) == highest).unwrap();
        self.turns.remove(next)
    }

    pub fn serve(&mut self, id: QueueId, effects: &mut Effects) {
        while !self.ready.is_empty() && !self.turns.is_empty() && !self.config.is_paused {
            let (message, start) = (self.ready.remove(0), self.moment.lives_from);
            let key = self.next_turn();
            let consumer = self.find(key).unwrap();
            consumer.last_start = consumer.last_start.max(start);
            let message = Message { since: consumer.last_start, ..message };
            effects.deliveries.push((key, id, consumer.next_seq, delivered(&message)));
            if !consumer.options.no_ack {
                consumer.held.push((consumer.next_seq, message));
            }
            consumer.next_seq += 1;
            let (goes_on, no_ack) = (consumer.has_capacity(), consumer.options.no_ack);
            self.settled += u64::from(no_ack);
            if goes_on {
                self.turns.push(key);
            }
        }
    }

    /// Takes from a consumer what it holds in the ranges.
    pub fn take(&mut self, key: ConsumerKey, ranges: &[SeqRange]) -> Vec<Message> {
        let Some(consumer) = self.find(key) else { return Vec::new() };
        let mut taken = Vec::new();
        for range in ranges {
            consumer.held.retain(|(seq, message)| {
                let is_named = range.first <= *seq && *seq <= range.last;
                taken.extend(is_named.then_some(*message));
                !is_named
            });
        }
        taken
    }

    pub fn held(&mut self, key: ConsumerKey, seq: u64) -> Option<&mut Message> {
        self.find(key)?.held.iter_mut().find(|(held, _)| *held == seq).map(|(_, message)| message)
    }

    /// The new record takes the place of the old one, also in the order of publishing.
    pub fn replace(&mut self, key: ConsumerKey, seq: u64, new: MessageRef) {
        let Some(held) = self.held(key, seq) else { return };
        let (place, old) = (held.place, std::mem::replace(&mut held.reference, new));
        let mut published = self.enqueued.iter_mut();
        if let Some(message) = published.find(|message| (message.place, message.reference) == (place, old)) {
            message.reference = new;
        }
    }

    pub fn stop(&mut self, key: ConsumerKey, keep_up_to: u64, now: u64) -> Reply {
        let last_seq = self.find(key).map_or(0, |consumer| {
            consumer.credit = consumer.next_seq - 1;
            consumer.credit
        });
        self.withdraw(key, keep_up_to, true, now);
        Reply::Stopped { last_seq, ready: self.ready.len() as u64, is_labelling: false, is_catching_up: false }
    }

    pub fn competitors(&self, key: ConsumerKey) -> Vec<&Consumer> {
        let competes = |other: &&Consumer| match self.active {
            Some(active) => other.key == active,
            None => other.attached || other.key.number == ConsumerKey::GET,
        };
        self.consumers.iter().filter(|other| other.key != key).filter(competes).collect()
    }

    pub fn recall(&mut self, key: ConsumerKey, keep_up_to: u64, now: u64) -> Reply {
        let last_seq = self.find(key).map_or(0, |consumer| {
            consumer.credit = consumer.credit.min(keep_up_to);
            consumer.next_seq - 1
        });
        let marks = self.competitors(key).iter().any(|other| other.next_seq > 1);
        self.withdraw(key, keep_up_to, marks, now);
        Reply::Stopped { last_seq, ready: self.ready.len() as u64, is_labelling: false, is_catching_up: false }
    }

    pub fn withdraw(&mut self, key: ConsumerKey, keep_up_to: u64, marks: bool, now: u64) {
        for message in self.take(key, &[SeqRange { first: keep_up_to.saturating_add(1), last: u64::MAX }]) {
            let message = Message { redelivered: message.redelivered || marks, ..message };
            if message.expires_at <= now {
                self.expired += 1;
                self.bury(message, DeathReason::Expired, now);
            } else {
                self.ready.push(message);
            }
        }
    }

    pub fn put_back(&mut self, messages: Vec<Message>, failed: bool, now: u64) {
        // What the broker causes does not count as a failure, but waits for a retry as one does.
        let is_interrupted = failed && self.moment.is_node_loss;
        let counts = failed && !is_interrupted;
        for message in messages {
            let delivery_count = message.delivery_count + u32::from(counts);
            let mut message = Message { redelivered: true, delivery_count, ..message };
            message.is_interrupted |= is_interrupted;
            if counts && self.config.delivery_limit.is_some_and(|limit| delivery_count > limit) {
                self.given_up += 1;
                self.bury(message, DeathReason::DeliveryLimit, now);
                if self.config.parks_at_limit && self.config.dead_letter.is_none() {
                    self.letters.made[DeathReason::DeliveryLimit as usize] += 1;
                    self.letters.last_number += 1;
                    self.letters.park_new(self.letters.last_number, (message, DeathReason::DeliveryLimit, now));
                }
            } else if message.expires_at <= now {
                self.expired += 1;
                self.bury(message, DeathReason::Expired, now);
            } else if let Some(delay) = self.retry_delay(failed, delivery_count) {
                let due = (now + delay).min(message.expires_at);
                self.parked.push(Parked { due, message, new: None });
            } else {
                if self.lets_others_pass() && !self.moment.is_node_loss {
                    message.returns += 1;
                    if message.returns >= 4 {
                        message.place = self.next_place;
                        self.next_place += 1;
                    }
                }
                self.ready.push(message);
            }
        }
    }

    pub fn lets_others_pass(&self) -> bool {
        self.config.is_quorum && self.config.delivery_limit.is_none() && !self.config.single_active_consumer
    }

    pub fn retry_delay(&self, failed: bool, count: u32) -> Option<u64> {
        let retry = self.config.delayed_retry?;
        let applies = retry.kind == RetryKind::All || (retry.kind == RetryKind::Failed) == failed;
        let delay = retry.min_ms * u64::from(count.max(1));
        Some(delay.min(retry.max_ms.unwrap_or(delay))).filter(|delay| applies && *delay > 0)
    }

    /// Messages whose delay is over come in.
    pub fn unpark(&mut self, id: QueueId, now: u64, effects: &mut Effects) {
        self.parked.sort_by_key(|parked| parked.due);
        while self.parked.first().is_some_and(|parked| parked.due <= now) {
            let Parked { due, message, new } = self.parked.remove(0);
            let Some(options) = new else {
                if message.expires_at <= now {
                    self.expired += 1;
                    self.bury(message, DeathReason::Expired, now);
                } else {
                    self.ready.push(message);
                    self.sort();
                }
                continue;
            };
            let ttl = [self.config.message_ttl_ms, options.ttl_ms].into_iter().flatten().min();
            if ttl == Some(0) {
                self.serve(id, effects);
            }
            let start = if self.moment.is_latest { self.start_life(ttl) } else { due };
            let expires_at = ttl.map_or(u64::MAX, |ttl| start + ttl);
            let message = Message { place: self.next_place, expires_at, ..message };
            self.next_place += 1;
            self.ready.push(message);
            self.sort();
            if ttl == Some(0) {
                self.serve(id, effects);
                self.expire(now);
            }
        }
    }

    pub fn bury(&mut self, message: Message, reason: DeathReason, now: u64) {
        if self.config.dead_letter.is_some() {
            self.letters.made[reason as usize] += 1;
            self.letters.last_number += 1;
            self.letters.pending.push((self.letters.last_number, (message, reason, now)));
        }
    }

    /// Messages whose time is over die.
    pub fn expire(&mut self, now: u64) {
        let (mut over, ready): (Vec<_>, _) =
            self.ready.iter().partition(|message: &&Message| message.expires_at <= now);
        self.ready = ready;
        over.sort_by_key(|message| (message.expires_at, message.place));
        for message in over {
            self.expired += 1;
            self.bury(message, DeathReason::Expired, now);
        }
    }

    /// What counts against the limits.
    pub fn length(&self) -> (u64, u64) {
        let mut messages: Vec<&Message> = self.ready.iter().collect();
        let counts_letters = self.config.dead_letter == Some(DeadLetterStrategy::AtLeastOnce);
        if counts_letters && self.config.overflow != Overflow::DropHead {
            messages.extend(self.letters.deliverable());
        }
        (messages.len() as u64, messages.iter().map(|message| u64::from(message.size)).sum())
    }

    pub fn has_room(&self, more: u64, more_bytes: u64) -> bool {
        let (length, bytes) = self.length();
        self.config.max_length.is_none_or(|max| length + more <= max)
            && self.config.max_length_bytes.is_none_or(|max| bytes + more_bytes <= max)
    }

    /// Drops messages as long as there are too many.
    pub fn bound(&mut self, id: QueueId, now: u64, effects: &mut Effects) {
        self.sort();
        while self.config.overflow == Overflow::DropHead
            && self.has_too_many_parked()
            && self.letters.drop_oldest_parked()
        {}
        if self.config.overflow != Overflow::DropHead || self.has_room(0, 0) {
            return;
        }
        self.serve(id, effects);
        while !self.has_room(0, 0) {
            let lowest = self.ready.iter().map(|message| message.priority).min();
            let first = self.ready.iter().position(|message| Some(message.priority) == lowest).unwrap();
            let message = self.ready.remove(first);
            self.dropped += 1;
            self.bury(message, DeathReason::MaxLength, now);
        }
    }

    fn has_too_many_parked(&self) -> bool {
        let parked = self.letters.all_parked();
        let bytes: u64 = parked.iter().map(|message| u64::from(message.size)).sum();
        self.config.max_length.is_some_and(|max| parked.len() as u64 > max)
            || self.config.max_length_bytes.is_some_and(|max| bytes > max)
    }

    /// How a new message ranks.
    pub fn priority(&mut self, asked: Option<u8>) -> u8 {
        let QueueConfig { max_priority, is_priority_by_policy, is_quorum, .. } = self.config;
        let own = match max_priority {
            Some(max) if is_priority_by_policy => 4 + asked.unwrap_or(0).min(max),
            Some(max) => asked.unwrap_or(0).min(max),
            None => asked.unwrap_or(4).min(31),
        };
        if self.messages().next().is_none() {
            self.joined_priority = None;
        }
        let may_join = self.moment.is_latest && !is_quorum && (max_priority.is_none() || is_priority_by_policy);
        if !may_join || asked.is_some_and(|asked| asked > 0) {
            return own;
        }
        // Under earlier settings, the first of them may have come unnoted.
        let first = if self.ready.iter().any(|message| message.priority == 0) { 0 } else { own };
        *self.joined_priority.get_or_insert(first)
    }

    /// Messages are published. Returns which of them were rejected.
    pub fn enqueue(
        &mut self,
        id: QueueId,
        messages: Vec<Message>,
        options: &EnqueueOptions,
        effects: &mut Effects,
    ) -> Vec<MessageRef> {
        let offline = self.config.offline;
        if self.attached() == 0 && (offline == Offline::DropAll || offline == Offline::DropQos0 && options.is_qos0) {
            self.offline += messages.len() as u64;
            return Vec::new();
        }
        let (Some(key), Some(mode)) = (options.key, self.config.deduplication) else {
            return self.add(id, messages, options, effects);
        };
        let mut rejected = Vec::new();
        for message in messages {
            if self.is_duplicate(key) {
                self.duplicates += 1;
                continue;
            }
            let message = Message { key: (mode == Deduplication::WhileQueued).then_some(key), ..message };
            match self.add(id, vec![message], options, effects).pop() {
                Some(reference) => rejected.push(reference),
                None => self.remember(key),
            }
        }
        rejected
    }

    fn start_life(&mut self, ttl: Option<u64>) -> u64 {
        let start = if ttl > Some(0) { self.moment.lives_from } else { self.moment.now };
        if start > self.moment.now {
            // Or the queue could end before the message.
            self.used_at = self.used_at.max(start);
        }
        start
    }

    /// Messages come in, if there is room. Returns the others.
    fn add(
        &mut self,
        id: QueueId,
        messages: Vec<Message>,
        options: &EnqueueOptions,
        effects: &mut Effects,
    ) -> Vec<MessageRef> {
        let now = self.moment.now;
        let ttl = [self.config.message_ttl_ms, options.ttl_ms].into_iter().flatten().min();
        let start = self.start_life(ttl);
        let priority = self.priority(options.priority);
        let due = match options.delay {
            Delay::None | Delay::For(0) => now,
            Delay::For(delay) => self.moment.lives_from + delay,
            Delay::Until(due) => due.0,
        };
        if due > now {
            let messages = messages.into_iter().map(|message| Message { priority, ..message });
            let parked: Vec<_> = messages.map(|message| Parked { due, message, new: Some(*options) }).collect();
            self.enqueued.extend(parked.iter().map(|parked| parked.message));
            self.parked.extend(parked);
            return Vec::new();
        }
        let expires_at = ttl.map_or(u64::MAX, |ttl| start + ttl);
        let is_limited = self.config.max_length.is_some() || self.config.max_length_bytes.is_some();
        let rejects = is_limited && self.config.overflow != Overflow::DropHead && ttl != Some(0);
        if is_limited || ttl == Some(0) {
            self.serve(id, effects);
        }
        let mut rejected = Vec::new();
        for message in messages {
            let message = Message { place: self.next_place, priority, expires_at, ..message };
            self.sort();
            if rejects && !self.has_room(1, u64::from(message.size)) && (self.turns.is_empty() || self.config.is_paused)
            {
                self.rejected += 1;
                rejected.push(message.reference);
                if self.config.overflow == Overflow::RejectPublishDlx {
                    self.bury(message, DeathReason::MaxLength, now);
                }
                continue;
            }
            self.next_place += 1;
            self.enqueued.push(message);
            self.ready.push(message);
            self.sort();
            if rejects || ttl == Some(0) {
                self.serve(id, effects);
            }
        }
        if ttl == Some(0) {
            self.expire(now);
        }
        rejected
    }

    /// Does what is due.
    pub fn due(&mut self, id: QueueId, now: u64, effects: &mut Effects) {
        self.consumers.sort_by_key(|consumer| consumer.key);
        while let Some(consumer) = self.consumers.iter_mut().find(|it| it.timeout_at().is_some_and(|at| at <= now)) {
            let (key, after_ms) = (consumer.key, consumer.options.timeout_ms.unwrap());
            let held = std::mem::take(&mut consumer.held);
            self.detach(key);
            self.find(key).unwrap().has_timed_out = self.moment.is_latest;
            self.put_back(held.into_iter().map(|(_, message)| message).collect(), false, now);
            effects.cancelled.insert((key, id, after_ms));
            self.sort();
        }
        self.sort();
        self.unpark(id, now, effects);
        self.expire(now);
        let (due, retries) = self.letters.retries.iter().partition(|(due, _)| *due <= now);
        self.letters.retries = retries;
        for (_, letter) in due {
            self.letters.last_number += 1;
            self.letters.pending.push((self.letters.last_number, letter));
        }
        self.trim_window();
        if self.ends_at().is_some_and(|at| at <= now) {
            self.end = Some(EndReason::Expired);
        }
        self.visited_at = now;
    }

    fn owes_letters(&self) -> bool {
        self.moment.is_latest && self.letters.all().next().is_some()
    }

    /// When it ends by itself.
    fn ends_at(&self) -> Option<u64> {
        if self.attached() > 0 || self.awaits_letters {
            return None;
        }
        if self.is_abandoned { Some(0) } else { self.config.expires_ms.map(|ms| self.used_at + ms) }
    }

    /// Lets its end wait for its dead letters.
    pub fn postpone_end(&mut self) {
        self.awaits_letters = self.owes_letters() && (self.awaits_letters || self.end.is_some());
        if self.awaits_letters {
            self.is_abandoned |= self.end.take() == Some(EndReason::LastConsumer);
        }
    }

    /// When something is due.
    pub fn deadline(&self) -> Option<u64> {
        let expiries = self.ready.iter().map(|message| message.expires_at).filter(|at| *at < u64::MAX);
        let retries = self.letters.retries.iter().map(|(due, _)| *due);
        let timeouts = self.consumers.iter().filter_map(Consumer::timeout_at);
        self.ends_at()
            .into_iter()
            .chain(self.window_deadline())
            .chain(expiries)
            .chain(retries)
            .chain(timeouts)
            .chain(self.parked.iter().map(|parked| parked.due))
            .min()
    }

    pub fn detach(&mut self, key: ConsumerKey) {
        let Some(consumer) = self.find(key).filter(|consumer| consumer.attached) else { return };
        consumer.attached = false;
        if self.attached() == 0 {
            self.used_at = self.moment.lives_from;
            self.end = self.config.auto_delete.then_some(EndReason::LastConsumer);
        }
    }

    /// Returns how many messages it has dropped.
    pub fn purge(&mut self) -> u64 {
        let parked = if self.moment.is_latest { std::mem::take(&mut self.parked).len() } else { 0 };
        let count = (self.ready.len() + self.withheld.len() + parked) as u64;
        self.ready.clear();
        self.withheld.clear();
        let parked_letters = self.letters.all_parked().len() as u64;
        self.letters.clear();
        self.purged += count;
        count + parked_letters
    }

    /// Whether a session may delete it with `if-empty`.
    pub fn is_empty_for(&self, session: SessionId) -> bool {
        let others_hold = self.consumers.iter().any(|it| it.key.session != session && !it.held.is_empty());
        let has_in_flight = self.moment.is_latest && others_hold || self.owes_letters();
        self.ready.is_empty() && self.parked.is_empty() && self.withheld.is_empty() && !has_in_flight
    }

    /// The withheld messages of these entries return to their places.
    pub fn release(&mut self, id: QueueId, entries: &[u64], effects: &mut Effects) {
        let due = self.moment.now;
        let found = self.withheld.extract_if(.., |message| entries.contains(&message.reference.index));
        self.parked.extend(found.map(|message| Parked {
            due,
            message: Message { redelivered: true, ..message },
            new: None,
        }));
        self.unpark(id, due, effects);
    }

    pub fn close(&mut self, session: SessionId, now: u64) {
        for key in self.consumers.iter().map(|consumer| consumer.key).collect::<Vec<_>>() {
            if key.session == session {
                self.detach(key);
            }
        }
        for consumer in std::mem::take(&mut self.consumers) {
            if consumer.key.session == session {
                let was_node_loss = self.moment.is_node_loss;
                for (_, message) in consumer.held {
                    self.put_back(vec![message], true, now);
                    // Only the oldest can have caused the end.
                    self.moment.is_node_loss |= self.moment.is_latest;
                }
                self.moment.is_node_loss = was_node_loss;
            } else {
                self.consumers.push(consumer);
            }
        }
    }
}

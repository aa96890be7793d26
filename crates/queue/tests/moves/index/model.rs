//! A naive model of groups, fairness and selectors: a list of messages, searched in full for each question.
//!
//! The promises leave open which consumer gets a message, so the model judges the machine's deliveries instead of predicting them.

use std::collections::{BTreeMap, BTreeSet};

use queue::{QueueConfig, SettlementKind};
use types::{ConsumerKey, MessageRef};

/// The parts of a message that only the leader reads.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Body {
    /// Zero for none.
    pub(super) group: u64,
    /// Zero for a missing one.
    pub(super) properties: [u64; 3],
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum State {
    #[default]
    Ready,
    Delayed,
    Withheld,
    Held(ConsumerKey, u64),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    pub(super) body: Body,
    pub(super) priority: u8,
    pub(super) ttl_ms: Option<u64>,
    pub(super) state: State,
    /// `None` until it is first ready.
    pub(super) position: Option<u64>,
    pub(super) expires_at: Option<u64>,
    /// The end of its delay, and its place among those that end then.
    pub(super) due: Option<(u64, u64)>,
    pub(super) failures: u32,
    pub(super) is_redelivered: bool,
    pub(super) was_declined: bool,
    pub(super) declined_by: BTreeSet<ConsumerKey>,
    /// Set once the queue knows its group. A message that was out when groups were set up holds nothing back.
    pub(super) is_grouped: bool,
    /// Set if its holder owns its group.
    pub(super) is_owned: bool,
    /// The entry since which it is ready and has all its labels.
    pub(super) waits_since: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Consumer {
    /// A property, and the values that match.
    pub(super) selector: Option<(usize, Vec<u64>)>,
    /// Its prefetch, or its remaining credit with `no_ack`.
    pub(super) limit: usize,
    pub(super) no_ack: bool,
}

/// A delivery, for the judgement of fairness.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    entry: u64,
    consumer: ConsumerKey,
    seq: u64,
    body: Body,
    was_declined: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    pub(super) config: QueueConfig,
    pub(super) now: u64,
    pub(super) entry: u64,
    pub(super) messages: BTreeMap<MessageRef, Message>,
    pub(super) consumers: BTreeMap<ConsumerKey, Consumer>,
    /// Set while the leader has no job.
    pub(super) is_labelled: bool,
    counter: u64,
    turns: Vec<Turn>,
    /// The busy groups that their owners may be handing over.
    leaving: BTreeSet<u64>,
}

impl Consumer {
    fn wants(&self, body: Body) -> bool {
        self.selector.as_ref().is_none_or(|(property, values)| values.contains(&body.properties[*property]))
    }
}

impl Message {
    pub(super) fn is_held_by(&self, key: ConsumerKey) -> bool {
        matches!(self.state, State::Held(holder, _) if holder == key)
    }
}

impl Model {
    pub(super) fn message(&mut self, record: MessageRef) -> &mut Message {
        self.messages.get_mut(&record).unwrap()
    }

    pub(super) fn records(&self, test: impl Fn(&Message) -> bool) -> Vec<MessageRef> {
        self.messages.iter().filter(|(_, message)| test(message)).map(|(record, _)| *record).collect()
    }

    pub(super) fn delay(&mut self, record: MessageRef, due: u64) {
        self.counter += 1;
        self.message(record).due = Some((due, self.counter));
        self.message(record).state = State::Delayed;
    }

    pub(super) fn configure(&mut self, config: QueueConfig) {
        let ordered_by = |config: &QueueConfig| config.grouping.clone().filter(|it| it.is_ordered).map(|it| it.key);
        let keeps_groups = ordered_by(&config) == ordered_by(&self.config);
        for message in self.messages.values_mut().filter(|_| config.grouping != self.config.grouping) {
            message.is_grouped &= keeps_groups && message.state != State::Ready;
            message.is_owned &= keeps_groups;
            message.waits_since = None;
        }
        self.config = config;
    }

    pub(super) fn detach(&mut self, key: ConsumerKey) {
        self.consumers.remove(&key);
        self.messages.values_mut().for_each(|message| _ = message.declined_by.remove(&key));
    }

    pub(super) fn settle(&mut self, record: MessageRef, kind: SettlementKind, limit: Option<u32>) {
        let mut message = self.messages.remove(&record).unwrap();
        let (SettlementKind::Return { failed } | SettlementKind::Decline { failed }) = kind else { return };
        let State::Held(holder, _) = message.state else { panic!("not held") };
        let mut due = message.due.map_or(self.now, |(due, _)| due);
        if message.due.is_none() {
            message.is_owned = false;
            message.is_redelivered = true;
            message.failures += u32::from(failed);
            if failed && limit.is_some_and(|limit| message.failures > limit) {
                return;
            }
            if kind == (SettlementKind::Return { failed }) {
                due += self.config.delayed_retry.map_or(0, |retry| retry.min_ms * u64::from(message.failures.max(1)));
            } else if self.consumers.contains_key(&holder) {
                message.declined_by.insert(holder);
                message.was_declined = true;
            }
        }
        self.messages.insert(record, message);
        self.delay(record, due);
    }

    pub(super) fn withhold(&mut self, record: MessageRef) {
        let message = self.message(record);
        message.state = State::Withheld;
        message.is_redelivered = true;
        message.is_grouped = false;
        message.is_owned = false;
    }

    /// Ends the delays and the lives that are over.
    pub(super) fn pass_time(&mut self) {
        let now = self.now;
        let mut delayed = Vec::from_iter(self.messages.values_mut().filter(|it| it.state == State::Delayed));
        delayed.sort_by_key(|message| message.due);
        for message in delayed {
            let Some(_) = message.due.take_if(|(due, _)| *due <= now) else { break };
            message.state = State::Ready;
            message.waits_since = None;
            if message.position.is_none() {
                self.counter += 1;
                message.position = Some(self.counter);
                message.expires_at = message.ttl_ms.map(|ttl_ms| now + ttl_ms);
            }
        }
        let waits = |message: &Message| matches!(message.state, State::Ready | State::Delayed);
        self.messages.retain(|_, message| !waits(message) || message.expires_at.is_none_or(|at| at > now));
        self.leaving.retain(|group| self.messages.values().any(|it| it.is_owned && it.body.group == *group));
        for message in self.messages.values_mut().filter(|_| self.is_labelled) {
            message.waits_since.get_or_insert(self.entry);
        }
    }

    pub(super) fn has_capacity(&self, key: ConsumerKey) -> bool {
        self.records(|message| message.is_held_by(key)).len() < self.consumers[&key].limit
    }

    /// Returns the messages that a consumer with capacity must not be left without, once they are labelled.
    pub(super) fn owed(&self, key: ConsumerKey) -> impl Iterator<Item = &Message> {
        let allowed = self.messages.values().filter(move |message| self.allows(key, message).is_ok());
        allowed.filter(|message| self.ahead_of(message).next().is_none() && !self.leaving.contains(&message.body.group))
    }

    /// Makes a delivery, or returns the promise that it breaks.
    pub(super) fn deliver(&mut self, key: ConsumerKey, seq: u64, record: MessageRef) -> Result<(), &'static str> {
        let message = self.messages.get(&record).ok_or("it has left")?;
        self.allows(key, message)?;
        if !self.has_capacity(key) {
            return Err("the consumer is full");
        }
        if self.owed(key).any(|other| self.comes_first(key, other, message)) {
            return Err("another message comes first");
        }
        let body = message.body;
        let owned = self.messages.values().filter(|other| other.is_owned && other.is_held_by(key));
        let owned = BTreeSet::from_iter(owned.map(|other| other.body.group));
        if self.is_ordered(body) && self.consumers.len() > 1 && owned.iter().any(|group| *group != body.group) {
            self.leaving.insert(body.group);
        }
        self.turns.push(Turn { entry: self.entry, consumer: key, seq, body, was_declined: message.was_declined });
        self.message(record).state = State::Held(key, seq);
        self.message(record).is_owned = self.is_ordered(body);
        if let Some(consumer) = self.consumers.get_mut(&key).filter(|consumer| consumer.no_ack) {
            consumer.limit -= 1;
            self.messages.remove(&record);
        }
        Ok(())
    }

    fn is_ordered(&self, body: Body) -> bool {
        body.group != 0 && self.config.grouping.as_ref().is_some_and(|grouping| grouping.is_ordered)
    }

    fn ordered_group(&self, body: Body) -> impl Iterator<Item = &Message> {
        self.messages.values().filter(move |other| other.body.group == body.group && self.is_ordered(body))
    }

    fn ahead_of(&self, message: &Message) -> impl Iterator<Item = &Message> {
        let waiting = self.ordered_group(message.body).filter(|it| !it.is_owned && it.state != State::Withheld);
        waiting.filter(|other| other.position.is_some() && other.position < message.position)
    }

    fn allows(&self, key: ConsumerKey, message: &Message) -> Result<(), &'static str> {
        if message.state != State::Ready || self.config.is_paused {
            Err("it is not ready")
        } else if !self.consumers[&key].wants(message.body) || message.declined_by.contains(&key) {
            Err("the consumer does not want it")
        } else if self.ordered_group(message.body).any(|other| other.is_owned && !other.is_held_by(key)) {
            Err("its group is with another consumer")
        } else if self.ahead_of(message).any(|it| it.is_grouped || it.state == State::Ready) {
            Err("it overtakes a message of its group")
        } else {
            Ok(())
        }
    }

    fn comes_first(&self, key: ConsumerKey, other: &Message, message: &Message) -> bool {
        // A queue without an index serves declined messages first.
        if self.config.grouping.is_none() && !message.declined_by.is_empty() {
            return false;
        }
        if other.priority != message.priority {
            return self.is_labelled && other.priority > message.priority;
        }
        if self.config.grouping.as_ref().is_some_and(|grouping| grouping.is_fair) {
            // A declined message takes its own turns, and so does each value of a selector.
            if message.was_declined
                || other.was_declined
                || self.consumers[&key].selector.as_ref().is_some_and(|(_, values)| values.len() > 1)
            {
                return false;
            }
            if other.body.group != message.body.group {
                return self.is_labelled && self.was_passed_over(key, other, message.body.group);
            }
        }
        other.position < message.position
    }

    /// Returns whether a group has had a turn while a message waited, and that message's group none since.
    fn was_passed_over(&self, key: ConsumerKey, message: &Message, group: u64) -> bool {
        let turns_of = |group| self.turns.iter().filter(move |turn| turn.body.group == group);
        let Some(last) = turns_of(group).rfind(|turn| !turn.was_declined && self.consumers[&key].wants(turn.body))
        else {
            return false;
        };
        let is_earlier = |turn: &Turn| {
            turn.entry < last.entry || (turn.entry, turn.consumer) == (last.entry, last.consumer) && turn.seq < last.seq
        };
        message.waits_since.is_some_and(|since| since <= last.entry) && turns_of(message.body.group).all(is_earlier)
    }
}

//! Seeded histories of all that can happen to a queue with an index.

use queue::{
    Changes, Delay, DelayedRetry, EnqueueOptions, Finish, Labels, Settlement, SettlementKind, TransactionHeader,
    TransactionId, TransactionStep,
};
use types::{ConsumerKey, GroupId, NodeId};

use super::{
    grouped,
    model::{Body, Consumer, State},
    rig::Rig,
};
use crate::*;

/// The choices of one step, drawn from one number so that a history shrinks by whole steps.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: u64) -> u64 {
        let drawn = self.0 % end;
        self.0 /= end;
        drawn
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items = Vec::from_iter(items);
        let at = self.below(items.len().max(1) as u64);
        items.into_iter().nth(at.try_into().unwrap())
    }

    fn config(&mut self) -> QueueConfig {
        QueueConfig {
            max_length: self.one_in(5).then_some(6),
            delivery_limit: self.one_in(3).then_some(1),
            delayed_retry: self.one_in(3).then_some(DelayedRetry { min_ms: 700, ..DelayedRetry::default() }),
            ..grouped(self.one_in(2), self.one_in(2))
        }
    }
}

struct History {
    rig: Rig,
    /// Labels on their way to the log. They stay here, and so may come again.
    proposed: Vec<Labels>,
    /// A prepared transaction, and the delivery that it acknowledges.
    lock: Option<(TransactionId, State)>,
    closed: Vec<ConsumerKey>,
}

impl History {
    fn step(&mut self, dice: &mut Dice) {
        let rig = &mut self.rig;
        let getter = session(1, 1 + dice.below(2));
        match dice.below(100) {
            0..18 if rig.model.messages.len() < 30 => self.publish(dice),
            0..42 => self.settle(dice),
            42..50 if rig.model.consumers.len() < 4 => {
                let values = Vec::from_iter(dice.pick([1..=1, 2..=2, 1..=2]).unwrap());
                let selector = dice.pick(0..3).filter(|_| dice.one_in(2)).map(|property| (property, values));
                let consumer = Consumer { selector, limit: dice.pick(1..5).unwrap(), no_ack: dice.one_in(5) };
                rig.attach(consumer, dice.one_in(4).into());
            }
            42..52 => dice.pick(rig.model.consumers.keys().copied()).into_iter().for_each(|key| rig.detach(key)),
            52..55 => dice.pick(rig.model.consumers.keys().copied()).into_iter().for_each(|key| self.close(key)),
            55..62 => self.proposed.extend(rig.evaluate(dice.pick([1, 2, 5, 99]).unwrap())),
            62..70 => dice.pick(self.proposed.iter().rev().take(2)).into_iter().for_each(|it| rig.label(it.clone())),
            70..75 => rig.evaluate(2).into_iter().for_each(|labels| rig.label(labels)),
            75..80 => rig.wait(dice.pick([300, 800, 61_000]).unwrap()),
            80..84 => rig.get(getter, dice.one_in(2)),
            84..87 => rig.find_and_take(getter, dice.pick(0..40).unwrap()),
            87..90 => self.lose(dice),
            90..93 => self.finish(dice.one_in(2)),
            93..95 => rig.configure(dice.config()),
            95..98 => rig.configure(QueueConfig { is_paused: dice.one_in(4), ..rig.model.config.clone() }),
            98 => rig.relocate(),
            _ => {
                rig.model.messages.retain(|_, message| matches!(message.state, State::Held(..)));
                rig.model.messages.values_mut().for_each(|message| message.declined_by.clear());
                rig.run(me(), Command::Purge { queue: QUEUE });
            }
        }
    }

    fn publish(&mut self, dice: &mut Dice) {
        let options = EnqueueOptions {
            priority: dice.one_in(5).then_some(7),
            ttl_ms: dice.one_in(5).then(|| 500 + 1000 * dice.below(2)),
            delay: if dice.one_in(7) { Delay::For(600) } else { Delay::None },
            ..EnqueueOptions::default()
        };
        let slots = 0..=dice.below(4);
        let bodies =
            Vec::from_iter(slots.map(|_| Body { group: dice.below(4), properties: [3; 3].map(|end| dice.below(end)) }));
        let enqueue = self.rig.stage(&bodies, options);
        let command = if dice.one_in(5) {
            TransactionStep::Commit(Changes { enqueue, ..Changes::default() }).into()
        } else {
            Command::Enqueue(enqueue)
        };
        assert_eq!(self.rig.run(me(), command), Reply::Done);
    }

    /// Returns the held messages that no transaction has locked.
    fn held(&self) -> Vec<(ConsumerKey, u64, MessageRef)> {
        let free = self.rig.model.messages.iter().filter(|(_, it)| self.lock.is_none_or(|(_, held)| held != it.state));
        let held = free.filter_map(|(record, message)| {
            let State::Held(key, seq) = message.state else { return None };
            Some((key, seq, *record))
        });
        held.collect()
    }

    fn settle(&mut self, dice: &mut Dice) {
        let Some((key, seq, record)) = dice.pick(self.held()) else { return };
        let model = &mut self.rig.model;
        let queue = QUEUE;
        let number = key.number;
        let ranges = range(seq, seq);
        let changes = |kind| {
            let settlements = vec![Settlement { queue, consumer: key, kind, ranges: range(seq, seq) }];
            Changes { settlements, ..Changes::default() }
        };
        let command = if self.lock.is_none() && dice.one_in(8) {
            let id = TransactionId { node: NodeId(1), serial: model.entry };
            self.lock = Some((id, State::Held(key, seq)));
            let header = TransactionHeader { id, groups: vec![GroupId(1), GroupId(2)], generation: 0, timeout_ms: 9 };
            TransactionStep::Prepare(header, changes(SettlementKind::Settle)).into()
        } else if model.messages[&record].due.is_none() && dice.one_in(20) {
            model.withhold(record);
            Command::Withhold { queue, number, ranges }
        } else {
            let kind = dice.pick(0..10).and_then(SettlementKind::from_number).unwrap_or(SettlementKind::Settle);
            model.settle(record, kind, model.config.delivery_limit);
            match kind {
                _ if dice.one_in(6) => TransactionStep::Commit(changes(kind)).into(),
                SettlementKind::Settle => Command::Settle { queue, number, ranges },
                SettlementKind::Discard => Command::Discard { queue, number, ranges },
                SettlementKind::Return { failed } => Command::Return { queue, number, ranges, failed },
                SettlementKind::Decline { failed } => Command::Decline { queue, number, ranges, failed },
            }
        };
        assert_eq!(self.rig.run(key.session, command), Reply::Done);
    }

    fn close(&mut self, key: ConsumerKey) {
        self.closed.push(key);
        self.rig.model.detach(key);
        let mut held = self.held();
        held.sort();
        for (at, (_, _, record)) in held.into_iter().filter(|(holder, ..)| *holder == key).enumerate() {
            self.rig.model.settle(
                record,
                SettlementKind::Return { failed: at == 0 },
                self.rig.model.config.delivery_limit,
            );
        }
        self.rig.run(key.session, Command::CloseSession);
    }

    fn finish(&mut self, is_commit: bool) {
        let Some((id, held @ State::Held(key, _))) = self.lock.take() else { return };
        let record = self.rig.model.records(|message| message.state == held)[0];
        if is_commit {
            self.rig.model.settle(record, SettlementKind::Settle, None);
        } else if self.closed.contains(&key) {
            // A rollback is no failure.
            self.rig.model.settle(record, SettlementKind::Return { failed: false }, None);
        }
        let finish = Finish { id, is_commit, queues: vec![QUEUE], budget: usize::MAX, keeps_locks: false };
        self.rig.run(me(), TransactionStep::Finish(finish).into());
    }

    fn lose(&mut self, dice: &mut Dice) {
        let model = &mut self.rig.model;
        let Some(index) = dice.pick(model.messages.keys().map(|record| record.index)) else { return };
        let mut ready = model.records(|message| message.state == State::Ready);
        ready.retain(|record| record.index == index);
        if dice.one_in(4) {
            model.messages.retain(|record, message| record.index != index || matches!(message.state, State::Held(..)));
            model.messages.values_mut().for_each(|message| message.declined_by.clear());
            self.rig.run(me(), Command::DropLost { queue: QUEUE, entries: vec![index] });
        } else if dice.one_in(2) && ready.iter().all(|record| model.messages[record].declined_by.is_empty()) {
            ready.into_iter().for_each(|record| model.withhold(record));
            self.rig.run(me(), Command::WithholdEntries { queue: QUEUE, entries: vec![index] });
        } else {
            self.release_withheld();
        }
    }

    fn release_withheld(&mut self) {
        let withheld = self.rig.model.records(|message| message.state == State::Withheld);
        withheld.iter().for_each(|record| self.rig.model.delay(*record, 0));
        let entries = withheld.iter().map(|record| record.index).collect();
        self.rig.run(me(), Command::ReleaseWithheld { queue: QUEUE, entries });
    }

    /// Ends all that holds messages back, and has one consumer take them.
    fn drain(&mut self) {
        self.finish(false);
        self.release_withheld();
        self.rig.model.consumers.clone().into_keys().for_each(|key| self.close(key));
        self.held().into_iter().for_each(|(key, ..)| self.close(key));
        self.rig.configure(QueueConfig { is_paused: false, ..self.rig.model.config.clone() });
        self.rig.wait(30_000);
        self.rig.attach(Consumer { selector: None, limit: 99, no_ack: true }, 0);
        self.rig.label_all();
    }
}

proptest! {
    // `PROPTEST_CASES` runs more.
    #![proptest_config(ProptestConfig { cases: 16, failure_persistence: None, rng_seed: prop::test_runner::RngSeed::Fixed(68), ..ProptestConfig::default() })]

    #[test]
    fn every_delivery_keeps_the_promises_and_no_message_is_left(
        settings in any::<u64>().no_shrink(),
        leader_lag in 1..8_u64,
        steps in prop::collection::vec(any::<u64>().no_shrink(), 0..200),
    ) {
        let rig = Rig::new(Dice(settings).config());
        let mut history = History { rig, proposed: Vec::new(), lock: None, closed: Vec::new() };
        for mut dice in steps.into_iter().map(Dice) {
            if dice.one_in(leader_lag) {
                history.rig.label_all();
            }
            if dice.one_in(5) {
                history.rig.restore_twin();
            }
            history.step(&mut dice);
        }
        history.drain();
        prop_assert_eq!(history.rig.group.machine.live_messages(), 0);
    }
}

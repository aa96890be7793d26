//! The machine's work and memory for a job of size N and of size 10 N, counted in steps and in bytes.

mod half_done;
mod index;
mod large_commands;

use test_support::Cost;
use types::{NodeId, QueueId, SeqRange, SessionId, Timestamp};

use crate::{
    At, Chunk, ChunkResult, Command, ConsumerOptions, DeadLetterStrategy, Delay, Enqueue, EnqueueOptions, EnqueueRun,
    Machine, Mark, Outcome, Overflow, QueueConfig, QueueStats, Reply, Retention, steps,
};

const QUEUE: QueueId = QueueId(1);
const HOUR_MS: u64 = 3_600_000;
/// Most that the steps may grow when the job grows tenfold.
const GROWTH_MAX: u64 = 13;
/// Most memory of a message that waits with a deadline of its own. Unit: bytes.
const MESSAGE_BYTES_MAX: u64 = 24;

/// A machine with one queue.
struct Group {
    machine: Machine,
    now: u64,
}

impl Group {
    fn new(config: QueueConfig) -> Self {
        Group::of(Machine::latest(), config)
    }

    fn of(machine: Machine, config: QueueConfig) -> Self {
        let mut group = Group { machine, now: 1_800_000_000_000 };
        group.apply(0, vec![Command::CreateQueue { queue: QUEUE, config }], 0);
        group
    }

    /// Applies an entry of that session, a millisecond after the one before.
    fn apply(&mut self, serial: u64, commands: Vec<Command>, slots: u32) -> Outcome {
        let chunk = Chunk { session: SessionId { node: NodeId(1), serial }, commands, slots, ..Chunk::default() };
        self.now += 1;
        let mut out = Outcome::default();
        self.machine.apply_entry(
            At { index: self.machine.next_index(), proposed_at: Timestamp(self.now) },
            &[chunk],
            &mut out,
        );
        out
    }

    fn run(&mut self, serial: u64, command: Command) -> Outcome {
        self.apply(serial, vec![command], 0)
    }

    /// Publishes messages of varied sizes, 100 in an entry. `options` is given a scattered number for each.
    fn publish(&mut self, count: u64, options: impl Fn(u64) -> EnqueueOptions) {
        for first in (0..count).step_by(100) {
            let slots = u32::try_from((count - first).min(100)).unwrap();
            let run = |slot| {
                let options = options(scattered(self.now + (u64::from(slot) << 48)));
                EnqueueRun { queue: QUEUE, first_slot: slot, count: 1, options }
            };
            let (runs, sizes) = (0..slots).map(|slot| (run(slot), 16 + slot * 37)).unzip();
            self.apply(0, vec![Command::Enqueue(Enqueue { runs, sizes, ..Enqueue::default() })], slots);
        }
    }

    fn attach(&mut self, consumers: u64, options: impl Fn(u64) -> ConsumerOptions) {
        for serial in 1..=consumers {
            self.run(serial, Command::Attach { queue: QUEUE, number: 1, options: options(serial) });
        }
    }

    /// Lets time pass, and ticks until nothing is due.
    fn wait(&mut self, ms: u64) {
        self.now += ms;
        while self.machine.next_deadline().is_some_and(|deadline| deadline.0 <= self.now) {
            self.run(0, Command::Tick);
        }
    }

    fn restart(&mut self) {
        self.machine = Machine::restore(self.machine.snapshot()).unwrap();
    }

    fn stats(&self) -> QueueStats {
        self.machine.stats(QUEUE).unwrap()
    }
}

fn scattered(number: u64) -> u64 {
    let mixed = (number ^ (number >> 31)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 16
}

fn own_ttl(number: u64) -> EnqueueOptions {
    EnqueueOptions { ttl_ms: Some(HOUR_MS + number % (23 * HOUR_MS)), ..EnqueueOptions::default() }
}

fn own_delay(number: u64) -> EnqueueOptions {
    EnqueueOptions { delay: Delay::For(HOUR_MS + number % (23 * HOUR_MS)), ..EnqueueOptions::default() }
}

fn prefetch(prefetch: u32) -> ConsumerOptions {
    ConsumerOptions { prefetch, ..ConsumerOptions::default() }
}

fn everything() -> Vec<SeqRange> {
    vec![SeqRange { first: 0, last: u64::MAX }]
}

/// Returns a stream of data format 2. Later ones have their own machine.
fn stream() -> Group {
    Group::of(Machine::new(), QueueConfig::of_stream(Retention { age_ms: None, bytes: None, segment_bytes: 1 << 20 }))
}

/// Runs the job at both sizes, and compares steps and memory.
#[track_caller]
fn assert_linear(size: usize, job: impl Fn(u64)) {
    let mut counts = Vec::new();
    Cost::assert_linear(size, |size| {
        let (count, cost) = Cost::of(|| steps::count(|| job(size.try_into().unwrap())));
        counts.push(count);
        cost
    });
    assert!(counts[0] > 0 && counts[1] <= GROWTH_MAX * counts[0], "steps at {size} and at ten times that: {counts:?}");
}

#[test]
fn the_memory_of_a_queue_follows_how_its_messages_are_stored() {
    let memory = |options: fn(u64) -> EnqueueOptions| {
        let mut group = Group::new(QueueConfig::default());
        assert_eq!(group.machine.memory(QUEUE), Some(crate::number::count(Machine::EMPTY_QUEUE_BYTES)));
        group.publish(5000, options);
        group.machine.memory(QUEUE).unwrap()
    };
    let (in_runs, delayed) = (memory(|_| EnqueueOptions::default()), memory(own_delay));
    assert!(in_runs > crate::number::count(Machine::EMPTY_QUEUE_BYTES), "{in_runs}");
    assert!(delayed > 5000 * 4 && delayed > in_runs, "{delayed} and {in_runs}");
}

#[test]
fn messages_with_ttls_of_their_own_come_and_expire_in_linear_work() {
    assert_linear(2000, |count| {
        let mut group = Group::new(QueueConfig::default());
        group.publish(count, own_ttl);
        group.restart();
        (0..25).for_each(|_| group.wait(HOUR_MS));
        assert_eq!(group.stats().expired, count);
    });
}

#[test]
fn messages_with_delays_of_their_own_come_and_become_ready_in_linear_work() {
    assert_linear(2000, |count| {
        let mut group = Group::new(QueueConfig::default());
        group.publish(count, own_delay);
        group.restart();
        (0..25).for_each(|_| group.wait(HOUR_MS));
        assert_eq!(group.stats().ready, count);
    });
}

#[test]
fn a_waiting_message_takes_few_bytes_whatever_its_deadline_also_during_a_restart() {
    const COUNT: u64 = 20_000;
    let published = |options: fn(u64) -> EnqueueOptions| {
        let mut group =
            Group::new(QueueConfig { dead_letter: Some(DeadLetterStrategy::AtLeastOnce), ..QueueConfig::default() });
        group.publish(COUNT, options);
        group
    };
    let after = |hours| {
        let mut group = published(own_ttl);
        group.wait(hours * HOUR_MS);
        group
    };
    let backlogs: [(&str, &dyn Fn() -> Group); 4] = [
        ("ttl", &|| published(own_ttl)),
        ("delay", &|| published(own_delay)),
        ("half expired", &|| after(12)),
        ("dead letters", &|| after(25)),
    ];
    for (name, backlog) in backlogs {
        let (group, waiting) = Cost::of(backlog);
        assert_eq!(group.machine.live_messages(), COUNT);
        assert!(waiting.retained_bytes <= COUNT * MESSAGE_BYTES_MAX, "{name}: {waiting:?}");
        let snapshot = group.machine.snapshot();
        let (_, restoring) = Cost::of(|| Machine::restore(snapshot.clone()).unwrap());
        assert!(restoring.peak_bytes <= COUNT * MESSAGE_BYTES_MAX, "{name}: {restoring:?}");
    }
}

#[test]
fn consumers_that_wait_to_be_the_single_active_one_cost_its_acknowledgements_nothing() {
    assert_linear(100, |count| {
        let mut group = Group::new(QueueConfig { single_active_consumer: true, ..QueueConfig::default() });
        group.attach(count, |_| prefetch(1));
        group.publish(count, |_| EnqueueOptions::default());
        for serial in 1..=count {
            let settle = Command::Settle { queue: QUEUE, number: 1, ranges: everything() };
            group.apply(serial, vec![settle, Command::CloseSession], 0);
        }
        assert_eq!(group.stats().settled, count);
    });
}

#[test]
fn consumers_time_out_together_or_one_by_one_in_linear_work() {
    for apart_ms in [0, 10] {
        assert_linear(100, |count| {
            let mut group = Group::new(QueueConfig::default());
            // The last by key is the first to time out.
            let timeout_ms = |serial| Some(HOUR_MS + (count - serial) * apart_ms);
            group.attach(count, |serial| ConsumerOptions { timeout_ms: timeout_ms(serial), ..prefetch(1) });
            group.publish(count, |_| EnqueueOptions::default());
            group.wait(HOUR_MS - 100);
            (0..count + 20).for_each(|_| group.wait(10));
            assert_eq!((group.stats().consumers, group.stats().ready), (0, count));
        });
    }
}

#[test]
fn consumers_with_timeouts_cost_an_expiring_message_nothing() {
    assert_linear(100, |count| {
        let mut group = Group::new(QueueConfig::default());
        group.attach(count, |_| ConsumerOptions { timeout_ms: Some(HOUR_MS), ..prefetch(1) });
        group.publish(count, |_| EnqueueOptions::default());
        for _ in 0..count {
            group.publish(1, |_| EnqueueOptions { ttl_ms: Some(1), ..EnqueueOptions::default() });
            group.wait(1);
        }
        assert_eq!((group.stats().unacked, group.stats().expired), (count, count));
    });
}

#[test]
fn many_consumers_return_unsent_messages_in_linear_work() {
    assert_linear(100, |count| {
        let mut group = Group::new(QueueConfig::default());
        group.attach(2 * count, |serial| ConsumerOptions { initial_credit: (serial > count).into(), ..prefetch(0) });
        group.publish(count, |_| EnqueueOptions::default());
        for serial in count + 1..=2 * count {
            group.run(serial, Command::Recall { queue: QUEUE, number: 1, keep_up_to: 0 });
        }
        assert_eq!(group.stats().ready, count);
    });
}

#[test]
fn offset_names_are_stored_and_forgotten_in_linear_work() {
    assert_linear(300, |count| {
        let mut group = stream();
        for name in 0..count {
            let mark = Mark::new(scattered(name) << 1);
            group.apply(0, [mark.keep_with(QUEUE)].into_iter().chain(mark.set(name)).collect(), 0);
            assert_eq!(group.machine.orphaned_marks().count(), 0);
        }
        group.restart();
        group.run(0, Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false });
        group.run(0, Command::Forget { queues: group.machine.orphaned_marks().collect() });
        assert_eq!((group.machine.sources().count(), group.machine.sources.owners().count()), (0, 0));
    });
}

#[test]
fn a_long_queue_is_paged_through_in_linear_work() {
    assert_linear(4000, |count| {
        let mut group = Group::new(QueueConfig::default());
        group
            .publish(count, |number| EnqueueOptions { priority: Some((number % 2 == 0).into()), ..Default::default() });
        let (mut next, mut seen) = (Some(0), 0);
        while let Some(from) = next {
            let out = group.run(0, Command::Peek { queue: QUEUE, from, bytes_max: u64::MAX });
            let ChunkResult::Applied(replies) = &out.replies[0].result else { panic!("not applied") };
            let Reply::Peeked(peeked) = &replies[0] else { panic!("{replies:?}") };
            (next, seen) = (peeked.next, seen + peeked.messages.len());
        }
        assert_eq!(u64::try_from(seen), Ok(count));
    });
}

#[test]
fn a_long_run_passes_a_short_queue_in_linear_work() {
    assert_linear(300, |count| {
        let limits = QueueConfig { max_length: Some(1), max_length_bytes: Some(1 << 40), ..QueueConfig::default() };
        let mut group = Group::new(QueueConfig { overflow: Overflow::RejectPublish, ..limits });
        group.attach(1, |_| ConsumerOptions { no_ack: true, initial_credit: u64::MAX, ..prefetch(0) });
        let slots = u32::try_from(count).unwrap();
        let runs = vec![EnqueueRun { queue: QUEUE, count: slots, ..EnqueueRun::default() }];
        group.apply(
            0,
            vec![Command::Enqueue(Enqueue { runs, sizes: (0..slots).collect(), ..Enqueue::default() })],
            slots,
        );
        assert_eq!(group.stats().settled, count);
    });
}

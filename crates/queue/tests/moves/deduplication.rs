//! Queues that drop duplicates. The machine restarts from a snapshot after each publish.

use queue::{Deduplication, DeduplicationKey, Overflow};

use super::*;

fn config(keys_max: Option<u64>, ttl_ms: Option<u64>) -> QueueConfig {
    QueueConfig { deduplication: Some(Deduplication::new(keys_max, ttl_ms)), ..QueueConfig::default() }
}

fn is_duplicate(group: &mut Group, key: u64) -> bool {
    let Command::Enqueue(mut enqueue) = publish(&[QUEUE], 1) else { unreachable!() };
    enqueue.runs[0].options.key = DeduplicationKey::from_halves([key, 0]);
    restarting(group, Command::Enqueue(enqueue)).1.duplicates == 1
}

#[test]
fn a_window_keeps_its_last_keys_for_its_time_whatever_becomes_of_their_messages() {
    let (mut from, mut group) = (Group::with(config(Some(2), Some(500))), empty(1000));
    assert_eq!([1, 1, 2, 3, 2, 1].map(|key| is_duplicate(&mut from, key)), [false, true, false, false, true, false]);
    assert_eq!(from.run(Command::Purge { queue: QUEUE }), Reply::Purged { messages: 4 });
    move_queue(&mut from, &mut group, 1, QUEUE);
    group.wait(499);
    assert!(is_duplicate(&mut group, 3));
    group.wait(1);
    assert_eq!([3, 3].map(|key| is_duplicate(&mut group, key)), [false, true]);
    group.wait(500);
    let stats = group.machine.stats(QUEUE).unwrap();
    assert_eq!((stats.deduplication_keys, stats.duplicates, group.machine.next_deadline()), (0, 4, None));
}

#[test]
fn without_a_window_a_key_lasts_until_its_message_is_acknowledged() {
    let (mut from, mut group) = (Group::with(config(None, None)), empty(1000));
    from.run(attach(1, prefetch(1)));
    assert!(!is_duplicate(&mut from, 1));
    let replace = Command::Replace { queue: QUEUE, number: 1, seq: 1, slot: 0, added_bytes: 0, retry_at: None };
    from.entry(&[Chunk { slots: 1, ..chunk(me(), vec![replace]) }]);
    move_queue(&mut from, &mut group, 1, QUEUE);
    assert!(is_duplicate(&mut group, 1));
    group.run(settle(1, 1, 1));
    assert!(!is_duplicate(&mut group, 1));
}

#[test]
fn a_rejected_message_leaves_no_key() {
    let mut group =
        Group::with(QueueConfig { max_length: Some(1), overflow: Overflow::RejectPublish, ..config(Some(9), None) });
    assert_eq!([1, 2, 2, 1].map(|key| is_duplicate(&mut group, key)), [false, false, false, true]);
}

/// Turns deduplication on, gives each record a key that nobody clears, and makes the returns of every second entry refusals.
fn with_keys(command: &mut Command, index: u64) {
    match command {
        Command::CreateQueue { config, .. } | Command::ConfigureQueue { config, .. } => {
            config.deduplication = Some(Deduplication::WhileQueued);
        }
        Command::Enqueue(enqueue) => {
            for run in std::mem::take(&mut enqueue.runs) {
                // The plans have invalid runs too, which stay invalid with their first slot that does not exist.
                let count = run.count.min(enqueue.sizes.len() as u32 + 1);
                for first_slot in run.first_slot..run.first_slot.saturating_add(count) {
                    let mut one = queue::EnqueueRun { first_slot, count: 1, ..run };
                    one.options.key = DeduplicationKey::from_halves([1 + index % 3, first_slot.into()]);
                    enqueue.runs.push(one);
                }
            }
        }
        Command::ForgetKeys { .. } => *command = Command::Tick,
        &mut Command::Return { queue, number, ref ranges, failed } if index.is_multiple_of(2) => {
            *command = Command::Decline { queue, number, ranges: ranges.clone(), failed };
        }
        _ => {}
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, rng_seed: prop::test_runner::RngSeed::Fixed(37), ..ProptestConfig::default() })]

    #[test]
    fn a_queue_has_one_key_for_each_of_its_messages(plan in plans::plans(30)) {
        let (mut group, mut numberer) = (empty(1_000_000), plans::Numberer::default());
        for entry in &plan {
            group.now += 100;
            let mut chunks = numberer.entry(entry);
            chunks.iter_mut().flat_map(|chunk| &mut chunk.commands).for_each(|command| with_keys(command, group.index));
            let mut restored = Group { machine: Machine::restore(group.machine.snapshot()).unwrap(), ..group };
            prop_assert_eq!(group.entry(&chunks).deliveries, restored.entry(&chunks).deliveries);
            prop_assert_eq!(group.machine.digest(), restored.machine.digest());
            for stats in group.machine.queues().filter_map(|queue| group.machine.stats(queue)) {
                prop_assert_eq!(stats.deduplication_keys, stats.ready + stats.unacked + stats.delayed);
            }
        }
    }
}

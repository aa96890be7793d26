//! Chunks with wide fan-out, and chunks that are not what they should be.

use proptest::{collection::vec, prelude::*, test_runner::TestRunner};
use prost::Message;
use proto::{
    chunk::{cost, decode, encode, encode_with_target_sets},
    generated::shard::{Chunk, Command, Enqueue, EnqueueRun, FanOut, TargetSet, command::Command as W},
};
use types::QueueId;

fn enqueues(count: u32, commands: usize) -> Chunk {
    let enqueue = Enqueue { sizes: vec![10], count, ..Enqueue::default() };
    Chunk { commands: vec![Command { command: Some(W::Enqueue(enqueue)) }; commands], ..Chunk::default() }
}

#[test]
fn a_chunk_that_announces_more_messages_than_one_can_hold_is_refused() {
    let read = |chunk: Chunk| decode(chunk.encode_to_vec().into());
    read(enqueues(1 << 20, 1)).unwrap();
    read(enqueues((1 << 20) + 1, 1)).unwrap_err();
    // Each for itself would do, and would be paid with megabytes.
    read(enqueues(1 << 10, 1 << 10)).unwrap();
    read(enqueues(1 << 20, 1000)).unwrap_err();
}

/// A chunk in which each message has a TTL of its own, and goes to the queues for which `goes_to` is true.
fn fan_out(messages: u32, queues: u64, goes_to: impl Fn(u32, u64) -> bool) -> queue::Chunk {
    let pairs = (0..messages).flat_map(|slot| (1..=queues).map(move |queue| (slot, queue)));
    let runs = pairs.filter(|(slot, queue)| goes_to(*slot, *queue)).map(|(first_slot, queue)| {
        let options = queue::EnqueueOptions { ttl_ms: Some(600_000 + u64::from(first_slot)), ..Default::default() };
        queue::EnqueueRun { queue: QueueId(queue * 3), first_slot, count: 1, options }
    });
    let enqueue = queue::Enqueue { sizes: (0..messages).collect(), runs: runs.collect(), ..Default::default() };
    let commands = vec![queue::Command::Tick, queue::Command::Enqueue(enqueue)];
    queue::Chunk { commands, slots: messages, ..Default::default() }
}

/// The same chunk with the runs of each queue next to each other, in their order.
fn by_queue(mut chunk: queue::Chunk) -> queue::Chunk {
    for command in &mut chunk.commands {
        if let queue::Command::Enqueue(enqueue) = command {
            enqueue.runs.sort_by_key(|run| run.queue);
        }
    }
    chunk
}

#[test]
fn target_sets_give_each_queue_the_same_runs_in_the_same_order() {
    let masks = vec(prop_oneof![Just(u8::MAX), Just(0x55), any::<u8>()], 200..300);
    let check = |masks: Vec<u8>| {
        let goes_to = |slot: u32, queue: u64| masks[usize::try_from(queue - 1).unwrap()] >> slot & 1 == 1;
        let chunk = fan_out(8, u64::try_from(masks.len()).unwrap(), goes_to);
        let (compact, plain) = (encode_with_target_sets(&chunk), encode(&chunk));
        prop_assert!(compact.len() < plain.len());
        prop_assert_eq!(by_queue(decode(compact).unwrap()), by_queue(chunk));
        Ok(())
    };
    TestRunner::deterministic().run(&masks, check).unwrap();
}

#[test]
fn scaling_of_target_sets_follows_messages_plus_queues_and_not_their_product() {
    let size = |messages, queues| encode_with_target_sets(&fan_out(messages, queues, |_, _| true)).len();
    assert!(size(3, 2000) < 2000 + 200);
    assert!(size(30, 2000) < size(3, 2000) + 27 * 20);
    assert!(size(3, 20_000) < 10 * size(3, 2000));
}

#[test]
fn narrow_chunks_and_those_too_wide_for_target_sets_are_written_as_every_version_reads_them() {
    for chunk in [fan_out(1000, 2, |_, _| true), fan_out(1, 100, |_, _| true), fan_out(1, 70_000, |_, _| true)] {
        assert_eq!(encode_with_target_sets(&chunk), encode(&chunk));
    }
}

#[test]
fn the_cost_of_a_chunk_is_read_without_its_commands() {
    let chunk = fan_out(4, 1000, |_, _| true);
    assert_eq!(cost(&encode(&chunk)), 2 * 64 + 4000 * 64);
    assert_eq!(cost(&encode_with_target_sets(&chunk)), cost(&encode(&chunk)));
    assert_eq!(cost(&encode(&fan_out(1, 1, |_, _| true))), 0);
}

#[test]
fn target_sets_that_stand_for_more_runs_than_a_chunk_can_have_are_refused() {
    let read = |queue_steps: Vec<u64>, runs: usize, commands: usize| {
        let targets = vec![TargetSet { queue_steps, runs: vec![EnqueueRun::default(); runs] }];
        let command = Command { command: Some(W::FanOut(FanOut { messages: Some(Enqueue::default()), targets })) };
        decode(Chunk { commands: vec![command; commands], ..Chunk::default() }.encode_to_vec().into())
    };
    read(vec![1; 256], 256, 1).unwrap();
    read(vec![1; 256], 257, 1).unwrap_err();
    read(vec![1; 256], 256, 2).unwrap_err();
    read(vec![u64::MAX, 1], 1, 1).unwrap_err();
}

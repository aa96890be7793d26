//! The commands by which a link moves each message once.
#![allow(clippy::unwrap_used, clippy::as_conversions, reason = "tests")]

use proptest::{
    collection::{btree_set, vec},
    prelude::*,
};
use queue::{Chunk, Command, Machine, Overflow, Provenance, QueueConfig, Reply};
use types::{QueueId, SeqRange};

#[path = "support/group.rs"]
#[allow(dead_code, unreachable_pub, clippy::wildcard_enum_match_arm, reason = "shared by tests only")]
mod group;

use group::*;

fn offer(group: &mut Group, queues: &[QueueId], source: u64, positions: &[u64]) {
    let slots = positions.len() as u32;
    let Command::Enqueue(enqueue) = publish(queues, slots) else { unreachable!() };
    let command =
        Command::EnqueueOnce(enqueue, Box::new(Provenance { source, tenant: 0, positions: positions.to_vec() }));
    group.entry(&[Chunk { slots, ..chunk(me(), vec![command]) }]);
    group.machine = Machine::restore(group.machine.snapshot()).unwrap();
}

#[test]
fn a_message_keeps_its_position_when_it_is_delivered_again() {
    let mut group = Group::new();
    group.publish(4);
    group.run(attach(1, prefetch(10)));
    group.run(give_back(1, 2, 2, true));
    let mut locate =
        |first, last| group.run(Command::Locate { queue: QUEUE, number: 1, range: SeqRange { first, last } });
    assert_eq!(locate(3, u64::MAX), Reply::Positions([range(2, 3), range(1, 1)].concat()));
    assert_eq!(locate(1, 4), Reply::Positions(range(0, 0)));
    assert_eq!(locate(9, 4), Reply::Positions(vec![]));
}

#[test]
fn a_message_for_a_missing_queue_or_of_another_source_is_not_skipped() {
    let mut group = Group::new();
    offer(&mut group, &[GONE], 7, &[0, 1]);
    offer(&mut group, &[QUEUE], 7, &[0, 1]);
    offer(&mut group, &[QUEUE], 8, &[1]);
    offer(&mut group, &[QUEUE], 7, &[1, 2, 0]);
    assert_eq!(group.ready(QUEUE), 4);
}

proptest! {
    #[test]
    fn each_queue_takes_each_message_once_however_often_a_full_one_rejects_it(
        offers in vec((btree_set(0..12_u64, 1..8), any::<bool>()), 0..12),
    ) {
        let config = QueueConfig { max_length: Some(3), overflow: Overflow::RejectPublish, ..QueueConfig::default() };
        let mut group = Group::with(config);
        let all = std::iter::repeat_n(((0..12).collect(), true), 5);
        for (positions, purges) in offers.into_iter().chain(all) {
            offer(&mut group, &[QUEUE, OTHER], 7, &Vec::from_iter(positions));
            if purges {
                group.run(Command::Purge { queue: QUEUE });
            }
        }
        prop_assert_eq!([QUEUE, OTHER].map(|queue| group.machine.stats(queue).unwrap().enqueued), [12, 12]);
    }
}

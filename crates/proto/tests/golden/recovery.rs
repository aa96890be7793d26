//! The commands and the state of forced recoveries.

use metadata::{Cluster, ClusterCommand, GroupRestart, Member, MemberState, Recovery};
use types::GroupId;

use super::*;

#[test]
fn the_restart_of_a_group_and_its_offers_are_written_and_read_as_ever() {
    let (queue, moved, mut machine) = (QueueId(5), QueueId(7), Machine::new());
    let runs = vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }];
    let enqueue = Enqueue { first_slot: 0, sizes: vec![7], runs, source: None };
    let source = Some(DeadLetterSource { queue: QueueId(6), numbers: vec![4], in_flight: Vec::new() });
    let restart = queue::Restart {
        generation: 2,
        now: Timestamp(3000),
        epoch: 3,
        attempt: 4,
        next_queue: QueueId(8),
        queues: [queue, moved].into(),
        moved: [moved].into(),
    };
    let commands = vec![
        Command::AdoptFormat4,
        Command::CreateQueue { queue, config: QueueConfig::default() },
        Command::CreateQueue { queue: moved, config: QueueConfig::default() },
        Command::Enqueue(Enqueue { source, ..enqueue.clone() }),
        Command::Restart(Box::new(restart)),
        Command::EnqueueOnce(enqueue, Box::new(queue::Provenance { source: 9, tenant: 0, positions: vec![1] })),
    ];
    let written = [Chunk { slots: 1, commands, ..Chunk::default() }];
    machine.apply_entry(At { index: 1, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
    let mut parts = vec![chunk::encode(&written[0])];
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden("format-4-restart.bin", &parts);
    assert_eq!(chunk::decode(kept[0].clone()).as_ref(), Ok(&written[0]));
    assert_eq!(Machine::restore((0..).zip(kept[1..].to_vec())).unwrap().snapshot(), machine.snapshot());
}

#[test]
fn the_decision_of_a_recovery_and_the_metadata_after_it_are_written_and_read_as_ever() {
    let member = |node| Member {
        node: NodeId(node),
        name: ShortStr::from_static("n"),
        uuid: "u".into(),
        address: String::new(),
        state: MemberState::Up,
        replaces: None,
    };
    let node = NodeId(1);
    let restart = GroupRestart { group: GroupId(1), round: 0, term: 5, node, is_empty: true, wanted: [node].into() };
    let commands = [
        ClusterCommand::Record(Cluster::founded((1..=3).map(member), 1)),
        ClusterCommand::MetadataRestarted(node),
        ClusterCommand::Recover(Recovery { lost: [NodeId(2), NodeId(3)].into(), groups: vec![restart] }),
    ]
    .map(metadata::Command::Cluster);
    let mut machine = metadata::Machine::new();
    commands.iter().for_each(|command| drop(machine.apply(command, Timestamp(1000))));
    let (keys, segments): (Vec<_>, Vec<_>) = meta::encode_snapshot(&machine).into_iter().unzip();
    let kept =
        golden("format-4-recovery.bin", &Vec::from_iter(commands.iter().map(meta::encode_command).chain(segments)));
    assert_eq!(Vec::from_iter(kept[..3].iter().map(|part| meta::decode_command(part.clone()).unwrap())), commands);
    let restored = meta::decode_snapshot(Vec::from_iter(keys.into_iter().zip(kept[3..].to_vec()))).unwrap();
    assert_eq!((restored.cluster().generation, restored), (1, machine));
}

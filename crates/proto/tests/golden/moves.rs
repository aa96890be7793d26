//! The commands and the state of added groups and of moves.

use metadata::{Cluster, ClusterCommand, DeclareQueue, Member, MemberState, MoveCommand, PutVhost, Replicas};
use queue::Move;
use types::{FieldTable, GroupId};

use super::*;

#[test]
fn the_steps_in_a_group_and_the_state_after_each_are_written_and_read_as_ever() {
    let (queue, attempt, mut machine, mut parts) = (QueueId(5), 3, Machine::new(), Vec::new());
    let steps = [
        Move::Stage { attempt, bytes: 9 },
        Move::State { attempt, segment: "abc".into() },
        Move::Prepare { attempt },
        Move::Freeze { attempt, queue },
        Move::End { attempt, keep: true },
        Move::Reissue { queue },
        Move::Check { queue, number: 2 },
        Move::Leave { queue },
    ];
    let runs = vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }];
    let source = Some(DeadLetterSource { queue: QueueId(6), numbers: vec![4], in_flight: Vec::new() });
    let first = [
        Command::CreateQueue { queue, config: QueueConfig::default() },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7], runs, source }),
    ];
    for (index, command) in (1..).zip(first.into_iter().chain(steps.map(Command::Move))) {
        let written = [Chunk { slots: 2, epoch: 2, commands: vec![command], ..Chunk::default() }];
        machine.apply_entry(At { index, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
        let (bytes, snapshot) = (chunk::encode(&written[0]), machine.snapshot());
        assert_eq!(chunk::decode(bytes.clone()).as_ref(), Ok(&written[0]));
        machine = Machine::restore(snapshot.clone()).unwrap();
        parts.extend(snapshot.into_iter().map(|(_, segment)| segment).chain([bytes]));
    }
    assert_eq!((golden("format-3-moves.bin", &parts), machine.live_indexes()), (parts, vec![2]));
}

#[test]
fn the_decisions_of_the_metadata_and_the_state_after_each_are_written_and_read_as_ever() {
    let (queue, node, name) = (QueueId(1), NodeId(2), || ShortStr::from_static("n"));
    let member = |node| Member {
        node: NodeId(node),
        name: name(),
        uuid: "u".into(),
        address: String::new(),
        state: MemberState::Up,
        replaces: None,
    };
    let declare = DeclareQueue {
        vhost: name(),
        name: name(),
        default_type: None,
        replicas: Replicas::new(5),
        server_named: false,
        durable: true,
        auto_delete: false,
        exclusive: false,
        arguments: FieldTable::default(),
        connection: metadata::ConnectionId::default(),
        home: metadata::Home::default(),
        group: GroupId(1),
    };
    let first = [
        metadata::Command::Cluster(ClusterCommand::Record(Cluster::founded([1, 2].map(member), 1))),
        metadata::Command::PutVhost(PutVhost { vhost: name(), ..PutVhost::default() }),
        metadata::Command::DeclareQueue(declare),
    ];
    let moves = [
        MoveCommand::Request { queue, to: GroupId(1) },
        MoveCommand::Begin { attempt: 1, queue },
        MoveCommand::HandOver(1),
        MoveCommand::Commit(1),
        MoveCommand::End(1),
        MoveCommand::Resize { queue, replicas: Replicas::ONE, node },
        MoveCommand::Begin { attempt: 2, queue },
        MoveCommand::Abort(2, "why".to_owned()),
        MoveCommand::CatchUp { group: GroupId(2), epoch: 4, attempt: 5 },
    ];
    let last = [
        ClusterCommand::AddGroup { group: GroupId(4), replicas: Replicas::MAX, voters: [node].into() },
        ClusterCommand::Forget(node),
        ClusterCommand::Abandon { node, to: NodeId(1), heir: None },
    ];
    let (mut machine, mut parts) = (metadata::Machine::new(), Vec::new());
    for command in
        first.into_iter().chain(moves.map(ClusterCommand::Move).into_iter().chain(last).map(metadata::Command::Cluster))
    {
        machine.apply(&command, Timestamp(1000));
        let (bytes, snapshot) = (meta::encode_command(&command), meta::encode_snapshot(&machine));
        assert_eq!(
            (meta::decode_command(bytes.clone()), meta::decode_snapshot(snapshot.clone())),
            (Ok(command), Ok(machine.clone()))
        );
        parts.extend(snapshot.into_iter().map(|(_, segment)| segment).chain([bytes]));
    }
    assert_eq!((golden("format-3-groups.bin", &parts), machine.moves().attempts.len()), (parts, 1));
}

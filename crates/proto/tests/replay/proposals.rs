//! The capabilities of the metadata that decide what a node proposes, or which nodes may join. No replay depends on them.

use capabilities::DataFormat;
use metadata::{
    Bind, Cluster, ClusterCommand, Command, ConnectionId, Creator, HashAlgorithm, Machine, PasswordHash, PutUser,
    QueueType, Quota, SetQueueType, SetVhostLimit, Target, VhostLimit,
};
use types::{FieldTable, FieldValue, NodeId, QueueId, Timestamp};

use crate::record::{
    definitions::{VHOST, bootstrap, member, policy, signing_key, word},
    text,
};

/// The tests of this file.
pub(crate) const TESTS: [fn(); 3] = [
    a_command_is_not_proposed_before_its_format,
    a_subscription_names_its_user_from_format_4_on,
    the_level_in_use_follows_the_stored_data,
];

fn machine_after(command: &Command) -> Machine {
    let mut machine = Machine::new();
    let founding = Command::Cluster(ClusterCommand::Record(Cluster::founded([member(1)], 1)));
    for command in [&bootstrap(), &founding, command] {
        machine.apply(command, Timestamp(1));
    }
    machine
}

#[test]
fn a_command_is_not_proposed_before_its_format() {
    let limit = VhostLimit::Quota(Quota::all().next().expect("there are quotas"));
    let retype = SetQueueType { vhost: VHOST, name: text("q"), queue_type: QueueType::Quorum };
    let with_key = |key, value| Command::PutPolicy(policy("p", "", [(key, value)]));
    let (four, five) = ([DataFormat::V3, DataFormat::V4], [DataFormat::V4, DataFormat::V5]);
    for (command, formats) in [
        (Command::SetVhostLimit(SetVhostLimit { vhost: VHOST, limit, value: Some(1) }), four),
        (Command::PauseQueue { queue: QueueId(1), is_paused: true }, four),
        (Command::SetQueueType(retype), four),
        (with_key("max-priority", FieldValue::I64(3)), four),
        (with_key("message-groups", word("fair")), four),
        (with_key("message-deduplication", FieldValue::Bool(true)), four),
        (with_key("rabbitmq-classic", FieldValue::Bool(true)), five),
    ] {
        let is_allowed = formats.map(|format| {
            let machine = machine_after(&Command::adopt(format));
            command.capabilities().into_iter().all(|capability| machine.require(capability).is_ok())
        });
        assert_eq!(is_allowed, [false, true], "{command:?}");
    }
}

#[test]
fn a_subscription_names_its_user_from_format_4_on() {
    let bind = Command::Bind(Bind {
        vhost: VHOST,
        source: text("amq.topic"),
        destination: Target::Queue(text("q")),
        routing_key: text("a.#"),
        arguments: FieldTable::default(),
        connection: ConnectionId { node: NodeId(1), serial: 1 },
    });
    let creator = Creator { user: text("guest"), connection: None };
    let proposed = [DataFormat::V3, DataFormat::V4]
        .map(|format| machine_after(&Command::adopt(format)).attribute(bind.clone(), creator.clone()));
    assert_eq!(proposed, [bind.clone(), Command::Attributed(creator, Box::new(bind))]);
}

#[test]
fn the_level_in_use_follows_the_stored_data() {
    let password = Some(PasswordHash { algorithm: HashAlgorithm::Argon2id, salted: "hash".into() });
    let with_pattern = |pattern| Command::PutPolicy(policy("p", pattern, [("max-length", FieldValue::I64(3))]));
    for (command, level) in [
        (with_pattern("^a"), 1),
        (with_pattern("^(?!a)"), 2),
        (Command::PutUser(PutUser { user: text("ann"), password, tags: Vec::new() }), 3),
        (Command::Cluster(ClusterCommand::SetZone { node: NodeId(1), zone: text("west") }), 4),
        (signing_key(), 6),
    ] {
        assert_eq!(machine_after(&command).level_in_use().number(), level, "{command:?}");
    }
}

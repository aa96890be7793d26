//! The commands and the state that data format 4 adds for MQTT's sessions.

use queue::{Claim, KeyedCommand, Offline};
use types::{FieldTable, FieldValue, ShortStr};

use super::*;

const NAME: ShortStr = ShortStr::from_static("a");

#[test]
fn named_leases_and_the_commands_of_operators_are_written_and_read_as_ever() {
    let queue = QueueId(5);
    let keyed = |command| Command::Keyed { queue, number: 1, command: Box::new(command) };
    let options = EnqueueOptions { is_qos0: true, ..EnqueueOptions::default() };
    let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, options }];
    let mut commands = vec![
        Command::AdoptFormat4,
        Command::CreateQueue { queue, config: QueueConfig { offline: Offline::DropQos0, ..QueueConfig::default() } },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7], runs, source: None }),
    ];
    for number in 1..=3 {
        commands.push(Command::Attach { queue, number, options: ConsumerOptions::default() });
        commands.push(Command::Lease { queue, number, ms: 70, evicts: false, holder: Some(number.into()) });
    }
    commands.extend([
        Command::Detach { queue, number: 2 },
        Command::RevokeLease { queue, holder: 3 },
        keyed(KeyedCommand::Claim(Claim { id: NAME, awaited_nodes: vec![NodeId(2)], ..Claim::default() })),
        keyed(KeyedCommand::ScanMany { patterns: vec![NAME, NAME], from: NAME }),
        keyed(KeyedCommand::DeleteRetained { pattern: NAME, from: NAME }),
        keyed(KeyedCommand::List { from: NAME, part: NAME, limit: 9 }),
        keyed(KeyedCommand::Disconnect { id: NAME, discards: true }),
    ]);
    let machine = golden_entry("format-4-sessions.bin", Chunk { slots: 1, commands, ..Chunk::default() });
    assert_eq!(machine.live_messages(), 0);
}

#[test]
fn changes_of_bindings_and_arguments_are_written_and_read_as_ever() {
    let arguments = FieldTable(vec![(NAME, FieldValue::I64(1))]);
    let unbind = metadata::Unbind {
        vhost: NAME,
        source: NAME,
        destination: metadata::Target::Queue(NAME),
        routing_key: NAME,
        arguments: arguments.clone(),
        connection: metadata::ConnectionId::default(),
    };
    let commands = [
        metadata::Command::Rebind(vec![metadata::Command::Unbind(unbind)]),
        metadata::Command::SetQueueArguments { queue: QueueId(5), arguments },
    ];
    let kept = golden("format-4-rebind.bin", &commands.each_ref().map(proto::metadata::encode_command));
    assert_eq!(Vec::from_iter(kept.into_iter().map(|bytes| proto::metadata::decode_command(bytes).unwrap())), commands);
}

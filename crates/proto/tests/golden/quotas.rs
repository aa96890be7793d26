//! Quotas, and the objects that count against them.

use metadata::{
    Bind, Command, ConnectionId, Creator, DeclareExchange, Measure, PutUser, PutVhost, Quota, SetUserLimit,
    SetVhostLimit, Target, Tenant, UserLimit, VhostLimit,
};
use types::{FieldTable, NodeId, ShortStr, Timestamp};

use super::{golden, meta};

const NAME: ShortStr = ShortStr::from_static("n");

fn bind(connection: ConnectionId) -> Bind {
    let (destination, arguments) = (Target::Exchange(NAME), FieldTable::default());
    Bind { vhost: NAME, source: NAME, destination, routing_key: NAME, arguments, connection }
}

#[test]
fn quotas_and_creators_are_written_and_read_as_ever() {
    let connection = ConnectionId { node: NodeId(1), serial: 2 };
    let exchange = DeclareExchange {
        vhost: NAME,
        name: NAME,
        kind: ShortStr::from_static("direct"),
        durable: true,
        auto_delete: false,
        internal: false,
        arguments: FieldTable::default(),
        history: None,
    };
    let mut commands = vec![
        Command::PutVhost(PutVhost { vhost: NAME, ..PutVhost::default() }),
        Command::PutUser(PutUser { user: NAME, password: None, tags: Vec::new() }),
    ];
    for (quota, value) in Quota::all().zip(1..) {
        commands.push(Command::SetVhostLimit(SetVhostLimit {
            vhost: NAME,
            limit: VhostLimit::Quota(quota),
            value: Some(value),
        }));
        commands.push(Command::SetUserLimit(SetUserLimit {
            user: NAME,
            limit: UserLimit::Quota(quota),
            value: Some(-value),
        }));
    }
    for command in [Command::DeclareExchange(exchange), Command::Bind(bind(connection))] {
        commands.push(Command::Attributed(Creator { user: NAME, connection: Some(connection) }, Box::new(command)));
    }
    let mut machine = metadata::Machine::new();
    commands.iter().for_each(|command| drop(machine.apply(command, Timestamp(1000))));
    let (keys, segments): (Vec<_>, Vec<_>) = meta::encode_snapshot(&machine).into_iter().unzip();

    let kept =
        golden("format-4-quotas.bin", &Vec::from_iter(commands.iter().map(meta::encode_command).chain(segments)));

    let (kept_commands, kept_segments) = kept.split_at(commands.len());
    assert_eq!(Vec::from_iter(kept_commands.iter().map(|part| meta::decode_command(part.clone()).unwrap())), commands);
    let restored = meta::decode_snapshot(Vec::from_iter(keys.into_iter().zip(kept_segments.to_vec()))).unwrap();
    assert_eq!(restored.objects_of(&Tenant::User(NAME), Measure::Bindings), 1);
    assert_eq!(restored, machine);
}

#[test]
fn a_token_is_written_and_read_as_ever() {
    let connection = ConnectionId { node: NodeId(1), serial: 2 };
    let command = Command::Attributed(Creator::TOKEN, Box::new(Command::Bind(bind(connection))));

    let kept = golden("format-4-token.bin", &[meta::encode_command(&command)]);

    assert_eq!(meta::decode_command(kept[0].clone()).unwrap(), command);
}

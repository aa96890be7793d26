//! Which rights each method needs: one table over all methods of clients, tried with every set of permissions that matters.
//!
//! The rights are RabbitMQ's, in the order in which it checks them (`rabbit_channel.erl`): the first that is missing is the one
//! that the client is told of.

mod amqp10;
mod mqtt;
mod names;
mod over_time;
mod session_bindings;
mod sessions;
mod stomp;
mod table;
mod zeromq;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use amqp_codec::{Method, ReplyCode, methods::exchange, methods::queue};
use auth::{Access, Kind};
use broker_core::Broker;
use metadata::{Command, Permissions, PutUser, PutVhost, SetPermissions, SetTopicPermissions, TopicPermissions};
use types::{FieldTable, FieldValue};

use self::table::{Line, TABLE, line};
use crate::{
    client::{Client, short},
    fake::{Fake, password},
};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const SPEC: &str = include_str!("../../../amqp-codec/spec/amqp0-9-1.txt");

/// One right that a method needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Right {
    Of(Access, Kind, &'static str),
    /// Whichever of the three, as for passive declares.
    Any(Kind, &'static str),
    /// On the routing keys of the exchange `t`.
    Topic(Access, &'static str),
}

impl Right {
    /// The text of its refusal.
    fn refusal(self) -> String {
        let (user, vhost) = (short("app"), short("/"));
        match self {
            Right::Of(access, kind, name) => auth::text::access_refused(access, kind, name.as_bytes(), &vhost, &user),
            Right::Any(kind, name) => {
                auth::text::access_refused(Access::Configure, kind, name.as_bytes(), &vhost, &user)
            }
            Right::Topic(access, key) => auth::text::topic_refused(access, key.as_bytes(), &short("t"), &vhost, &user),
        }
    }

    /// Whether somebody has it who may do that, and nothing else, to everything.
    fn is_given_by(self, all: Access) -> bool {
        match self {
            Right::Of(access, ..) => access == all,
            Right::Any(..) | Right::Topic(..) => true,
        }
    }
}

/// A pattern that matches these names alone.
fn only<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let escaped: Vec<String> = names.map(|name| name.replace('.', "[.]").replace('*', "[*]")).collect();
    if escaped.is_empty() { String::new() } else { format!("^({})$", escaped.join("|")) }
}

/// Gives the user these rights in `/`, and no others.
fn give(fake: &Fake, rights: &[Right]) {
    let named = |wanted: Access| {
        only(rights.iter().filter_map(move |right| match right {
            Right::Of(access, _, name) if *access == wanted => Some(if name.is_empty() { "amq.default" } else { name }),
            // The least expected one.
            Right::Any(_, name) if wanted == Access::Write => Some(*name),
            _ => None,
        }))
    };
    permit(fake, "/", [named(Access::Configure), named(Access::Write), named(Access::Read)]);
    let keys = |wanted: Access| {
        only(rights.iter().filter_map(move |right| match right {
            Right::Topic(access, key) if *access == wanted => Some(*key),
            _ => None,
        }))
    };
    let permissions = TopicPermissions { write: keys(Access::Write), read: keys(Access::Read) };
    let (user, vhost, exchange) = (short("app"), short("/"), short("t"));
    fake.change(Command::SetTopicPermissions(SetTopicPermissions { user, vhost, exchange, permissions }));
}

fn permit(fake: &Fake, vhost: &str, [configure, write, read]: [String; 3]) {
    let (user, vhost, permissions) = (short("app"), short(vhost), Permissions { configure, write, read });
    fake.change(Command::SetPermissions(SetPermissions { user, vhost, permissions }));
}

/// Queues `q` with a message and `dead` with a dead-letter exchange; exchanges `x`, `y`, the topic exchange `t`, and `alt` with
/// an alternate exchange; both sources bound to `q` and to `y`. The user `app` has no permissions.
async fn site() -> (Arc<Fake>, Arc<Broker>) {
    let (fake, broker) = Fake::start();
    fake.change(Command::PutUser(PutUser { user: short("app"), password: Some(password("pw")), tags: vec![] }));
    fake.change(Command::PutVhost(PutVhost { vhost: short("other"), ..PutVhost::default() }));
    let mut client = Client::connect(&broker).await;
    for (name, type_, arguments) in [
        ("x", "direct", FieldTable::default()),
        ("y", "fanout", FieldTable::default()),
        ("t", "topic", FieldTable::default()),
        ("alt", "direct", argument("alternate-exchange", "y")),
    ] {
        client
            .send(1, exchange::Declare { exchange: short(name), type_: short(type_), arguments, ..Default::default() });
        client.expect::<exchange::DeclareOk>().await;
    }
    for (name, arguments) in [("q", FieldTable::default()), ("dead", argument("x-dead-letter-exchange", "y"))] {
        client.send(1, queue::Declare { queue: short(name), durable: true, arguments, ..Default::default() });
        client.expect::<queue::DeclareOk>().await;
    }
    for (source, key) in [("x", "k"), ("t", "a.b")] {
        let (source, routing_key) = (short(source), short(key));
        client.send(
            1,
            queue::Bind {
                queue: short("q"),
                exchange: source.clone(),
                routing_key: routing_key.clone(),
                ..Default::default()
            },
        );
        client.expect::<queue::BindOk>().await;
        client.send(1, exchange::Bind { destination: short("y"), source, routing_key, ..Default::default() });
        client.expect::<exchange::BindOk>().await;
    }
    client.publish("", "q", "m");
    assert_eq!(client.heard_so_far().await, []);
    (fake, broker)
}

fn argument(name: &str, value: &str) -> FieldTable {
    FieldTable(vec![(short(name), FieldValue::LongStr(value.to_owned().into()))])
}

/// What closes the channel or the connection of a client that does it.
async fn refusal(broker: &Arc<Broker>, vhost: &str, line: &Line) -> Option<String> {
    let mut client = Client::log_in(broker, "app", "pw", LOOPBACK).await;
    client.open_vhost(vhost).await;
    client.open_channel(1).await;
    (line.act)(&mut client);
    let mut heard = client.heard_so_far().await;
    (line.then)(&mut client);
    heard.extend(client.heard_so_far().await);
    heard.into_iter().find_map(|heard| match heard.method {
        Method::ChannelClose(close) => Some(close.reply_text.to_string()),
        Method::ConnectionClose(close) => Some(close.reply_text.to_string()),
        _ => None,
    })
}

/// Expects that the client is told of that right, or of nothing.
async fn expect(rights: &[Right], missing: Option<Right>, line: &Line) {
    let (fake, broker) = site().await;
    give(&fake, rights);
    let expected = missing.map(|right| ReplyCode::AccessRefused.reply_text(&right.refusal()).to_string());
    assert_eq!(refusal(&broker, "/", line).await, expected, "{} with {rights:?}", line.name);
}

#[tokio::test(start_paused = true)]
async fn each_method_needs_its_rights_and_no_others() {
    for line in TABLE {
        expect(line.needs, None, line).await;
        for missing in line.needs {
            let others: Vec<Right> = line.needs.iter().copied().filter(|right| right != missing).collect();
            expect(&others, Some(*missing), line).await;
        }
        expect(&[], line.needs.first().copied(), line).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_permission_does_not_stand_for_another() {
    let all = || ".*".to_owned();
    for line in TABLE {
        for access in [Access::Configure, Access::Write, Access::Read] {
            let (fake, broker) = site().await;
            let given = |to: Access| if to == access { all() } else { String::new() };
            permit(&fake, "/", [given(Access::Configure), given(Access::Write), given(Access::Read)]);
            let missing = line.needs.iter().find(|right| !right.is_given_by(access));
            let expected = missing.map(|right| ReplyCode::AccessRefused.reply_text(&right.refusal()).to_string());
            assert_eq!(refusal(&broker, "/", line).await, expected, "{} with {access:?} alone", line.name);
        }
        let (fake, broker) = site().await;
        permit(&fake, "/", [all(), all(), all()]);
        assert_eq!(refusal(&broker, "/", line).await, None, "{} with all", line.name);
    }
}

#[tokio::test(start_paused = true)]
async fn all_permissions_in_one_vhost_change_nothing_in_another() {
    for line in TABLE {
        let (fake, broker) = site().await;
        permit(&fake, "other", [".*".to_owned(), ".*".to_owned(), ".*".to_owned()]);
        let before = state(&broker).await;
        refusal(&broker, "other", line).await;
        assert_eq!(state(&broker).await, before, "{}", line.name);
        let mut client = Client::log_in(&broker, "app", "pw", LOOPBACK).await;
        client.send(0, amqp_codec::methods::connection::Open { virtual_host: short("/") });
        client.expect_connection_error(ReplyCode::NotAllowed, "access to vhost '/' refused for user 'app'").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_the_server_names_needs_the_right_to_that_name() {
    for (configure, is_allowed) in [("^amq[.]gen-", true), ("^mine", false)] {
        let (fake, broker) = site().await;
        permit(&fake, "/", [configure.to_owned(), String::new(), String::new()]);
        let line = line("queue.declare without a name", &[], |c| c.send(1, queue::Declare::default()));
        let refusal = refusal(&broker, "/", &line).await;
        assert_eq!(refusal.is_none(), is_allowed, "{refusal:?}");
        assert!(refusal.is_none_or(|text| text.starts_with("ACCESS_REFUSED - configure access to queue 'amq.gen-")));
    }
}

/// What there is in `/`: names, bindings, messages and consumers.
async fn state(broker: &Broker) -> (BTreeSet<String>, BTreeMap<String, Option<(u64, u32)>>) {
    let (names, queues) = {
        let machine = broker.read_metadata();
        let exchanges = machine.exchanges(b"/").map(|exchange| format!("{exchange:?}"));
        let bindings = machine.bindings(b"/").map(|binding| format!("{binding:?}"));
        let queues = machine.queues_in_vhost(b"/").map(|queue| (queue.name.to_string(), queue.group, queue.id));
        (exchanges.chain(bindings).collect(), queues.collect::<Vec<_>>())
    };
    let mut depths = BTreeMap::new();
    for (name, group, id) in queues {
        depths.insert(name, broker.depths(group, &[id]).await.unwrap()[0]);
    }
    (names, depths)
}

/// The methods that clients may send on an open channel, from the table that the codec is made from.
fn methods() -> BTreeSet<String> {
    let mut class = "";
    let mut methods = BTreeSet::new();
    for line in SPEC.lines() {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["class", _, name, ..] => class = name,
            ["method", _, name, "client" | "both", ..] if !["connection", "channel"].contains(&class) => {
                methods.insert(format!("{class}.{name}"));
            }
            _ => {}
        }
    }
    methods
}

#[test]
fn the_table_has_every_method_that_clients_send() {
    let listed: BTreeSet<String> = TABLE.iter().map(|line| line.name.split(' ').next().unwrap().to_owned()).collect();
    // It answers what servers send.
    let expected: BTreeSet<String> = methods().into_iter().filter(|name| name != "basic.cancel-ok").collect();
    assert!(expected.len() > 20, "{expected:?}");
    assert_eq!(listed, expected);
}

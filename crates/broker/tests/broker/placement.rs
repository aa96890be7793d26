//! The group of a new queue, and the warnings about settings that it does not honour.

use amqp_codec::methods::queue;
use broker_core::NewQueue;
use metadata::{Command, PutPolicy};
use replication::Metadata;
use types::{FieldTable, FieldValue, GroupId};

use crate::{
    client::{Client, short},
    fake::{Fake, SHARDS},
    log::Log,
};

fn table(name: &str, value: FieldValue) -> FieldTable {
    FieldTable(vec![(short(name), value)])
}

async fn declare(client: &mut Client, name: &str, durable: bool, arguments: FieldTable) {
    client.send(1, queue::Declare { queue: short(name), durable, arguments, ..queue::Declare::default() });
    client.expect::<queue::DeclareOk>().await;
}

fn put_policy(fake: &Fake, pattern: &str, definition: FieldTable) {
    fake.change(Command::PutPolicy(PutPolicy {
        vhost: short("/"),
        name: short("p"),
        pattern: pattern.to_owned(),
        priority: 0,
        apply_to: short("queues"),
        definition,
        operator: false,
    }));
}

fn group_of(fake: &Fake, name: &str) -> GroupId {
    Metadata::read(fake).queue(b"/", name.as_bytes()).unwrap().group
}

fn warnings(log: &Log) -> Vec<String> {
    log.lines().into_iter().filter(|line| line.starts_with("WARN")).collect()
}

#[tokio::test(start_paused = true)]
async fn the_leader_locator_of_a_policy_places_the_queues_that_it_matches() {
    let (fake, broker) = Fake::start();
    put_policy(&fake, "^spread", table("queue-leader-locator", FieldValue::LongStr("balanced".into())));
    let mut client = Client::connect(&broker).await;
    let [led_here, emptier] = SHARDS;
    for (name, group) in [("a", led_here), ("b", led_here), ("c", led_here), ("spread-1", emptier)] {
        declare(&mut client, name, true, FieldTable::default()).await;
        assert_eq!(group_of(&fake, name), group, "{name}");
    }
    let arguments = table("x-queue-leader-locator", FieldValue::LongStr("client-local".into()));
    let new = NewQueue { vhost: short("/"), name: short("spread-2"), durable: true, auto_delete: false, arguments };
    broker.declare_queue(new).await.unwrap();
    assert_eq!(group_of(&fake, "spread-2"), emptier, "the policy wins");
}

#[tokio::test(start_paused = true)]
async fn a_replica_count_that_is_not_honoured_is_warned_about_but_not_for_each_queue() {
    for argument in ["x-quorum-initial-group-size", "x-quorum-target-group-size", "x-initial-cluster-size"] {
        let (log, _guard) = Log::start();
        let (_fake, broker) = Fake::start();
        let mut client = Client::connect(&broker).await;
        declare(&mut client, "honoured", true, table(argument, FieldValue::I32(3))).await;
        for number in 0..20 {
            declare(&mut client, &format!("q{number}"), true, table(argument, FieldValue::I32(5))).await;
        }
        let fields = r#"vhost="/" queue="q0" requested=5 replicas=3 times=1"#;
        let lines = warnings(&log);
        assert_eq!(lines[0], format!("WARN the replica count of a new queue is not honoured {fields}"));
        assert!(lines.len() < 20, "{lines:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_argument_that_a_queue_in_memory_cannot_use_is_warned_about() {
    let (log, _guard) = Log::start();
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let timeout = table("x-consumer-disconnected-timeout", FieldValue::I32(5));
    declare(&mut client, "replicated", true, timeout.clone()).await;
    let locator = table("x-queue-leader-locator", FieldValue::LongStr("client-local".into()));
    declare(&mut client, "local", false, locator).await;
    declare(&mut client, "q", false, timeout).await;
    let lines = warnings(&log);
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert!(line.contains(r#"queue="q" argument="x-consumer-disconnected-timeout""#), "{line}");
}

#[tokio::test(start_paused = true)]
async fn at_least_once_without_effect_is_warned_about_whether_it_is_declared_or_set_by_a_policy() {
    let (strategy, exchange) = (("dead-letter-strategy", "at-least-once"), ("dead-letter-exchange", "x"));
    let reject = ("overflow", "reject-publish");
    for (settings, reason) in [
        (vec![strategy, exchange, reject], None),
        (vec![exchange], None),
        (vec![strategy, exchange], None),
        (vec![strategy], Some("the queue has no dead letter exchange: set one")),
    ] {
        for is_policy in [false, true] {
            let (log, _guard) = Log::start();
            let (fake, broker) = Fake::start();
            let mut client = Client::connect(&broker).await;
            let prefix = if is_policy { "" } else { "x-" };
            let fields = settings
                .iter()
                .map(|&(name, value)| (short(&format!("{prefix}{name}")), FieldValue::LongStr(value.into())));
            let fields = FieldTable(fields.collect());
            if is_policy {
                client.declare("q").await;
                put_policy(&fake, "^q$", fields);
            } else {
                declare(&mut client, "q", true, fields).await;
            }
            let expected = reason.map(|reason| {
                format!(
                    r#"WARN at-least-once dead lettering has no effect vhost="/" queue="q" reason="{reason}" times=1"#
                )
            });
            assert_eq!(warnings(&log), expected.as_slice(), "{settings:?}, by policy: {is_policy}");
        }
    }
}

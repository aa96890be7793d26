//! Messages to many queues: what they cost is counted, split into chunks of bounded cost, and held back by flow control.

use std::sync::Arc;

use ::queue::{Command, DeathReason, QueueConfig};
use amqp_codec::{
    BasicProperties,
    methods::{basic, channel, queue},
};
use broker_core::Broker;
use replication::Groups;
use types::{Blob, FieldTable, QueueId, SessionId};

use crate::{
    client::{Client, short},
    dead_letter::{declare, died_with, tell},
    fake::{Fake, SHARDS},
    history::{declare_with, drain},
};

const IN_FLIGHT_MAX: usize = 8 * 1024 * 1024;

/// A fanout exchange `wide` with the queues `q0`, `q1` and so on, all in one group.
async fn wide(queues: usize) -> (Arc<Fake>, Arc<Broker>, Client) {
    wide_in(Fake::start(), queues).await
}

async fn wide_in((fake, broker): (Arc<Fake>, Arc<Broker>), queues: usize) -> (Arc<Fake>, Arc<Broker>, Client) {
    let mut client = Client::connect(&broker).await;
    declare_with(&mut client, "wide", "fanout", Vec::new()).await;
    let mut creations = Vec::new();
    for name in (0..queues).map(|number| format!("q{number}")) {
        creations.push(Command::CreateQueue { queue: declare(&fake, &name, &[]), config: QueueConfig::default() });
        fake.change(metadata::Command::Bind(metadata::Bind {
            vhost: short("/"),
            source: short("wide"),
            destination: metadata::Target::Queue(short(&name)),
            routing_key: short(""),
            arguments: FieldTable::default(),
            connection: Default::default(),
        }));
    }
    fake.submit(SHARDS[0], SessionId::default(), 0, creations, Blob::default());
    fake.clear_log();
    (fake, broker, client)
}

/// Properties that differ from those of the message before.
fn mixed(number: usize) -> BasicProperties {
    let (priority, expiration) = (Some(5), Some(short(&(600_000 + number).to_string())));
    BasicProperties { priority, expiration, ..BasicProperties::default() }
}

/// The cost and the number of runs of each `Enqueue` that was submitted.
fn enqueues(fake: &Fake) -> Vec<(usize, usize)> {
    let commands = fake.log().into_iter().flat_map(|submitted| submitted.commands);
    let measured = commands.filter_map(|command| match &command {
        Command::Enqueue(enqueue) => Some((command.cost(), enqueue.runs.len())),
        _ => None,
    });
    measured.collect()
}

fn cost(fake: &Fake) -> usize {
    enqueues(fake).iter().map(|(cost, _)| cost).sum()
}

/// Checks that no chunk goes beyond its limit by more than one message to so many queues.
fn assert_chunks_are_bounded(fake: &Fake, queues: usize) {
    let largest = enqueues(fake).iter().map(|(cost, _)| *cost).max().unwrap();
    assert!(largest <= Command::BATCH_COST_MAX + 64 * (queues + 1), "{largest}");
}

async fn depth(client: &mut Client, name: &str) -> u32 {
    client.send(1, queue::Declare { queue: short(name), passive: true, ..queue::Declare::default() });
    client.expect::<queue::DeclareOk>().await.message_count
}

#[tokio::test(start_paused = true)]
async fn scaling_with_the_queues_of_an_exchange_does_not_depend_on_the_number_of_keys() {
    let mut measured = Vec::new();
    for (queues, keys) in [(50, 1), (50, 2), (50, 100), (500, 100)] {
        let (fake, _broker, mut client) = wide(queues).await;
        client.select_confirms().await;
        fake.hold();
        (0..100).for_each(|number| client.batch_publish("wide", &format!("key{}", number % keys), "m"));
        client.work();
        while submitted_messages(&fake) < 100 {
            client.mail().await;
        }
        // A time slice may end inside the batch, and begins a chunk with new runs.
        let chunks = enqueues(&fake);
        assert!(chunks.iter().all(|(_, runs)| *runs == queues), "{keys} keys: {chunks:?}");
        measured.push(cost(&fake) - chunks.len() * (64 + 32 * queues));
    }
    assert_eq!(measured, [20_000, 20_000, 20_000, 200_000]);
}

/// The number of messages that were submitted.
fn submitted_messages(fake: &Fake) -> u32 {
    fake.log().iter().map(|submitted| submitted.blob.slot_count()).sum()
}

#[tokio::test(start_paused = true)]
async fn a_publisher_stops_inside_one_read_when_its_messages_cost_too_much_and_others_go_on() {
    let (fake, broker, mut client) = wide(400).await;
    let mut other = Client::connect(&broker).await;
    other.declare("other").await;
    client.select_confirms().await;
    fake.hold();
    (0..400).for_each(|number| client.publish_with("wide", "", false, &mixed(number), &number.to_string()));
    client.work();
    while client.handler.wants_input() {
        client.mail().await;
    }
    assert!(client.heard_so_far().await.is_empty());
    assert!(cost(&fake) <= IN_FLIGHT_MAX + 64 * 401, "{}", cost(&fake));
    let held = submitted_messages(&fake);
    assert!(held < 400);
    other.publish("", "other", "passes");
    assert_eq!(submitted_messages(&fake), held + 1);

    fake.release();
    while client.expect::<basic::Ack>().await.delivery_tag < 400 {}
    assert_chunks_are_bounded(&fake, 400);
    assert_eq!(client.handler.publish_bytes_in_flight(), 0);
    assert_eq!(depth(&mut client, "q399").await, 400);
}

#[tokio::test(start_paused = true)]
async fn a_close_waits_for_messages_that_flow_control_holds_back() {
    let (fake, _broker, mut client) = wide(400).await;
    fake.hold();
    (0..400).for_each(|number| client.publish_with("wide", "", false, &mixed(number), "m"));
    client.send(1, channel::Close::default());
    client.batch(1, channel::Open {});
    client.work();
    while client.handler.wants_input() {
        client.mail().await;
    }
    assert!(submitted_messages(&fake) < 400 && client.heard_so_far().await.is_empty());
    fake.release();
    client.expect::<channel::CloseOk>().await;
    client.expect::<channel::OpenOk>().await;
    assert_eq!(depth(&mut client, "q399").await, 400);
}

#[tokio::test(start_paused = true)]
async fn messages_keep_their_order_in_each_queue_across_chunks_and_pauses() {
    let (_fake, _broker, mut client) = wide(3).await;
    let bodies: Vec<String> = (0..30).map(|number| number.to_string()).collect();
    for (number, body) in bodies.iter().enumerate() {
        let (exchange, key) = if number % 3 == 0 { ("", "q1") } else { ("wide", body.as_str()) };
        client.publish_with(exchange, key, false, &mixed(number / 2), body);
    }
    client.work();
    let expected: Vec<_> = bodies.iter().enumerate().filter(|(at, _)| at % 3 != 0).map(|(_, it)| it.clone()).collect();
    assert_eq!(drain(&mut client, "q1").await, bodies);
    assert_eq!(drain(&mut client, "q2").await, expected);
}

#[tokio::test(start_paused = true)]
async fn dead_letters_to_many_queues_are_bounded_in_flight_and_all_arrive() {
    let (fake, broker, mut client) = wide(400).await;
    let sources: Vec<QueueId> =
        (0..3).map(|number| declare(&fake, &format!("s{number}"), &[("x-dead-letter-exchange", "wide")])).collect();
    fake.hold();
    for source in sources {
        let letter = |number: u64| {
            let priority = Some(u8::from(number.is_multiple_of(2)));
            died_with(number, DeathReason::Rejected, "k", &BasicProperties { priority, ..Default::default() }, "m")
        };
        tell(&broker, source, (1..=250).map(letter).collect());
    }
    while cost(&fake) < IN_FLIGHT_MAX {
        tokio::task::yield_now().await;
    }
    client.heard_so_far().await;
    let chunks = enqueues(&fake).len();
    assert!(cost(&fake) <= IN_FLIGHT_MAX + 36 * 400 + 64 * chunks && submitted_messages(&fake) < 750);

    fake.release();
    while submitted_messages(&fake) < 750 {
        tokio::task::yield_now().await;
    }
    assert_chunks_are_bounded(&fake, 400);
    assert_eq!(depth(&mut client, "q7").await, 750);
}

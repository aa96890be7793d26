//! At-least-once dead letters that do not reach all their targets at the first try.

use std::sync::Arc;

use amqp_codec::methods::queue as queue_methods;
use broker_core::Broker;
use queue::{DeadLetter, DeathReason};
use replication::{DeadLetterBatch, Sessions};
use types::{FieldValue, QueueId, SeqRange};

use crate::{
    client::{Client, short},
    dead_letter::{declare, declare_with, died, parked, retried, settled, told},
    fake::{Fake, SHARDS},
};

fn source(fake: &Arc<Fake>, exchange: &str) -> QueueId {
    let strategy = ("x-dead-letter-strategy", "at-least-once");
    declare(fake, "q", &[("x-dead-letter-exchange", exchange), strategy, ("x-overflow", "reject-publish")])
}

/// Hands over a message with the routing key `dead`, as the last of the letters in flight.
fn tell(broker: &Broker, queue: QueueId, term: u64, message: u64, in_flight: SeqRange) {
    let (letter, record) = died(message, DeathReason::Expired, "dead", "x");
    let letters = vec![(DeadLetter { number: in_flight.last, ..letter }, record)];
    broker.dead_letters(SHARDS[0], DeadLetterBatch { queue, letters, term, in_flight: Some(vec![in_flight]) });
}

async fn depth(client: &mut Client, name: &str) -> u32 {
    client.send(1, queue_methods::Declare { queue: short(name), passive: true, ..Default::default() });
    client.expect::<queue_methods::DeclareOk>().await.message_count
}

#[tokio::test(start_paused = true)]
async fn a_letter_that_was_unroutable_arrives_after_a_later_one_and_a_change_of_leader() {
    let (fake, broker) = Fake::start();
    let (mut client, queue) = (Client::connect(&broker).await, source(&fake, ""));
    tell(&broker, queue, 1, 1, SeqRange::one(1));
    assert_eq!(told(&fake).await, [retried(queue, 1)]);
    client.declare("dead").await;
    tell(&broker, queue, 1, 2, SeqRange { first: 1, last: 2 });
    assert_eq!(told(&fake).await, [settled(queue, 2, 2)]);
    // The retry was not committed.
    for term in [2, 3] {
        tell(&broker, queue, term, 1, SeqRange::one(1));
        assert_eq!(told(&fake).await, [settled(queue, 1, 1)]);
        assert_eq!(depth(&mut client, "dead").await, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_full_queue_of_a_group_is_tried_again() {
    let (fake, broker) = Fake::start();
    let (mut client, queue) = (Client::connect(&broker).await, source(&fake, "amq.fanout"));
    let limit =
        vec![("x-max-length", FieldValue::I32(1)), ("x-overflow", FieldValue::LongStr("reject-publish".into()))];
    declare_with(&mut client, "full", limit).await;
    client.publish("", "full", "first");
    declare_with(&mut client, "other", Vec::new()).await;
    for name in ["other", "full"] {
        client.send(1, queue_methods::Bind { queue: short(name), exchange: short("amq.fanout"), ..Default::default() });
        client.expect::<queue_methods::BindOk>().await;
    }
    for number in 1..=3 {
        tell(&broker, queue, 1, 1, SeqRange::one(number));
        assert_eq!(told(&fake).await, [retried(queue, number)]);
    }
    client.send(1, queue_methods::Purge { queue: short("full"), ..Default::default() });
    client.expect::<queue_methods::PurgeOk>().await;
    tell(&broker, queue, 1, 1, SeqRange::one(4));
    assert_eq!(told(&fake).await, [settled(queue, 4, 4)]);
    for name in ["other", "full"] {
        assert_eq!(depth(&mut client, name).await, 1, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_metadata_lacks_the_source_keeps_its_letters() {
    let (fake, broker) = Fake::start();
    tell(&broker, QueueId(99), 1, 1, SeqRange::one(1));
    assert_eq!(told(&fake).await, [parked(QueueId(99), 1, queue::ParkCause::NoExchange)]);
}

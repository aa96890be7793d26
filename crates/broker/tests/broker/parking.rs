//! Dead letters that have nowhere to go are parked in their queue, and tried again.

use std::sync::Arc;

use amqp_codec::methods::queue as queue_methods;
use broker_core::Broker;
use capabilities::DataFormat;
use queue::{Command, DeadLetter, DeathReason, ParkCause};
use replication::{DeadLetterBatch, Sessions};
use types::{FieldValue, QueueId, SeqRange};

use crate::{
    client::{Client, short},
    dead_letter::{declare, declare_with, died, parked, settled, told},
    fake::{Fake, SHARDS},
};

/// Hands over the same message each time, under a new number.
fn tell(broker: &Broker, queue: QueueId, term: u64, number: u64, parked: Option<ParkCause>) {
    let (letter, record) = died(1, DeathReason::Expired, "dead", "x");
    let letters = vec![(DeadLetter { number, parked, ..letter }, record)];
    let in_flight = Some(vec![SeqRange::one(number)]);
    broker.dead_letters(SHARDS[0], DeadLetterBatch { queue, letters, term, in_flight });
}

async fn depth(client: &mut Client, name: &str) -> u32 {
    client.send(1, queue_methods::Declare { queue: short(name), passive: true, ..Default::default() });
    client.expect::<queue_methods::DeclareOk>().await.message_count
}

/// Returns a source whose dead letters go to these queues. The one named `full` takes none until it is purged.
async fn fan_out(fake: &Arc<Fake>, client: &mut Client, targets: &[&str]) -> QueueId {
    let limit =
        vec![("x-max-length", FieldValue::I32(1)), ("x-overflow", FieldValue::LongStr("reject-publish".into()))];
    declare_with(client, "full", limit).await;
    client.publish("", "full", "first");
    declare_with(client, "other", Vec::new()).await;
    for name in targets {
        client.send(1, queue_methods::Bind { queue: short(name), exchange: short("amq.fanout"), ..Default::default() });
        client.expect::<queue_methods::BindOk>().await;
    }
    declare(fake, "q", &[("x-dead-letter-exchange", "amq.fanout")])
}

async fn make_room(client: &mut Client) {
    client.send(1, queue_methods::Purge { queue: short("full"), ..Default::default() });
    client.expect::<queue_methods::PurgeOk>().await;
}

#[tokio::test(start_paused = true)]
async fn a_letter_without_a_route_is_parked_and_tried_when_the_topology_changes() {
    let (fake, broker) = Fake::start();
    let queue = declare(&fake, "q", &[("x-dead-letter-exchange", "")]);
    tell(&broker, queue, 1, 1, None);
    assert_eq!(told(&fake).await, [parked(queue, 1, ParkCause::Unroutable)]);
    declare(&fake, "dead", &[]);
    assert_eq!(told(&fake).await, [Command::TryParked { queue }]);
}

#[tokio::test(start_paused = true)]
async fn a_letter_without_a_route_is_dropped_before_data_format_6() {
    let (fake, broker) = Fake::start_in(DataFormat::V5);
    let queue = declare(&fake, "q", &[("x-dead-letter-exchange", "")]);
    crate::dead_letter::tell(&broker, queue, vec![died(1, DeathReason::Expired, "dead", "x")]);
    assert_eq!(told(&fake).await, [settled(queue, 1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_tries_the_parked_messages() {
    let (fake, broker) = Fake::start();
    let queue = declare(&fake, "q", &[("x-dead-letter-exchange", "")]);
    broker.dead_letters(SHARDS[0], DeadLetterBatch { queue, letters: Vec::new(), term: 2, in_flight: None });
    assert_eq!(told(&fake).await, [Command::TryParked { queue }]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_letter_is_parked_and_tried_after_a_pause() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let queue = fan_out(&fake, &mut client, &["full"]).await;
    tell(&broker, queue, 1, 1, None);
    assert_eq!(told(&fake).await, [parked(queue, 1, ParkCause::Refused)]);
    assert_eq!(told(&fake).await, [Command::TryParked { queue }]);
    make_room(&mut client).await;
    tell(&broker, queue, 1, 2, Some(ParkCause::Refused));
    assert_eq!(told(&fake).await, [settled(queue, 2, 2)]);
    assert_eq!(depth(&mut client, "full").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_letter_that_some_targets_have_goes_only_to_the_others() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let queue = fan_out(&fake, &mut client, &["full", "other"]).await;
    tell(&broker, queue, 1, 1, None);
    assert_eq!(told(&fake).await, [parked(queue, 1, ParkCause::PartlyRefused)]);
    make_room(&mut client).await;
    tell(&broker, queue, 1, 2, Some(ParkCause::PartlyRefused));
    assert_eq!(told(&fake).await, [settled(queue, 2, 2)]);
    assert_eq!([depth(&mut client, "full").await, depth(&mut client, "other").await], [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_letter_stays_parked_if_nobody_knows_which_targets_have_it() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let queue = fan_out(&fake, &mut client, &["other"]).await;
    tell(&broker, queue, 2, 2, Some(ParkCause::PartlyRefused));
    assert_eq!(told(&fake).await, [parked(queue, 2, ParkCause::PartlyDelivered)]);
    assert_eq!(depth(&mut client, "other").await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_letter_that_its_target_passes_on_as_its_own_is_not_sent_again() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    let text = |text: &'static str| FieldValue::LongStr(text.into());
    let overflow = ("x-overflow", text("reject-publish-dlx"));
    let arguments = vec![("x-max-length", FieldValue::I32(0)), overflow, ("x-dead-letter-exchange", text("none"))];
    declare_with(&mut client, "dead", arguments).await;
    let queue = declare(&fake, "q", &[("x-dead-letter-exchange", "")]);
    tell(&broker, queue, 1, 1, None);
    let mut heard = told(&fake).await;
    heard.retain(|command| command.queues().any(|id| id == queue));
    assert_eq!(heard, [settled(queue, 1, 1)]);
}

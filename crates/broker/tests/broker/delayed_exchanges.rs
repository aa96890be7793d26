//! An `x-delayed-message` exchange holds messages, and routes them when they are due.

use std::sync::Arc;

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic, exchange, queue},
};
use capabilities::DataFormat;
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, short},
    dead_letter::{declare_with, told},
    fake::Fake,
};

fn text(text: &'static str) -> FieldValue {
    FieldValue::LongStr(text.into())
}

fn delayed(more: Vec<(&str, FieldValue)>) -> BasicProperties {
    let headers = more.into_iter().chain([("x-delay", FieldValue::I32(1000))]);
    let headers = FieldTable(headers.map(|(name, value)| (short(name), value)).collect());
    BasicProperties { headers: Some(headers), ..BasicProperties::default() }
}

/// Returns a client that has declared the exchange `later`.
async fn start(format: DataFormat) -> (Arc<Fake>, Client) {
    let (fake, broker) = Fake::start_in(format);
    let mut client = Client::connect(&broker).await;
    let arguments = FieldTable(vec![(short("x-delayed-type"), text("direct"))]);
    let (exchange, type_) = (short("later"), short("x-delayed-message"));
    client.send(1, exchange::Declare { exchange, type_, arguments, auto_delete: true, ..exchange::Declare::default() });
    client.expect::<exchange::DeclareOk>().await;
    (fake, client)
}

/// Declares a queue, and binds it by its name.
async fn subscribe(client: &mut Client, name: &str, arguments: Vec<(&str, FieldValue)>) {
    declare_with(client, name, arguments).await;
    client.send(
        1,
        queue::Bind { queue: short(name), exchange: short("later"), routing_key: short(name), ..Default::default() },
    );
    client.expect::<queue::BindOk>().await;
}

async fn depth(client: &mut Client, name: &str) -> u32 {
    client.send(1, queue::Declare { queue: short(name), passive: true, ..Default::default() });
    client.expect::<queue::DeclareOk>().await.message_count
}

#[tokio::test(start_paused = true)]
async fn a_message_goes_to_the_queues_that_are_bound_when_it_is_due() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    let properties = BasicProperties { expiration: Some(short("60000")), ..delayed(vec![]) };
    client.publish_with("later", "q", false, &properties, "m");
    subscribe(&mut client, "q", vec![]).await;
    assert_eq!(depth(&mut client, "q").await, 0);
    fake.pass_ms(1000);
    client.consume("q", "c").await;
    let heard = client.hear().await;
    let Method::BasicDeliver(deliver) = heard.method else { panic!("{:?}", heard.method) };
    assert_eq!((deliver.exchange, deliver.routing_key), (short("later"), short("q")));
    assert_eq!(heard.properties.expiration, properties.expiration);
    assert_eq!(heard.properties.headers.unwrap().0, [(short("x-delay"), FieldValue::I32(-1000))]);
}

#[tokio::test(start_paused = true)]
async fn a_message_without_a_queue_is_returned_if_it_is_mandatory_and_else_dropped_when_due() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    client.publish_with("later", "q", true, &delayed(vec![]), "returned");
    client.work();
    client.expect::<basic::Return>().await;
    client.publish_with("later", "q", false, &delayed(vec![]), "dropped");
    client.work();
    fake.pass_ms(1000);
    let one = vec![types::SeqRange::one(1)];
    assert!(matches!(&told(&fake).await[..], [::queue::Command::SettleDead { ranges, .. }] if *ranges == one));
}

#[tokio::test(start_paused = true)]
async fn a_message_outlasts_the_last_binding_of_an_auto_delete_exchange() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    subscribe(&mut client, "q", vec![]).await;
    client.publish_with("later", "q", false, &delayed(vec![]), "m");
    client.send(1, queue::Delete { queue: short("q"), ..Default::default() });
    client.expect::<queue::DeleteOk>().await;
    subscribe(&mut client, "q", vec![]).await;
    fake.pass_ms(1000);
    client.consume("q", "c").await;
    assert_eq!(client.expect_delivery().await.1, "m");
}

#[tokio::test(start_paused = true)]
async fn a_dead_letter_without_a_queue_is_parked_when_it_is_due() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    let arguments = vec![("x-message-ttl", FieldValue::I32(0)), ("x-dead-letter-exchange", text("later"))];
    declare_with(&mut client, "source", arguments).await;
    client.publish_with("", "source", false, &delayed(vec![]), "m");
    client.work();
    told(&fake).await;
    fake.pass_ms(1000);
    assert!(matches!(told(&fake).await[..], [::queue::Command::ParkDead { .. }]));
}

#[tokio::test(start_paused = true)]
async fn blind_copies_arrive_and_stay_blind() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    subscribe(&mut client, "blind", vec![]).await;
    client.publish_with("later", "q", false, &delayed(vec![("BCC", FieldValue::Array(vec![text("blind")]))]), "m");
    client.work();
    fake.pass_ms(1000);
    client.consume("blind", "c").await;
    assert_eq!(client.hear().await.properties.headers.unwrap().get("BCC"), None);
}

#[tokio::test(start_paused = true)]
async fn a_queue_drops_delayed_duplicates() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    subscribe(&mut client, "q", vec![("x-message-deduplication", FieldValue::Bool(true))]).await;
    for key in ["a", "a", "b"] {
        client.publish_with("later", "q", false, &delayed(vec![("x-deduplication-header", text(key))]), "m");
    }
    client.work();
    fake.pass_ms(1000);
    told(&fake).await;
    assert_eq!(depth(&mut client, "q").await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_message_that_a_full_queue_refuses_is_parked() {
    let (fake, mut client) = start(DataFormat::LATEST).await;
    subscribe(&mut client, "q", vec![("x-max-length", FieldValue::I32(0)), ("x-overflow", text("reject-publish"))])
        .await;
    client.publish_with("later", "q", false, &delayed(vec![]), "m");
    client.work();
    fake.pass_ms(1000);
    assert!(matches!(told(&fake).await[..], [::queue::Command::ParkDead { .. }]));
}

#[tokio::test(start_paused = true)]
async fn an_exchange_from_before_the_switch_gets_its_holding_queue() {
    let (fake, _client) = start(DataFormat::V5).await;
    let has_one = || replication::Metadata::read(&*fake).holding_queue(b"/", b"later").is_some();
    assert!(!has_one());
    fake.change(metadata::Command::adopt(DataFormat::V6));
    assert!(has_one());
}

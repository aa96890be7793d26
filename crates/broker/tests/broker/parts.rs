//! Messages that come in parts, and those that the session settles itself.

use ::queue::Command;
use amqp_codec::methods::{Method, basic, queue};

use crate::{
    client::{Client, consume, short},
    fake::Fake,
};

async fn with_messages(client: &mut Client, count: usize) {
    client.declare("q").await;
    for number in 0..count {
        client.publish("", "q", &number.to_string());
    }
}

#[tokio::test(start_paused = true)]
async fn the_parts_of_what_a_consumer_holds_come_in_order() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, 9).await;
    fake.send_in_parts(2, false);
    client.consume("q", "c").await;
    client.publish("", "q", "9");
    for number in 0..10 {
        let (deliver, body) = client.expect_delivery().await;
        assert_eq!((deliver.delivery_tag, body), (number + 1, number.to_string()));
    }
    assert!(client.heard_so_far().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn what_a_cancelled_consumer_was_given_and_never_sent_is_for_others() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, 5).await;
    fake.send_in_parts(2, true);
    client.consume("q", "c").await;
    assert_eq!(client.expect_delivery().await.1, "0");
    assert_eq!(client.expect_delivery().await.1, "1");
    client.send(1, basic::Cancel { consumer_tag: short("c"), no_wait: false });
    client.expect::<basic::CancelOk>().await;
    client.send(1, queue::Declare { queue: short("q"), passive: true, ..queue::Declare::default() });
    assert_eq!(client.expect::<queue::DeclareOk>().await.message_count, 3, "it holds the two that it has");
}

#[tokio::test(start_paused = true)]
async fn what_needs_no_ack_is_settled_when_it_was_sent() {
    let (fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, 3).await;
    client.send(1, basic::Consume { no_ack: true, ..consume("q", "c") });
    client.expect::<basic::ConsumeOk>().await;
    for number in 0..3 {
        assert_eq!(client.expect_delivery().await.1, number.to_string());
    }
    let settled = || {
        let commands = fake.log().into_iter().flat_map(|chunk| chunk.commands);
        let ranges = commands.filter_map(|command| match command {
            Command::Settle { ranges, .. } => Some(ranges),
            _ => None,
        });
        ranges.flatten().map(|range| (range.first, range.last)).collect::<Vec<_>>()
    };
    while settled().is_empty() {
        client.mail().await;
    }
    assert_eq!(settled(), [(1, 3)]);
    client.send(1, basic::Get { queue: short("q"), no_ack: true });
    assert!(matches!(client.hear().await.method, Method::BasicGetEmpty(_)));
}

#[tokio::test(start_paused = true)]
async fn what_was_sent_without_ack_does_not_come_again_when_the_client_goes_at_once() {
    let (_fake, broker) = Fake::start();
    let mut client = Client::connect(&broker).await;
    with_messages(&mut client, 3).await;
    client.send(1, basic::Consume { no_ack: true, ..consume("q", "c") });
    client.expect::<basic::ConsumeOk>().await;
    for _ in 0..3 {
        client.expect_delivery().await;
    }
    client.hang_up();
    drop(client);
    let mut next = Client::connect(&broker).await;
    next.send(1, basic::Get { queue: short("q"), no_ack: true });
    assert!(matches!(next.hear().await.method, Method::BasicGetEmpty(_)));
}

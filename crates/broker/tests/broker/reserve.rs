//! The messages that a session keeps at hand for a fast consumer.

use std::{ops::Range, sync::Arc, time::Duration};

use amqp_codec::methods::{Method, basic, channel, queue};
use broker_core::Broker;
use types::{FieldTable, FieldValue};

use crate::{
    client::{Client, short},
    fake::Fake,
};

const MESSAGES: u32 = 1000;

struct Rig {
    fake: Arc<Fake>,
    broker: Arc<Broker>,
    observer: Client,
}

impl Rig {
    async fn start(is_single: bool) -> Self {
        let (fake, broker) = Fake::start();
        let mut observer = Client::connect(&broker).await;
        let arguments = FieldTable(vec![(short("x-single-active-consumer"), FieldValue::Bool(is_single))]);
        observer.send(1, queue::Declare { queue: short("q"), durable: true, arguments, ..Default::default() });
        observer.expect::<queue::DeclareOk>().await;
        (0..MESSAGES).for_each(|number| observer.batch_publish("", "q", &number.to_string()));
        observer.work();
        Rig { fake, broker, observer }
    }

    async fn consumer(&self) -> Client {
        let mut client = Client::connect(&self.broker).await;
        client.qos(100, false).await;
        client.consume("q", "c").await;
        client
    }

    /// Returns a consumer that has taken the messages up to 400, holds the last 100 of them, and has a reserve.
    async fn fast_consumer(&mut self) -> Client {
        let mut client = self.consumer().await;
        take(&mut client, 0..400).await;
        assert_eq!(self.ready().await, 400);
        client
    }

    async fn ready(&mut self) -> u32 {
        self.observer.send(1, queue::Declare { queue: short("q"), passive: true, ..Default::default() });
        self.observer.expect::<queue::DeclareOk>().await.message_count
    }
}

/// Expects first deliveries of exactly these messages, and acknowledges all but the last 100.
async fn take(client: &mut Client, numbers: Range<u32>) {
    for number in numbers.clone() {
        let (deliver, body) = client.expect_delivery().await;
        assert_eq!((body, deliver.redelivered), (number.to_string(), false));
        if number + 100 < numbers.end {
            client.ack(deliver.delivery_tag, false);
        }
    }
    assert!(client.heard_so_far().await.is_empty());
}

async fn pause(client: &mut Client) {
    for _ in 0..2 {
        tokio::time::advance(Duration::from_millis(251)).await;
        assert!(client.heard_so_far().await.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_consumer_has_no_reserve() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.consumer().await;
    for first in (0..MESSAGES).step_by(100) {
        take(&mut client, first..first + 100).await;
        assert_eq!(rig.ready().await, MESSAGES - first - 100);
        pause(&mut client).await;
        client.ack(0, true);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_commits_do_not_make_a_consumer_slow() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.consumer().await;
    for first in [0, 100] {
        take(&mut client, first..first + 100).await;
        rig.fake.hold();
        client.ack(0, true);
        tokio::time::advance(Duration::from_millis(400)).await;
        rig.fake.release();
    }
    take(&mut client, 200..300).await;
    assert_eq!(rig.ready().await, 500);
}

#[tokio::test(start_paused = true)]
async fn a_reserve_is_ready_again_when_its_consumer_slows_down() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.fast_consumer().await;
    pause(&mut client).await;
    assert_eq!(rig.ready().await, 600);
    let mut second = rig.consumer().await;
    take(&mut second, 400..500).await;
    client.ack(0, true);
    take(&mut client, 500..900).await;
    assert_eq!(rig.ready().await, 100, "competing consumers have no reserve");
}

#[tokio::test(start_paused = true)]
async fn acks_during_a_recall_whose_answer_is_lost_bring_each_message_once() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.fast_consumer().await;
    rig.fake.hold();
    pause(&mut client).await;
    client.ack(0, true);
    assert!(client.heard_so_far().await.is_empty());
    rig.fake.release_without_answers();
    take(&mut client, 400..MESSAGES).await;
}

#[tokio::test(start_paused = true)]
async fn only_the_messages_that_were_sent_are_redelivered_after_a_close() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.fast_consumer().await;
    client.send(1, channel::Close { reply_code: 200, ..Default::default() });
    client.expect::<channel::CloseOk>().await;
    let mut second = rig.consumer().await;
    for _ in 300..400 {
        assert!(second.expect_delivery().await.0.redelivered);
    }
    second.ack(0, true);
    take(&mut second, 400..MESSAGES).await;
}

#[tokio::test(start_paused = true)]
async fn the_next_single_active_consumer_begins_with_the_reserve_of_the_last() {
    let mut rig = Rig::start(true).await;
    let mut client = rig.fast_consumer().await;
    let mut second = rig.consumer().await;
    client.send(1, basic::Cancel { consumer_tag: short("c"), no_wait: false });
    assert!(matches!(client.hear().await.method, Method::BasicCancelOk(_)));
    client.ack(0, true);
    take(&mut second, 400..MESSAGES).await;
}

#[tokio::test(start_paused = true)]
async fn requeued_messages_come_again_before_the_reserve() {
    let mut rig = Rig::start(false).await;
    let mut client = rig.fast_consumer().await;
    client.send(1, basic::Nack { delivery_tag: 0, multiple: true, requeue: true });
    for number in 300..400 {
        let (deliver, body) = client.expect_delivery().await;
        assert_eq!((body, deliver.redelivered), (number.to_string(), true));
    }
    client.ack(0, true);
    take(&mut client, 400..500).await;
}

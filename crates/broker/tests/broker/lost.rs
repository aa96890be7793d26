//! Messages whose bodies no replica has.

use std::sync::Arc;

use amqp_codec::methods::basic;
use broker::Broker;

use crate::{
    client::{Client, short},
    fake::Fake,
};

async fn queue_with_lost_messages(fake: &Fake, broker: &Arc<Broker>) -> Client {
    fake.change(metadata::Command::adopt_format_4());
    fake.lose_bodies("lost");
    let mut client = Client::connect(broker).await;
    client.declare("q").await;
    for body in ["lost", "first", "lost", "lost", "second"] {
        client.publish("", "q", body);
    }
    client
}

#[tokio::test]
async fn a_consumer_gets_the_messages_behind_lost_ones_whatever_limits_it() {
    for is_global in [false, true] {
        let (fake, broker) = Fake::start();
        let mut client = queue_with_lost_messages(&fake, &broker).await;
        client.qos(1, is_global).await;
        client.consume("q", "c").await;
        for (tag, expected) in (1..).zip(["first", "second"]) {
            let (deliver, body) = client.expect_delivery().await;
            assert_eq!((deliver.delivery_tag, &*body), (tag, expected));
            client.ack(tag, false);
        }
        assert!(client.heard_so_far().await.is_empty());
    }
}

#[tokio::test]
async fn a_get_passes_over_lost_messages() {
    let (fake, broker) = Fake::start();
    let mut client = queue_with_lost_messages(&fake, &broker).await;
    let get = || basic::Get { queue: short("q"), no_ack: false };
    for left in [3, 0] {
        client.send(1, get());
        assert_eq!(client.expect::<basic::GetOk>().await.message_count, left);
    }
    client.send(1, get());
    client.expect::<basic::GetEmpty>().await;
}

//! Link credit: exact, lowered, drained and echoed, also across a change of leader.

use amqp10_codec::{Attach, Outcome, Role, SenderSettleMode};

use super::{Peer, data, filter, peer::Received, source, start, target};
use crate::{
    client::Client,
    fake::{Fake, SHARDS},
};

fn fill(client: &mut Client, count: u32) {
    (0..count).for_each(|n| client.publish("", "q", &n.to_string()));
}

fn credit_left(peer: &Peer, link: u32) -> Option<u32> {
    peer.link(link).flow.as_ref()?.link_credit
}

#[tokio::test(start_paused = true)]
async fn a_consumer_holds_no_more_than_its_credit() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    fill(&mut client, 5);
    let (one, other) = (peer.receiver(source("/queues/q")).await, peer.receiver(source("/queues/q")).await);
    assert_eq!(peer.bodies(one, 2).await, ["0", "1"]);
    assert_eq!(peer.bodies(other, 10).await, ["2", "3", "4"]);
}

#[tokio::test(start_paused = true)]
async fn lowered_credit_returns_messages_uncounted_and_the_consumer_goes_on() {
    for lose_answers in [Fake::release, Fake::release_without_answers, Fake::release_by_another_leader] {
        let (fake, _broker, mut client, mut peer) = start().await;
        fill(&mut client, 5);
        let link = peer.receiver(source("/queues/q")).await;
        fake.hold();
        peer.flow(link, 4, false, false);
        peer.flow(link, 1, false, false);
        lose_answers(&fake);
        SHARDS.into_iter().for_each(|group| fake.reissue(group));
        assert_eq!(peer.take(link).await.iter().map(Received::body).collect::<Vec<_>>(), ["0"]);
        let other = peer.receiver(source("/queues/q")).await;
        let next = peer.receive(other, 1).await.remove(0);
        assert_eq!((next.body().as_str(), next.acquisition()), ("1", (true, 0)));
        assert_eq!(peer.bodies(link, 10).await, ["2", "3", "4"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_is_answered_after_all_that_is_there() {
    for lose_answers in [Fake::release, Fake::release_by_another_leader] {
        let (fake, _broker, mut client, mut peer) = start().await;
        fill(&mut client, 3);
        let link = peer.receiver(source("/queues/q")).await;
        fake.hold();
        peer.flow(link, 10, true, false);
        assert!(peer.take(link).await.is_empty() && credit_left(&peer, link).is_none());
        lose_answers(&fake);
        assert_eq!(peer.take(link).await.len(), 3);
        assert_eq!(credit_left(&peer, link), Some(0));
        // The credit is gone in the queue, too.
        client.publish("", "q", "later");
        let other = peer.receiver(source("/queues/q")).await;
        assert_eq!(peer.bodies(other, 1).await, ["later"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_echo_reports_the_messages_that_wait() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    fill(&mut client, 3);
    let link = peer.receiver(source("/queues/q")).await;
    peer.flow(link, 0, false, true);
    peer.sync().await;
    assert_eq!(peer.link(link).flow.as_ref().unwrap().available, Some(3));
    assert_eq!(peer.bodies(link, 1).await, ["0"]);
}

#[tokio::test(start_paused = true)]
async fn the_reserve_of_a_link_returns_unmarked_at_a_pause_or_a_detach() {
    for detaches in [false, true] {
        let (_fake, _broker, mut client, mut peer) = start().await;
        fill(&mut client, 364);
        let link = peer.receiver(source("/queues/q")).await;
        for _ in 0..3 {
            let messages = peer.receive(link, 64).await;
            assert_eq!(messages.len(), 64);
            messages.iter().for_each(|message| peer.settle(message, Outcome::ACCEPTED, true));
        }
        assert_eq!(super::ready(&mut client).await, 44);
        if detaches {
            peer.detach(link, true).await;
        } else {
            tokio::time::advance(std::time::Duration::from_secs(1)).await;
            assert!(peer.receive(link, 0).await.is_empty());
        }
        let other = peer.receiver(source("/queues/q")).await;
        let rest = peer.receive(other, 200).await;
        assert_eq!((rest.len(), rest[0].body().as_str()), (172, "192"));
        assert!(rest.iter().all(|message| message.acquisition() == (true, 0)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_settled_link_loses_no_message_that_it_was_not_sent() {
    let (fake, _broker, _client, mut peer) = start().await;
    let pair = peer.management().await;
    peer.ask(pair, "PUT /queues/local", &[("exclusive", amqp10_codec::Value::Bool(true))]).await;
    let sender = peer.sender(target("/queues/local")).await;
    for body in ["0", "1", "2"] {
        peer.publish(sender, data(body)).await;
    }
    let (role, snd_settle_mode) = (Role::Receiver, SenderSettleMode::Settled);
    let link =
        peer.attach(Attach { role, snd_settle_mode, source: Some(source("/queues/local")), ..Attach::default() }).await;
    fake.hold();
    peer.flow(link, 3, false, false);
    peer.flow(link, 1, false, false);
    fake.release();
    assert_eq!(peer.take(link).await.len(), 1);
    peer.detach(link, true).await;
    let other = peer.receiver(source("/queues/local")).await;
    assert_eq!(peer.bodies(other, 5).await, ["1", "2"]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_is_drained_at_its_end() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let arguments =
        types::FieldTable(vec![(crate::client::short("x-queue-type"), types::FieldValue::LongStr("stream".into()))]);
    let queue = crate::client::short("s");
    client.send(1, amqp_codec::methods::queue::Declare { queue, durable: true, arguments, ..Default::default() });
    client.expect::<amqp_codec::methods::queue::DeclareOk>().await;
    let sender = peer.sender(target("/queues/s")).await;
    for body in ["0", "1", "2"] {
        peer.publish(sender, data(body)).await;
    }
    let filter = filter("rabbitmq:stream-offset-spec", amqp10_codec::Value::Ulong(1));
    let link = peer.receiver(amqp10_codec::Source { filter, ..source("/queues/s") }).await;
    peer.flow(link, 10, true, false);
    assert_eq!(peer.take(link).await.iter().map(Received::body).collect::<Vec<_>>(), ["1", "2"]);
    assert_eq!(credit_left(&peer, link), Some(0));
}

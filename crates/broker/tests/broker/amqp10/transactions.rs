//! Local transactions.

use amqp10_codec::{
    Control, Coordinator, Declare, DeliveryState, Discharge, Encode, Flow, Map, Outcome, Target, TransactionalState,
    Value,
};
use bytes::{Bytes, BytesMut};
use message::amqp10::{SectionKind, put_section};

use super::{Peer, addressed, data, ready, source, start, target};

async fn declare(peer: &mut Peer, coordinator: u32) -> Bytes {
    let id = peer.transfer(coordinator, Control::from(Declare::default()).to_message(), None);
    peer.sync().await;
    let DeliveryState::Outcome(Outcome::Declared(declared)) = &peer.outcomes[&id] else {
        panic!("{}", peer.outcome(id))
    };
    declared.txn_id.clone()
}

fn discharge(txn_id: &Bytes, fail: bool) -> Bytes {
    Control::from(Discharge { txn_id: txn_id.clone(), fail }).to_message()
}

fn within(txn_id: &Bytes, outcome: Option<Outcome>) -> DeliveryState {
    TransactionalState { txn_id: txn_id.clone(), outcome }.into()
}

#[tokio::test(start_paused = true)]
async fn messages_reach_their_queue_only_with_a_commit() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(target("/queues/q")).await);
    for (fail, expected) in [(true, 0), (false, 1)] {
        let txn = declare(&mut peer, coordinator).await;
        let id = peer.transfer(link, data("m"), Some(within(&txn, None)));
        assert_eq!((peer.outcome(id).as_str(), ready(&mut client).await), ("accepted", 0));
        assert_eq!(peer.publish(coordinator, discharge(&txn, fail)).await, "accepted");
        assert_eq!(ready(&mut client).await, expected);
        assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "amqp:transaction:unknown-id");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_redelivers_and_a_commit_settles_also_after_the_link_has_ended() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.receiver(source("/queues/q")).await);
    let (txn, message) = (declare(&mut peer, coordinator).await, peer.receive(link, 1).await.remove(0));
    peer.settle(&message, within(&txn, Some(Outcome::ACCEPTED)), true);
    peer.publish(coordinator, discharge(&txn, true)).await;
    let (txn, message) = (declare(&mut peer, coordinator).await, peer.receive(link, 1).await.remove(0));
    assert_eq!(message.acquisition(), (false, 1));
    peer.settle(&message, within(&txn, Some(Outcome::ACCEPTED)), true);
    peer.detach(link, true).await;
    assert!(peer.link(link).detach.is_some());
    assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "accepted");
    drop(peer);
    assert_eq!(ready(&mut client).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_message_that_cannot_be_published_rolls_all_back() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(Target::default()).await);
    for bad in [addressed("/exchanges/none"), addressed("/queues/none"), data("no address")] {
        let txn = declare(&mut peer, coordinator).await;
        peer.transfer(link, addressed("/queues/q"), Some(within(&txn, None)));
        peer.transfer(link, bad, Some(within(&txn, None)));
        assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "amqp:transaction:rollback");
    }
    let txn = declare(&mut peer, coordinator).await;
    assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "accepted");
    assert_eq!(ready(&mut client).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_commit_without_an_answer_closes_the_connection() {
    let (fake, _broker, mut client, mut peer) = start().await;
    let (coordinator, sender) = (peer.sender(Coordinator::default()).await, peer.sender(target("/queues/q")).await);
    let txn = declare(&mut peer, coordinator).await;
    peer.transfer(sender, data("output"), Some(within(&txn, None)));
    fake.hold();
    peer.transfer(coordinator, discharge(&txn, false), None);
    fake.fail_held();
    peer.sync().await;
    assert_eq!(peer.error.as_ref().unwrap().condition.to_string(), "amqp:connection:forced");
    assert_eq!(ready(&mut client).await, 0);
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_coordinator_rolls_back() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(target("/queues/q")).await);
    let txn = declare(&mut peer, coordinator).await;
    peer.transfer(link, data("m"), Some(within(&txn, None)));
    peer.detach(coordinator, true).await;
    peer.transfer(link, data("m"), Some(within(&txn, None)));
    assert_eq!((peer.condition(link).unwrap().as_str(), ready(&mut client).await), ("amqp:transaction:unknown-id", 0));
}

#[tokio::test(start_paused = true)]
async fn acquiring_messages_in_a_transaction_is_refused() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "m");
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.receiver(source("/queues/q")).await);
    let properties = Map::of_symbols([("txn-id", Value::Binary(&declare(&mut peer, coordinator).await))]);
    peer.send(&Flow { handle: Some(link), link_credit: Some(1), incoming_window: 9, properties, ..Flow::default() });
    assert!(peer.take(link).await.is_empty());
    assert_eq!(peer.condition(link).unwrap(), "amqp:not-implemented");
}

#[tokio::test(start_paused = true)]
async fn an_anonymous_producer_of_jms_declares_its_queue_in_and_outside_a_transaction() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(Target::default()).await);
    let to_queue = |name| -> Bytes {
        let mut head = BytesMut::new();
        Map::of_symbols([("x-opt-jms-dest", Value::Byte(0))])
            .encode(put_section(&mut head, SectionKind::MessageAnnotations));
        [&head[..], &addressed(name)].concat().into()
    };
    assert_eq!(peer.publish(link, addressed("one")).await, "amqp:not-found");
    assert_eq!(peer.publish(link, to_queue("one")).await, "accepted");
    let txn = declare(&mut peer, coordinator).await;
    peer.transfer(link, to_queue("two"), Some(within(&txn, None)));
    assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "accepted");
    for queue in ["/queues/one", "/queues/two"] {
        let receiver = peer.receiver(source(queue)).await;
        assert_eq!(peer.bodies(receiver, 5).await, ["m"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_transactions_of_one_coordinator_end_independently() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(Target::default()).await);
    let (good, bad) = (declare(&mut peer, coordinator).await, declare(&mut peer, coordinator).await);
    peer.transfer(link, addressed("/queues/q"), Some(within(&good, None)));
    let unknown = peer.transfer(link, addressed("none"), Some(within(&bad, None)));
    peer.sync().await;
    assert_eq!(peer.outcome(unknown), "amqp:not-found");
    assert_eq!(peer.publish(coordinator, discharge(&bad, false)).await, "amqp:transaction:rollback");
    assert_eq!(peer.publish(coordinator, discharge(&good, false)).await, "accepted");
    assert_eq!(ready(&mut client).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_commit_is_whole_although_its_connection_ends_before_the_answer() {
    let (fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "input");
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.receiver(source("/queues/q")).await);
    let sender = peer.sender(target("out")).await;
    let (txn, message) = (declare(&mut peer, coordinator).await, peer.receive(link, 1).await.remove(0));
    peer.settle(&message, within(&txn, Some(Outcome::ACCEPTED)), true);
    peer.transfer(sender, data("output"), Some(within(&txn, None)));
    fake.hold();
    peer.transfer(coordinator, discharge(&txn, false), None);
    drop(peer);
    fake.release();
    assert_eq!((ready(&mut client).await, client.declare("out").await.message_count), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn an_outcome_for_a_delivery_that_has_ended_with_its_link_rolls_all_back() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    client.publish("", "q", "input");
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.receiver(source("/queues/q")).await);
    let (txn, message) = (declare(&mut peer, coordinator).await, peer.receive(link, 1).await.remove(0));
    peer.detach(link, true).await;
    peer.settle(&message, within(&txn, Some(Outcome::ACCEPTED)), true);
    assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "amqp:transaction:rollback");
}

#[tokio::test(start_paused = true)]
async fn a_transfer_that_ends_its_link_rolls_all_back() {
    let (_fake, _broker, _client, mut peer) = start().await;
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.receiver(source("/queues/q")).await);
    let txn = declare(&mut peer, coordinator).await;
    peer.transfer(link, data("in the wrong direction"), Some(within(&txn, None)));
    assert_eq!(peer.publish(coordinator, discharge(&txn, false)).await, "amqp:transaction:rollback");
}

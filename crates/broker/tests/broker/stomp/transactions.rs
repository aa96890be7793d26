//! BEGIN, COMMIT and ABORT.

use broker_core::ProtocolConnection;

use super::{Peer, start};

const SEND: &str = "SEND destination:/queue/q";

#[tokio::test(start_paused = true)]
async fn transactions_are_independent_and_take_effect_at_their_commit() {
    let (fake, _broker, _, mut peer) = start().await;
    peer.ask("SUBSCRIBE id:s destination:/queue/q; BEGIN transaction:a; BEGIN transaction:b").await;
    assert_eq!(peer.ask(&format!("{SEND} transaction:a |a; {SEND} transaction:b |b; {SEND} |c")).await, "c");
    fake.hold();
    assert_eq!(peer.ask("ABORT transaction:a; COMMIT transaction:b receipt:1").await, "");
    fake.release();
    assert_eq!(peer.heard().await, "b; RECEIPT 1");
    assert_eq!(peer.ask("COMMIT transaction:a").await, "ERROR Bad transaction");
}

#[tokio::test(start_paused = true)]
async fn only_a_successful_commit_acknowledges() {
    for (end, answer, left) in [
        ("COMMIT", "RECEIPT 1", 0),
        ("ABORT", "RECEIPT 1", 1),
        ("DISCONNECT", "RECEIPT 1", 1),
        (
            "SEND destination:/queue/q transaction:t; SEND destination:/amq/queue/none transaction:t; COMMIT",
            "ERROR not_found 1",
            1,
        ),
    ] {
        let (_fake, _broker, mut client, mut peer) = start().await;
        peer.ask(&format!("{SEND} |a; SUBSCRIBE id:s destination:/queue/q ack:client; BEGIN transaction:t")).await;
        let frames = format!("ACK id:{} transaction:t; {end} transaction:t receipt:1; DISCONNECT", peer.ids["a"]);
        assert_eq!(peer.ask(&frames).await, answer);
        assert_eq!(client.declare("q").await.message_count, left, "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_a_queue_rejects_fails() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    crate::transactions::declare_full(&mut client).await;
    let frames = "BEGIN transaction:t; SEND destination:/amq/queue/full transaction:t; COMMIT transaction:t receipt:1";
    assert_eq!(peer.ask(frames).await, "ERROR precondition_failed 1");
}

#[tokio::test(start_paused = true)]
async fn open_transactions_are_bounded() {
    let (_fake, broker, _, mut peer) = start().await;
    let begins: Vec<_> = (0..1024).map(|number| format!("BEGIN transaction:{number}")).collect();
    assert_eq!(peer.ask(&begins.join("; ")).await, "");
    assert_eq!(peer.ask("BEGIN transaction:t").await, "ERROR Bad transaction");

    let mut peer = Peer::log_in(&broker, "guest", "guest").await;
    let large = format!("{SEND} transaction:t |{}", "x".repeat(2 << 20));
    peer.ask(&format!("BEGIN transaction:t; {large}; ABORT transaction:t; BEGIN transaction:t")).await;
    for _ in 0..32 {
        assert_eq!(peer.ask(&large).await, "");
    }
    assert_eq!(peer.ask(&large).await, "ERROR Bad transaction");
}

#[tokio::test(start_paused = true)]
async fn the_receipt_of_a_send_follows_only_a_successful_commit() {
    for (end, answer) in [
        ("COMMIT transaction:t receipt:2", "RECEIPT 1; RECEIPT 2"),
        ("COMMIT transaction:t", "RECEIPT 1"),
        ("ABORT transaction:t receipt:2", "RECEIPT 2"),
        ("SEND destination:/amq/queue/none transaction:t; COMMIT transaction:t receipt:2", "ERROR not_found 2"),
        ("SEND destination:/queue/q transaction:u receipt:2", "ERROR Bad transaction 2"),
    ] {
        let (_fake, _broker, _, mut peer) = start().await;
        assert_eq!(peer.ask(&format!("BEGIN transaction:t; {SEND} transaction:t receipt:1")).await, "");
        assert_eq!(peer.ask(end).await, answer);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_fails_if_a_message_that_it_acknowledges_was_requeued_meanwhile() {
    for (mode, acked, requeued) in [("client-individual", "a", "a"), ("client", "b", "a")] {
        let (_fake, _broker, mut client, mut peer) = start().await;
        peer.ask(&format!("{SEND} |a; {SEND} |b; SUBSCRIBE id:s destination:/queue/q ack:{mode}")).await;
        let (acked, requeued) = (peer.ids[acked].clone(), peer.ids[requeued].clone());
        peer.ask(&format!(
            "BEGIN transaction:t; ACK id:{acked} transaction:t; {SEND} transaction:t |c; NACK id:{requeued}"
        ))
        .await;
        assert_eq!(peer.ask("COMMIT transaction:t receipt:1").await, "ERROR Bad transaction 1");
        drop(peer);
        assert_eq!(client.declare("q").await.message_count, 2, "{mode}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_waits_for_the_receipt_of_a_send_gets_it_and_waits_only_once() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    assert_eq!(peer.ask(&format!("BEGIN transaction:t; {SEND} transaction:t receipt:1")).await, "");
    assert_eq!(peer.server.next_timeout(), Some(peer.now.plus_ms(500)));
    peer.now = peer.now.plus_ms(500);
    assert_eq!(peer.heard().await, "RECEIPT 1");
    assert_eq!(peer.ask(&format!("{SEND} transaction:t receipt:2")).await, "RECEIPT 2");
    assert_eq!(client.declare("q").await.message_count, 0);
    assert_eq!(peer.ask("COMMIT transaction:t receipt:3").await, "RECEIPT 3");
    let failing = "BEGIN transaction:t; SEND destination:/amq/queue/none transaction:t receipt:4; COMMIT transaction:t";
    assert_eq!(peer.ask(failing).await, "ERROR not_found");
}

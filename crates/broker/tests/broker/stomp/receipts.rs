//! A RECEIPT covers its frame and all earlier ones.

use amqp_codec::methods::queue;
use broker_core::ProtocolConnection;

use super::start;
use crate::client::short;

const SEND: &str = "SEND destination:/amq/queue/q";

#[tokio::test(start_paused = true)]
async fn any_receipt_waits_for_earlier_messages() {
    for (frame, answer) in [
        (SEND, "RECEIPT 1"),
        ("SEND destination:/topic/nobody", "RECEIPT 1"),
        ("BEGIN transaction:t", "RECEIPT 1"),
        ("DISCONNECT", "RECEIPT 1"),
        ("BEGIN transaction:t receipt:0; ABORT transaction:u", "RECEIPT 0; ERROR Bad transaction 1"),
    ] {
        let (fake, _broker, _, mut peer) = start().await;
        fake.hold();
        assert_eq!(peer.ask(&format!("{SEND}; {frame} receipt:1")).await, "", "{frame}");
        fake.release();
        assert_eq!(peer.heard().await, answer);
    }
}

#[tokio::test(start_paused = true)]
async fn a_receipt_waits_for_earlier_acknowledgements() {
    for (is_committed, answer) in [(true, "RECEIPT 1; b"), (false, "ERROR internal_error")] {
        let (fake, _broker, _, mut peer) = start().await;
        let frames = format!("{SEND} |a; SUBSCRIBE id:s destination:/queue/q ack:client");
        assert_eq!(peer.ask(&frames).await, "a");
        fake.hold();
        assert_eq!(peer.ask(&format!("ACK id:{}", peer.ids["a"])).await, "");
        assert!(fake.is_deferring());
        assert_eq!(peer.ask("BEGIN transaction:t receipt:1").await, "");
        assert!(!fake.is_deferring());
        if is_committed {
            fake.release()
        } else {
            fake.fail_held()
        }
        assert_eq!(peer.ask(&format!("{SEND} |b")).await, answer);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_message_ends_the_receipts() {
    for (receipt, error) in [(" receipt:2", "Message refused 2"), ("", "Message refused")] {
        let (fake, _broker, _, mut peer) = start().await;
        fake.hold();
        peer.ask(&format!("{SEND} receipt:1")).await;
        fake.release();
        fake.reject_next(&[(0, 1)]);
        let answer = peer.ask(&format!("{SEND}{receipt}; {SEND} receipt:3; DISCONNECT receipt:4")).await;
        assert_eq!(answer, format!("RECEIPT 1; ERROR {error}"));
        assert!(peer.server.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_of_leader_keeps_the_receipt_and_a_lost_majority_does_not() {
    let (fake, _broker, _, mut peer) = start().await;
    fake.hold();
    peer.ask(&format!("{SEND} receipt:1")).await;
    fake.release_by_another_leader();
    fake.hold();
    assert_eq!(peer.ask(&format!("{SEND} receipt:2")).await, "RECEIPT 1");
    fake.fail_held();
    assert_eq!(peer.heard().await, "ERROR Message refused 2");
}

#[tokio::test(start_paused = true)]
async fn a_false_user_id_stops_later_messages() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    let frames = format!("{SEND} user-id:guest receipt:1; {SEND} user-id:admin receipt:2; {SEND}");
    assert_eq!(peer.ask(&frames).await, "RECEIPT 1; ERROR precondition_failed 2");
    assert_eq!(client.declare("q").await.message_count, 1);
}

#[tokio::test(start_paused = true)]
async fn a_missing_queue_gives_no_receipt_and_is_declared_again() {
    let (_fake, _broker, mut client, mut peer) = start().await;
    peer.ask("SEND destination:/queue/q").await;
    client.send(1, queue::Delete { queue: short("q"), ..Default::default() });
    client.expect::<queue::DeleteOk>().await;
    assert_eq!(peer.ask("SEND destination:/queue/q").await, "");
    assert_eq!(peer.ask("SEND destination:/queue/q receipt:1").await, "RECEIPT 1");
    assert_eq!(peer.ask("SEND destination:/reply-queue/none receipt:2").await, "RECEIPT 2");
    assert_eq!(peer.ask("SEND destination:/amq/queue/none receipt:3").await, "ERROR not_found 3");
}

//! `perf rpc` against the scripted broker.

use std::process::ExitCode;

use crate::{
    broker::{Broker, Script},
    perf, perf_at,
};

#[tokio::test]
async fn each_call_is_two_messages_that_are_acknowledged_one_by_one() {
    for size in ["16", "300k"] {
        let broker = Broker::start(Script::default()).await;
        let ended = perf(&broker, &format!("rpc --calls 5 --size {size}")).await;
        assert_eq!(ended.exit, Ok(ExitCode::SUCCESS));
        assert_eq!((ended.number("/calls"), ended.number("/latency/count")), (5, 5));
        assert_eq!((broker.published(), broker.single_acks()), (10, 10));
        assert_eq!(broker.queues(), [""; 0]);
    }
}

#[tokio::test]
async fn the_calls_of_the_warm_up_are_not_reported() {
    let broker = Broker::start(Script::default()).await;
    let ended = perf(&broker, "rpc --seconds 0.02").await;
    assert!((1..broker.published() / 2).contains(&ended.number("/calls")), "{:#}", ended.report);
}

#[tokio::test]
async fn a_message_that_is_refused_lost_or_repeated_fails_its_call() {
    let repeated = "call 3 has failed: the broker delivered a message that does not belong to this call";
    for (script, options, expected) in [
        (Script { nack_every: 4, ..Script::default() }, "", "call 2 has failed: the broker refused a message"),
        (Script { repeat_every: 3, ..Script::default() }, "", repeated),
        (Script { lose_every: 1, ..Script::default() }, "--timeout 0.01", "call 1 has not ended within 0.01 s"),
    ] {
        let broker = Broker::start(script).await;
        let error = perf(&broker, &format!("rpc --calls 5 {options}")).await.exit.unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[tokio::test]
async fn the_server_declares_the_request_queue_at_the_second_address() {
    // The two brokers are no cluster, so the request never arrives, and only the first is asked to delete queues.
    let (caller, server) = (Broker::start(Script::default()).await, Broker::start(Script::default()).await);
    let uris = format!("amqp://{},amqp://{}", caller.address, server.address);
    perf_at(&uris, "rpc --calls 1 --timeout 0.01").await.exit.unwrap_err();
    assert_eq!(server.queues(), [format!("perf-rpc-{}-requests", std::process::id())]);
}

#[tokio::test]
async fn a_body_without_room_for_the_number_of_its_call_is_refused() {
    let broker = Broker::start(Script::default()).await;
    let error = perf(&broker, "rpc --size 15").await.exit.unwrap_err();
    assert!(error.starts_with("--size must be at least 16"), "{error}");
}

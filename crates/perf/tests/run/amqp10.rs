//! Runs over AMQP 1.0 have the same checks.

use std::process::ExitCode;

use crate::{
    Ended,
    broker::{Broker, Script},
    perf,
};

async fn run(script: Script, line: &str) -> Ended {
    perf(&Broker::start(script).await, &format!("run --protocol amqp10 {line}")).await
}

#[tokio::test]
async fn all_messages_arrive_in_each_kind_of_run() {
    for (messages, line) in [
        (9001, "--publishers 3 --consumers 2 --queues 4 --size 64 --connections-idle 2"),
        (5000, "--confirm-window 0 --ack-every 0"),
        (20, "--size 1M --confirm-window 2"),
        (300, "--fill --drain --prefetch 1 --ack-every 1 --queue-pattern a/%d"),
    ] {
        let ended = run(Script::default(), &format!("--messages {messages} {line}")).await;
        assert_eq!(ended.exit, Ok(ExitCode::SUCCESS), "{line}");
        assert_eq!((ended.queues("published"), ended.queues("received")), (messages, messages), "{line}");
    }
}

#[tokio::test]
async fn lost_and_repeated_messages_are_found() {
    let ended = run(Script { lose_every: 100, ..Script::default() }, "--messages 1000 --drain-timeout 0.2").await;
    assert_eq!((&ended.exit, ended.number("/missing")), (&Ok(ExitCode::from(2)), 10));
    let ended = run(Script { repeat_every: 300, ..Script::default() }, "--messages 1000").await;
    assert_eq!((&ended.exit, ended.queues("duplicates_unflagged")), (&Ok(ExitCode::from(2)), 3));
}

#[tokio::test]
async fn messages_that_are_not_accepted_are_an_error() {
    let ended = run(Script { nack_every: 10, ..Script::default() }, "--messages 1000").await;
    assert_eq!((&ended.exit, ended.queues("confirmed")), (&Ok(ExitCode::from(2)), 900));
    let error = ended.report["error"].as_str().unwrap();
    assert!(error.starts_with("the broker refused 100 of 1,000 messages with the outcome"), "{error}");
}

#[tokio::test]
async fn credit_that_is_withheld_until_the_end_is_an_error() {
    let ended = run(Script { blocks: true, ..Script::default() }, "--seconds 0.5 --drain-timeout 0.5").await;
    assert_eq!(ended.exit, Ok(ExitCode::from(2)));
    let error = ended.report["error"].as_str().unwrap();
    assert!(error.ends_with("it withheld credit until the end, as it does during an alarm"), "{error}");
}

#[tokio::test]
async fn after_a_reconnect_messages_without_an_outcome_are_published_again() {
    let script = Script { cut_at: 2000, ..Script::default() };
    let ended = run(script, "--messages 5000 --confirm-window 100 --reconnect").await;
    assert_eq!((&ended.exit, ended.number("/stages/0/total/disconnects")), (&Ok(ExitCode::SUCCESS), 1));
    assert_eq!((ended.queues("received"), ended.number("/missing")), (5000, 0));
}

//! Runs over MQTT have the same checks, and devices notice lost sessions and messages.

use std::process::ExitCode;

use crate::{
    Ended,
    broker::{Broker, Script},
    perf_at,
};

async fn perf(script: Script, line: &str) -> Ended {
    let broker = Broker::start(script).await;
    let ended = perf_at(&format!("mqtt://{}", broker.address), line).await;
    assert_eq!(broker.sessions() > 0, line.contains("--keep"), "{line}");
    ended
}

async fn run(script: Script, line: &str) -> Ended {
    perf(script, &format!("run --protocol mqtt {line}")).await
}

#[tokio::test]
async fn all_messages_arrive_also_when_packet_ids_wrap() {
    for (messages, line) in [
        (901, "--publishers 3 --consumers 2 --queues 4 --connections-idle 2"),
        (67_000, "--size 16"),
        (4, "--size 1M --confirm-window 2"),
    ] {
        let ended = run(Script::default(), &format!("--messages {messages} {line}")).await;
        assert_eq!(ended.exit, Ok(ExitCode::SUCCESS), "{line}");
        assert_eq!((ended.queues("confirmed"), ended.queues("received")), (messages, messages), "{line}");
    }
}

#[tokio::test]
async fn lost_repeated_and_refused_messages_are_found() {
    let ended = run(Script { lose_every: 100, ..Script::default() }, "--messages 1000 --drain-timeout 0.2").await;
    assert_eq!((&ended.exit, ended.number("/missing")), (&Ok(ExitCode::from(2)), 10));
    let ended = run(Script { repeat_every: 300, ..Script::default() }, "--messages 1000").await;
    assert_eq!((&ended.exit, ended.queues("duplicates_unflagged")), (&Ok(ExitCode::from(2)), 3));
    let ended = run(Script { nack_every: 10, ..Script::default() }, "--messages 1000").await;
    assert_eq!((&ended.exit, ended.queues("confirmed")), (&Ok(ExitCode::from(2)), 900));
}

#[tokio::test]
async fn after_a_reconnect_unacknowledged_messages_are_published_again() {
    let script = Script { cut_at: 250, ..Script::default() };
    let ended = run(script, "--messages 500 --confirm-window 100 --reconnect").await;
    assert_eq!((&ended.exit, ended.number("/stages/0/total/disconnects")), (&Ok(ExitCode::SUCCESS), 1));
    assert_eq!(ended.queues("received"), 500);
}

#[tokio::test]
async fn options_without_a_meaning_are_refused() {
    for line in [
        "--transient",
        "--fill",
        "--drain",
        "--queue-type quorum",
        "--ack-every 50",
        "--confirm-window 0",
        "--confirm-window 65536",
        "--consumers 2",
        "--queue-pattern a/+",
        "--size 256M",
    ] {
        let error = run(Script::default(), line).await.exit.unwrap_err();
        assert!(error.contains(line.split(' ').next().unwrap()), "{line}: {error}");
    }
    for line in ["run", "declare", "stream"] {
        let error = perf(Script::default(), line).await.exit.unwrap_err();
        assert!(error.contains("run --protocol mqtt"), "{line}: {error}");
    }
}

#[tokio::test]
async fn devices_reconnect_and_find_lost_sessions_and_messages() {
    let cut = Script { cuts_subscribers: true, ..Script::default() };
    for (script, line, exit, counts) in [
        (cut, "--hold 60", ExitCode::SUCCESS, [6, 0, 6]),
        (Script::default(), "--clean", ExitCode::SUCCESS, [0, 0, 0]),
        (Script { loses_sessions: true, ..cut }, "--hold 60 --timeout 2", ExitCode::FAILURE, [6, 6, 0]),
        (Script { lose_every: 3, ..Script::default() }, "--timeout 2 --keep", ExitCode::FAILURE, [0, 0, 4]),
    ] {
        let ended = perf(script, &format!("devices --count 6 {line}")).await;
        assert_eq!(["/reconnected", "/sessions_lost", "/received"].map(|name| ended.number(name)), counts, "{line}");
        assert_eq!(ended.exit, Ok(exit), "{line}");
    }
}

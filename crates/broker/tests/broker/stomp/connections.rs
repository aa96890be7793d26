//! The beginning and the end of a connection, and its timers.

use broker_core::ProtocolConnection;
use bytes::BytesMut;

use super::{Peer, start};

const CONNECT: &str = "CONNECT login:guest passcode:guest";

#[tokio::test(start_paused = true)]
async fn frames_before_the_end_of_the_input_are_carried_out() {
    let (_fake, broker, mut client, _) = start().await;
    let mut peer = Peer::new(&broker);
    let text =
        "CONNECT\nlogin: guest\npasscode: guest\n\n\0SEND\ndestination: /queue/new\n\n\0SEND\ndestination:new\n\n";
    peer.server.receive(peer.now, &mut BytesMut::from(text), true);
    assert_eq!((peer.heard().await.as_str(), peer.header("version")), ("CONNECTED", Some("1.0")));
    assert!(peer.server.is_finished());
    assert_eq!(client.declare("new").await.message_count, 1);
}

#[tokio::test(start_paused = true)]
async fn a_bad_first_frame_is_an_error() {
    let (_fake, broker, ..) = start().await;
    for (frames, error) in [
        ("SEND destination:q", "Illegal command"),
        ("CONNECT", "Bad CONNECT"),
        ("CONNECT accept-version:2.0", "Version mismatch"),
        ("CONNECT heart-beat:1", "Invalid header"),
        (&format!("{CONNECT} host:none; SEND destination:q receipt:1"), "Bad CONNECT"),
        (&format!("{CONNECT} content-length:8192"), "Invalid frame"),
    ] {
        let mut peer = Peer::new(&broker);
        assert_eq!(peer.ask(frames).await, format!("ERROR {error}"));
        assert!(peer.server.is_closed());
    }
}

#[tokio::test(start_paused = true)]
async fn timers_follow_the_granted_heartbeats() {
    let (_fake, broker, ..) = start().await;
    for (heartbeats, expected) in [
        (None, "10000 ERROR Timeout"),
        (Some(("0,0", "0,0")), ""),
        (Some(("1,4000", "4000,1000")), "2000 heartbeat, 3000 ERROR Timeout"),
        (Some(("0,1", "1000,0")), "500 heartbeat, 1000 heartbeat, 1500 heartbeat"),
    ] {
        let (mut peer, mut events) = (Peer::new(&broker), Vec::new());
        if let Some((asked, granted)) = heartbeats {
            peer.ask(&format!("{CONNECT} heart-beat:{asked}")).await;
            assert_eq!(peer.header("heart-beat"), Some(granted));
        }
        while let Some(at) = peer.server.next_timeout().filter(|_| events.len() < 3) {
            peer.now = at;
            peer.server.on_timeout(at);
            events.push(format!("{} {}", at.0, peer.heard().await));
        }
        assert_eq!(events.join(", "), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn an_alarm_also_stops_a_transaction_from_growing() {
    let (_fake, broker, _, mut peer) = start().await;
    broker.set_alarm(Some("low on memory"));
    peer.ask("BEGIN transaction:t").await;
    assert!(peer.server.wants_input());
    peer.ask("SEND destination:q transaction:t").await;
    assert!(peer.server.wants_input(), "a COMMIT may follow");
    for _ in 0..1000 {
        peer.ask("SEND destination:q transaction:t").await;
    }
    assert!(!peer.server.wants_input());
}

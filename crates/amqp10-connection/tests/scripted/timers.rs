//! Timeouts and heartbeats.

use amqp10_codec::{Close, Error, Open, ProtocolHeader, condition};
use amqp10_connection::{CloseReason, Config};
use types::Timestamp;

use crate::client::{Client, Got, init};

#[test]
fn the_time_of_the_broker_does_not_count_towards_the_handshake() {
    let mut client = Client::connected(Config::default());
    client.wait_until(9_999);
    client.send_bytes(&[&ProtocolHeader::Sasl.bytes()[..], &init("PLAIN")].concat());
    client.wait_until(60_000);
    client.server.accept_login(None);
    client.wait_until(69_999);
    assert!(!client.server.is_closed());
    client.wait_until(130_000);
    assert_eq!(client.server.close_reason(), Some(&CloseReason::HandshakeTimeout));
}

#[test]
fn a_heartbeat_follows_half_the_timeout_of_the_client_without_output() {
    let mut client = Client::opened(Config::default(), Open { idle_time_out: 1000, ..Open::default() });
    for (now, heartbeats) in [(499, 0), (500, 1), (999, 0), (2000, 3)] {
        client.wait_until(now);
        assert_eq!(client.got().iter().filter(|got| **got == Got::Heartbeat).count(), heartbeats, "{now}");
    }
}

#[test]
fn a_silent_client_is_closed_unless_it_is_not_read() {
    let mut client = Client::new();
    client.wait_until(80_000);
    client.send_bytes(&[0, 0, 0, 8, 2, 0, 0, 0]);
    client.wait_until(169_999);
    client.server.set_reading(Timestamp(client.now), false);
    client.wait_until(500_000);
    client.server.set_reading(Timestamp(client.now), true);
    client.wait_until(589_999);
    assert_eq!((client.got(), client.events()), (vec![], vec![]));
    client.wait_until(590_000);
    client.expect_error("connection", condition::RESOURCE_LIMIT_EXCEEDED);
}

#[test]
fn closing_waits_for_neither_the_broker_nor_the_client_for_ever() {
    let (mut client, error) = (Client::new(), Error::new(condition::CONNECTION_FORCED, "the node stops"));
    client.server.close(error.clone());
    client.wait_until(9_999);
    assert_eq!(client.frames(), []);
    client.wait_until(19_999);
    assert_eq!((client.frames(), client.server.is_closed()), (vec![Close { error: Some(error) }.into()], false));
    client.wait_until(20_000);
    assert!(client.server.is_closed());
}

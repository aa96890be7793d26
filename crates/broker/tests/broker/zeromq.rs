//! ZeroMQ's timing and bounds, which tests with libzmq cannot control.

use std::{net::SocketAddr, sync::Arc};

use broker_core::Broker;
use broker_core::ProtocolConnection;
use bytes::BytesMut;
use protocol_zeromq::ZeroMqConnection;
use types::Timestamp;
use zmtp_codec::frame::{self, Kind};

use crate::{client::Client, fake::Fake};

const NOTHING: [&str; 0] = [];

/// A client with the mechanism PLAIN.
pub(crate) struct Socket {
    connection: ZeroMqConnection,
    now: Timestamp,
    output: BytesMut,
}

impl Socket {
    /// Sends a whole handshake, byte by byte.
    pub(crate) fn start(broker: &Arc<Broker>, minor: u8, socket_type: &str, user: &str, password: &str) -> Socket {
        let (address, now) = (SocketAddr::from(([127, 0, 0, 1], 5555)), Timestamp(0));
        let connection = ZeroMqConnection::new(broker, Arc::default(), address, address, now);
        let mut socket = Socket { connection, now, output: BytesMut::new() };
        let mut bytes =
            BytesMut::from(&[&b"\xff\0\0\0\0\0\0\0\0\x7f\x03"[..], &[minor], b"PLAIN", &[0; 47]].concat()[..]);
        let field = |text: &str| [&[u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
        frame::put(&mut bytes, Kind::Command, &[b"\x05HELLO", &field(user), &field(password)]);
        frame::put(&mut bytes, Kind::Command, &[b"\x08INITIATE\x0bsocket-type\0\0\0", &field(socket_type)]);
        bytes.chunks(1).for_each(|byte| socket.write(byte));
        assert!(socket.output.split_to(74).ends_with(b"WELCOME"));
        socket
    }

    async fn open(broker: &Arc<Broker>, minor: u8, socket_type: &str, options: &str) -> Socket {
        let mut socket = Socket::start(broker, minor, socket_type, &format!("guest?{options}"), "guest");
        socket.run().await;
        assert!(frame::take(&mut socket.output, 255).unwrap().unwrap().1.starts_with(b"\x05READY"));
        socket
    }

    /// Sends a message whose frames are separated by `|`.
    pub(crate) fn send(&mut self, message: &str) {
        let mut frames = message.split('|').peekable();
        while let Some(body) = frames.next() {
            self.put(if frames.peek().is_some() { Kind::More } else { Kind::Last }, body);
        }
    }

    /// Returns the messages in that form, and the commands.
    pub(crate) async fn received(&mut self) -> Vec<String> {
        self.run().await;
        let (mut all, mut start) = (Vec::new(), String::new());
        while let Some((kind, body)) = frame::take(&mut self.output, usize::MAX).unwrap() {
            start += &String::from_utf8_lossy(&body);
            if kind == Kind::More { start.push('|') } else { all.push(std::mem::take(&mut start)) }
        }
        all
    }

    fn put(&mut self, kind: Kind, body: &str) {
        let mut bytes = BytesMut::new();
        frame::put(&mut bytes, kind, &[body.as_bytes()]);
        self.write(&bytes);
    }

    fn write(&mut self, bytes: &[u8]) {
        self.connection.receive(self.now, &mut bytes.into(), false);
        self.flush();
    }

    fn flush(&mut self) {
        self.connection.flush(self.now);
        while self.connection.is_behind() {
            self.connection.resume();
            self.connection.flush(self.now);
        }
        let mut pieces = Vec::new();
        self.connection.transmit(&mut pieces);
        self.output.extend(pieces);
    }

    async fn run(&mut self) {
        for _ in 0..60 {
            tokio::task::yield_now().await;
            self.connection.on_mail();
            self.flush();
        }
    }

    /// Advances to the next timer, and returns its time in milliseconds.
    fn time_out(&mut self) -> u64 {
        self.now = self.connection.next_timeout().unwrap();
        self.connection.on_timeout(self.now);
        self.now.0
    }
}

fn numbered(name: &str, number: u8) -> String {
    format!("\x04{name}\0\0\0\0\0\0\0{}", char::from(number))
}

fn ping(number: u8) -> String {
    numbered("PING\0\0", number)
}

#[tokio::test(start_paused = true)]
async fn a_request_is_answered_only_when_its_outcome_is_known() {
    let (fake, broker) = Fake::start();
    let mut dealer = Socket::open(&broker, 1, "DEALER", "queue=q").await;
    fake.hold();
    ["1||a", "no request", "2||b"].into_iter().for_each(|message| dealer.send(message));
    assert_eq!(dealer.received().await, NOTHING);
    fake.release();
    assert_eq!(dealer.received().await, ["1||OK", "2||OK"]);
    fake.hold();
    dealer.send("3||c");
    fake.fail_held();
    assert!(dealer.received().await[0].starts_with("3||ERROR NOT_CONFIRMED"));
}

#[tokio::test(start_paused = true)]
async fn a_pong_acknowledges_the_messages_before_its_ping_and_version_3_0_needs_none() {
    let (_fake, broker) = Fake::start();
    let mut push = Socket::open(&broker, 1, "PUSH", "queue=q").await;
    ["a", "b", "c||d"].into_iter().for_each(|message| push.send(message));
    let mut pull = Socket::open(&broker, 1, "PULL", "queue=q").await;
    assert_eq!(pull.received().await, ["a", &ping(1), "b", &ping(2), "c||d", &ping(3)]);
    pull.put(Kind::Command, &numbered("PONG", 2));
    drop(pull);
    assert_eq!(Socket::open(&broker, 0, "PULL", "queue=q").await.received().await, ["c||d"]);
    assert_eq!(Socket::open(&broker, 1, "PULL", "queue=q").await.received().await, NOTHING);
}

#[tokio::test(start_paused = true)]
async fn subscriptions_are_counted_prefixes_in_both_versions() {
    for (minor, kind, add, cancel) in [(0, Kind::Last, "\x01", "\0"), (1, Kind::Command, "\x09SUBSCRIBE", "\x06CANCEL")]
    {
        let (_fake, broker) = Fake::start();
        let mut publisher = Socket::open(&broker, minor, "PUB", "").await;
        assert_eq!(publisher.received().await, [add]);
        let (mut sub, all) = (Socket::open(&broker, minor, "SUB", "").await, ["ab|m", "ac m", "b|m"]);
        for (command, prefix, count) in [
            (cancel, "a", 0),
            (add, "ab", 1),
            (add, "a", 2),
            (add, "a", 2),
            (cancel, "a", 2),
            (cancel, "a", 1),
            (add, "", 3),
        ] {
            sub.put(kind, &format!("{command}{prefix}"));
            all.into_iter().for_each(|message| publisher.send(message));
            publisher.run().await;
            assert_eq!(sub.received().await, all[..count], "{command} {prefix}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_named_queue_keeps_its_backlog_for_prefixes_that_arrive_late() {
    let (_fake, broker) = Fake::start();
    let mut sub = Socket::open(&broker, 1, "SUB", "queue=q").await;
    Client::connect(&broker).await.publish("amq.topic", "second", "m");
    assert_eq!(sub.received().await, NOTHING);
    sub.put(Kind::Command, "\x09SUBSCRIBEfirst");
    assert_eq!(sub.received().await, ["second|m", &ping(1)]);
}

#[tokio::test(start_paused = true)]
async fn the_ttl_of_a_ping_runs_only_while_the_client_is_read() {
    let (_fake, broker) = Fake::start();
    let mut push = Socket::open(&broker, 1, "PUSH", "queue=q").await;
    push.put(Kind::Command, "\x04PING\0\x01context");
    assert_eq!(push.received().await, ["\x04PONGcontext"]);
    push.connection.set_reading(push.now, false);
    assert_eq!((push.time_out(), push.received().await), (250, vec![ping(0)]));
    push.connection.set_reading(push.now, true);
    assert_eq!((push.time_out(), push.connection.is_closed()), (350, true));
}

#[tokio::test(start_paused = true)]
async fn a_handshake_that_may_succeed_later_ends_slowly_and_without_an_error() {
    let (fake, broker) = Fake::start();
    for (user, is_down) in [("guest?exchange=missing", false), ("missing:guest", false), ("guest?queue=q", true)] {
        fake.set_metadata_down(is_down);
        let mut push = Socket::start(&broker, 1, "PUSH", user, "guest");
        assert_eq!((push.received().await, push.connection.is_closed()), (vec![], false), "{user}");
        assert_eq!((push.time_out(), push.connection.is_closed()), (1000, true), "{user}");
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_input_ends_the_connection_with_its_reason() {
    type Act = fn(&mut Socket);
    let table: [(&str, Act, &str); 9] = [
        ("PUSH", |socket| socket.write(b"\x02\x7f\0\0\0\0\0\0\0"), "larger than the limit"),
        ("PUSH", |socket| socket.send(&"|".repeat(256)), "more than 256 frames"),
        ("PUSH", |socket| socket.write(b"\x05"), "invalid flags"),
        ("PUSH", |socket| socket.put(Kind::Command, "\x04PING"), "malformed"),
        ("REQ", |socket| socket.send("m"), "needs an empty frame"),
        ("DEALER", |socket| socket.send(&("i".repeat(1025) + "||m")), "an envelope has at most"),
        ("PULL", |socket| socket.send("m"), "may not send"),
        ("SUB", |socket| socket.send(&"\x01".repeat(257)), "up to 255 bytes"),
        ("SUB", |socket| (0..=4096).for_each(|number| socket.send(&format!("\x01{number}"))), "4096 prefixes"),
    ];
    let (_fake, broker) = Fake::start();
    for (socket_type, act, reason) in table {
        let mut socket = Socket::open(&broker, 1, socket_type, "queue=q").await;
        act(&mut socket);
        let error = socket.received().await.concat();
        assert!(
            error.starts_with("\x05ERROR") && error.contains(reason) && socket.connection.is_closed(),
            "{reason}: {error}"
        );
    }
}

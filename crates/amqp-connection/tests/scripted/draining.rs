//! Draining: the broker's pending responses are sent before a channel or connection closes.

use amqp_codec::{
    ReplyCode,
    methods::{Method, basic, channel, connection},
};
use amqp_connection::{CloseReason, Event};

use crate::client::{Got, Peer, bytes_of, close, close_channel, publish_bytes};

/// Opens a connection with draining enabled, and channels 1 and 2.
fn peer() -> Peer {
    let mut peer = Peer::with_channel();
    peer.server.drain_before_closing();
    peer.send(2, &channel::Open {});
    peer.got();
    peer
}

/// Returns the channels that the broker is asked to drain. Panics on any other event.
#[track_caller]
fn draining(events: &[Event]) -> Vec<u16> {
    let number = |event: &Event| match event {
        Event::Method { channel, method: Method::ChannelClose(_) } => *channel,
        other => panic!("{other:?}"),
    };
    events.iter().map(number).collect()
}

/// Returns the methods sent to the client, each with its channel and, for a close, its reply code.
fn got(peer: &mut Peer) -> Vec<String> {
    let describe = |got| match got {
        Got::Method(number, Method::ChannelClose(close)) => format!("{number} channel.close {}", close.reply_code),
        Got::Method(number, Method::ConnectionClose(close)) => {
            format!("{number} connection.close {}", close.reply_code)
        }
        Got::Method(number, method) | Got::Content { channel: number, method, .. } => {
            format!("{number} {}", method.name())
        }
        Got::Heartbeat => "heartbeat".to_owned(),
    };
    peer.got().into_iter().map(describe).collect()
}

#[test]
fn close_ok_follows_the_answers_while_other_channels_go_on() {
    let mut peer = peer();
    assert_eq!(draining(&peer.send(1, &close_channel())), [1]);
    assert!(matches!(peer.send_bytes(&publish_bytes(2, "k", b"x"))[..], [Event::Publish { channel: 2, .. }]));
    assert!(peer.server.wants_input());
    peer.server.send(1, basic::QosOk {});
    peer.server.channel_drained(2);
    peer.server.channel_drained(1);
    assert_eq!(peer.poll(), [Event::ChannelClosed { channel: 1 }]);
    assert_eq!(got(&mut peer), ["1 basic.qos-ok", "1 channel.close-ok"]);
}

#[test]
fn an_error_comes_before_close_ok() {
    let mut peer = peer();
    peer.send(1, &close_channel());
    peer.server.soft_error(1, ReplyCode::NotFound, "no exchange", 60, 40);
    assert_eq!(peer.poll(), [Event::ChannelClosed { channel: 1 }]);
    assert_eq!(got(&mut peer), ["1 channel.close 404", "1 channel.close-ok"]);
    peer.send(1, &channel::CloseOk {});
    assert_eq!(peer.send(1, &channel::Open {}), [Event::ChannelOpened { channel: 1 }]);
}

#[test]
fn frames_for_a_draining_channel_wait_even_at_the_end_of_the_bytes() {
    let mut peer = peer();
    let bytes = [bytes_of(1, &close_channel()), bytes_of(1, &channel::Open {}), publish_bytes(1, "k", b"x")];
    assert_eq!(draining(&peer.send_bytes(&bytes.concat())), [1]);
    assert!(!peer.server.wants_input());
    peer.server.handle_eof();
    assert_eq!(peer.poll(), []);
    peer.server.channel_drained(1);
    let events = peer.poll();
    assert_eq!(events[..2], [Event::ChannelClosed { channel: 1 }, Event::ChannelOpened { channel: 1 }]);
    assert!(matches!(events[2..], [Event::Publish { .. }, _, _, Event::Closed]), "{events:?}");
}

#[test]
fn an_error_that_the_connection_finds_waits_for_earlier_answers_and_errors() {
    let mut peer = peer();
    for number in [1, 2] {
        assert_eq!(draining(&peer.send(number, &basic::Ack { delivery_tag: 9, multiple: false })), [number]);
    }
    peer.server.send(1, basic::QosOk {});
    peer.server.channel_drained(1);
    peer.server.soft_error(2, ReplyCode::NotFound, "no exchange", 60, 40);
    peer.server.channel_drained(2);
    assert_eq!(got(&mut peer), ["1 basic.qos-ok", "1 channel.close 406", "2 channel.close 404"]);
}

#[test]
fn the_close_of_the_connection_waits_for_all_channels() {
    let mut peer = peer();
    let bytes = [bytes_of(0, &close()), publish_bytes(1, "k", b"x")];
    assert_eq!(draining(&peer.send_bytes(&bytes.concat())), [1, 2]);
    peer.server.handle_eof();
    peer.server.channel_drained(1);
    assert_eq!(peer.poll(), [Event::ChannelClosed { channel: 1 }]);
    peer.server.soft_error(2, ReplyCode::NotFound, "no exchange", 60, 40);
    assert_eq!(peer.server.poll_event(), Some(Event::ChannelClosed { channel: 2 }));
    assert_eq!(peer.server.poll_event(), Some(Event::Closed));
    peer.server.release();
    assert_eq!(got(&mut peer), ["2 channel.close 404", "0 connection.close-ok"]);
    assert!(matches!(peer.server.close_reason(), Some(CloseReason::Client { code: 200, .. })));
}

#[test]
fn an_error_of_the_connection_comes_before_close_ok_whichever_is_first() {
    for is_close_first in [true, false] {
        let mut peer = peer();
        peer.withholds = true;
        if is_close_first {
            peer.send(0, &close());
        }
        peer.server.hard_error(ReplyCode::InternalError, "oops", 0, 0);
        peer.poll();
        if !is_close_first {
            peer.send(0, &close());
        }
        peer.server.release();
        assert_eq!(got(&mut peer), ["0 connection.close 541", "0 connection.close-ok"]);
        peer.send(0, &connection::CloseOk {});
        assert!(peer.server.is_closed());
    }
}

//! The ends of a connection.

use amqp10_codec::{Begin, Close, End, Error, FrameKind, Open, Role, condition, sasl};
use amqp10_connection::{CloseReason, DetachCause, Event};

use crate::client::{Client, attach, begin, frame, transfer};

#[test]
fn a_close_is_answered_when_the_broker_has_cleaned_up_even_after_the_end_of_the_input() {
    let mut client = Client::new();
    client.link(attach(0, Role::Sender));
    client.send(Close::default());
    client.publish(transfer(0, 0), b"x");
    client.server.handle_eof();
    assert!(matches!(&client.events()[..], [Event::Detached(link), Event::Closed] if link.cause == DetachCause::Ended));
    assert_eq!((client.frames(), client.server.is_closed()), (vec![], false));
    client.server.release();
    assert_eq!((client.frames(), client.server.is_closed()), (vec![Close::default().into()], true));
    assert_eq!(client.server.close_reason(), Some(&CloseReason::Client(None)));
}

#[test]
fn the_frames_before_the_end_of_the_input_take_effect() {
    let mut client = Client::new();
    client.link(attach(0, Role::Sender));
    let whole = frame(FrameKind::Amqp, 0, &transfer(0, 0), b"x");
    client.server.handle_eof();
    client.send_bytes(&[&whole[..], &whole[..10]].concat());
    let events = client.events();
    assert!(
        matches!(&events[..], [Event::Message(_), Event::Detached(link), Event::Closed] if link.cause == DetachCause::Failed)
    );
    assert_eq!((client.server.close_reason(), client.server.next_timeout()), (Some(&CloseReason::Lost), None));
}

#[test]
fn after_its_own_close_the_server_waits_only_for_that_of_the_client() {
    let mut client = Client::new();
    client.server.close(Error::new(condition::CONNECTION_FORCED, "the node stops"));
    client.expect_error("connection", condition::CONNECTION_FORCED);
    client.send(attach(0, Role::Sender));
    assert_eq!((client.event(), client.server.is_closed()), (Event::Closed, false));
    client.send(Close::default());
    assert_eq!((client.events(), client.frames(), client.server.is_closed()), (vec![], vec![], true));
}

#[test]
fn a_frame_that_fits_no_session_closes_the_connection() {
    let amqp = |channel, body: amqp10_codec::Performative| frame(FrameKind::Amqp, channel, &body, b"");
    let attached = |handle| Box::new(attach(handle, Role::Sender)).into();
    for (bytes, expected) in [
        (vec![0, 2, 0, 1, 2, 0, 0, 0], condition::FRAMING_ERROR),
        (vec![0, 0, 0, 8, 1, 0, 0, 0], condition::FRAMING_ERROR),
        (vec![0, 0, 0, 9, 2, 0, 0, 0, 0x40], condition::DECODE_ERROR),
        (frame(FrameKind::Sasl, 0, &sasl::Response::default(), b""), condition::FRAMING_ERROR),
        (frame(FrameKind::Amqp, 0, &End::default(), b"x"), condition::DECODE_ERROR),
        (amqp(2048, begin(1).into()), condition::FRAMING_ERROR),
        (amqp(0, begin(1).into()), condition::ILLEGAL_STATE),
        (amqp(1, Begin { remote_channel: Some(0), ..begin(1) }.into()), condition::ILLEGAL_STATE),
        (amqp(1, End::default().into()), condition::ILLEGAL_STATE),
        (amqp(0, Box::<Open>::default().into()), condition::ILLEGAL_STATE),
        (amqp(0, attached(0)), condition::HANDLE_IN_USE),
        (amqp(0, attached(2048)), condition::FRAMING_ERROR),
    ] {
        let mut client = Client::new();
        client.link(attach(0, Role::Sender));
        client.send_bytes(&bytes);
        client.expect_error("connection", expected);
        assert!(matches!(client.events()[..], [Event::Detached(_), Event::Closed]), "{bytes:?}");
    }
}

//! Protocol headers, SASL and `open`.

use amqp10_codec::{
    Error, FrameKind, Map, Open, Performative, ProtocolHeader, Value, condition,
    sasl::{self, Code, Sasl},
};
use amqp10_connection::{CloseReason, Config, Event, Tuning};

use crate::client::{Client, Got, begin, frame, init};

fn outcome(code: Code, additional_data: Option<&'static str>) -> Got {
    Got::Sasl(sasl::Outcome { code, additional_data: additional_data.map(Into::into) }.into())
}

fn greeted() -> Client {
    let mut client = Client::connected(Config::default());
    client.send_bytes(&ProtocolHeader::Sasl.bytes());
    let mechanisms = Sasl::from(sasl::Mechanisms { sasl_server_mechanisms: vec!["PLAIN".into()] });
    assert_eq!(client.got(), [Got::Header(ProtocolHeader::Sasl), Got::Sasl(mechanisms)]);
    client
}

#[test]
fn a_login_may_have_challenges_and_final_data() {
    let mut client = greeted();
    client.send_bytes(&init("PLAIN"));
    let login = client.event();
    assert_eq!(login, Event::Login { mechanism: "PLAIN".into(), response: "secret".into() });
    assert!(!format!("{login:?} {:?}", client.server).contains("secret"));
    client.server.challenge("who".into());
    assert_eq!(client.got(), [Got::Sasl(sasl::Challenge { challenge: "who".into() }.into())]);
    client.send_bytes(&frame(FrameKind::Sasl, 0, &sasl::Response { response: "me".into() }, b""));
    assert_eq!(client.event(), Event::LoginResponse("me".into()));
    client.server.accept_login(Some("proof".into()));
    assert_eq!(client.got(), [outcome(Code::Ok, Some("proof"))]);
}

#[test]
fn pipelined_frames_wait_for_the_login_and_for_the_open() {
    let mut client = greeted();
    let open = frame(FrameKind::Amqp, 0, &Open::default(), b"");
    client.send_bytes(&[&init("PLAIN")[..], &ProtocolHeader::Amqp.bytes(), &open].concat());
    client.send(begin(1));
    assert!(matches!(client.event(), Event::Login { .. }) && client.got().is_empty() && !client.server.wants_input());
    client.server.accept_login(None);
    assert_eq!(client.event(), Event::Open(Box::default()));
    assert_eq!(client.got(), [outcome(Code::Ok, None), Got::Header(ProtocolHeader::Amqp)]);
    client.server.accept_open();
    assert!(matches!(client.frames()[..], [Performative::Open(_), Performative::Begin(_)]));
    assert!(client.server.wants_input());
}

#[test]
fn nothing_that_follows_a_refused_login_takes_effect() {
    for mechanism in ["PLAIN", "OTHER"] {
        let mut client = greeted();
        client.send_bytes(&[&init(mechanism)[..], &ProtocolHeader::Amqp.bytes()].concat());
        client.send(Open::default());
        client.server.refuse_login();
        client.server.accept_login(None);
        assert_eq!(client.got(), [outcome(Code::Auth, None)]);
        let events = client.events();
        assert_eq!((events.len(), events.last()), (1 + usize::from(mechanism == "PLAIN"), Some(&Event::Closed)));
        assert!(client.server.is_closed());
    }
}

#[test]
fn another_header_gets_the_expected_one() {
    for header in [ProtocolHeader::Amqp.bytes(), ProtocolHeader::Tls.bytes(), *b"GET / HT"] {
        let mut client = Client::connected(Config::default());
        client.send_bytes(&header);
        assert_eq!((client.got(), client.event()), (vec![Got::Header(ProtocolHeader::Sasl)], Event::Closed));
        assert_eq!(client.server.close_reason(), Some(&CloseReason::UnsupportedHeader(header)));
    }
    let mut client = greeted();
    client.send_bytes(&[&init("PLAIN")[..], &ProtocolHeader::Sasl.bytes()].concat());
    client.server.accept_login(None);
    assert_eq!(client.got().pop(), Some(Got::Header(ProtocolHeader::Amqp)));
    assert!(client.server.is_closed());
}

#[test]
fn skipping_sasl_is_an_anonymous_login() {
    for (is_accepted, expected) in [(true, ProtocolHeader::Amqp), (false, ProtocolHeader::Sasl)] {
        let mut client = Client::connected(Config { mechanisms: vec!["ANONYMOUS".into()], ..Config::default() });
        client.send_bytes(&ProtocolHeader::Amqp.bytes());
        assert_eq!(client.event(), Event::Login { mechanism: "ANONYMOUS".into(), response: "".into() });
        if is_accepted {
            client.server.accept_login(None)
        } else {
            client.server.refuse_login()
        }
        assert_eq!((client.got(), client.server.is_closed()), (vec![Got::Header(expected)], !is_accepted));
    }
}

#[test]
fn a_bad_frame_before_the_login_ends_the_connection_silently() {
    for bytes in [
        frame(FrameKind::Amqp, 0, &Open::default(), b""),
        frame(FrameKind::Sasl, 0, &sasl::Response::default(), b""),
        frame(FrameKind::Sasl, 0, &Open::default(), b""),
        vec![0, 0, 0, 8, 2, 1, 0, 0],
        vec![0, 1, 0, 1, 2, 1, 0, 0],
    ] {
        let mut client = greeted();
        client.send_bytes(&bytes);
        assert_eq!(
            (client.event(), client.got(), client.server.is_closed()),
            (Event::Closed, vec![], true),
            "{bytes:?}"
        );
    }
}

#[test]
fn the_smaller_limits_of_both_ends_hold() {
    let mut client = Client::logged_in(Config::default());
    client.send(Open { max_frame_size: 1000, idle_time_out: 250, ..Open::default() });
    client.server.accept_open();
    let [Performative::Open(open)] = &client.frames()[..] else { panic!() };
    assert_eq!((open.max_frame_size, open.channel_max, open.idle_time_out), (131_072, 2047, 7500));
    assert_eq!(client.server.tuning(), Tuning { frame_bytes_max: 1000, channel_max: 2047, idle_timeout_ms: 250 });
}

#[test]
fn properties_that_do_not_fit_the_frames_of_the_client_are_left_out() {
    for (max_frame_size, has_properties) in [(512, false), (1024, true)] {
        let properties = Map::of_symbols([("long", Value::Binary(&[0; 600]))]);
        let mut client = Client::logged_in(Config { properties, ..Config::default() });
        client.send(Open { max_frame_size, ..Open::default() });
        client.server.accept_open();
        let [Performative::Open(open)] = &client.frames()[..] else { panic!() };
        assert_eq!(open.properties.get("long").is_some(), has_properties);
    }
}

#[test]
fn a_refused_open_gets_an_open_and_a_close_with_the_reason() {
    for (first, expected) in [
        (Performative::from(Box::new(Open::default())), condition::NOT_FOUND),
        (Box::new(Open { max_frame_size: 511, ..Open::default() }).into(), condition::INVALID_FIELD),
        (Box::new(Open { idle_time_out: 249, ..Open::default() }).into(), condition::INVALID_FIELD),
        (begin(1).into(), condition::ILLEGAL_STATE),
    ] {
        let mut client = Client::logged_in(Config::default());
        client.send(first);
        client.server.close(Error::new(condition::NOT_FOUND, "no such virtual host"));
        client.server.release();
        let [Performative::Open(open), Performative::Close(close)] = &client.frames()[..] else { panic!() };
        assert_eq!(open.properties.get("amqp:connection-establishment-failed"), Some(Value::Bool(true)));
        assert_eq!(close.error.as_ref().unwrap().condition, expected);
    }
}

#[test]
fn an_open_on_another_channel_than_0_is_a_framing_error() {
    let mut client = Client::logged_in(Config::default());
    client.send_bytes(&frame(FrameKind::Amqp, 1, &Open::default(), &[]));
    client.server.release();
    let [Performative::Open(_), Performative::Close(close)] = &client.frames()[..] else { panic!() };
    assert_eq!(close.error.as_ref().unwrap().condition, condition::FRAMING_ERROR);
}

//! The client against a server whose frames each test writes.

#![expect(clippy::unwrap_used, reason = "helpers of tests; the lint exempts only the test functions themselves")]

use std::time::Duration;

use amqp10_client::{Client, Config, Error, Event, Header, LinkId, Payload, Settling};
use amqp10_codec::{
    Attach, Begin, Close, Detach, Disposition, Encode, Flow, Frame, FrameKind, Open, Outcome, Performative,
    ProtocolHeader, Role, Source, Target, Transfer, Value, condition, sasl,
};
use bytes::{BufMut, Bytes, BytesMut};

/// The server's handle of the link, and its first delivery id, which wraps at once.
const HANDLE: u32 = 7;
const FIRST_ID: u32 = u32::MAX;

struct Script(Client);

impl Script {
    fn logging_in(config: Config) -> Self {
        let mut script = Script(Client::new(config));
        script.0.receive(&ProtocolHeader::Sasl.bytes());
        let mechanisms = sasl::Mechanisms { sasl_server_mechanisms: vec!["PLAIN".into()] };
        assert_eq!(script.frame(FrameKind::Sasl, &mechanisms, &[]), Ok(None));
        script
    }

    /// Opens a connection with frames of 512 bytes and windows of 4 frames, and asks for a link.
    fn attaching(role: Role, settling: Settling) -> (Self, LinkId) {
        let mut script = Script::logging_in(Config { incoming_window: 4, ..Config::default() });
        script.frame(FrameKind::Sasl, &sasl::Outcome { code: sasl::Code::Ok, additional_data: None }, &[]).unwrap();
        script.0.receive(&ProtocolHeader::Amqp.bytes());
        script.say(&Open { max_frame_size: 512, idle_time_out: 30_000, ..Open::default() });
        assert_eq!(script.say(&Begin { incoming_window: 4, handle_max: 0, ..Begin::default() }), Some(Event::Opened));
        let link = script.0.session().attach(role, "/queues/q", settling).unwrap();
        script.0.transmit(&mut BytesMut::new());
        (script, link)
    }

    fn attached(role: Role, settling: Settling) -> (Self, LinkId) {
        let (mut script, link) = Script::attaching(role, settling);
        let (source, target) = (Some(Source::default()), Some(Target::default().into()));
        let attach = Attach { source, target, initial_delivery_count: Some(0), ..refusal() };
        assert_eq!(script.say(&attach), Some(Event::Attached(link)));
        (script, link)
    }

    /// Passes a frame to the client byte by byte.
    fn frame(&mut self, kind: FrameKind, body: &impl Encode, payload: &[u8]) -> Result<Option<Event>, Error> {
        let mut bytes = BytesMut::from(&[2, u8::from(kind == FrameKind::Sasl), 0, 0][..]);
        body.encode(&mut bytes);
        bytes.put_slice(payload);
        for byte in u32::try_from(bytes.len() + 4).unwrap().to_be_bytes().into_iter().chain(bytes) {
            assert_eq!(self.0.poll_event(), Ok(None));
            self.0.receive(&[byte]);
        }
        self.0.poll_event()
    }

    fn say(&mut self, performative: &impl Encode) -> Option<Event> {
        self.frame(FrameKind::Amqp, performative, &[]).unwrap()
    }

    fn transfer(&mut self, number: u32, more: bool, payload: &[u8]) -> Result<Option<Event>, Error> {
        let delivery_id = Some(FIRST_ID.wrapping_add(number - 1));
        self.frame(FrameKind::Amqp, &Transfer { handle: HANDLE, delivery_id, more, ..Transfer::default() }, payload)
    }

    fn heard(&mut self) -> Vec<(Performative, Bytes)> {
        let mut bytes = BytesMut::new();
        self.0.transmit(&mut bytes);
        let frames = std::iter::from_fn(|| Frame::take(&mut bytes, 512).unwrap());
        frames.map(|Frame { mut body, .. }| (Performative::decode(&mut body).unwrap(), body)).collect()
    }
}

fn refusal() -> Attach {
    Attach { name: "0".to_owned(), handle: HANDLE, ..Attach::default() }
}

fn flow(next_incoming_id: u32, delivery_count: u32, link_credit: u32) -> Flow {
    Flow {
        next_incoming_id: Some(next_incoming_id),
        incoming_window: 4,
        handle: Some(HANDLE),
        delivery_count: Some(delivery_count),
        link_credit: Some(link_credit),
        ..Flow::default()
    }
}

#[test]
fn another_protocol_a_refused_login_and_a_refused_link_are_errors() {
    let mut client = Client::new(Config::default());
    client.receive(b"AMQP\0\0\x09\x01");
    assert_eq!(client.poll_event(), Err(Error::OtherProtocol));

    let refused = Script::logging_in(Config::default()).frame(FrameKind::Sasl, &sasl::Outcome::default(), &[]);
    assert_eq!(refused, Err(Error::LoginRefused(sasl::Code::Auth)));

    let (mut script, _) = Script::attaching(Role::Sender, Settling::First);
    assert_eq!(script.0.session().attach(Role::Sender, "q", Settling::First), Err(Error::TooManyLinks(1)));
    assert_eq!(script.say(&refusal()), None);
    let error = Some(amqp10_codec::Error::new(condition::NOT_FOUND, "no queue"));
    let error = script.frame(FrameKind::Amqp, &Detach { handle: HANDLE, closed: true, error }, &[]).unwrap_err();
    assert_eq!(error.to_string(), "the broker closed the link: amqp:not-found: no queue");
}

#[test]
fn a_begin_before_the_open_is_a_violation() {
    let mut script = Script::logging_in(Config::default());
    script.frame(FrameKind::Sasl, &sasl::Outcome { code: sasl::Code::Ok, additional_data: None }, &[]).unwrap();
    script.0.receive(&ProtocolHeader::Amqp.bytes());
    assert!(matches!(script.frame(FrameKind::Amqp, &Begin::default(), &[]), Err(Error::Violation(_))));
}

#[test]
fn a_repeated_open_begin_or_attach_and_a_transfer_to_a_sender_are_violations() {
    let sender = || Script::attached(Role::Sender, Settling::First).0;
    for result in [
        sender().frame(FrameKind::Amqp, &Open::default(), &[]),
        sender().frame(FrameKind::Amqp, &Begin::default(), &[]),
        sender().frame(FrameKind::Amqp, &Attach { handle: HANDLE + 1, ..refusal() }, &[]),
        sender().transfer(1, false, &[]),
    ] {
        assert!(matches!(result, Err(Error::Violation(_))), "{result:?}");
    }
}

#[test]
fn credit_counts_the_messages_that_the_server_has_not_seen() {
    let (mut script, link) = Script::attached(Role::Sender, Settling::First);
    assert!(!script.0.session().can_send(link));
    script.say(&flow(0, 0, 2));
    assert_eq!([(); 2].map(|()| script.0.session().send(link, b"x")), [1, 2]);
    assert!(!script.0.session().can_send(link));
    script.say(&flow(1, 1, 2));
    assert_eq!(script.0.session().credit(link), 1);
    let state = Some(Outcome::RELEASED.into());
    let both = Disposition { role: Role::Receiver, last: Some(1), settled: true, state, ..Disposition::default() };
    assert_eq!(script.say(&both), Some(Event::Outcome(1..=2, Outcome::RELEASED)));
}

#[test]
fn a_large_message_waits_for_the_window_between_its_frames() {
    let (mut script, link) = Script::attached(Role::Sender, Settling::Presettled);
    script.say(&flow(0, 0, 10));
    let payload: Vec<u8> = (0..=255).cycle().take(2500).collect();
    script.0.session().send(link, &payload);
    let mut frames = script.heard();
    assert_eq!((frames.len(), script.0.session().can_send(link)), (4, false));
    script.say(&flow(4, 1, 10));
    frames.extend(script.heard());
    assert!(script.0.session().can_send(link));
    let more = frames.iter().map(|(frame, _)| matches!(frame, Performative::Transfer(transfer) if transfer.more));
    assert_eq!(more.collect::<Vec<_>>(), [true, true, true, true, true, false]);
    assert_eq!(frames.into_iter().flat_map(|(_, part)| part).collect::<Vec<_>>(), payload);
}

#[test]
fn frames_are_joined_and_the_window_is_opened_again() {
    let (mut script, _) = Script::attached(Role::Receiver, Settling::First);
    let message = Header { is_durable: true, priority: Some(3) }.with_body(b"body");
    assert_eq!([&message[..5], &message[5..9]].map(|part| script.transfer(1, true, part)), [Ok(None), Ok(None)]);
    let Ok(Some(Event::Delivery(delivery))) = script.transfer(1, false, &message[9..]) else { panic!("no delivery") };
    assert_eq!((delivery.number, delivery.had_credit), (1, false));
    assert_eq!(Payload::parse(&delivery.payload).unwrap().body, b"body");
    assert!(matches!(&script.heard()[..], [(Performative::Flow(Flow { next_incoming_id: Some(3), .. }), _)]));
    assert!(matches!(script.transfer(3, false, &[]), Err(Error::Violation(_))));
}

#[test]
fn consecutive_equal_outcomes_share_a_disposition() {
    let (mut script, link) = Script::attached(Role::Receiver, Settling::Second);
    (1..=5).for_each(|number| drop(script.transfer(number, false, &[]).unwrap()));
    script.heard();
    for (number, outcome) in [1, 2, 3, 5].map(|number| (number, Outcome::ACCEPTED)) {
        script.0.session().settle(link, number, outcome);
    }
    script.0.session().settle(link, 4, Outcome::RELEASED);
    let ranges = script.heard().into_iter().map(|(frame, _)| match frame {
        Performative::Disposition(Disposition { first, last, settled: false, .. }) => (first, last),
        other => panic!("{other:?}"),
    });
    assert_eq!(ranges.collect::<Vec<_>>(), [(FIRST_ID, Some(1)), (3, None), (2, None)]);
    let settled = Disposition { first: FIRST_ID, last: Some(1), settled: true, ..Disposition::default() };
    assert_eq!(script.say(&settled), Some(Event::Settled(1..=3)));
}

#[test]
fn a_drain_uses_up_the_credit() {
    let (mut script, link) = Script::attached(Role::Receiver, Settling::First);
    script.0.session().set_credit(link, 5, true);
    script.transfer(1, false, &[]).unwrap();
    assert_eq!(script.0.session().credit(link), 4);
    assert_eq!((script.say(&flow(0, 5, 0)), script.0.session().credit(link)), (Some(Event::Flow(link)), 0));
}

#[test]
fn heartbeats_follow_the_server_and_a_close_is_answered() {
    let (mut script, _) = Script::attached(Role::Receiver, Settling::First);
    assert_eq!(script.0.heartbeat_interval(), Some(Duration::from_secs(15)));
    script.0.close();
    assert_eq!(script.say(&Close::default()), Some(Event::Closed));
}

#[test]
fn sections_are_found_by_either_kind_of_descriptor() {
    let header = b"\x00\xa3\x10amqp:header:list\xc0\x07\x05\x41\x40\x40\x41\x52\x03";
    let annotations = b"\x00\x53\x72\xc1\x08\x02\xa3\x03x-a\x52\x09";
    let message = [&header[..], annotations, b"\x00\x80\0\0\0\0\0\0\0\x75\xa0\x02hi"].concat();
    let payload = Payload::parse(&message).unwrap();
    assert_eq!((payload.is_redelivered, payload.delivery_count, payload.body), (false, 3, &b"hi"[..]));
    assert_eq!((payload.annotation("x-a"), payload.annotation("x-b")), (Ok(Some(Value::Uint(9))), Ok(None)));
    assert!(Payload::parse(&message[..message.len() - 1]).is_err());
}

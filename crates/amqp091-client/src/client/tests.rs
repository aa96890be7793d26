//! Tests the client against a scripted server.

use amqp_codec::methods::{basic, connection};
use types::ShortStr;

use super::*;
use crate::{Login, Message};

const NO_PROPERTIES: &[u8] = &[0, 0];

struct Script {
    client: Client,
    input: BytesMut,
    output: BytesMut,
}

impl Script {
    fn new(config: Config) -> Self {
        let mut output = BytesMut::new();
        let client = Client::new(config, &mut output);
        assert_eq!(output, b"AMQP\0\0\x09\x01"[..]);
        Script { client, input: BytesMut::new(), output: BytesMut::new() }
    }

    fn open(config: Config, frame_max: u32) -> Self {
        let mut script = Script::new(config);
        frame::encode_method(&mut script.input, 0, &connection::Start::default());
        frame::encode_method(&mut script.input, 0, &connection::Tune { frame_max, ..Default::default() });
        frame::encode_method(&mut script.input, 0, &connection::OpenOk);
        assert!(matches!(script.poll(), Ok(Some(Event::Opened(_)))));
        script
    }

    fn poll(&mut self) -> Result<Option<Event>, Error> {
        self.client.poll_event(&mut self.input, &mut self.output)
    }

    fn deliver(&mut self, body: &[u8], frame_max: u32) {
        let content = Content { properties: NO_PROPERTIES, body: &[body] };
        encode_message(&mut self.input, CHANNEL, frame_max, &basic::Deliver::default(), &content);
    }

    fn sent(&mut self) -> Vec<Method> {
        let frames = std::iter::from_fn(|| frame::decode_frame(&mut self.output, 0).unwrap());
        frames.map(|frame| Method::decode(frame.payload).unwrap()).collect()
    }
}

fn delivery(body: &[u8]) -> Message {
    Message {
        method: Method::BasicDeliver(basic::Deliver::default()),
        properties: NO_PROPERTIES.into(),
        body: body.to_vec().into(),
    }
}

#[test]
fn the_handshake_sends_the_settings() {
    let login = Login::Plain { user: "me".to_owned(), password: "secret".to_owned() };
    let config = Config { login, vhost: ShortStr::from_static("v"), heartbeat_s: 7, ..Config::default() };
    assert!(!format!("{config:?}").contains("secret"));
    let sent = Script::open(config, 8192).sent();
    let [Method::ConnectionStartOk(start), Method::ConnectionTuneOk(tune), Method::ConnectionOpen(open)] = &sent[..]
    else {
        panic!("{sent:?}")
    };
    assert_eq!(start.response, "\0me\0secret");
    assert_eq!((tune.frame_max, tune.heartbeat), (8192, 7));
    assert_eq!(open.virtual_host, "v");
}

#[test]
fn the_frame_size_respects_both_sides_and_the_protocol() {
    for (frame_max, proposed, agreed) in [(None, 0, 131_072), (None, 1, 4096), (Some(5000), 9000, 5000)] {
        assert_eq!(Script::open(Config { frame_max, ..Config::default() }, proposed).client.frame_max, agreed);
    }
}

#[test]
fn a_failed_handshake_reports_its_cause() {
    let mut script = Script::new(Config::default());
    script.input.extend_from_slice(b"HTTP");
    assert_eq!(script.poll(), Err(Error::WrongProtocol));

    let mut script = Script::new(Config::default());
    frame::encode_method(&mut script.input, 0, &connection::OpenOk);
    assert_eq!(script.poll(), Err(Error::violation("unexpected connection.open-ok")));

    let mut script = Script::new(Config::default());
    frame::encode_method(&mut script.input, 0, &connection::Close { reply_code: 403, ..Default::default() });
    assert!(matches!(script.poll(), Err(Error::Closed(CloseReason { code: 403, .. }))));
}

#[test]
fn messages_are_assembled_from_single_bytes() {
    let mut script = Script::open(Config::default(), 4096);
    for size in [0, 1, 4088, 4089, 10_000] {
        let body: Vec<u8> = (0..251).cycle().take(size).collect();
        script.deliver(&body, 4096);
        for byte in script.input.split() {
            assert_eq!(script.poll(), Ok(None));
            script.input.extend_from_slice(&[byte]);
        }
        assert_eq!(script.poll(), Ok(Some(Event::Message(delivery(&body)))));
    }
}

#[test]
fn an_oversized_body_is_skipped() {
    let mut script = Script::open(Config { body_bytes_max: 4, ..Config::default() }, 4096);
    script.deliver(&[7; 10_000], 4096);
    script.deliver(b"next", 4096);
    assert_eq!(script.poll(), Ok(Some(Event::Oversized(delivery(b"")))));
    assert_eq!(script.poll(), Ok(Some(Event::Message(delivery(b"next")))));
}

#[test]
fn a_frame_above_the_agreed_size_is_read_only_if_configured() {
    for read_frame_max in [None, Some(8192)] {
        let mut script = Script::open(Config { read_frame_max, ..Config::default() }, 4096);
        script.deliver(&[7; 5000], 0);
        assert_eq!(script.poll().is_ok(), read_frame_max.is_some());
    }
}

#[test]
fn a_message_that_is_cut_short_is_a_violation() {
    let mut script = Script::open(Config::default(), 4096);
    frame::encode_method(&mut script.input, CHANNEL, &basic::Deliver::default());
    script.deliver(b"next", 4096);
    assert_eq!(script.poll(), Err(Error::violation("a message is not complete")));
}

#[test]
fn closing_the_channel_is_answered_and_drops_its_incomplete_message() {
    let mut script = Script::open(Config::default(), 4096);
    script.output.clear();
    frame::encode_method(&mut script.input, CHANNEL, &basic::Deliver::default());
    frame::encode_method(&mut script.input, CHANNEL, &channel::Close { reply_code: 404, ..Default::default() });
    assert!(matches!(script.poll(), Ok(Some(Event::ChannelClosed(CloseReason { code: 404, .. })))));
    assert_eq!(script.sent(), [Method::ChannelCloseOk(channel::CloseOk)]);
    script.deliver(b"next", 4096);
    assert_eq!(script.poll(), Ok(Some(Event::Message(delivery(b"next")))));
}

#[test]
fn the_frames_of_several_channels_may_alternate() {
    let mut script = Script::open(Config { channel_max: 2, ..Config::default() }, 4096);
    frame::encode_method(&mut script.input, 2, &basic::Deliver::default());
    script.deliver(b"one", 4096);
    frame::encode_content_header(&mut script.input, 2, 60, 0, NO_PROPERTIES);
    frame::encode_method(&mut script.input, 3, &basic::Deliver::default());
    let mut poll = || script.client.poll_channel_event(&mut script.input, &mut script.output);
    assert_eq!(poll(), Ok(Some((1, Event::Message(delivery(b"one"))))));
    assert_eq!(poll(), Ok(Some((2, Event::Message(delivery(b""))))));
    assert!(matches!(poll(), Err(Error::Violation(_))));
}

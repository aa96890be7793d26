//! Translates the beginning and the end of a connection, and its heartbeats, to and from those of AMQP.

use amqp_codec::{
    EncodeMethod, ReplyCode,
    frame::{self, FRAME_MIN_SIZE, FrameKind},
    methods::{Method, connection},
};
use amqp_connection::{CloseReason, Connection};
use bytes::{Bytes, BytesMut};
use stream_codec::{Answer, Call, Code, Pairs, Request};
use types::{FieldTable, FieldValue, ShortStr, Timestamp};

use super::{StreamSession, dispatch::Served};
use crate::{ConnectionHandler, connection::Context};

/// The largest frame before the login, which may have a long token. Unit: bytes.
const FIRST_FRAME_MAX: u32 = 64 * 1024;

/// The state of that translation.
#[derive(Debug, Default)]
pub(super) struct Handshake {
    /// Frames for the connection of AMQP.
    said: BytesMut,
    server_properties: Pairs,
    mechanisms: Vec<Bytes>,
    client_properties: FieldTable,
    is_challenged: bool,
    pub(super) has_opened: bool,
    is_over: bool,
    /// The request that the connection has to answer, and its code if the connection ends instead.
    asking: Option<(Call, Code)>,
    /// The user name that came with the first secret.
    claimed: ShortStr,
    /// The largest frame of the client. Unit: bytes.
    pub(super) frame_max: u32,
    pub(super) takes_deliver_v2: bool,
    /// The fault of the client for which its connection is closed.
    pub(super) farewell: Option<(Code, String)>,
}

impl Handshake {
    pub(super) fn new() -> Self {
        Handshake { said: b"AMQP\0\0\x09\x01"[..].into(), frame_max: FIRST_FRAME_MAX, ..Handshake::default() }
    }

    pub(super) fn is_asking(&self) -> bool {
        self.asking.is_some()
    }

    fn say(&mut self, method: &impl EncodeMethod) {
        frame::encode_method(&mut self.said, 0, method);
    }

    fn ask(&mut self, call: Call, refusal: Code, method: &impl EncodeMethod) {
        self.asking = Some((call, refusal));
        self.say(method);
    }

    fn authenticate(&mut self, cx: &Context<'_>, call: Call, mechanism: &Bytes, response: Bytes) -> Served {
        let (refusal, plain) = (Code::AUTHENTICATION_FAILURE, auth::parse_plain(&response));
        if cx.shared.is_open {
            if mechanism != "PLAIN" || cx.shared.mechanism != "PLAIN" {
                return Err(Code::SASL_CANNOT_CHANGE_MECHANISM.into());
            }
            let credentials = plain.map_err(|_| Code::SASL_ERROR)?;
            if credentials.user != self.claimed {
                return Err(Code::SASL_CANNOT_CHANGE_USERNAME.into());
            }
            let update = connection::UpdateSecret { new_secret: credentials.password, reason: ShortStr::EMPTY };
            self.ask(call, refusal, &update);
        } else if std::mem::take(&mut self.is_challenged) {
            self.ask(call, refusal, &connection::SecureOk { response });
        } else if self.mechanisms.contains(mechanism) {
            self.claimed = plain.map(|credentials| credentials.user.compact()).unwrap_or_default();
            let (mechanism, locale) = (short(mechanism), ShortStr::from_static("en_US"));
            let client_properties = std::mem::take(&mut self.client_properties);
            self.ask(call, refusal, &connection::StartOk { client_properties, mechanism, response, locale });
        } else {
            return Err(Code::SASL_MECHANISM_NOT_SUPPORTED.into());
        }
        Ok(())
    }

    /// Takes the client's limits. Its `frame_max` bounds the chunks that it is sent.
    fn tune(&mut self, frame_max: u32, heartbeat_s: u32) {
        let frame_max = if frame_max == 0 { u32::MAX } else { frame_max.max(FRAME_MIN_SIZE) }.min(self.frame_max);
        let heartbeat = heartbeat_s.try_into().unwrap_or(u16::MAX);
        self.say(&connection::TuneOk { channel_max: 1, frame_max, heartbeat });
    }
}

impl StreamSession {
    /// Serves a request that concerns the connection itself. The connection of AMQP checks their order.
    pub(super) fn shake_hands(&mut self, cx: &mut Context<'_>, request: &Request) -> Served {
        let StreamSession { handshake, output, .. } = self;
        match request {
            Request::PeerProperties(call, pairs) if cx.shared.user.is_none() => {
                let fields = pairs.iter().map(|(name, value)| (short(name), FieldValue::LongStr(value.clone())));
                handshake.client_properties = FieldTable(fields.collect());
                output.answer(*call, Ok(Answer::Properties(handshake.server_properties.clone())));
            }
            Request::SaslHandshake(call) => output.answer(*call, Ok(Answer::Names(handshake.mechanisms.clone()))),
            Request::SaslAuthenticate { call, mechanism, response } => {
                handshake.authenticate(cx, *call, mechanism, response.clone())?;
            }
            Request::Tune { frame_max, heartbeat_s } => handshake.tune(*frame_max, *heartbeat_s),
            Request::Open { call, vhost } => {
                let refusal = Code::VIRTUAL_HOST_ACCESS_FAILURE;
                let virtual_host = ShortStr::from_bytes(vhost.clone()).map_err(|_| refusal)?;
                handshake.ask(*call, refusal, &connection::Open { virtual_host });
            }
            Request::ExchangeCommandVersions { call, takes_deliver_v2 } => {
                handshake.takes_deliver_v2 = *takes_deliver_v2;
                output.answer(*call, Ok(Answer::Versions));
            }
            Request::Close { call, code, reason } => {
                self.check_settled(cx)?;
                let close =
                    connection::Close { reply_code: *code, reply_text: short(reason), class_id: 0, method_id: 0 };
                self.handshake.ask(*call, Code::OK, &close);
            }
            Request::Heartbeat => {}
            _ => self.fail(cx, Code::UNKNOWN_FRAME, "unknown frame"),
        }
        Ok(())
    }

    /// Passes on what was said to the connection of AMQP, has its handler act, and translates the answers.
    pub(super) fn converse(&mut self, conn: &mut Connection, handler: &mut ConnectionHandler, now: Timestamp) {
        if !self.handshake.said.is_empty() {
            conn.handle_bytes(now, &mut std::mem::take(&mut self.handshake.said));
        }
        while let Some(event) = conn.poll_event() {
            handler.on_event(conn, event);
        }
        let mut pieces = Vec::new();
        conn.poll_transmit(&mut pieces);
        let mut heard = BytesMut::from(&pieces.concat()[..]);
        while let Ok(Some(frame)) = frame::decode_frame(&mut heard, 0) {
            match Method::decode(frame.payload) {
                Ok(method) if frame.kind == FrameKind::Method => self.hear(method),
                _ => self.output.heartbeat(),
            }
        }
        if conn.is_ending() && !std::mem::replace(&mut self.handshake.is_over, true) {
            self.say_farewell(conn.close_reason());
            // The socket stays open until the client has read that, so its answer need not be awaited.
            conn.handle_eof();
            self.converse(conn, handler, now);
        }
    }

    fn hear(&mut self, method: Method) {
        let StreamSession { handshake, output, advertised, .. } = self;
        match (method, handshake.asking) {
            (Method::ConnectionStart(start), _) => {
                let text =
                    |(name, value): &(ShortStr, FieldValue)| Some((name.bytes(), value.as_str()?.to_owned().into()));
                handshake.server_properties = start.server_properties.0.iter().filter_map(text).collect();
                handshake.mechanisms =
                    start.mechanisms.split(|byte| *byte == b' ').map(Bytes::copy_from_slice).collect();
            }
            (Method::ConnectionSecure(secure), Some((call, _))) => {
                handshake.is_challenged = true;
                output.challenge(call, &secure.challenge);
            }
            (Method::ConnectionTune(tune), Some((call, _))) => {
                handshake.frame_max = tune.frame_max;
                output.answer(call, Ok(Answer::Done));
                output.tune(tune.frame_max, tune.heartbeat);
            }
            (Method::ConnectionOpenOk(_), Some((call, _))) => {
                handshake.has_opened = true;
                let pairs =
                    [("advertised_host", advertised.host.clone()), ("advertised_port", advertised.port.to_string())];
                output
                    .answer(call, Ok(Answer::Properties(pairs.map(|(name, text)| (name.into(), text.into())).into())));
            }
            (Method::ConnectionUpdateSecretOk(_), Some((call, _))) => output.answer(call, Ok(Answer::Done)),
            _ => return,
        }
        handshake.asking = None;
    }

    /// As in RabbitMQ, a connection that an operator or a shutdown ends gets no `Close`: clients then connect again.
    fn say_farewell(&mut self, reason: Option<&CloseReason>) {
        match (self.handshake.asking.take(), self.handshake.farewell.take(), reason) {
            (_, _, Some(CloseReason::Server { code: ReplyCode::ConnectionForced, .. })) => {}
            (Some((call, code)), ..) => self.output.answer(call, Err(code)),
            (None, Some((code, text)), _) => self.output.close(code, text.as_bytes()),
            (None, None, Some(CloseReason::Server { text, .. })) => {
                self.output.close(Code::UNKNOWN_FRAME, text.as_bytes())
            }
            (None, None, _) => {}
        }
    }
}

fn short(text: &[u8]) -> ShortStr {
    ShortStr::truncated(&String::from_utf8_lossy(text))
}

//! The requests that concern the connection itself: login, tuning, virtual host and closing.

use broker_core::{Client, ClientEvent, listing::Tuning};
use bytes::Bytes;
use stream_codec::{Answer, Call, Code, Request};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{Session, ending::Ending};

/// The largest frame before the login, which may have a long token. Unit: bytes.
const FIRST_FRAME_MAX: u32 = 64 * 1024;
/// The least that a client can limit its frames to. Unit: bytes.
const FRAME_MIN: u32 = 4096;

/// The state of a connection's handshake.
#[derive(Debug)]
pub(crate) struct Handshake {
    phase: Phase,
    /// The request that waits for the core's answer.
    asking: Option<Call>,
    client_properties: FieldTable,
    /// The user name that came with the first secret, if the mechanism is PLAIN.
    plain_user: Option<ShortStr>,
    /// The largest frame that the client may send. Unit: bytes.
    pub(crate) frame_max: u32,
    /// The limits that the client has chosen. Its `frame_max` bounds the chunks that it is sent.
    pub(crate) tuning: Tuning,
    pub(crate) takes_deliver_v2: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Starting,
    Challenged,
    Tuning,
    Opening,
    Open,
}

impl Handshake {
    pub(crate) fn new() -> Self {
        Handshake {
            phase: Phase::Starting,
            asking: None,
            client_properties: FieldTable::default(),
            plain_user: None,
            frame_max: FIRST_FRAME_MAX,
            tuning: Tuning::default(),
            takes_deliver_v2: false,
        }
    }

    /// Returns whether a request waits for the core's answer.
    pub(crate) fn is_asking(&self) -> bool {
        self.asking.is_some()
    }

    /// Returns whether the virtual host was opened.
    pub(crate) fn is_open(&self) -> bool {
        self.phase == Phase::Open
    }
}

impl Session {
    /// Serves a request that concerns the connection itself, and refuses any other.
    pub(crate) fn shake_hands(&mut self, client: &mut Client, request: Request) {
        let Session { handshake, output, config, .. } = self;
        match request {
            Request::PeerProperties(call, pairs) if matches!(handshake.phase, Phase::Starting | Phase::Challenged) => {
                let fields = pairs.into_iter().map(|(name, value)| (short(&name), FieldValue::LongStr(value)));
                handshake.client_properties = FieldTable(fields.collect());
                output.answer(call, Ok(Answer::Properties(config.server_properties.clone())));
            }
            Request::SaslHandshake(call) => output.answer(call, Ok(Answer::Names(config.mechanisms.clone()))),
            Request::SaslAuthenticate { call, mechanism, response } => {
                if let Err(code) = self.authenticate(client, call, &mechanism, &response) {
                    client.note_error();
                    self.output.answer(call, Err(code));
                }
            }
            Request::Tune { frame_max, heartbeat_s } if handshake.phase == Phase::Tuning => {
                let frame_max = if frame_max == 0 { u32::MAX } else { frame_max.max(FRAME_MIN) }.min(config.frame_max);
                let heartbeat_s = heartbeat_s.try_into().unwrap_or(u16::MAX);
                handshake.tuning = Tuning { frame_max, channel_max: 1, heartbeat_s };
                handshake.phase = Phase::Opening;
                self.timers.start_heartbeats(self.now, heartbeat_s);
            }
            Request::Open { call, vhost } => self.open(client, call, &vhost),
            Request::ExchangeCommandVersions { call, takes_deliver_v2 } => {
                handshake.takes_deliver_v2 = takes_deliver_v2;
                output.answer(call, Ok(Answer::Versions));
            }
            Request::Close { .. } if !self.streams.is_settled(client) => self.blocked = Some(request),
            Request::Close { call, code, reason } => {
                output.answer(call, Ok(Answer::Done));
                self.end(client, Ending::ByClient { code, reason: short(&reason).to_string() });
            }
            Request::Heartbeat => {}
            _ => self.fail(client, Code::UNKNOWN_FRAME, "unknown frame"),
        }
    }

    /// Acts on an answer or a notice of the core.
    pub(crate) fn on_client_event(&mut self, client: &mut Client, event: ClientEvent) {
        let Session { handshake, output, config, timers, .. } = self;
        match (event, handshake.asking) {
            (ClientEvent::ForceClose(reason), _) => return self.end(client, Ending::Forced(reason)),
            // The protocol cannot announce an alarm, and the streams check their rights by themselves.
            (ClientEvent::Blocked(_) | ClientEvent::Unblocked | ClientEvent::RightsChanged, _) | (_, None) => return,
            (ClientEvent::Challenge(challenge), Some(call)) => {
                handshake.phase = Phase::Challenged;
                timers.resume_handshake(config.handshake_timeout_ms);
                output.challenge(call, &challenge);
            }
            (ClientEvent::LoggedIn, Some(call)) => {
                (handshake.phase, handshake.frame_max) = (Phase::Tuning, config.frame_max);
                timers.resume_handshake(config.handshake_timeout_ms);
                output.answer(call, Ok(Answer::Done));
                output.tune(config.frame_max, config.heartbeat_s);
            }
            (ClientEvent::Opened, Some(call)) => {
                handshake.phase = Phase::Open;
                timers.opened();
                let (host, port) = (config.advertised.host.clone(), config.advertised.port.to_string());
                let pairs = vec![("advertised_host".into(), host.into()), ("advertised_port".into(), port.into())];
                output.answer(call, Ok(Answer::Properties(pairs)));
            }
            (ClientEvent::SecretUpdated, Some(call)) => output.answer(call, Ok(Answer::Done)),
            (ClientEvent::LoginRefused | ClientEvent::MalformedResponse(_), Some(call)) => {
                self.refuse(client, call, Code::AUTHENTICATION_FAILURE, "the login was refused");
            }
            (ClientEvent::SecretRefused(failure), Some(call)) => {
                let reason = failure.map_or_else(|| "the new secret was refused".to_owned(), |it| it.to_string());
                self.refuse(client, call, Code::AUTHENTICATION_FAILURE, &reason);
            }
            (ClientEvent::OpenRefused(failure), Some(call)) => {
                self.refuse(client, call, Code::VIRTUAL_HOST_ACCESS_FAILURE, &failure.to_string());
            }
        }
        self.handshake.asking = None;
    }

    /// Returns the code of an error after which the connection goes on.
    fn authenticate(
        &mut self,
        client: &mut Client,
        call: Call,
        mechanism: &Bytes,
        response: &Bytes,
    ) -> Result<(), Code> {
        let (handshake, plain) = (&mut self.handshake, auth::parse_plain(response));
        match handshake.phase {
            Phase::Starting if !self.config.mechanisms.contains(mechanism) => {
                return Err(Code::SASL_MECHANISM_NOT_SUPPORTED);
            }
            Phase::Starting => {
                let user = plain.map(|credentials| credentials.user.compact()).unwrap_or_default();
                handshake.plain_user = (mechanism == "PLAIN").then_some(user);
                self.timers.hold_handshake();
                client.log_in(&short(mechanism), response, &std::mem::take(&mut handshake.client_properties));
            }
            Phase::Challenged => {
                self.timers.hold_handshake();
                client.respond(response);
            }
            Phase::Tuning | Phase::Opening => {
                self.refuse(client, call, Code::AUTHENTICATION_FAILURE, "the client logged in twice");
                return Ok(());
            }
            Phase::Open => {
                let user = handshake.plain_user.as_ref().filter(|_| mechanism == "PLAIN");
                let user = user.ok_or(Code::SASL_CANNOT_CHANGE_MECHANISM)?;
                let credentials = plain.map_err(|_| Code::SASL_ERROR)?;
                if credentials.user != *user {
                    return Err(Code::SASL_CANNOT_CHANGE_USERNAME);
                }
                client.log_in_again(credentials.password);
            }
        }
        self.handshake.asking = Some(call);
        Ok(())
    }

    fn open(&mut self, client: &mut Client, call: Call, vhost: &Bytes) {
        let refusal = Code::VIRTUAL_HOST_ACCESS_FAILURE;
        if self.handshake.phase != Phase::Opening {
            return self.refuse(client, call, refusal, "the client sent Open out of order");
        }
        let Some(vhost) = str::from_utf8(vhost).ok().and_then(|vhost| ShortStr::copy_from(vhost).ok()) else {
            return self.refuse(client, call, refusal, "the name of the virtual host is too long, or not UTF-8");
        };
        self.handshake.asking = Some(call);
        client.open(&vhost, self.handshake.tuning);
    }

    /// Answers a request with an error, and ends the connection.
    fn refuse(&mut self, client: &mut Client, call: Call, code: Code, reason: &str) {
        self.output.answer(call, Err(code));
        self.end(client, Ending::Failed(reason.to_owned()));
    }

    /// Ends the connection, unless it is over.
    pub(crate) fn end(&mut self, client: &mut Client, ending: Ending) {
        if self.ending.is_none() {
            (self.ending, self.handshake.asking, self.blocked) = (Some(ending), None, None);
            self.timers.stop();
            client.close();
        }
    }

    /// Sends `Close` because of an error of the client, after which nothing that it sends counts.
    pub(crate) fn fail(&mut self, client: &mut Client, code: Code, reason: &str) {
        self.has_failed = true;
        client.note_error();
        if self.ending.is_none() {
            self.output.close(code, reason.as_bytes());
        }
        self.end(client, Ending::Failed(reason.to_owned()));
    }
}

fn short(text: &[u8]) -> ShortStr {
    ShortStr::truncated(&String::from_utf8_lossy(text))
}

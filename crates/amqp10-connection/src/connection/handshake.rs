//! Protocol headers, the SASL exchange and `open` (part 2, sections 2.2 and 2.4.1, and part 5, section 5.3).

use amqp10_codec::{
    Error, FRAME_BYTES_MIN, Frame, FrameKind, Map, Open, ProtocolHeader, Symbol, Value, condition,
    sasl::{self, Code, Sasl},
};
use bytes::Bytes;

use super::{CloseReason, Connection, Phase, Tuning};
use crate::{Event, shared::frame_len};

const ANONYMOUS: Symbol = Symbol::from_static("ANONYMOUS");
/// The shortest idle timeout of a client, which bounds the timers that it can cause. Unit: milliseconds.
const IDLE_TIMEOUT_MIN_MS: u32 = 250;

impl Connection {
    /// Sends a challenge of the SASL mechanism. The client's answer is an [`Event::LoginResponse`].
    pub fn challenge(&mut self, challenge: Bytes) {
        match self.phase {
            Phase::LoggingIn { has_sasl: true } => {
                self.await_client(Phase::Challenged);
                self.send_sasl(sasl::Challenge { challenge }.into());
            }
            Phase::LoggingIn { has_sasl: false } => self.refuse_login(),
            _ => {}
        }
    }

    /// Accepts a login, with the mechanism's last message if it has one.
    pub fn accept_login(&mut self, additional_data: Option<Bytes>) {
        match self.phase {
            Phase::LoggingIn { has_sasl: true } => {
                self.await_client(Phase::SecondHeader);
                self.send_sasl(sasl::Outcome { code: Code::Ok, additional_data }.into());
            }
            Phase::LoggingIn { has_sasl: false } => self.begin_amqp_layer(),
            _ => {}
        }
    }

    /// Refuses a login, and ends the connection.
    pub fn refuse_login(&mut self) {
        match self.phase {
            Phase::LoggingIn { has_sasl: true } => {
                self.send_sasl(sasl::Outcome { code: Code::Auth, additional_data: None }.into());
            }
            Phase::LoggingIn { has_sasl: false } => self.shared.output.put_header(ProtocolHeader::Sasl),
            _ => return,
        }
        self.abort(CloseReason::LoginRefused);
    }

    /// Accepts the client's `open`.
    pub fn accept_open(&mut self) {
        if self.phase == Phase::Opening {
            self.phase = Phase::Open;
            self.send_open(false);
            self.timers.start_heartbeats(self.now, self.shared.config.idle_timeout_s);
        }
    }

    pub(super) fn on_header(&mut self, bytes: [u8; ProtocolHeader::BYTES]) {
        let offers_anonymous = self.shared.config.mechanisms.contains(&ANONYMOUS);
        match (self.phase, ProtocolHeader::parse(bytes)) {
            (Phase::Header, Some(ProtocolHeader::Sasl)) => {
                self.phase = Phase::SaslInit;
                self.shared.output.put_header(ProtocolHeader::Sasl);
                self.send_sasl(
                    sasl::Mechanisms { sasl_server_mechanisms: self.shared.config.mechanisms.clone() }.into(),
                );
            }
            (Phase::Header, Some(ProtocolHeader::Amqp)) if offers_anonymous => {
                self.await_broker(Phase::LoggingIn { has_sasl: false });
                self.shared.emit(Event::Login { mechanism: ANONYMOUS, response: Bytes::new() });
            }
            (Phase::SecondHeader, Some(ProtocolHeader::Amqp)) => self.begin_amqp_layer(),
            (phase, _) => {
                let expected = if phase == Phase::Header { ProtocolHeader::Sasl } else { ProtocolHeader::Amqp };
                self.shared.output.put_header(expected);
                self.abort(CloseReason::UnsupportedHeader(bytes));
            }
        }
    }

    pub(super) fn on_sasl_frame(&mut self, frame: &Frame) {
        let sasl = match frame.kind {
            FrameKind::Sasl => {
                Sasl::decode(&frame.body).map_err(|error| Error::new(error.condition(), error.to_string()))
            }
            FrameKind::Amqp => {
                Err(Error::new(condition::FRAMING_ERROR, "an AMQP frame was sent during the SASL exchange"))
            }
        };
        let event = match (self.phase, sasl) {
            (Phase::SaslInit, Ok(Sasl::Init(sasl::Init { mechanism, initial_response, .. }))) => {
                if !self.shared.config.mechanisms.contains(&mechanism) {
                    self.send_sasl(sasl::Outcome { code: Code::Auth, additional_data: None }.into());
                    return self.abort(CloseReason::UnsupportedMechanism(mechanism));
                }
                Event::Login { mechanism, response: initial_response.unwrap_or_default() }
            }
            (Phase::Challenged, Ok(Sasl::Response(sasl::Response { response }))) => Event::LoginResponse(response),
            (_, Ok(_)) => {
                return self.close(Error::new(condition::ILLEGAL_STATE, "a SASL frame was sent out of order"));
            }
            (_, Err(error)) => return self.close(error),
        };
        self.await_broker(Phase::LoggingIn { has_sasl: true });
        self.shared.emit(event);
    }

    pub(super) fn on_open(&mut self, open: Box<Open>) -> Result<(), Error> {
        if open.max_frame_size < FRAME_BYTES_MIN {
            let description =
                format!("max-frame-size is {}, and must be at least {FRAME_BYTES_MIN}", open.max_frame_size);
            return Err(Error::new(condition::INVALID_FIELD, description));
        }
        if (1..IDLE_TIMEOUT_MIN_MS).contains(&open.idle_time_out) {
            let description =
                format!("idle-time-out is {} ms, and must be 0 or at least {IDLE_TIMEOUT_MIN_MS}", open.idle_time_out);
            return Err(Error::new(condition::INVALID_FIELD, description));
        }
        self.tuning = Tuning {
            frame_bytes_max: open.max_frame_size.min(self.frame_bytes_max()),
            channel_max: open.channel_max.min(self.shared.config.channel_max),
            idle_timeout_ms: open.idle_time_out,
        };
        self.shared.frame_bytes_max = frame_len(self.tuning.frame_bytes_max);
        self.await_broker(Phase::Opening);
        self.shared.emit(Event::Open(open));
        Ok(())
    }

    /// Sends the server's `open`, which has to precede even the `close` of a refusal.
    pub(super) fn send_open(&mut self, is_refusal: bool) {
        self.is_open_sent = true;
        let config = &self.shared.config;
        let mut open = Open {
            container_id: config.container_id.clone(),
            max_frame_size: self.frame_bytes_max(),
            channel_max: config.channel_max,
            // A client may be silent for all of this time, which bounds how soon a dead one can be told from it.
            idle_time_out: u32::from(config.idle_timeout_s) * 250,
            offered_capabilities: config.capabilities.clone(),
            properties: config.properties.clone(),
            ..Open::default()
        };
        if is_refusal {
            // Qpid's clients then wait for the `close` with the reason, instead of reporting a connection.
            open.properties = Map::of_symbols([("amqp:connection-establishment-failed", Value::Bool(true))]);
        }
        if self.shared.output.put_frame(FrameKind::Amqp, 0, &open, self.shared.frame_bytes_max).is_err() {
            self.shared.send(0, &Open { properties: Map::default(), ..open });
        }
    }

    /// Returns the largest frame that a client may send once it has logged in.
    pub(super) fn frame_bytes_max(&self) -> u32 {
        self.shared.config.frame_bytes_max.max(FRAME_BYTES_MIN)
    }

    fn begin_amqp_layer(&mut self) {
        self.await_client(Phase::AwaitingOpen);
        self.shared.output.put_header(ProtocolHeader::Amqp);
    }

    /// The time that the broker takes does not count against the client.
    fn await_broker(&mut self, phase: Phase) {
        self.phase = phase;
        self.timers.hold_handshake();
    }

    fn await_client(&mut self, phase: Phase) {
        self.phase = phase;
        self.timers.resume_handshake(self.shared.config.handshake_timeout_ms);
    }

    fn send_sasl(&mut self, frame: Sasl) {
        let size_max = frame_len(self.shared.config.login_frame_bytes_max.max(FRAME_BYTES_MIN));
        let sent = self.shared.output.put_frame(FrameKind::Sasl, 0, &frame, size_max);
        self.shared.note(sent);
    }
}

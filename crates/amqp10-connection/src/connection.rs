//! The connection: its phases, its input and output, and its timers.
//!
//! ```text
//! Header ─► SaslInit ─► LoggingIn ◄─► Challenged
//!    │                   ▲     │
//!    └── without SASL ───┘     └─► SecondHeader ─► AwaitingOpen ─► Opening ─► Open ─► Releasing ─► Closing ─► Closed
//! ```
//!
//! Before the headers of the AMQP layer are exchanged, an error leads straight to `Closed`.

mod close;
mod frames;
mod handshake;
mod links;

use std::{collections::BTreeMap, sync::Arc};

use amqp10_codec::{Error, condition};
use bytes::{Bytes, BytesMut};
use types::{
    Timestamp,
    timers::{Due, Timers},
};

pub use self::close::CloseReason;
use crate::{Config, Event, SessionState, input::Input, numbers::Numbers, session::Session, shared::Shared};

/// The server side of one connection.
#[derive(Debug)]
pub struct Connection {
    shared: Shared,
    phase: Phase,
    input: Input,
    /// Set when the client has closed its side of the socket.
    has_eof: bool,
    /// Set when the server's `open` is sent.
    is_open_sent: bool,
    close_reason: Option<CloseReason>,
    tuning: Tuning,
    sessions: BTreeMap<u64, Session>,
    next_session: u64,
    /// The ids of the sessions, by the client's channels.
    by_channel: BTreeMap<u16, u64>,
    channels: Numbers,
    /// The last time that was passed in.
    now: Timestamp,
    /// The handshake, the client's silence and the closing. The client's idle timeout is independent of the server's,
    /// so heartbeats follow `sent_at` instead.
    timers: Timers,
    sent_at: Timestamp,
}

/// The limits that both ends have agreed on. They are known from [`Event::Open`] on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tuning {
    /// The largest frame that the server sends. Unit: bytes.
    pub frame_bytes_max: u32,
    /// The highest channel on which the server sends.
    pub channel_max: u16,
    /// The client's idle timeout; zero if it has none. Unit: milliseconds.
    pub idle_timeout_ms: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Header,
    SaslInit,
    /// The broker checks the login.
    LoggingIn {
        has_sasl: bool,
    },
    Challenged,
    SecondHeader,
    AwaitingOpen,
    /// The broker checks the `open`.
    Opening,
    Open,
    /// The broker cleans up. The server's `close` follows.
    Releasing,
    /// The server has sent `close`, and waits for the client's.
    Closing,
    Closed,
}

impl Connection {
    /// Begins the connection of a client that has just connected.
    pub fn new(config: Arc<Config>, now: Timestamp) -> Self {
        Connection {
            timers: Timers::new(now, config.handshake_timeout_ms),
            shared: Shared::new(config),
            phase: Phase::Header,
            input: Input::default(),
            has_eof: false,
            is_open_sent: false,
            close_reason: None,
            tuning: Tuning::default(),
            sessions: BTreeMap::new(),
            next_session: 0,
            by_channel: BTreeMap::new(),
            channels: Numbers::default(),
            now,
            sent_at: now,
        }
    }

    /// Takes all received bytes out of `bytes`.
    pub fn handle_bytes(&mut self, now: Timestamp, bytes: &mut BytesMut) {
        self.advance_to(now);
        if !bytes.is_empty() {
            self.timers.received(now);
        }
        self.input.push(bytes.split());
    }

    /// Notes that the client sends no more. The frames that have come still take effect.
    pub fn handle_eof(&mut self) {
        self.has_eof = true;
    }

    /// Acts on the timers that are due. An early call does no harm.
    pub fn handle_timeout(&mut self, now: Timestamp) {
        self.advance_to(now);
        match self.timers.due(now) {
            Some(Due::Handshake) => self.abort(CloseReason::HandshakeTimeout),
            Some(Due::PeerSilent) => {
                let description = "the client has sent nothing for three idle timeouts; enable its heartbeats";
                self.close(Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description));
            }
            Some(Due::Close) if self.phase == Phase::Releasing => self.release(),
            Some(Due::Close) => self.finish(),
            Some(Due::SendHeartbeat) => self.timers.sent(now),
            None => {}
        }
        if self.heartbeat_at().is_some_and(|at| at <= now) {
            self.shared.output.put_heartbeat();
            self.sent_at = now;
        }
    }

    /// Returns when [`Connection::handle_timeout`] is due next.
    pub fn next_timeout(&self) -> Option<Timestamp> {
        self.timers.next(self.now).into_iter().chain(self.heartbeat_at()).min()
    }

    /// Returns how long the client has sent nothing while its socket was read. Unit: milliseconds.
    pub fn silence_ms(&mut self, now: Timestamp) -> u64 {
        self.advance_to(now);
        self.timers.silent_for_ms(now)
    }

    /// Notes whether the socket is read. While it is not, a silent client is not taken for dead.
    pub fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.timers.set_reading(now, is_reading);
    }

    /// Returns whether more bytes can be acted on. Those that come while the broker checks a login or an `open` wait.
    pub fn wants_input(&self) -> bool {
        !matches!(self.phase, Phase::LoggingIn { .. } | Phase::Opening) || self.input.is_empty()
    }

    /// Returns the next event, and acts on the input up to it.
    #[inline]
    pub fn poll_event(&mut self) -> Option<Event> {
        loop {
            self.close_if_failed();
            if let Some(event) = self.shared.events.pop_front() {
                return Some(event);
            }
            if self.act_on_input() {
                continue;
            }
            if !self.has_eof || !self.act_on_eof() {
                return None;
            }
        }
    }

    /// Appends all bytes that are to be sent, in order.
    pub fn poll_transmit(&mut self, out: &mut Vec<Bytes>) {
        if !self.shared.output.is_empty() {
            self.shared.output.drain_into(out);
            self.sent_at = self.now;
        }
    }

    /// Returns how much waits for [`Connection::poll_transmit`]. Unit: bytes.
    #[inline]
    pub fn pending_output_bytes(&self) -> usize {
        self.shared.output.len()
    }

    /// Returns how much is held of incomplete messages: from the client, and for it while a window is closed. Unit: bytes.
    pub fn unfinished_bytes(&self) -> u64 {
        let backlog = self.sessions.values().map(Session::backlog_bytes).sum();
        self.shared.unfinished_bytes + crate::shared::byte_count(backlog)
    }

    /// Returns the state of all sessions and their links.
    pub fn sessions(&self) -> Vec<SessionState> {
        self.sessions.values().map(|session| session.state(&self.shared)).collect()
    }

    /// Returns the limits that both ends have agreed on.
    pub fn tuning(&self) -> Tuning {
        self.tuning
    }

    fn advance_to(&mut self, now: Timestamp) {
        self.timers.tick(self.now, now);
        self.now = now;
    }

    /// Half the client's timeout leaves room for delays, also if it has announced its real threshold.
    fn heartbeat_at(&self) -> Option<Timestamp> {
        let is_due = self.is_open_sent && matches!(self.phase, Phase::Open | Phase::Releasing);
        (is_due && self.tuning.idle_timeout_ms > 0)
            .then(|| self.sent_at.plus_ms((self.tuning.idle_timeout_ms / 2).into()))
    }
}

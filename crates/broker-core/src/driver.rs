//! Drives a connection whose protocol has one session: MQTT, STOMP and ZeroMQ.
//!
//! The protocol implements [`SingleSession`] and keeps a [`Driver`]. It then is a [`ProtocolConnection`](crate::ProtocolConnection), with the same
//! input limits, time slices, back-pressure and shutdown as the others.

mod connection;
mod inbox;

use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use message::Format;
use types::{
    Timestamp,
    timers::{Due, Timers},
};

pub use self::inbox::{Event, Inbox};
use crate::{Broker, Client, Connection, Demand, Gate, SessionStats, TimeSlice, request::Request};

/// The channel of the session.
pub const CHANNEL: u16 = 1;

/// A protocol whose connection is one session.
pub trait SingleSession: Debug + Send + Sized {
    /// A decoded frame or packet.
    type Input: Debug + Send;

    /// The format in which it takes messages.
    const FORMAT: Format;

    /// Returns its driver.
    fn driver(&self) -> &Driver<Self>;

    /// Returns its driver, to be changed.
    fn driver_mut(&mut self) -> &mut Driver<Self>;

    /// Returns how an input is treated while the client is held back.
    fn demand(input: &Self::Input) -> Demand;

    /// Does the next piece of work, and returns whether there was any. While the driver [is behind](Driver::is_behind),
    /// it only takes events.
    fn step(&mut self, slice: &mut TimeSlice) -> bool;

    /// Acts on a flush of the core. Returns whether that has made more work.
    fn flushed(&mut self) -> bool {
        false
    }

    /// Returns whether the next input has to wait.
    fn is_stalled(&self) -> bool;

    /// Acts on a timer of the driver.
    fn on_timer(&mut self, due: Due);

    /// Returns when it wants its next step, if it waits for a time of its own.
    fn next_step_at(&self) -> Option<Timestamp> {
        None
    }

    /// Shows a client whose pings are not being read that the connection is alive; see [`Driver::reassure_ms`].
    fn reassure(&mut self) {}

    /// Returns what operators see of the session.
    fn stats(&self) -> SessionStats;

    /// Returns how much its decoder keeps of an incomplete input. Unit: bytes.
    fn decoder_bytes(&self) -> usize {
        0
    }

    /// Returns the size of the encoded output. Unit: bytes.
    fn output_bytes(&self) -> usize;

    /// Moves the encoded output to `pieces`.
    fn take_output(&mut self, pieces: &mut Vec<Bytes>);

    /// Closes the connection because an operator wants that.
    fn force_close(&mut self, reason: &str);

    /// Returns why the connection ends, once that is known, and whether the client or its network is at fault.
    fn ending(&self) -> Option<(&str, bool)>;

    /// Frees the memory that only a busy connection needs.
    fn shrink(&mut self);
}

/// The state that all such protocols have.
#[derive(Debug)]
pub struct Driver<P: SingleSession> {
    /// The client and its session.
    pub core: Connection,
    /// The results of the session.
    pub inbox: Inbox<P>,
    /// The timers of the handshake and the heartbeats.
    pub timers: Timers,
    /// The last time that was known.
    pub now: Timestamp,
    /// The bytes that are not decoded yet.
    pub input: BytesMut,
    /// Set if no more input comes. What has come is still carried out.
    pub has_ended: bool,
    /// Set while work is left for the next time slice.
    pub is_behind: bool,
    /// Set to keep the socket of a closed connection open.
    pub keeps_socket: bool,
    /// The interval of [`SingleSession::reassure`], for a client that expects answers to its pings. Unit: milliseconds.
    pub reassure_ms: Option<u64>,
    reassure_at: Option<Timestamp>,
    /// The intervals of heartbeats that start with the next flush.
    heartbeats: Option<(u64, u64)>,
    gate: Gate<P::Input>,
    drain: Drain,
    login_bytes_max: usize,
    is_reading: bool,
    skips_input: bool,
    is_closed: bool,
}

/// The progress of [`Driver::drain_socket`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Drain {
    Unwanted,
    Awaited,
    Done,
}

impl<P: SingleSession> Driver<P> {
    /// Begins the connection of a client that has `handshake_timeout_ms` to introduce itself.
    pub fn new(broker: &Broker, client: Client, now: Timestamp, handshake_timeout_ms: u64) -> Self {
        let mut core = Connection::new(client);
        core.set_own_gate();
        Driver {
            core,
            inbox: Inbox::new(),
            timers: Timers::new(now, handshake_timeout_ms),
            now,
            input: BytesMut::new(),
            has_ended: false,
            is_behind: false,
            keeps_socket: false,
            reassure_ms: None,
            reassure_at: None,
            heartbeats: None,
            gate: Gate::default(),
            drain: Drain::Unwanted,
            // A login back end may need a long token.
            login_bytes_max: if broker.has_login_backends() { 64 * 1024 } else { 8 * 1024 },
            is_reading: true,
            skips_input: false,
            is_closed: false,
        }
    }

    /// Returns how much a client may send before its login, without [a reservation](Client::reserve_for_login). Unit: bytes.
    pub fn login_bytes_max(&self) -> usize {
        self.login_bytes_max
    }

    /// Passes a request to the session.
    #[inline]
    pub fn request(&mut self, request: Request) {
        self.core.request(&mut self.inbox, CHANNEL, request);
    }

    /// Moves the client's events to the inbox.
    pub fn take_client_events(&mut self) {
        self.core.on_client_events(&mut self.inbox);
    }

    /// Starts heartbeats as [`Timers::start_uneven_heartbeats`] does, as soon as the time is known.
    pub fn start_heartbeats(&mut self, interval_ms: u64, silence_ms: u64) {
        self.heartbeats = Some((interval_ms, silence_ms));
    }

    /// Returns the next input that may be served. It reads past those that an alarm or a quota holds back.
    ///
    /// # Errors
    /// Those of `decode`, which takes one input from the front of the bytes.
    #[inline]
    pub fn next_input<E>(
        &mut self,
        mut decode: impl FnMut(&mut BytesMut) -> Result<Option<P::Input>, E>,
    ) -> Result<Option<P::Input>, E> {
        let client = self.core.client_mut();
        let mut passed = self.gate.release(client);
        while passed.is_none() && client.may_read_ahead() {
            let before = self.input.len();
            let Some(input) = decode(&mut self.input)? else { break };
            if self.gate.is_open_for(client) || !client.is_open() {
                return Ok(Some(input));
            }
            let demand = P::demand(&input);
            // A decoder may have taken the first frames of a message in earlier calls.
            let content = if let Demand::Publish { bytes, .. } = demand { bytes } else { 0 };
            let bytes = content.max(before - self.input.len());
            passed = self.gate.offer(client, demand, bytes, input).or_else(|| self.gate.release(client));
        }
        self.take_client_events();
        Ok(passed)
    }

    /// Returns whether no input will follow, after [`Driver::next_input`] has found none.
    pub fn is_exhausted(&self) -> bool {
        self.has_ended && self.gate.is_empty()
    }

    /// Has the listener report when it has passed in all bytes that have arrived.
    pub fn drain_socket(&mut self) {
        if self.drain == Drain::Unwanted {
            self.drain = Drain::Awaited;
        }
    }

    /// Returns whether those bytes are served, after [`Driver::next_input`] has found no input. Requests that are held back count
    /// only if the client has left, since it will not send them again.
    pub fn is_drained(&self) -> bool {
        let is_held_back = !self.gate.is_empty();
        match self.drain {
            Drain::Unwanted => false,
            _ if self.gate.holds_last_requests() => false,
            Drain::Awaited => is_held_back && !self.is_reading,
            Drain::Done => true,
        }
    }

    /// Drops the input that is left, and all that still comes.
    pub fn skip_input(&mut self) {
        self.skips_input = true;
        self.input = BytesMut::new();
        self.gate.clear(self.core.client());
    }

    /// Ends the session and the client.
    pub fn close(&mut self) {
        self.skip_input();
        self.is_closed = true;
        self.is_behind = false;
        self.heartbeats = None;
        self.reassure_ms = None;
        self.timers.stop();
        self.core.close_session(CHANNEL);
        self.core.close(&mut self.inbox);
    }
}

impl<P: SingleSession> Drop for Driver<P> {
    /// Logs the requests that are still held.
    fn drop(&mut self) {
        self.gate.clear(self.core.client());
    }
}

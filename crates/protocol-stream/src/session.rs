//! The state of one connection, and the order in which its requests are served.

use std::{io, sync::Arc};

use broker_core::{Broker, Client, Gate, LoginProtocol, ProtocolLabel, TimeSlice, UNREAD_MAX, streams::Streams};
use bytes::{Bytes, BytesMut};
use stream_codec::{Call, Code, FrameError, Request};
use types::{
    Timestamp,
    timers::{Due, Timers},
};

use crate::{Config, ending::Ending, handshake::Handshake, output::CountedOutput, requests::demand};

/// The label of the protocol's clients.
pub const PROTOCOL: ProtocolLabel = ProtocolLabel { name: "stream", counted_as: LoginProtocol::Stream };

/// The stream protocol's side of one connection. Its methods are those of
/// [`ProtocolConnection`](broker_core::ProtocolConnection), with the client passed in.
///
/// Requests are served in order: while one waits, the next is not read. Publishes do not wait, and confirms and
/// deliveries go on meanwhile.
#[derive(Debug)]
pub struct Session {
    pub(crate) config: Config,
    pub(crate) streams: Streams,
    pub(crate) handshake: Handshake,
    pub(crate) output: CountedOutput,
    pub(crate) timers: Timers,
    /// The last time that was known.
    pub(crate) now: Timestamp,
    /// The request that gets the next response of the streams, if it is one that has an answer.
    pub(crate) call: Option<Call>,
    /// A request that is served again after mail has come, before any other.
    pub(crate) blocked: Option<Request>,
    pub(crate) ending: Option<Ending>,
    /// Set after an error of the client.
    pub(crate) has_failed: bool,
    input: BytesMut,
    gate: Gate<Request>,
    is_input_over: bool,
    is_behind: bool,
}

impl Session {
    /// Begins the session of a client that has just connected.
    pub fn new(broker: &Arc<Broker>, client: &Client, config: Config, now: Timestamp) -> Self {
        Session {
            streams: Streams::new(broker, client),
            handshake: Handshake::new(),
            output: CountedOutput::default(),
            timers: Timers::new(now, config.handshake_timeout_ms),
            config,
            now,
            call: None,
            blocked: None,
            ending: None,
            has_failed: false,
            input: BytesMut::new(),
            gate: Gate::default(),
            is_input_over: false,
            is_behind: false,
        }
    }

    /// Takes whole frames from the front of `bytes`. They are served by the next [`Session::flush`].
    pub fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.tick(now);
        self.timers.received(now);
        let whole = Request::whole_bytes(bytes, self.handshake.frame_max);
        self.input.unsplit(bytes.split_to(whole));
        self.is_input_over = is_end;
    }

    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, client: &mut Client) {
        self.streams.on_mail(client);
        self.on_events(client);
    }

    /// Sends a heartbeat, or ends a connection whose client is silent or too slow.
    pub fn on_timeout(&mut self, client: &mut Client, now: Timestamp) {
        self.tick(now);
        match self.timers.due(now) {
            Some(Due::Handshake) => self.end(client, Ending::HandshakeTimeout),
            Some(Due::PeerSilent) => self.end(client, Ending::HeartbeatTimeout),
            // Other frames do not count as heartbeats for every client.
            Some(Due::SendHeartbeat) => {
                if self.output.bytes() < UNREAD_MAX {
                    self.output.heartbeat();
                }
                self.timers.sent(now);
            }
            Some(Due::Close) | None => {}
        }
    }

    /// Returns when [`Session::on_timeout`] is due next.
    pub fn next_timeout(&self) -> Option<Timestamp> {
        self.timers.next(self.now)
    }

    /// Returns whether requests are left for the next time slice.
    pub fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Lets the next [`Session::flush`] begin a new time slice.
    pub fn resume(&mut self) {
        self.is_behind = false;
    }

    /// Serves the requests that have come, submits what was published, and delivers.
    pub fn flush(&mut self, client: &mut Client, now: Timestamp) {
        self.tick(now);
        let mut slice = TimeSlice::default();
        loop {
            self.streams.advance(client);
            self.on_events(client);
            let Some(request) = self.next_request(client, &mut slice) else { break };
            self.serve(client, request);
            if self.blocked.is_some() {
                break;
            }
        }
        self.on_events(client);
        if self.ending.is_none() {
            self.deliver(client);
        }
        self.streams.flush(client);
        if self.input.is_empty() {
            // Even an empty slice would keep the receive buffer alive.
            self.input = BytesMut::new();
        }
    }

    /// Takes the bytes that are to be sent.
    pub fn transmit(&mut self) -> Bytes {
        self.output.take()
    }

    /// Returns how much waits for [`Session::transmit`]. Unit: bytes.
    pub fn unsent_bytes(&self) -> usize {
        self.output.bytes()
    }

    /// Returns whether the frames that have come are all taken.
    pub fn has_taken_input(&self) -> bool {
        self.input.is_empty()
    }

    /// Returns whether the socket is to be read.
    pub fn wants_input(&self, client: &Client) -> bool {
        self.has_taken_input() && (self.is_closed() || (!self.handshake.is_asking() && client.may_read()))
    }

    /// Notes whether the socket is read.
    pub fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.tick(now);
        self.timers.set_reading(now, is_reading);
    }

    /// Ends the connection because the node stops.
    pub fn shut_down(&mut self, client: &mut Client, reason: &str) {
        self.end(client, Ending::Forced(reason.to_owned()));
    }

    /// Ends the connection because nothing more can be sent to the client.
    pub fn disconnect(&mut self, client: &mut Client) {
        self.end(client, Ending::Lost);
    }

    /// Returns whether the connection is over.
    pub fn is_closed(&self) -> bool {
        self.ending.is_some()
    }

    /// Returns whether offsets of the client may still come or wait to be stored, though its connection is over.
    pub fn wants_last_input(&self, client: &Client) -> bool {
        let is_busy = !self.input.is_empty() || self.streams.is_busy() || client.in_flight_bytes() > 0;
        self.takes_last_offsets() && (!self.is_input_over || is_busy)
    }

    /// Logs the end of the connection. `error` has broken its socket, if anything has.
    pub fn log_end(&self, client: &Client, error: Option<&io::Error>) {
        match (&self.ending, error) {
            (Some(ending), _) => client.log_end(&ending.to_string(), ending.is_fault()),
            (None, Some(error)) => client.log_end(&format!("the connection failed: {error}"), false),
            (None, None) => client.log_end(&Ending::Lost.to_string(), false),
        }
    }

    /// The protocol does not answer an offset, so a client cannot know that it has to send one again. Offsets therefore
    /// count even when the socket has broken, or an operator or a shutdown has ended the connection.
    fn takes_last_offsets(&self) -> bool {
        matches!(self.ending, Some(Ending::Lost | Ending::Forced(_))) && self.handshake.is_open() && !self.has_failed
    }

    fn on_events(&mut self, client: &mut Client) {
        while let Some(event) = self.streams.poll_event() {
            self.on_stream_event(client, event);
        }
        while let Some(event) = client.poll_event() {
            self.on_client_event(client, event);
        }
    }

    /// Returns the next request, if one may be served now.
    fn next_request(&mut self, client: &mut Client, slice: &mut TimeSlice) -> Option<Request> {
        if self.is_closed() {
            self.gate.clear(client);
        } else if self.is_input_over {
            client.note_gone();
        }
        if self.is_closed() && !self.takes_last_offsets() {
            self.input.clear();
            return None;
        }
        let is_waiting = self.handshake.is_asking() || self.streams.is_busy() || self.is_behind;
        if is_waiting || client.is_over_limit() || self.output.bytes() >= UNREAD_MAX {
            return None;
        }
        if let Some(request) = self.blocked.take() {
            return Some(request);
        }
        loop {
            if let Some(request) = self.gate.release(client) {
                return Some(request);
            }
            if !client.may_read_ahead() {
                return None;
            }
            let before = self.input.len();
            let request = self.take_request(client, slice)?;
            if self.gate.is_open_for(client) || !self.handshake.is_open() || self.is_closed() {
                return Some(request);
            }
            if let Some(request) = self.gate.offer(client, demand(&request), before - self.input.len(), request) {
                return Some(request);
            }
        }
    }

    /// Takes the next frame from the input.
    fn take_request(&mut self, client: &mut Client, slice: &mut TimeSlice) -> Option<Request> {
        if self.input.is_empty() {
            if self.is_input_over && self.gate.is_empty() && self.streams.is_settled(client) {
                self.end(client, Ending::Lost);
            }
            return None;
        }
        if slice.is_over() {
            self.is_behind = true;
            return None;
        }
        // A frame is only cut short here if it was too large when it came.
        let taken = Request::take(&mut self.input, self.handshake.frame_max);
        let error = match taken.and_then(|request| request.ok_or(FrameError::TooLarge)) {
            Ok(request) => return Some(request),
            Err(error) => error,
        };
        let code = if error == FrameError::TooLarge { Code::FRAME_TOO_LARGE } else { Code::UNKNOWN_FRAME };
        self.fail(client, code, &error.to_string());
        self.input.clear();
        None
    }

    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(std::mem::replace(&mut self.now, now), now);
    }
}

//! A ZeroMQ connection, as a listener drives it.

use std::{io, net::SocketAddr, sync::Arc};

use broker_core::{Broker, Client, Connection, ProtocolConnection, TimeSlice, UNREAD_MAX, request::Request};
use bytes::{Bytes, BytesMut};
use types::{
    Timestamp,
    timers::{Due, Timers},
};
use zmtp_codec::Event;

use crate::{
    Config,
    deliver::Consumer,
    end::{Cause, End},
    open::{self, Login, Opening},
    publish::Publisher,
    wire::{CoreEvent, Wire},
};

/// The channel of the connection's session in the core.
pub(crate) const CHANNEL: u16 = 1;
/// The number of steps between two readings of the clock.
const STEPS_PER_READING: usize = 16;
/// How long the socket of a handshake stays open after a temporary failure. libzmq would retry ten times a second.
const RETRY_DELAY_MS: u64 = 1000;
/// A client whose PINGs are not being read gets two PINGs in this time, so that it keeps its connection.
const PAUSED_HEARTBEAT_MS: u64 = 500;

/// The server's side of one ZeroMQ connection.
#[derive(Debug)]
pub struct ZeroMqConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) core: Connection,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    pub(crate) timers: Timers,
    now: Timestamp,
    input: BytesMut,
    /// Set if no more input comes. What has come is still carried out.
    has_ended: bool,
    is_behind: bool,
    is_reading: bool,
    /// The TTL of the client's last PING, if it has sent any.
    ttl_ms: Option<u64>,
}

#[derive(Debug)]
pub(crate) enum Phase {
    Handshake,
    Login(Login),
    Opening(Opening),
    Open(Role),
    Closed { end: End, delays_retry: bool },
}

#[derive(Debug)]
pub(crate) enum Role {
    Publisher(Publisher),
    Consumer(Consumer),
}

impl ZeroMqConnection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Arc<Config>, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        ZeroMqConnection {
            core: Connection::new(Client::new(broker, open::label(None), peer, local)),
            wire: Wire::new(&config),
            phase: Phase::Handshake,
            timers: Timers::new(now, config.handshake_timeout_ms),
            config,
            now,
            input: BytesMut::new(),
            has_ended: false,
            is_behind: false,
            is_reading: true,
            ttl_ms: None,
        }
    }

    pub(crate) fn request(&mut self, request: Request) {
        self.core.request(&mut self.wire, CHANNEL, request);
    }

    /// Does all that can be done without waiting, for one time slice.
    fn advance(&mut self, slice: &mut TimeSlice) {
        let mut steps = 0_usize;
        while !self.is_behind && !matches!(self.phase, Phase::Closed { .. }) {
            match self.step() {
                Ok(true) => self.is_behind = steps.is_multiple_of(STEPS_PER_READING) && slice.is_over(),
                Ok(false) => break,
                Err(end) => self.close(end),
            }
            steps += 1;
        }
        self.acknowledge();
    }

    /// Returns whether there was something to do.
    fn step(&mut self) -> Result<bool, End> {
        if let Some(event) = self.wire.events.pop_front() {
            return self.on_core_event(event).map(|()| true);
        }
        if !self.is_stalled() {
            match self.wire.server.take(&mut self.input, self.wire.output.buffer())? {
                Some(event) => return self.on_input(event).map(|()| true),
                None if self.has_ended => return Err(Cause::Wanted.with("the client closed its socket")),
                None => {}
            }
        }
        match &mut self.phase {
            Phase::Open(Role::Consumer(consumer)) if !self.has_ended => Ok(consumer.send_next(&mut self.wire)),
            _ => Ok(false),
        }
    }

    fn on_core_event(&mut self, event: CoreEvent) -> Result<(), End> {
        match (event, &mut self.phase) {
            (CoreEvent::Client(event), _) => self.on_client_event(event)?,
            (CoreEvent::Response(response), _) => self.on_response(&response),
            (CoreEvent::Outcome(outcome), Phase::Open(Role::Publisher(publisher))) => {
                publisher.on_outcome(outcome, self.core.client(), &mut self.wire)?;
            }
            (CoreEvent::Outcome(_), _) => {}
            (CoreEvent::End(end), _) => return Err(end),
        }
        Ok(())
    }

    fn on_input(&mut self, event: Event) -> Result<(), End> {
        match (event, &mut self.phase) {
            (Event::Handshake(peer), _) => self.log_in(&peer)?,
            (Event::Message(frames), Phase::Open(Role::Publisher(publisher))) => {
                let publish = publisher.publish(frames)?;
                self.request(Request::Publish(publish));
            }
            (Event::Message(_), _) => return Err(Cause::Invalid.with("PULL and SUB sockets may not send messages")),
            (Event::Subscribe(prefix), Phase::Open(Role::Consumer(consumer))) => consumer.prefixes.add(&prefix)?,
            (Event::Cancel(prefix), Phase::Open(Role::Consumer(consumer))) => consumer.prefixes.remove(&prefix),
            (Event::Pong(number), Phase::Open(Role::Consumer(consumer))) => consumer.note_arrived(number),
            (Event::Ping { ttl_ms }, _) => {
                self.ttl_ms = Some(ttl_ms);
                self.restart_heartbeats();
            }
            _ => {}
        }
        Ok(())
    }

    fn acknowledge(&mut self) {
        if let Phase::Open(Role::Consumer(consumer)) = &mut self.phase
            && let Some(acks) = consumer.take_acks()
        {
            self.request(acks);
        }
    }

    fn close(&mut self, end: End) {
        self.timers.stop();
        self.acknowledge();
        let delays_retry = end.cause == Cause::Temporary && matches!(self.phase, Phase::Login(_) | Phase::Opening(_));
        let Wire { server, output, .. } = &mut self.wire;
        match (&mut self.phase, end.cause) {
            (Phase::Closed { delays_retry, .. }, _) => return *delays_retry = false,
            (_, Cause::LoginRefused) => server.refuse_login(output.buffer()),
            (_, Cause::Wanted) if self.has_ended => {}
            (Phase::Open(_), _) | (_, Cause::Denied | Cause::Invalid) => server.error(&end.text, output.buffer()),
            (_, Cause::Wanted | Cause::Temporary) => {}
        }
        if end.cause == Cause::Invalid {
            self.client().note_error();
        }
        if delays_retry {
            self.timers.start_close(RETRY_DELAY_MS);
        }
        (self.phase, self.input) = (Phase::Closed { end, delays_retry }, BytesMut::new());
        (self.is_behind, self.ttl_ms) = (false, None);
        self.core.close_session(CHANNEL);
        self.core.close(&mut self.wire);
    }

    /// Returns whether the next input has to wait.
    fn is_stalled(&self) -> bool {
        match &self.phase {
            Phase::Login(_) | Phase::Opening(_) => true,
            Phase::Open(Role::Publisher(publisher)) if publisher.is_full() => true,
            _ => self.client().is_over_limit(),
        }
    }

    fn restart_heartbeats(&mut self) {
        if let Some(ttl_ms) = self.ttl_ms {
            self.timers.start_uneven_heartbeats(
                self.now,
                if self.is_reading { 0 } else { PAUSED_HEARTBEAT_MS },
                ttl_ms,
            );
        }
    }

    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(self.now, now);
        self.now = now;
    }
}

impl ProtocolConnection for ZeroMqConnection {
    fn client(&self) -> &Client {
        self.core.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.core.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.has_ended |= is_end;
        if matches!(self.phase, Phase::Closed { .. }) {
            return bytes.clear();
        }
        self.tick(now);
        self.timers.received(now);
        self.input.unsplit(bytes.split());
    }

    fn on_mail(&mut self) {
        self.core.on_mail(&mut self.wire);
        self.advance(&mut TimeSlice::default());
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.tick(now);
        match self.timers.due(now) {
            Some(Due::Handshake | Due::Close) => {
                self.close(Cause::Temporary.with("the handshake was not completed in time"))
            }
            Some(Due::PeerSilent) => {
                self.close(Cause::Temporary.with("the client sent nothing within the TTL of its PING"))
            }
            Some(Due::SendHeartbeat) => {
                self.timers.sent(now);
                if self.unsent_bytes() == 0 {
                    // Deliveries are numbered from 1, so its answer acknowledges none.
                    self.wire.server.ping(0, self.wire.output.buffer());
                }
            }
            None => {}
        }
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        self.timers.next(self.now)
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn resume(&mut self) {
        self.is_behind = false;
        self.advance(&mut TimeSlice::default());
    }

    fn flush(&mut self, now: Timestamp) {
        self.tick(now);
        let mut slice = TimeSlice::default();
        loop {
            self.advance(&mut slice);
            let stats = &mut self.wire.stats;
            match &self.phase {
                Phase::Open(Role::Publisher(publisher)) => {
                    (stats.confirm, stats.unconfirmed) = (true, publisher.unconfirmed())
                }
                Phase::Open(Role::Consumer(consumer)) => stats.unacknowledged = consumer.unacknowledged(),
                _ => {}
            }
            let before = (self.wire.waiting(), self.is_stalled());
            self.core.flush(&mut self.wire);
            if (self.wire.waiting(), self.is_stalled()) == before {
                break;
            }
        }
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        self.wire.output.take(pieces);
    }

    fn unsent_bytes(&self) -> usize {
        self.wire.output.bytes()
    }

    fn wants_input(&self) -> bool {
        let has_room = (!self.is_stalled() || self.input.is_empty()) && self.unsent_bytes() < UNREAD_MAX;
        self.is_closed() || (has_room && !self.is_behind && self.client().wants_input())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.tick(now);
        self.is_reading = is_reading;
        self.timers.set_reading(now, is_reading);
        self.restart_heartbeats();
    }

    fn shut_down(&mut self, reason: &str) {
        self.close(Cause::Wanted.with(reason));
    }

    fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed { delays_retry, .. } if !delays_retry || self.has_ended)
    }

    fn log_end(&self, error: Option<&io::Error>) {
        match (&self.phase, error) {
            (Phase::Closed { end, .. }, _) => self.client().log_end(&end.text, end.cause != Cause::Wanted),
            (_, Some(error)) => self.client().log_end(&format!("the connection failed: {error}"), false),
            (_, None) => self.client().log_end("the connection was lost", false),
        }
    }

    fn disconnect(&mut self) {
        self.has_ended = true;
        self.advance(&mut TimeSlice::default());
    }

    fn wants_last_input(&self) -> bool {
        false
    }

    fn is_finished(&self) -> bool {
        self.core.is_finished()
    }

    fn trim(&mut self) {
        if self.input.is_empty() {
            self.input = BytesMut::new();
        }
        self.wire.trim();
        self.core.trim();
    }
}

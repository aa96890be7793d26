//! A ZeroMQ connection, as a listener drives it.

use std::{net::SocketAddr, sync::Arc};

use broker_core::{
    Broker, Charge, Client, Demand, Holding, ProtocolConnection, SessionStats, TimeSlice,
    driver::{Driver, Event as CoreEvent, SingleSession},
    request::Request,
};
use bytes::Bytes;
use message::Format;
use types::{Timestamp, timers::Due};
use zmtp_codec::Event;

use crate::{
    Config,
    deliver::Consumer,
    end::{Cause, End},
    open::{self, Login, Opening},
    publish::{Outcome, Publisher},
    wire::Wire,
};

/// How long the socket of a handshake stays open after a temporary failure. libzmq would retry ten times a second.
const RETRY_DELAY_MS: u64 = 1000;
/// A client whose PINGs are not being read gets a PING at this interval, so that it keeps its connection.
const PAUSED_HEARTBEAT_MS: u64 = 250;

/// The server's side of one ZeroMQ connection.
#[derive(Debug)]
pub struct ZeroMqConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) driver: Driver<Self>,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    /// For the prefixes of a SUB socket.
    charge: Charge,
}

#[derive(Debug)]
pub(crate) enum Phase {
    Handshake,
    Login(Login),
    Opening(Opening),
    Open(Role),
    Closed(End),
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
        let client = Client::new(broker, open::label(None), peer, local);
        ZeroMqConnection {
            charge: client.charge(Holding::Subscriptions, 0),
            driver: Driver::new(broker, client, now, config.handshake_timeout_ms),
            wire: Wire::new(&config),
            phase: Phase::Handshake,
            config,
        }
    }

    /// Returns whether there was something to do.
    fn try_step(&mut self) -> Result<bool, End> {
        if let Some(event) = self.driver.inbox.next_event() {
            return self.on_core_event(event).map(|()| true);
        }
        if self.driver.is_behind {
            return Ok(false);
        }
        if !self.is_stalled() {
            match self.driver.next_input(|input| self.wire.server.take(input, self.wire.output.buffer()))? {
                Some(event) => return self.on_input(event).map(|()| true),
                None if self.driver.is_exhausted() => return Err(Cause::Wanted.with("the client closed its socket")),
                None => {}
            }
        }
        match &mut self.phase {
            Phase::Open(Role::Consumer(consumer)) if !self.driver.has_ended => {
                self.charge.set(consumer.prefixes.bytes_max());
                Ok(consumer.send_next(&mut self.driver.inbox, &mut self.wire))
            }
            _ => Ok(false),
        }
    }

    fn on_core_event(&mut self, event: CoreEvent) -> Result<(), End> {
        match event {
            CoreEvent::Client(event) => self.on_client_event(event),
            CoreEvent::Response(response) => {
                self.on_response(&response);
                Ok(())
            }
            CoreEvent::Confirmed(numbers, is_accepted) => self.on_outcome(Outcome::Confirmed(numbers, is_accepted)),
            CoreEvent::Returned(Some(number), _) => self.on_outcome(Outcome::Unroutable(number)),
            CoreEvent::Refused(Some(number), failure) => self.on_outcome(Outcome::Refused(number, failure)),
            CoreEvent::Returned(None, _)
            | CoreEvent::Refused(None, _)
            | CoreEvent::TakenOver
            | CoreEvent::Contested => Ok(()),
            CoreEvent::ConsumerEnded(queue) => {
                Err(Cause::Temporary.with(format!("queue '{queue}' was deleted, or the user may no longer read it")))
            }
            CoreEvent::ConsumerTimedOut(queue, timeout_ms) => {
                let text = format!("the client did not take a message of queue '{queue}' within {timeout_ms} ms");
                Err(Cause::Temporary.with(text))
            }
            CoreEvent::Failed(failure, _) => Err(End::from(&failure)),
        }
    }

    fn on_outcome(&mut self, outcome: Outcome) -> Result<(), End> {
        let Phase::Open(Role::Publisher(publisher)) = &mut self.phase else { return Ok(()) };
        publisher.on_outcome(outcome, self.driver.core.client(), &mut self.wire)
    }

    fn on_input(&mut self, event: Event) -> Result<(), End> {
        match (event, &mut self.phase) {
            (Event::Handshake(peer), _) => self.log_in(&peer)?,
            (Event::Message(frames), Phase::Open(Role::Publisher(publisher))) => {
                let publish = publisher.publish(frames)?;
                self.driver.request(Request::Publish(publish));
            }
            (Event::Message(_), _) => return Err(Cause::Invalid.with("PULL and SUB sockets may not send messages")),
            (Event::Subscribe(prefix), Phase::Open(Role::Consumer(consumer))) => consumer.prefixes.add(&prefix)?,
            (Event::Cancel(prefix), Phase::Open(Role::Consumer(consumer))) => consumer.prefixes.remove(&prefix),
            (Event::Pong(number), Phase::Open(Role::Consumer(consumer))) => consumer.note_arrived(number),
            (Event::Ping { ttl_ms }, _) => {
                self.driver.start_heartbeats(0, ttl_ms);
                self.driver.reassure_ms = Some(PAUSED_HEARTBEAT_MS);
            }
            _ => {}
        }
        Ok(())
    }

    fn acknowledge(&mut self) {
        if let Phase::Open(Role::Consumer(consumer)) = &mut self.phase
            && let Some(acks) = consumer.take_acks()
        {
            self.driver.request(acks);
        }
    }

    fn close(&mut self, end: End) {
        self.driver.timers.stop();
        self.acknowledge();
        let delays_retry = end.cause == Cause::Temporary && matches!(self.phase, Phase::Login(_) | Phase::Opening(_));
        let Wire { server, output, .. } = &mut self.wire;
        match (&mut self.phase, end.cause) {
            (Phase::Closed(_), _) => return self.driver.keeps_socket = false,
            (_, Cause::LoginRefused) => server.refuse_login(output.buffer()),
            (_, Cause::Wanted) if self.driver.has_ended => {}
            (Phase::Open(_), _) | (_, Cause::Denied | Cause::Invalid) => server.error(&end.text, output.buffer()),
            (_, Cause::Wanted | Cause::Temporary) => {}
        }
        if end.cause == Cause::Invalid {
            self.client().note_error();
        }
        self.phase = Phase::Closed(end);
        self.driver.close();
        if delays_retry {
            self.driver.keeps_socket = true;
            self.driver.timers.start_close(RETRY_DELAY_MS);
        }
    }
}

impl SingleSession for ZeroMqConnection {
    type Input = Event;

    const FORMAT: Format = Format::Amqp091;

    fn driver(&self) -> &Driver<Self> {
        &self.driver
    }

    fn driver_mut(&mut self) -> &mut Driver<Self> {
        &mut self.driver
    }

    fn demand(event: &Event) -> Demand {
        match event {
            Event::Message(frames) => {
                Demand::Publish { messages: 1, bytes: frames.iter().map(Bytes::len).sum(), lets_acks_pass: false }
            }
            _ => Demand::Free,
        }
    }

    fn step(&mut self, _: &mut TimeSlice) -> bool {
        match self.try_step() {
            Ok(true) => return true,
            Ok(false) => self.acknowledge(),
            Err(end) => self.close(end),
        }
        false
    }

    fn is_stalled(&self) -> bool {
        match &self.phase {
            Phase::Login(_) | Phase::Opening(_) => true,
            Phase::Open(Role::Publisher(publisher)) if publisher.is_full() => true,
            _ => self.client().is_over_limit(),
        }
    }

    fn on_timer(&mut self, due: Due) {
        let text = match due {
            Due::Handshake | Due::Close => "the handshake was not completed in time",
            Due::PeerSilent => "the client sent nothing within the TTL of its PING",
            Due::SendHeartbeat => return,
        };
        self.close(Cause::Temporary.with(text));
    }

    fn reassure(&mut self) {
        // Deliveries are numbered from 1, so its answer acknowledges none.
        self.wire.server.ping(0, self.wire.output.buffer());
    }

    fn stats(&self) -> SessionStats {
        let none = SessionStats::default();
        match &self.phase {
            Phase::Open(Role::Publisher(publisher)) => {
                SessionStats { confirm: true, unconfirmed: publisher.unconfirmed(), ..none }
            }
            Phase::Open(Role::Consumer(consumer)) => SessionStats { unacknowledged: consumer.unacknowledged(), ..none },
            _ => none,
        }
    }

    fn decoder_bytes(&self) -> usize {
        self.wire.server.unfinished_bytes()
    }

    fn output_bytes(&self) -> usize {
        self.wire.output.bytes()
    }

    fn take_output(&mut self, pieces: &mut Vec<Bytes>) {
        self.wire.output.take(pieces);
    }

    fn force_close(&mut self, reason: &str) {
        self.close(Cause::Wanted.with(reason));
    }

    fn ending(&self) -> Option<(&str, bool)> {
        let Phase::Closed(end) = &self.phase else { return None };
        Some((&end.text, end.cause != Cause::Wanted))
    }

    fn shrink(&mut self) {
        self.wire.output.trim();
    }
}

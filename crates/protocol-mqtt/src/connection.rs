//! An MQTT connection, as a listener drives it.

use std::{io, net::SocketAddr, sync::Arc};

use broker_core::{Broker, Client, Connection, ProtocolConnection, SessionStats, UNREAD_MAX, request::Request};
use bytes::{Bytes, BytesMut};
use mqtt_codec::{Error, Packet, Reason, Version};
use types::{
    Timestamp,
    timers::{Due, Timers},
};

use crate::{
    Config,
    connect::{self, Opening, Session},
    deliver::Outbound,
    departures::Departure,
    flights::Flights,
    job::Job,
    progress::Pending,
    publish::Inbound,
    subscriptions::Subscriptions,
    update::Update,
    wire::Wire,
};

/// The channel of the connection's session in the core.
pub(crate) const CHANNEL: u16 = 1;
/// How much input is read ahead while a call is in flight. Unit: bytes.
const READ_AHEAD: usize = 64 * 1024;

/// The server's side of one MQTT connection.
#[derive(Debug)]
pub struct MqttConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) core: Connection,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    pub(crate) is_websocket: bool,
    pub(crate) timers: Timers,
    pub(crate) now: Timestamp,
    pub(crate) input: BytesMut,
    /// Set if no more input comes. What has come is still carried out.
    pub(crate) has_ended: bool,
    pub(crate) is_behind: bool,
    /// A packet that waits for the publishes before it to be stored.
    pub(crate) deferred: Option<Box<Packet>>,
    pub(crate) pending: Option<Box<Pending>>,
    pub(crate) job: Option<Box<Job>>,
    pub(crate) update: Update,
    pub(crate) session: Session,
    pub(crate) subscriptions: Subscriptions,
    pub(crate) inbound: Inbound,
    pub(crate) outbound: Outbound,
    pub(crate) flights: Flights,
    pub(crate) departure: Departure,
    /// Set while CONNECT waits for other connections to end.
    pub(crate) retry_at: Option<Timestamp>,
}

#[derive(Debug)]
pub(crate) enum Phase {
    /// Before CONNECT.
    New,
    /// Between CONNECT and CONNACK.
    Opening(Box<Opening>),
    Open,
    /// With [`Reason::SUCCESS`] if the client has ended it.
    Closed(Error),
}

impl MqttConnection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Arc<Config>, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        let client = Client::new(broker, connect::label(Version::V311, false), peer, local);
        MqttConnection {
            departure: Departure::new(config.departures.clone(), peer.ip(), client.serial(), now),
            retry_at: None,
            timers: Timers::new(now, config.handshake_timeout_ms),
            config,
            core: Connection::new(client),
            wire: Wire::default(),
            phase: Phase::New,
            is_websocket: false,
            now,
            input: BytesMut::new(),
            has_ended: false,
            is_behind: false,
            deferred: None,
            pending: None,
            job: None,
            update: Update::default(),
            session: Session::default(),
            subscriptions: Subscriptions::default(),
            inbound: Inbound::default(),
            outbound: Outbound::default(),
            flights: Flights::default(),
        }
    }

    /// Marks the connection, in listings, as one inside a WebSocket.
    #[must_use]
    pub fn over_websocket(self) -> Self {
        MqttConnection { is_websocket: true, ..self }
    }

    pub(crate) fn request(&mut self, request: Request) {
        self.core.request(&mut self.wire, CHANNEL, request);
    }

    /// Ends the connection, and tells the client why where its version can.
    pub(crate) fn close(&mut self, error: Error) {
        let (reason, properties) = (error.reason, self.wire.explain(Some(&error), 1));
        match self.phase {
            Phase::Closed(_) => return,
            _ if reason == Reason::SUCCESS => {}
            Phase::New | Phase::Opening(_) => self.refuse(reason, properties),
            Phase::Open if self.wire.version == Version::V5 => {
                self.wire.send(&Packet::Disconnect { reason, properties })
            }
            Phase::Open => {}
        }
        if matches!(reason, Reason::MALFORMED_PACKET | Reason::PROTOCOL_ERROR | Reason::PACKET_TOO_LARGE) {
            self.client().note_error();
        }
        self.store_last_notes();
        (self.phase, self.input, self.is_behind) = (Phase::Closed(error), BytesMut::new(), false);
        self.timers.stop();
        self.core.close_session(CHANNEL);
        self.core.close(&mut self.wire);
    }

    /// Returns whether the next packet has to wait.
    pub(crate) fn is_stalled(&self) -> bool {
        self.pending.is_some()
            || self.retry_at.is_some()
            || matches!(self.phase, Phase::Opening(_))
            || self.client().is_over_limit()
            || self.inbound.is_full()
    }

    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(self.now, now);
        self.now = now;
        self.outbound.scan_pause.take_if(|pause| !pause.contains(&now));
    }
}

impl ProtocolConnection for MqttConnection {
    fn client(&self) -> &Client {
        self.core.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.core.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        if self.is_closed() {
            return bytes.clear();
        }
        self.tick(now);
        self.timers.received(now);
        self.input.unsplit(bytes.split());
        self.has_ended |= is_end;
        self.advance();
    }

    fn on_mail(&mut self) {
        self.core.on_mail(&mut self.wire);
        self.advance();
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.tick(now);
        let text = match self.timers.due(now) {
            Some(Due::Handshake) => "the client sent no CONNECT in time",
            Some(Due::PeerSilent) if self.session.has_server_keep_alive => {
                "the client sent nothing for one and a half times mqtt.keep_alive_s_max; \
                 if its library ignores Server Keep Alive, set its keep alive to that limit"
            }
            Some(Due::PeerSilent) => "the client sent nothing for one and a half times its keep alive",
            Some(Due::Close | Due::SendHeartbeat) | None => return,
        };
        self.close(Error::new(Reason::KEEP_ALIVE_TIMEOUT, text));
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        let timer = self.retry_at.filter(|_| !self.is_closed()).or_else(|| self.timers.next(self.now));
        let scan = self.outbound.scan_pause.as_ref().map(|pause| pause.end);
        timer.into_iter().chain(scan).min()
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn resume(&mut self) {
        self.is_behind = false;
        self.advance();
    }

    fn flush(&mut self, now: Timestamp) {
        self.tick(now);
        if matches!(self.phase, Phase::Open)
            && let Some(keep_alive_s) = self.session.keep_alive_s.take()
        {
            self.timers.start_uneven_heartbeats(now, 0, u64::from(keep_alive_s) * 1500);
        }
        loop {
            self.advance();
            let (unacknowledged, unconfirmed) = (self.flights.unacknowledged().into(), self.inbound.unconfirmed());
            self.wire.stats = SessionStats { unacknowledged, unconfirmed, confirm: true, ..SessionStats::default() };
            let before = self.wire.waiting();
            self.core.flush(&mut self.wire);
            if self.wire.waiting() == before {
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
        let has_room = (!self.is_stalled() || self.input.len() < READ_AHEAD) && self.unsent_bytes() < UNREAD_MAX;
        self.is_closed() || (has_room && !self.is_behind && self.client().wants_input())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.timers.set_reading(now, is_reading);
    }

    fn shut_down(&mut self, reason: &str) {
        self.close(Error::new(Reason::SERVER_SHUTTING_DOWN, reason.to_owned()));
    }

    fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed(_))
    }

    fn log_end(&self, error: Option<&io::Error>) {
        match (&self.phase, error) {
            (Phase::Closed(Error { reason, text }), _) => {
                let is_wanted =
                    matches!(*reason, Reason::SUCCESS | Reason::SERVER_SHUTTING_DOWN | Reason::ADMINISTRATIVE_ACTION);
                self.client().log_end(text, !is_wanted);
            }
            (_, Some(error)) => self.client().log_end(&format!("the connection failed: {error}"), false),
            (_, None) => self.client().log_end("the connection was lost", false),
        }
    }

    fn disconnect(&mut self) {
        self.has_ended = true;
        self.advance();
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
        self.inbound.trim();
        self.outbound.trim();
        self.core.trim();
    }
}

//! An MQTT connection, as a listener drives it.

use std::{net::SocketAddr, sync::Arc};

use broker_core::{
    Broker, Client, Demand, ProtocolConnection, SessionStats, TimeSlice,
    driver::{Driver, SingleSession},
};
use bytes::Bytes;
use message::Format;
use mqtt_codec::{AckKind, Error, Packet, Reason, Version};
use types::{Timestamp, timers::Due};

use crate::{
    Config,
    connect::{self, Opening, Session},
    deliver::Outbound,
    departures::Departure,
    inflight::Inflight,
    job::Job,
    progress::Pending,
    publish::Inbound,
    rights::Rights,
    subscriptions::Subscriptions,
    update::Update,
    wire::Wire,
};

/// The server's side of one MQTT connection.
#[derive(Debug)]
pub struct MqttConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) driver: Driver<Self>,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    pub(crate) is_websocket: bool,
    /// Set for a bridge of MQTT 3, which cannot name the subscription options that it needs.
    pub(crate) is_bridge: bool,
    /// A packet that waits for the publishes before it to be stored.
    pub(crate) deferred: Option<Box<Packet>>,
    pub(crate) pending: Option<Box<Pending>>,
    pub(crate) job: Option<Box<Job>>,
    pub(crate) update: Update,
    pub(crate) session: Session,
    pub(crate) subscriptions: Subscriptions,
    pub(crate) inbound: Inbound,
    pub(crate) outbound: Outbound,
    pub(crate) inflight: Inflight,
    pub(crate) rights: Rights,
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
            driver: Driver::new(broker, client, now, config.handshake_timeout_ms),
            config,
            wire: Wire::default(),
            phase: Phase::New,
            is_websocket: false,
            is_bridge: false,
            deferred: None,
            pending: None,
            job: None,
            update: Update::default(),
            session: Session::default(),
            subscriptions: Subscriptions::default(),
            inbound: Inbound::default(),
            outbound: Outbound::default(),
            inflight: Inflight::default(),
            rights: Rights::default(),
        }
    }

    /// Marks the connection, in listings, as one inside a WebSocket.
    #[must_use]
    pub fn over_websocket(self) -> Self {
        MqttConnection { is_websocket: true, ..self }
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
        if matches!(self.phase, Phase::Open) {
            self.recheck_will();
            self.drop_will();
        }
        self.store_last_notes();
        self.phase = Phase::Closed(error);
        self.driver.close();
    }
}

impl SingleSession for MqttConnection {
    type Input = Packet;

    const FORMAT: Format = Format::Mqtt;

    fn driver(&self) -> &Driver<Self> {
        &self.driver
    }

    fn driver_mut(&mut self) -> &mut Driver<Self> {
        &mut self.driver
    }

    fn demand(packet: &Packet) -> Demand {
        match packet {
            Packet::Publish(publish)
                if publish.retain && publish.payload.is_empty() && publish.properties.0.is_empty() =>
            {
                Demand::Delete
            }
            Packet::Publish(publish) => Demand::Publish {
                messages: 1,
                bytes: publish.properties.0.len() + publish.payload.len(),
                lets_acks_pass: false,
            },
            Packet::Ack(ack) if ack.kind != AckKind::PubRel => Demand::Acknowledge,
            Packet::PingReq => Demand::Free,
            Packet::Disconnect { .. } => Demand::Leave,
            _ => Demand::Ordered,
        }
    }

    fn step(&mut self, slice: &mut TimeSlice) -> bool {
        let now = self.driver.now;
        self.outbound.scan_pause.take_if(|pause| !pause.contains(&now));
        self.retry_at = if matches!(self.phase, Phase::New) { self.departure.wait(now) } else { None };
        match self.try_step(slice) {
            Ok(true) => return true,
            Ok(false) if self.driver.has_ended => self.departure.begin(),
            Ok(false) => {}
            Err(error) => self.close(error),
        }
        false
    }

    fn is_stalled(&self) -> bool {
        self.pending.is_some()
            || self.retry_at.is_some()
            || matches!(self.phase, Phase::Opening(_))
            || self.client().is_over_limit()
            || self.inbound.is_full()
    }

    fn on_timer(&mut self, due: Due) {
        let text = match due {
            Due::Handshake => "the client sent no CONNECT in time",
            Due::PeerSilent if self.session.has_server_keep_alive => {
                "the client sent nothing for one and a half times mqtt.keep_alive_s_max; \
                 if its library ignores Server Keep Alive, set its keep alive to that limit"
            }
            Due::PeerSilent => "the client sent nothing for one and a half times its keep alive",
            Due::Close | Due::SendHeartbeat => return,
        };
        self.close(Error::new(Reason::KEEP_ALIVE_TIMEOUT, text));
    }

    fn next_step_at(&self) -> Option<Timestamp> {
        self.retry_at.or_else(|| self.outbound.scan_pause.as_ref().map(|pause| pause.end))
    }

    fn reassure(&mut self) {
        if self.client().is_held_back() {
            self.wire.send(&Packet::PingResp);
        }
    }

    fn stats(&self) -> SessionStats {
        let (unacknowledged, unconfirmed) = (self.inflight.unacknowledged().into(), self.inbound.unconfirmed());
        SessionStats { unacknowledged, unconfirmed, confirm: true, ..SessionStats::default() }
    }

    fn output_bytes(&self) -> usize {
        self.wire.output.bytes()
    }

    fn take_output(&mut self, pieces: &mut Vec<Bytes>) {
        self.wire.output.take(pieces);
    }

    fn force_close(&mut self, reason: &str) {
        self.close(Error::new(Reason::SERVER_SHUTTING_DOWN, reason.to_owned()));
    }

    fn ending(&self) -> Option<(&str, bool)> {
        let Phase::Closed(Error { reason, text }) = &self.phase else { return None };
        let is_wanted =
            matches!(*reason, Reason::SUCCESS | Reason::SERVER_SHUTTING_DOWN | Reason::ADMINISTRATIVE_ACTION);
        Some((text, !is_wanted))
    }

    fn shrink(&mut self) {
        self.wire.output.trim();
        self.inbound.trim();
        self.outbound.trim();
    }
}

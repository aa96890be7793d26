//! A STOMP connection, as a listener drives it.

use std::{collections::VecDeque, io, net::SocketAddr, sync::Arc};

use broker_core::{Broker, Client, Connection, ProtocolConnection, SessionStats, UNREAD_MAX, request::Request};
use bytes::{Bytes, BytesMut};
use stomp_codec::{Decoder, Frame, HEAD_BYTES_MAX, Version};
use types::{
    ShortStr, Timestamp,
    timers::{Due, Timers},
};

use crate::{
    Config,
    connect::{self, Heartbeats},
    error::{End, Error},
    queues::Declared,
    receipts::Receipts,
    transactions::Transactions,
    wire::Wire,
};

/// The channel of the connection's session in the core.
pub(crate) const CHANNEL: u16 = 1;
/// How much input is read ahead while frames have to wait. Unit: bytes.
const READ_AHEAD: usize = 64 * 1024;
/// The largest CONNECT, unless a login back end may need a long token. Unit: bytes.
const CONNECT_BYTES_MAX: usize = 8 * 1024;
/// The number of heartbeat intervals after which a silent client is dead. RabbitMQ waits for two to three.
const SILENT_INTERVALS: u64 = 3;

/// The server's side of one STOMP connection.
#[derive(Debug)]
pub struct StompConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) core: Connection,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    pub(crate) timers: Timers,
    now: Timestamp,
    /// Taken when their timers start.
    pub(crate) heartbeats: Option<Heartbeats>,
    pub(crate) input: BytesMut,
    pub(crate) decoder: Decoder,
    pub(crate) frame_bytes_max: usize,
    /// Set if no more input comes. What has come is still carried out.
    pub(crate) has_ended: bool,
    pub(crate) is_behind: bool,
    /// The requests of the current frame that the core does not have yet.
    pub(crate) requests: VecDeque<Request>,
    pub(crate) is_calling: bool,
    /// A SEND that waits for its temporary queue.
    pub(crate) deferred: Option<Frame>,
    pub(crate) last_declared: ShortStr,
    pub(crate) declared: Declared,
    pub(crate) receipts: Receipts,
    pub(crate) transactions: Transactions,
}

#[derive(Debug)]
pub(crate) enum Phase {
    /// Before CONNECT.
    New,
    /// Between CONNECT and CONNECTED, with the virtual host.
    Opening(ShortStr, Heartbeats),
    Open,
    /// Only the receipts of earlier frames are left.
    Ending(Box<End>),
    Closed(Box<End>),
}

impl StompConnection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Arc<Config>, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        StompConnection {
            core: Connection::new(Client::new(broker, connect::label(Version::V12, false), peer, local)),
            wire: Wire::new(config.topic_exchange.clone()),
            phase: Phase::New,
            timers: Timers::new(now, config.handshake_timeout_ms),
            config,
            now,
            heartbeats: None,
            input: BytesMut::new(),
            decoder: Decoder::default(),
            frame_bytes_max: if broker.has_login_backends() { HEAD_BYTES_MAX } else { CONNECT_BYTES_MAX },
            has_ended: false,
            is_behind: false,
            requests: VecDeque::new(),
            is_calling: false,
            deferred: None,
            last_declared: ShortStr::EMPTY,
            declared: Declared::default(),
            receipts: Receipts::default(),
            transactions: Transactions::default(),
        }
    }

    /// Marks the connection as one inside a WebSocket: it transmits one piece for each frame or heartbeat.
    #[must_use]
    pub fn over_websocket(mut self) -> Self {
        self.wire.writer.is_websocket = true;
        self
    }

    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(self.now, now);
        self.now = now;
    }
}

impl ProtocolConnection for StompConnection {
    fn client(&self) -> &Client {
        self.core.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.core.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.tick(now);
        self.timers.received(now);
        if matches!(self.phase, Phase::Ending(_) | Phase::Closed(_)) {
            return bytes.clear();
        }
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
            Some(Due::Handshake) => "the client sent no complete CONNECT in time",
            Some(Due::PeerSilent) => "the client sent nothing for three heartbeat intervals",
            Some(Due::SendHeartbeat) => {
                self.timers.sent(now);
                return self.wire.writer.heartbeat();
            }
            Some(Due::Close) | None => return,
        };
        self.close(End::Failed(Error::new("Timeout", text)));
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        self.timers.next(self.now)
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
        if let Some(Heartbeats { client_ms, server_ms }) = self.heartbeats.take().filter(|_| !self.is_closed()) {
            self.timers.start_uneven_heartbeats(now, server_ms, SILENT_INTERVALS * client_ms);
        }
        loop {
            self.advance();
            let (unconfirmed, transactional) = (self.receipts.unconfirmed(), self.transactions.are_any());
            self.wire.stats = SessionStats { unconfirmed, confirm: true, transactional, ..SessionStats::default() };
            self.core.flush(&mut self.wire);
            if self.is_closed() || (self.wire.events.is_empty() && !self.advance_barrier()) {
                break;
            }
        }
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        if self.unsent_bytes() > 0 {
            self.timers.sent(self.now);
            self.wire.writer.take(pieces);
        }
    }

    fn unsent_bytes(&self) -> usize {
        self.wire.writer.bytes()
    }

    fn wants_input(&self) -> bool {
        let has_room = (!self.is_stalled() || self.input.len() < READ_AHEAD) && self.unsent_bytes() < UNREAD_MAX;
        self.is_closed() || (has_room && !self.is_behind && self.client().wants_input())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.timers.set_reading(now, is_reading);
    }

    fn shut_down(&mut self, reason: &str) {
        self.close(End::ByOperator(Error::new("connection_forced", reason)));
    }

    fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed(_))
    }

    fn log_end(&self, error: Option<&io::Error>) {
        match (&self.phase, error) {
            (Phase::Ending(end) | Phase::Closed(end), _) => match &**end {
                End::ByClient(reason) => self.client().log_end(reason, false),
                End::ByOperator(error) => self.client().log_end(&error.text, false),
                End::Failed(error) => self.client().log_end(&error.text, true),
            },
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
        self.requests.shrink_to_fit();
        self.wire.events.shrink_to_fit();
        self.wire.writer.trim();
        self.receipts.trim();
        self.core.trim();
    }
}

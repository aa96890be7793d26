//! A STOMP connection, as a listener drives it.

use std::{collections::VecDeque, net::SocketAddr, sync::Arc};

use broker_core::{
    Broker, Client, Demand, Holding, ProtocolConnection, SessionStats, TimeSlice,
    driver::{Driver, SingleSession},
    request::Request,
};
use bytes::Bytes;
use message::Format;
use stomp_codec::{Command, Decoder, Frame, Version};
use types::{ShortStr, Timestamp, timers::Due};

use crate::{
    Config,
    connect::{self, Heartbeats},
    error::{End, Error},
    queues::Declared,
    receipts::Receipts,
    transactions::Transactions,
    wire::Wire,
};

/// The server's side of one STOMP connection.
#[derive(Debug)]
pub struct StompConnection {
    pub(crate) config: Arc<Config>,
    pub(crate) driver: Driver<Self>,
    pub(crate) wire: Wire,
    pub(crate) phase: Phase,
    pub(crate) decoder: Decoder,
    pub(crate) frame_bytes_max: usize,
    pub(crate) pauses_deliveries: bool,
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
        let client = Client::new(broker, connect::label(Version::V12, false), peer, local);
        let transactions = Transactions::new(client.charge(Holding::Transactions, 0));
        let driver = Driver::new(broker, client, now, config.handshake_timeout_ms);
        StompConnection {
            frame_bytes_max: driver.login_bytes_max(),
            driver,
            wire: Wire::new(config.topic_exchange.clone()),
            phase: Phase::New,
            config,
            decoder: Decoder::default(),
            pauses_deliveries: false,
            requests: VecDeque::new(),
            is_calling: false,
            deferred: None,
            last_declared: ShortStr::EMPTY,
            declared: Declared::default(),
            receipts: Receipts::default(),
            transactions,
        }
    }

    /// Marks the connection as one inside a WebSocket: it transmits one piece for each frame or heartbeat.
    #[must_use]
    pub fn over_websocket(mut self) -> Self {
        self.wire.writer.is_websocket = true;
        self
    }
}

impl SingleSession for StompConnection {
    type Input = Frame;

    const FORMAT: Format = Format::Amqp091;

    fn driver(&self) -> &Driver<Self> {
        &self.driver
    }

    fn driver_mut(&mut self) -> &mut Driver<Self> {
        &mut self.driver
    }

    fn demand(frame: &Frame) -> Demand {
        match frame.command {
            Command::Send => {
                let headers: usize = frame.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
                let lets_acks_pass = frame.header("transaction").is_some();
                Demand::Publish { messages: 1, bytes: headers + frame.body.len(), lets_acks_pass }
            }
            // A receipt vouches for all earlier frames.
            Command::Ack | Command::Nack
                if frame.header("receipt").is_none() && frame.header("transaction").is_none() =>
            {
                Demand::Acknowledge
            }
            Command::Ack | Command::Nack | Command::Commit => Demand::Settle,
            Command::Disconnect => Demand::Close,
            _ => Demand::Ordered,
        }
    }

    fn step(&mut self, _: &mut TimeSlice) -> bool {
        if let Err(error) = self.send_deliveries() {
            self.close(End::Failed(error));
            return false;
        }
        self.next_step()
    }

    fn flushed(&mut self) -> bool {
        self.advance_barrier()
    }

    fn is_stalled(&self) -> bool {
        self.has_requests()
            || matches!(self.phase, Phase::Opening(..))
            || self.client().is_over_limit()
            || self.receipts.stalls_input()
    }

    fn on_timer(&mut self, due: Due) {
        let text = match due {
            Due::Handshake => "the client sent no complete CONNECT in time",
            Due::PeerSilent => "the client sent nothing for three heartbeat intervals",
            Due::SendHeartbeat => {
                self.driver.timers.sent(self.driver.now);
                return self.wire.writer.heartbeat();
            }
            Due::Close => return,
        };
        self.close(End::Failed(Error::new("Timeout", text)));
    }

    fn next_step_at(&self) -> Option<Timestamp> {
        self.transactions.release_at().filter(|_| !self.is_stalled())
    }

    fn stats(&self) -> SessionStats {
        SessionStats {
            unacknowledged: self.wire.deliveries.unacknowledged(),
            unconfirmed: self.receipts.unconfirmed(),
            confirm: true,
            transactional: self.transactions.are_any(),
            ..SessionStats::default()
        }
    }

    fn output_bytes(&self) -> usize {
        self.wire.writer.bytes()
    }

    fn take_output(&mut self, pieces: &mut Vec<Bytes>) {
        self.wire.writer.take(pieces);
    }

    fn force_close(&mut self, reason: &str) {
        self.close(End::ByOperator(Error::new("connection_forced", reason)));
    }

    fn ending(&self) -> Option<(&str, bool)> {
        let (Phase::Ending(end) | Phase::Closed(end)) = &self.phase else { return None };
        Some(match &**end {
            End::ByClient(reason) => (reason, false),
            End::ByOperator(error) => (&error.text, false),
            End::Failed(error) => (&error.text, true),
        })
    }

    fn shrink(&mut self) {
        self.requests.shrink_to_fit();
        self.wire.writer.trim();
        self.receipts.trim();
    }
}

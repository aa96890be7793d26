//! An AMQP 0-9-1 connection, as a listener drives it.

use std::{io, net::SocketAddr, sync::Arc};

use amqp_codec::ReplyCode;
use amqp_connection::{Config, Connection};
use broker_core::{Broker, Client, ProtocolConnection, TimeSlice, UNREAD_MAX};
use bytes::{Bytes, BytesMut};
use types::Timestamp;

use crate::ConnectionHandler;

/// How many events are acted on between two readings of the clock, which are not free. After a client has used up a
/// time slice, the clock is read after each event: a publish whose key meets many wildcards takes milliseconds.
const EVENTS_PER_READING: u32 = 8;

/// The protocol's state of one connection, with its handler.
#[derive(Debug)]
pub struct AmqpConnection {
    connection: Connection,
    handler: ConnectionHandler,
    /// Set while events are left for the next time slice.
    is_behind: bool,
}

impl AmqpConnection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Arc<Config>, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        let mut connection = Connection::new(config, now);
        if broker.has_login_backends() {
            connection.allow_long_login();
        }
        AmqpConnection { connection, handler: ConnectionHandler::accepted(broker, peer, local), is_behind: false }
    }

    /// Has the handler act on events, until none is left or the time slice is over.
    fn act(&mut self) {
        let events_per_reading = if self.is_behind { 1 } else { EVENTS_PER_READING };
        let (mut slice, mut acted) = (TimeSlice::begin(), 0_u32);
        while let Some(event) = self.connection.poll_event() {
            self.handler.on_event(&mut self.connection, event);
            acted += 1;
            if acted.is_multiple_of(events_per_reading) && slice.is_over() {
                self.is_behind = true;
                return;
            }
        }
        self.is_behind = false;
    }
}

impl ProtocolConnection for AmqpConnection {
    fn client(&self) -> &Client {
        self.handler.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.handler.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.connection.handle_bytes(now, bytes);
        if is_end {
            self.connection.handle_eof();
        }
        self.act();
    }

    fn on_mail(&mut self) {
        self.handler.on_mail(&mut self.connection);
        self.act();
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.connection.handle_timeout(now);
        self.act();
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        self.connection.next_timeout()
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn resume(&mut self) {
        self.act();
    }

    fn flush(&mut self, _: Timestamp) {
        self.handler.flush(&mut self.connection);
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        self.connection.poll_transmit(pieces);
    }

    fn unsent_bytes(&self) -> usize {
        self.connection.pending_output_bytes()
    }

    fn unfinished_bytes(&self) -> usize {
        self.connection.pending_input_bytes() + self.connection.unfinished_bytes()
    }

    fn wants_input(&self) -> bool {
        let has_room =
            || self.connection.wants_input() && self.handler.wants_input() && self.unsent_bytes() < UNREAD_MAX;
        // Input is skipped at the end: a client that is stopped from writing may never read why it is closed.
        !self.is_behind && (self.connection.is_ending() || has_room())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.connection.set_reading(now, is_reading);
    }

    fn shut_down(&mut self, reason: &str) {
        self.connection.close(ReplyCode::ConnectionForced, reason);
        self.act();
    }

    fn is_closed(&self) -> bool {
        self.connection.is_closed()
    }

    fn leaves_socket_to_client(&self) -> bool {
        // A reader that meets the end of the stream before its caller has seen `close-ok` reports an error.
        matches!(self.connection.close_reason(), Some(amqp_connection::CloseReason::Client { .. }))
    }

    fn log_end(&self, error: Option<&io::Error>) {
        self.handler.log_end(&self.connection, error);
    }

    fn disconnect(&mut self) {
        if !self.connection.is_closed() {
            self.connection.handle_eof();
        }
        self.act();
    }

    fn wants_last_input(&self) -> bool {
        false
    }

    fn is_finished(&self) -> bool {
        self.handler.is_finished()
    }

    fn trim(&mut self) {
        self.handler.trim();
    }
}

//! A connection of the stream protocol, as a listener drives it.

use std::{io, net::SocketAddr, sync::Arc};

use broker_core::{Broker, Client, ProtocolConnection};
use bytes::{Bytes, BytesMut};
use types::Timestamp;

use crate::{Config, PROTOCOL, Session};

/// The protocol's state of one connection, with its client.
#[derive(Debug)]
pub struct StreamConnection {
    session: Session,
    client: Client,
}

impl StreamConnection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Config, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        let client = Client::new(broker, PROTOCOL, peer, local);
        StreamConnection { session: Session::new(broker, &client, config, now), client }
    }
}

impl ProtocolConnection for StreamConnection {
    fn client(&self) -> &Client {
        &self.client
    }

    fn client_mut(&mut self) -> &mut Client {
        &mut self.client
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.session.receive(now, bytes, is_end);
    }

    fn on_mail(&mut self) {
        self.session.on_mail(&mut self.client);
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.session.on_timeout(&mut self.client, now);
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        self.session.next_timeout()
    }

    fn is_behind(&self) -> bool {
        self.session.is_behind()
    }

    fn resume(&mut self) {
        self.session.resume();
    }

    fn flush(&mut self, now: Timestamp) {
        self.session.flush(&mut self.client, now);
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        pieces.extend(Some(self.session.transmit()).filter(|bytes| !bytes.is_empty()));
    }

    fn unsent_bytes(&self) -> usize {
        self.session.unsent_bytes()
    }

    fn wants_input(&self) -> bool {
        self.session.wants_input(&self.client)
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.session.set_reading(now, is_reading);
    }

    fn shut_down(&mut self, reason: &str) {
        self.session.shut_down(&mut self.client, reason);
    }

    fn is_closed(&self) -> bool {
        self.session.is_closed()
    }

    fn log_end(&self, error: Option<&io::Error>) {
        self.session.log_end(&self.client, error);
    }

    fn disconnect(&mut self) {
        self.session.disconnect(&mut self.client);
    }

    fn wants_last_input(&self) -> bool {
        self.session.wants_last_input(&self.client)
    }

    fn is_finished(&self) -> bool {
        self.session.is_closed()
    }

    fn trim(&mut self) {
        // Its buffers are freed whenever they are empty.
    }
}

//! Connects a client of the stream protocol to the broker of its node, byte for byte, without a socket.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use broker_core::{Broker, ProtocolConnection};
use bytes::{Bytes, BytesMut};
use stream_codec::Advertised;
use test_streams::{Error, Frame, Request, Transport};
use tokio::time::{Instant, timeout_at};

use crate::{
    client::{ANSWER_TIMEOUT, now},
    world::World,
};

const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5552);

/// Both sides of a connection. The server's side runs in the client's task, so the client learns of its end at once.
pub(crate) struct StreamConnection {
    server: protocol_stream::StreamConnection,
    received: BytesMut,
    world: Arc<World>,
    /// The client's name in the trace.
    who: String,
}

impl StreamConnection {
    pub(crate) fn new(broker: &Arc<Broker>, world: &Arc<World>, who: String) -> Self {
        // No timer is ever due: the client turns heartbeats off, and logs in at once.
        let config = protocol_stream::Config {
            server_properties: Vec::new(),
            mechanisms: vec![Bytes::from_static(b"PLAIN")],
            frame_max: 1024 * 1024,
            heartbeat_s: 0,
            handshake_timeout_ms: 3_600_000,
            advertised: Advertised { host: ADDRESS.ip().to_string(), port: ADDRESS.port() },
        };
        let server = protocol_stream::StreamConnection::new(broker, config, ADDRESS, ADDRESS, now());
        StreamConnection { server, received: BytesMut::new(), world: Arc::clone(world), who }
    }

    /// Runs the server's side until it has to wait.
    fn flush(&mut self) {
        loop {
            let mut pieces = Vec::new();
            self.server.resume();
            self.server.flush(now());
            self.server.transmit(&mut pieces);
            if pieces.is_empty() && !self.server.is_behind() {
                return;
            }
            pieces.iter().for_each(|piece| self.received.extend_from_slice(piece));
        }
    }
}

impl Transport for StreamConnection {
    const TIMEOUT: Duration = ANSWER_TIMEOUT;

    fn send(&mut self, request: Request<'_>, correlation: u32) -> Result<(), Error> {
        self.world.trace.event(&self.who, format_args!("sends {request:?}"));
        self.server.receive(now(), &mut request.encode(correlation), false);
        self.flush();
        Ok(())
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Frame>, Error> {
        let (deadline, mailbox) = (Instant::now() + timeout, Arc::clone(self.server.client().mailbox()));
        loop {
            self.server.on_mail();
            self.flush();
            if let Some(frame) = Frame::take(&mut self.received)? {
                self.world.trace.event(&self.who, format_args!("hears {frame:?}"));
                return Ok(Some(frame));
            }
            if self.server.is_closed() {
                return Err(Error::Lost);
            }
            if timeout_at(deadline, mailbox.arrived()).await.is_err() {
                return Ok(None);
            }
        }
    }
}

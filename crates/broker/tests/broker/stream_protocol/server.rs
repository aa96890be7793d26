//! Runs the server's side of a connection in a task, as a listener does, with channels in place of the socket.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use broker_core::{Broker, ProtocolConnection};
use bytes::{Bytes, BytesMut};
use protocol_stream::{Config, StreamConnection};
use stream_codec::Advertised;
use telemetry::TaskKind;
use test_streams::{Error, Frame, Request, Transport};
use tokio::{
    sync::mpsc::{self, Receiver, Sender},
    task::yield_now,
    time::{Instant, sleep_until, timeout_at},
};
use types::Timestamp;

pub(super) const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5552);
/// The number of writes that a channel holds: more than any test leaves unread.
const CAPACITY: usize = 1024;

/// The client's end of a connection. Dropping it closes the connection.
pub(super) struct Link {
    to_server: Sender<Bytes>,
    from_server: Receiver<Bytes>,
    received: BytesMut,
}

/// The server's end of a connection.
pub(super) struct Socket {
    pub(super) from_client: Receiver<Bytes>,
    /// `None` once the server has closed its side.
    to_client: Option<Sender<Bytes>>,
    opened_at: Instant,
}

pub(super) fn config() -> Config {
    Config {
        server_properties: vec![("product".into(), "test".into())],
        mechanisms: vec!["PLAIN".into(), "SCRAM-SHA-256".into()],
        frame_max: 1024 * 1024,
        heartbeat_s: 60,
        handshake_timeout_ms: 10_000,
        advertised: Advertised { host: "node1".to_owned(), port: 5552 },
    }
}

impl Link {
    pub(super) fn open(broker: &Arc<Broker>) -> Self {
        Link::open_with(broker, config(), LOOPBACK)
    }

    pub(super) fn open_with(broker: &Arc<Broker>, config: Config, peer: SocketAddr) -> Self {
        let (link, socket) = Link::pair();
        let connection = Box::new(StreamConnection::new(broker, config, peer, LOOPBACK, socket.now()));
        telemetry::spawn(TaskKind::Connection, "test-connection", serve(connection, socket));
        link
    }

    pub(super) fn pair() -> (Link, Socket) {
        let ((to_server, from_client), (to_client, from_server)) = (mpsc::channel(CAPACITY), mpsc::channel(CAPACITY));
        let socket = Socket { from_client, to_client: Some(to_client), opened_at: Instant::now() };
        (Link { to_server, from_server, received: BytesMut::new() }, socket)
    }

    /// Sends bytes, which the server reads at once and apart from any others.
    pub(super) fn write(&self, bytes: &[u8]) -> Result<(), Error> {
        self.to_server.try_send(Bytes::copy_from_slice(bytes)).map_err(|_| Error::Lost)
    }
}

impl Transport for Link {
    const TIMEOUT: Duration = Duration::from_secs(180);

    fn send(&mut self, request: Request<'_>, correlation: u32) -> Result<(), Error> {
        self.write(&request.encode(correlation))
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Frame>, Error> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(frame) = Frame::take(&mut self.received)? {
                return Ok(Some(frame));
            }
            let Ok(bytes) = timeout_at(deadline, self.from_server.recv()).await else { return Ok(None) };
            self.received.extend_from_slice(&bytes.ok_or(Error::Lost)?);
        }
    }
}

impl Socket {
    pub(super) fn now(&self) -> Timestamp {
        Timestamp(self.opened_at.elapsed().as_millis().try_into().unwrap())
    }

    /// Returns when a timer is due; without a timer, after the end of any test.
    pub(super) fn instant(&self, due: Option<Timestamp>) -> Instant {
        self.opened_at + Duration::from_millis(due.map_or(1_000_000_000, |due| due.0))
    }

    /// Returns `false` if the client is gone.
    pub(super) fn write(&self, bytes: Bytes) -> bool {
        self.to_client.as_ref().is_some_and(|to_client| to_client.try_send(bytes).is_ok())
    }

    pub(super) fn close_output(&mut self) {
        self.to_client = None;
    }
}

async fn serve(mut connection: Box<StreamConnection>, mut socket: Socket) {
    let mailbox = Arc::clone(connection.client().mailbox());
    let (mut input, mut is_ended) = (BytesMut::new(), false);
    loop {
        let mut pieces = Vec::new();
        connection.flush(socket.now());
        connection.transmit(&mut pieces);
        if !pieces.is_empty() {
            if !socket.write(pieces.concat().into()) {
                connection.disconnect();
            }
            continue;
        }
        if connection.is_closed() {
            socket.close_output();
            if !connection.wants_last_input() {
                return;
            }
        }
        let is_reading = !is_ended && connection.wants_input();
        let timer = sleep_until(socket.instant(connection.next_timeout()));
        tokio::select! {
            biased;
            () = mailbox.arrived() => connection.on_mail(),
            () = yield_now(), if connection.is_behind() => connection.resume(),
            bytes = socket.from_client.recv(), if is_reading => {
                is_ended = bytes.is_none();
                input.extend_from_slice(&bytes.unwrap_or_default());
                connection.receive(socket.now(), &mut input, is_ended);
            }
            () = timer => connection.on_timeout(socket.now()),
        }
    }
}

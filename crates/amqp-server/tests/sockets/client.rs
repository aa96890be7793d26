//! A small client over a socket.

use std::{net::SocketAddr, time::Duration};

use amqp_codec::{
    EncodeMethod,
    content::{Content, encode_message},
    frame,
    methods::{basic, channel, confirm, connection, queue},
    properties::NO_PROPERTIES,
};
use bytes::{Bytes, BytesMut};
pub(crate) use test_support::short;
use test_support::{Expected, Heard, Inbox};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    time::timeout,
};
use types::FieldTable;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Smaller than the server's, so that bodies are cut.
const FRAME_MAX: u32 = 16 * 1024;

pub(crate) struct Client {
    reader: Reader,
    writer: Writer,
}

/// The half that hears.
pub(crate) struct Reader {
    socket: OwnedReadHalf,
    inbox: Inbox,
}

/// The half that speaks.
pub(crate) struct Writer {
    socket: OwnedWriteHalf,
    buffer: BytesMut,
}

impl Client {
    /// A client that is connected to `/` as guest, with channel 1 open.
    pub(crate) async fn connect(address: SocketAddr) -> Client {
        Client::connect_behind(address, b"").await
    }

    /// The same behind a proxy that sends those bytes first.
    pub(crate) async fn connect_behind(address: SocketAddr, header: &[u8]) -> Client {
        Client::connect_with(address, header, 0).await
    }

    /// The same for a client that agrees on heartbeats, so many seconds apart.
    pub(crate) async fn connect_beating(address: SocketAddr, heartbeat: u16) -> Client {
        Client::connect_with(address, b"", heartbeat).await
    }

    async fn connect_with(address: SocketAddr, header: &[u8], heartbeat: u16) -> Client {
        let mut client = Client::start_behind(address, header).await;
        let connection::Tune { channel_max, .. } = client.expect().await;
        client.send(0, &connection::TuneOk { channel_max, frame_max: FRAME_MAX, heartbeat });
        client.send(0, &connection::Open { virtual_host: short("/") });
        client.flush().await;
        client.expect::<connection::OpenOk>().await;
        client.send(1, &channel::Open {});
        client.flush().await;
        client.expect::<channel::OpenOk>().await;
        client
    }

    /// A client that has sent guest's credentials.
    pub(crate) async fn start_behind(address: SocketAddr, header: &[u8]) -> Client {
        let (read, write) = TcpStream::connect(address).await.unwrap().into_split();
        let mut client = Client {
            reader: Reader { socket: read, inbox: Inbox::new(FRAME_MAX) },
            writer: Writer { socket: write, buffer: BytesMut::new() },
        };
        client.raw(header);
        client.raw(b"AMQP\0\0\x09\x01");
        client.flush().await;
        client.expect::<connection::Start>().await;
        client.send(
            0,
            &connection::StartOk {
                client_properties: FieldTable::default(),
                mechanism: short("PLAIN"),
                response: Bytes::from_static(b"\0guest\0guest"),
                locale: short("en_US"),
            },
        );
        client.flush().await;
        client
    }

    pub(crate) fn split(self) -> (Reader, Writer) {
        (self.reader, self.writer)
    }

    pub(crate) fn raw(&mut self, bytes: &[u8]) {
        self.writer.buffer.extend_from_slice(bytes);
    }

    pub(crate) fn send(&mut self, channel: u16, method: &impl EncodeMethod) {
        frame::encode_method(&mut self.writer.buffer, channel, method);
    }

    pub(crate) fn publish(&mut self, queue: &str, body: &[u8]) {
        self.writer.publish(queue, body);
    }

    pub(crate) fn publish_to(&mut self, exchange: &str, key: &str, body: &[u8]) {
        self.writer.publish_to(exchange, key, body);
    }

    pub(crate) async fn flush(&mut self) {
        self.writer.flush().await;
    }

    pub(crate) async fn hear(&mut self) -> Heard {
        self.reader.hear().await
    }

    /// The next thing that the server says, which must be that method.
    pub(crate) async fn expect<M: Expected>(&mut self) -> M {
        self.flush().await;
        self.hear().await.expect()
    }

    pub(crate) async fn declare(&mut self, name: &str) -> queue::DeclareOk {
        self.send(1, &queue::Declare { queue: short(name), durable: true, ..Default::default() });
        self.expect().await
    }

    pub(crate) async fn select_confirms(&mut self) {
        self.send(1, &confirm::Select { no_wait: false });
        self.expect::<confirm::SelectOk>().await;
    }

    /// Whether the server closes its side, with nothing more to say.
    pub(crate) async fn is_closed_by_server(&mut self) -> bool {
        let mut rest = Vec::new();
        timeout(TIMEOUT, self.reader.socket.read_to_end(&mut rest)).await.unwrap().ok();
        rest.is_empty() && self.reader.inbox.is_empty()
    }
}

impl Writer {
    /// Publishes through the default exchange on channel 1.
    pub(crate) fn publish(&mut self, queue: &str, body: &[u8]) {
        self.publish_to("", queue, body);
    }

    pub(crate) fn publish_to(&mut self, exchange: &str, key: &str, body: &[u8]) {
        let publish = basic::Publish { exchange: short(exchange), routing_key: short(key), ..Default::default() };
        let content = Content { properties: NO_PROPERTIES, body: &[body] };
        encode_message(&mut self.buffer, 1, FRAME_MAX, &publish, &content);
    }

    pub(crate) async fn flush(&mut self) {
        let bytes = self.buffer.split();
        timeout(TIMEOUT, self.socket.write_all(&bytes)).await.expect("the server does not read").unwrap();
    }
}

impl Reader {
    /// The next thing that the server says.
    pub(crate) async fn hear(&mut self) -> Heard {
        loop {
            if let Some(heard) = self.inbox.take() {
                return heard;
            }
            let reading = self.socket.read_buf(&mut self.inbox.bytes);
            let count = timeout(TIMEOUT, reading).await.expect("the server says nothing").unwrap();
            assert_ne!(count, 0, "the server has closed the socket");
        }
    }
}

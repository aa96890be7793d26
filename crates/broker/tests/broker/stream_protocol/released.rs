//! `broker::StreamSession`, driven as the server of release 60261bd drives it.
#![expect(deprecated, reason = "the released interface keeps working")]

use std::sync::Arc;

use amqp_codec::ReplyCode;
use amqp_connection::Connection;
use broker::{Broker, ConnectionHandler, StreamSession};
use bytes::BytesMut;
use stream_codec::Advertised;
use telemetry::{Shutdown, TaskKind};
use test_streams::{Content, Error, Frame, Request, Start};
use tokio::time::{sleep, sleep_until};

use super::{
    Client, Link, QUIET, STREAM, declare_publisher, expect_confirm, messages, send,
    server::{LOOPBACK, Socket},
    start, subscription,
};

struct Server {
    connection: Connection,
    handler: ConnectionHandler,
    session: StreamSession,
    socket: Socket,
    input: BytesMut,
    is_ended: bool,
}

impl Server {
    fn accept(broker: &Arc<Broker>, shutdown: Shutdown) -> Link {
        let (link, socket) = Link::pair();
        let handler = ConnectionHandler::accepted(broker, LOOPBACK, LOOPBACK);
        let config = amqp_connection::Config { frame_max: 65_536, ..amqp_connection::Config::default() };
        let connection = Connection::new(Arc::new(config), socket.now());
        let session = StreamSession::new(broker, &handler, Advertised { host: "old".to_owned(), port: 1 });
        let mut server =
            Box::new(Server { connection, handler, session, socket, input: BytesMut::new(), is_ended: false });
        telemetry::spawn(TaskKind::Connection, "test-connection", async move {
            server.converse(&shutdown).await;
            server.take_last_offsets().await;
        });
        link
    }

    async fn converse(&mut self, shutdown: &Shutdown) {
        let mailbox = self.handler.mailbox();
        loop {
            self.session.act(&mut self.connection, &mut self.handler, self.socket.now());
            self.handler.flush(&mut self.connection);
            let output = self.session.transmit();
            if !output.is_empty() {
                if self.socket.write(output) {
                    continue;
                }
                return;
            }
            if self.connection.is_closed() {
                return;
            }
            let has_room = self.connection.wants_input() && self.handler.wants_input();
            let is_reading = !self.is_ended && self.session.wants_input() && (self.connection.is_ending() || has_room);
            let timer = sleep_until(self.socket.instant(self.connection.next_timeout()));
            tokio::select! {
                biased;
                () = mailbox.arrived() => self.session.on_mail(&mut self.connection, &mut self.handler),
                bytes = self.socket.from_client.recv(), if is_reading => self.receive(bytes.as_deref()),
                () = timer => self.connection.handle_timeout(self.socket.now()),
                () = shutdown.triggered(), if !self.connection.is_ending() => {
                    self.connection.close(ReplyCode::ConnectionForced, "shutdown");
                }
            }
            while let Some(event) = self.connection.poll_event() {
                self.handler.on_event(&mut self.connection, event);
            }
        }
    }

    async fn take_last_offsets(&mut self) {
        let mailbox = self.handler.mailbox();
        self.connection.handle_eof();
        self.socket.close_output();
        loop {
            self.session.act(&mut self.connection, &mut self.handler, self.socket.now());
            if !self.session.awaits_last_offsets(&self.connection, &self.handler) {
                return;
            }
            let is_reading = !self.is_ended && self.session.wants_input();
            tokio::select! {
                biased;
                () = mailbox.arrived() => self.session.on_mail(&mut self.connection, &mut self.handler),
                bytes = self.socket.from_client.recv(), if is_reading => self.receive(bytes.as_deref()),
            }
        }
    }

    /// `None` is the end of the client's bytes.
    fn receive(&mut self, bytes: Option<&[u8]>) {
        self.is_ended = bytes.is_none();
        self.input.extend_from_slice(bytes.unwrap_or_default());
        self.session.receive(&mut self.connection, self.socket.now(), &mut self.input, self.is_ended);
    }
}

#[tokio::test(start_paused = true)]
async fn the_released_session_serves_a_client_from_its_login_to_its_last_offset() {
    let (_fake, broker, mut other) = start().await;
    let shutdown = Shutdown::new();
    let mut client = Client::new(Server::accept(&broker, shutdown.clone()));
    client.call(Request::SaslAuthenticate { mechanism: "PLAIN", response: "\0guest\0guest" }).await.unwrap();
    assert_eq!(client.expect().await, Ok(Frame::Tune { frame_max: 65_536, heartbeat_s: 60 }));
    client.send(Request::Tune { frame_max: 65_536, heartbeat_s: 60 }).unwrap();
    let opened = client.call(Request::Open { vhost: "/" }).await;
    assert!(matches!(&opened, Ok(Content::Properties(it)) if it["advertised_host"] == "old"), "{opened:?}");
    assert_eq!(client.expect().await, Ok(Frame::Heartbeat), "the connection outlasts the timeout of a handshake");
    declare_publisher(&mut client, "app").await;
    send(&mut client, &[1, 2]);
    expect_confirm(&mut client, &[1, 2]).await;
    client.call(subscription(Start::First, 10, &[])).await.unwrap();
    assert_eq!(messages(&mut client).await, "0=1 1=2");
    assert!(broker.list_connections().await.iter().all(|connection| connection.protocol == "stream"));
    shutdown.request("the test is over");
    assert_eq!(client.expect().await, Err(Error::Lost));
    client.send(Request::StoreOffset { name: "app", stream: STREAM, offset: 1 }).unwrap();
    drop(client);
    sleep(QUIET).await;
    assert_eq!(other.query(Request::QueryOffset { name: "app", stream: STREAM }).await, Ok(Some(1)));
    assert_eq!(broker.list_connections().await.len(), 1);
}

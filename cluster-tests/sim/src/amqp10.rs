//! Connects a client of AMQP 1.0 to the broker of its node, byte for byte, without a socket.

use std::{
    collections::VecDeque,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use amqp10_client::{Client, Config, Error, Event, LinkId, Session, Settling, codec::Role};
use broker_core::{Broker, ProtocolConnection};
use bytes::BytesMut;
use tokio::time::{Instant, timeout_at};

use crate::client::{ANSWER_TIMEOUT, Gone, now};

pub(crate) const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5672);

/// Both sides of a connection. They run in turn until both wait, so no frame is in flight while the client acts.
pub(crate) struct Connection {
    client: Client,
    server: protocol_amqp10::Amqp10Connection,
    /// The client's bytes that the server has not taken.
    input: BytesMut,
    events: VecDeque<Event>,
    /// The error that follows the last of the events.
    failure: Option<Error>,
}

impl From<Error> for Gone {
    fn from(error: Error) -> Self {
        Gone::Amqp10(error)
    }
}

impl Connection {
    /// Logs in as guest, and begins a session that accepts so many transfer frames at a time.
    pub(crate) async fn open(broker: &Arc<Broker>, incoming_window: u32) -> Result<Self, Gone> {
        let connection = Arc::new(amqp10_connection::Config { idle_timeout_s: 0, ..Default::default() });
        let config = Arc::new(protocol_amqp10::Config { connection, ..Default::default() });
        let mut this = Connection {
            client: Client::new(Config { incoming_window, ..Config::default() }),
            server: protocol_amqp10::Amqp10Connection::new(broker, config, ADDRESS, ADDRESS, now()),
            input: BytesMut::new(),
            events: VecDeque::new(),
            failure: None,
        };
        this.wait_for(&Event::Opened).await?;
        Ok(this)
    }

    /// Attaches a link to a queue.
    pub(crate) async fn attach(&mut self, role: Role, queue: &str, settling: Settling) -> Result<LinkId, Gone> {
        let link = self.session().attach(role, &format!("/queues/{queue}"), settling)?;
        self.wait_for(&Event::Attached(link)).await?;
        Ok(link)
    }

    /// Closes a link. Its deliveries that the client has not heard are dropped.
    pub(crate) async fn detach(&mut self, link: LinkId) -> Result<(), Gone> {
        self.session().detach(link);
        self.wait_for(&Event::Detached(link)).await
    }

    /// Closes the connection in good order.
    pub(crate) async fn close(&mut self) -> Result<(), Gone> {
        self.client.close();
        self.wait_for(&Event::Closed).await
    }

    /// Closes the socket, after which the server's side finishes its work, as it does in a listener.
    pub(crate) async fn hang_up(&mut self) {
        let (deadline, mailbox) = (Instant::now() + ANSWER_TIMEOUT, Arc::clone(self.server.client().mailbox()));
        self.server.disconnect();
        loop {
            self.run_server();
            if self.server.is_finished() || timeout_at(deadline, mailbox.arrived()).await.is_err() {
                return;
            }
        }
    }

    /// Returns the session. Its frames are sent when the client next listens.
    pub(crate) fn session(&mut self) -> &mut Session {
        self.client.session()
    }

    /// Returns the next event; `None` if there is none until `limit` is over.
    pub(crate) async fn hear(&mut self, limit: Duration) -> Result<Option<Event>, Gone> {
        let (deadline, mailbox) = (Instant::now() + limit, Arc::clone(self.server.client().mailbox()));
        loop {
            if self.events.is_empty() && self.failure.is_none() {
                self.failure = self.exchange().err();
            }
            if let Some(event) = self.events.pop_front() {
                return Ok(Some(event));
            }
            if let Some(error) = self.failure.clone() {
                return Err(error.into());
            }
            if self.server.is_closed() {
                return Err(Error::Closed { scope: "connection", cause: None }.into());
            }
            let timer = self.server.next_timeout().map(|due| Duration::from_millis(due.0.saturating_sub(now().0)));
            let until =
                timer.map_or(deadline, |timer| deadline.min(Instant::now() + timer.max(Duration::from_millis(1))));
            if timeout_at(until, mailbox.arrived()).await.is_err() && until == deadline {
                return Ok(None);
            }
        }
    }

    /// Drops all events before this one.
    async fn wait_for(&mut self, answer: &Event) -> Result<(), Gone> {
        while self.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)? != *answer {}
        Ok(())
    }

    fn run_server(&mut self) {
        while self.server.is_behind() {
            self.server.resume();
        }
        self.server.on_timeout(now());
        self.server.on_mail();
        self.server.flush(now());
    }

    /// Runs both sides until they have to wait. The server gets the client's frames before its mail, so that it knows the
    /// credit as the client does.
    fn exchange(&mut self) -> Result<(), Error> {
        loop {
            self.client.transmit(&mut self.input);
            if !self.input.is_empty() {
                self.server.receive(now(), &mut self.input, false);
            }
            self.run_server();
            let mut pieces = Vec::new();
            self.server.transmit(&mut pieces);
            if pieces.is_empty() && !self.server.is_behind() {
                return Ok(());
            }
            pieces.iter().for_each(|piece| self.client.receive(piece));
            while let Some(event) = self.client.poll_event()? {
                self.events.push_back(event);
            }
        }
    }
}

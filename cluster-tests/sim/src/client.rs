//! A client that speaks AMQP to the broker of its node, byte for byte, without a socket.

use std::{
    collections::VecDeque,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use amqp_codec::{
    BasicProperties, EncodeMethod,
    methods::{Method, basic, channel, confirm, queue, tx},
};
use amqp_connection::Connection;
use amqp091_client::{CloseReason, Config, Error, Event, Message};
use broker_core::Broker;
use bytes::{Bytes, BytesMut};
use protocol_amqp091::ConnectionHandler;
use tokio::time::Instant;
use types::{FieldTable, ShortStr, Timestamp};

/// How long an answer may take. Longer than any single fault.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// A method from the server, with its content if it has any.
#[derive(Clone, Debug)]
pub(crate) struct Heard {
    pub(crate) method: Method,
    /// The encoded properties.
    pub(crate) properties: Bytes,
    pub(crate) body: Bytes,
}

/// The reason why a client cannot go on.
#[derive(Debug)]
pub(crate) enum Gone {
    /// The server has closed the channel or the connection, with this reply code and text.
    Closed(u16, String),
    /// A connection of AMQP 1.0 has failed.
    Amqp10(amqp10_client::Error),
    /// The server did not answer in time.
    Silence,
}

/// A client with one channel, and the server side of its connection.
pub(crate) struct Client {
    connection: Connection,
    handler: ConnectionHandler,
    input: BytesMut,
    output: BytesMut,
    protocol: amqp091_client::Client,
    heard: VecDeque<Result<Heard, CloseReason>>,
}

/// Makes a short string; cuts off what is too long.
pub(crate) fn short(text: &str) -> ShortStr {
    ShortStr::truncated(text)
}

impl Client {
    /// Logs in as guest and opens channel 1.
    pub(crate) async fn connect(broker: &Arc<Broker>) -> Result<Client, Gone> {
        Client::connect_to(broker, "/").await
    }

    /// As [`Client::connect`], in any virtual host.
    pub(crate) async fn connect_to(broker: &Arc<Broker>, vhost: &str) -> Result<Client, Gone> {
        let config = amqp_connection::Config { heartbeat_s: 0, ..amqp_connection::Config::default() };
        let mut input = BytesMut::new();
        let protocol = amqp091_client::Client::new(Config { vhost: short(vhost), ..Config::default() }, &mut input);
        let mut client = Client {
            connection: Connection::new(Arc::new(config), now()),
            handler: ConnectionHandler::new(broker, IpAddr::V4(Ipv4Addr::LOCALHOST)),
            input,
            protocol,
            output: BytesMut::new(),
            heard: VecDeque::new(),
        };
        client.work();
        client.wait_for(|method| matches!(method, Method::ChannelOpenOk(_))).await?;
        Ok(client)
    }

    /// Sends a method.
    pub(crate) fn send(&mut self, method: impl EncodeMethod) {
        self.push(method);
        self.work();
    }

    /// Adds a method to what is sent with the next one, or when the client next listens.
    pub(crate) fn push(&mut self, method: impl EncodeMethod) {
        amqp091_client::send(&mut self.input, &method);
    }

    /// Sends a method on channel 1 and waits for its answer. What comes meanwhile is kept for [`Client::hear`].
    pub(crate) async fn call(
        &mut self,
        method: impl EncodeMethod,
        is_answer: impl Fn(&Method) -> bool,
    ) -> Result<Heard, Gone> {
        self.send(method);
        self.wait_for(is_answer).await
    }

    /// Publishes on channel 1 through the default exchange. The message is returned if there is no such queue.
    pub(crate) fn publish(&mut self, queue: &str, body: &str) {
        let publish =
            basic::Publish { exchange: short(""), routing_key: short(queue), mandatory: true, immediate: false };
        self.push_message(&publish, &BasicProperties::default(), body);
        self.work();
    }

    /// Adds a message on channel 1 to what is sent with the next method, or when the client next listens.
    pub(crate) fn push_message(&mut self, publish: &basic::Publish, properties: &BasicProperties, body: &str) {
        self.protocol.publish(&mut self.input, publish, &properties.to_bytes(), body.as_bytes());
    }

    /// Declares a durable queue.
    pub(crate) async fn declare(&mut self, name: &str, arguments: FieldTable) -> Result<queue::DeclareOk, Gone> {
        let declare = queue::Declare { queue: short(name), durable: true, arguments, ..queue::Declare::default() };
        let heard = self.call(declare, |method| matches!(method, Method::QueueDeclareOk(_))).await?;
        match heard.method {
            Method::QueueDeclareOk(ok) => Ok(ok),
            _ => Err(Gone::Silence),
        }
    }

    /// Starts a consumer with manual acknowledgements.
    pub(crate) async fn consume(&mut self, queue: &str, prefetch: u16, arguments: FieldTable) -> Result<(), Gone> {
        let qos = basic::Qos { prefetch_count: prefetch, ..basic::Qos::default() };
        self.call(qos, |method| matches!(method, Method::BasicQosOk(_))).await?;
        let consume = basic::Consume { queue: short(queue), arguments, ..basic::Consume::default() };
        self.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await.map(drop)
    }

    /// Puts channel 1 into confirm mode.
    pub(crate) async fn select_confirms(&mut self) -> Result<(), Gone> {
        let select = confirm::Select { no_wait: false };
        self.call(select, |method| matches!(method, Method::ConfirmSelectOk(_))).await.map(drop)
    }

    /// Makes channel 1 transactional.
    pub(crate) async fn select_transactions(&mut self) -> Result<(), Gone> {
        self.call(tx::Select {}, |method| matches!(method, Method::TxSelectOk(_))).await.map(drop)
    }

    /// Returns the next thing that the server says; `None` if it says nothing until `limit` is over.
    pub(crate) async fn hear(&mut self, limit: Duration) -> Result<Option<Heard>, Gone> {
        if let Some(heard) = self.heard.pop_front() {
            return checked(heard).map(Some);
        }
        let deadline = Instant::now() + limit;
        loop {
            self.take_mail();
            if let Some(heard) = self.heard.pop_front() {
                return checked(heard).map(Some);
            }
            if !self.mail_before(deadline).await {
                return Ok(None);
            }
        }
    }

    /// Waits for a method. What comes meanwhile is kept for [`Client::hear`].
    pub(crate) async fn wait_for(&mut self, is_answer: impl Fn(&Method) -> bool) -> Result<Heard, Gone> {
        self.wait_at_most(ANSWER_TIMEOUT, is_answer).await
    }

    /// As [`Client::wait_for`], with another time limit.
    pub(crate) async fn wait_at_most(
        &mut self,
        limit: Duration,
        is_answer: impl Fn(&Method) -> bool,
    ) -> Result<Heard, Gone> {
        let deadline = Instant::now() + limit;
        let mut seen = 0;
        loop {
            self.take_mail();
            while seen < self.heard.len() {
                let ends_wait = match &self.heard[seen] {
                    Ok(heard) => is_answer(&heard.method),
                    Err(_) => true,
                };
                if ends_wait {
                    let heard = self.heard.remove(seen).ok_or(Gone::Silence)?;
                    return checked(heard);
                }
                seen += 1;
            }
            if !self.mail_before(deadline).await {
                return Err(Gone::Silence);
            }
        }
    }

    /// Waits for mail; returns `false` if none came before the deadline.
    async fn mail_before(&mut self, deadline: Instant) -> bool {
        let mailbox = self.handler.mailbox();
        tokio::time::timeout_at(deadline, mailbox.arrived()).await.is_ok()
    }

    fn take_mail(&mut self) {
        self.handler.on_mail(&mut self.connection);
        self.work();
    }

    fn work(&mut self) {
        self.connection.handle_bytes(now(), &mut self.input);
        while let Some(event) = self.connection.poll_event() {
            self.handler.on_event(&mut self.connection, event);
        }
        self.handler.flush(&mut self.connection);
        let unsent = self.input.len();
        self.listen();
        // What was written gives room for more.
        self.handler.flush(&mut self.connection);
        // No mail announces the client's own replies, such as those of the handshake.
        if self.input.len() > unsent {
            self.work();
        }
    }

    fn listen(&mut self) {
        let mut pieces = Vec::new();
        self.connection.poll_transmit(&mut pieces);
        pieces.iter().for_each(|piece| self.output.extend_from_slice(piece));
        while let Some(event) = self.protocol.poll_event(&mut self.output, &mut self.input).transpose() {
            match event {
                Ok(Event::Opened(_)) => amqp091_client::send(&mut self.input, &channel::Open),
                Ok(Event::Method(method)) => {
                    self.heard.push_back(Ok(Heard { method, properties: Bytes::new(), body: Bytes::new() }));
                }
                Ok(Event::Message(Message { method, properties, body })) => {
                    self.heard.push_back(Ok(Heard { method, properties, body }));
                }
                Ok(Event::ChannelClosed(reason)) | Err(Error::Closed(reason)) => self.heard.push_back(Err(reason)),
                other => panic!("the server sent invalid frames: {other:?}"),
            }
        }
    }
}

/// Turns the end of a channel or connection into an error.
fn checked(heard: Result<Heard, CloseReason>) -> Result<Heard, Gone> {
    heard.map_err(|reason| Gone::Closed(reason.code, reason.text))
}

/// Returns the time that connections are told. It is zero when the node starts.
pub(crate) fn now() -> Timestamp {
    Timestamp(u64::try_from(turmoil::elapsed().as_millis()).unwrap_or(u64::MAX))
}

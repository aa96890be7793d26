//! A client without a socket, which acts for a user of the HTTP API. It speaks AMQP as any other, so that permissions,
//! limits, policies and confirms hold for it as they do for others.

mod hearing;

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use amqp_codec::{
    BasicProperties, EncodeMethod,
    content::{Content, encode_message},
    frame,
    methods::{Method, basic, channel, confirm, connection},
};
use amqp_connection::{Connection, Event};
use bytes::{Bytes, BytesMut};
use identity::Identity;
use replication::clock;
use types::{FieldTable, FieldValue, ShortStr};

use self::hearing::{Heard, Hearing};
use super::Broker;
use crate::connection::ConnectionHandler;

/// The only channel.
const CHANNEL: u16 = 1;

/// How long the broker may take for one answer. Groups without a majority say so earlier.
const PATIENCE: Duration = Duration::from_secs(30);

/// What the connection is called where operators see it.
const NAME: &str = "HTTP API";

/// A client of this node without a socket, with one channel. What it has fetched and not settled goes back to its queue
/// when it is dropped.
#[derive(Debug)]
pub struct LocalClient {
    connection: Connection,
    handler: ConnectionHandler,
    user: ShortStr,
    identity: Option<Arc<Identity>>,
    input: BytesMut,
    hearing: Hearing,
    deadline: Instant,
}

/// A message that a client has fetched.
#[derive(Clone, Debug, PartialEq)]
pub struct Fetched {
    /// Names it when it is settled.
    pub delivery_tag: u64,
    /// Whether it was delivered before.
    pub redelivered: bool,
    /// The exchange that it was published to.
    pub exchange: ShortStr,
    /// Its routing key.
    pub routing_key: ShortStr,
    /// How many messages are left in the queue.
    pub message_count: u32,
    /// Its properties.
    pub properties: BasicProperties,
    /// Its body.
    pub body: Bytes,
}

/// Why something could not be done for a client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// Refused, with AMQP's reply code and RabbitMQ's text.
    #[error("{text}")]
    Refused {
        /// AMQP's reply code.
        code: u16,
        /// RabbitMQ's text, which begins with the code's name.
        text: String,
    },
    /// A queue did not take the message.
    #[error("Unable to publish message. Check queue limits.")]
    Rejected,
    /// An alarm blocks publishers.
    #[error("publishers are blocked: {0}")]
    Blocked(ShortStr),
    /// A group did not answer. What was asked may have been done.
    #[error("no majority of the cluster answered")]
    Unavailable,
}

/// What is to become of fetched messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settlement {
    /// They are done with.
    Ack,
    /// They go back to their queue, or are dead-lettered.
    Nack {
        /// Whether they go back.
        requeue: bool,
    },
}

impl Broker {
    /// Makes a client that has logged in as that user, who has shown who they are, and has opened the vhost.
    ///
    /// # Errors
    /// When the user may not enter the vhost, or a limit is reached.
    pub async fn open_client(
        self: &Arc<Self>,
        user: &ShortStr,
        peer: SocketAddr,
        vhost: &ShortStr,
    ) -> Result<LocalClient, ClientError> {
        self.open_client_as(user, None, peer, vhost).await
    }

    /// Does as [`Broker::open_client`] for a user who may be one of a login back end.
    ///
    /// # Errors
    /// As there.
    pub async fn open_client_as(
        self: &Arc<Self>,
        user: &ShortStr,
        identity: Option<Arc<Identity>>,
        peer: SocketAddr,
        vhost: &ShortStr,
    ) -> Result<LocalClient, ClientError> {
        let settings = amqp_connection::Config {
            frame_max: 0,
            heartbeat_s: 0,
            mechanisms: "PLAIN".to_owned(),
            ..amqp_connection::Config::default()
        };
        let mut client = LocalClient {
            connection: Connection::new(Arc::new(settings), clock::now()),
            handler: ConnectionHandler::accepted(self, peer, SocketAddr::new(peer.ip(), 0)),
            user: user.clone(),
            identity,
            input: BytesMut::from(&b"AMQP\0\0\x09\x01"[..]),
            hearing: Hearing::default(),
            deadline: Instant::now() + PATIENCE,
        };
        client.open(vhost).await?;
        Ok(client)
    }
}

impl LocalClient {
    /// Publishes a message, waits until its queues have it, and returns whether there are any.
    ///
    /// # Errors
    /// When it is refused, a queue does not take it, or publishers are blocked.
    pub async fn publish(
        &mut self,
        exchange: ShortStr,
        routing_key: ShortStr,
        properties: &BasicProperties,
        body: Bytes,
    ) -> Result<bool, ClientError> {
        if let Some(reason) = self.handler.alarm() {
            return Err(ClientError::Blocked(reason));
        }
        self.ask(&confirm::Select { no_wait: false }).await?;
        let publish = basic::Publish { exchange, routing_key, mandatory: true, immediate: false };
        let content = Content { properties: &properties.to_bytes(), body: &[body] };
        encode_message(&mut self.input, CHANNEL, 0, &publish, &content);
        self.deadline = Instant::now() + PATIENCE;
        let mut is_routed = true;
        loop {
            match self.hear().await?.method {
                Method::BasicReturn(_) => is_routed = false,
                Method::BasicAck(_) => return Ok(is_routed),
                Method::BasicNack(_) => return Err(ClientError::Rejected),
                // An alarm may come up while the message is on its way.
                _ => {}
            }
        }
    }

    /// Fetches the next message of a queue, which is to be settled; `None` when it has none.
    ///
    /// # Errors
    /// When it is refused, or no majority answers.
    pub async fn get(&mut self, queue: ShortStr) -> Result<Option<Fetched>, ClientError> {
        let Heard { method, properties, body } = self.ask(&basic::Get { queue, no_ack: false }).await?;
        let Method::BasicGetOk(got) = method else { return Ok(None) };
        let basic::GetOk { delivery_tag, redelivered, exchange, routing_key, message_count } = got;
        let properties = BasicProperties::decode(properties).map_err(|_| ClientError::Unavailable)?;
        Ok(Some(Fetched { delivery_tag, redelivered, exchange, routing_key, message_count, properties, body }))
    }

    /// Returns the stamp of the message that was fetched last, which names its sender.
    pub fn last_stamp(&self) -> &[u8] {
        self.handler.fetched_stamp()
    }

    /// Settles all messages up to that one, and waits until that is done.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn settle(&mut self, up_to: u64, settlement: Settlement) -> Result<(), ClientError> {
        match settlement {
            Settlement::Ack => self.send(&basic::Ack { delivery_tag: up_to, multiple: true }),
            Settlement::Nack { requeue } => {
                self.send(&basic::Nack { delivery_tag: up_to, multiple: true, requeue });
            }
        }
        loop {
            self.act()?;
            if self.handler.publish_bytes_in_flight() == 0 {
                return Ok(());
            }
            self.mail().await?;
        }
    }

    async fn open(&mut self, vhost: &ShortStr) -> Result<(), ClientError> {
        self.hear().await?;
        let text = |text: &'static str| FieldValue::LongStr(Bytes::from_static(text.as_bytes()));
        let mut capabilities = FieldTable::default();
        for name in ["authentication_failure_close", "publisher_confirms", "basic.nack"] {
            capabilities.push(ShortStr::from_static(name), FieldValue::Bool(true));
        }
        let mut client_properties = FieldTable::default();
        client_properties.push(ShortStr::from_static("connection_name"), text(NAME));
        client_properties.push(ShortStr::from_static("capabilities"), FieldValue::Table(capabilities));
        let (mechanism, locale) = (ShortStr::from_static("PLAIN"), ShortStr::from_static("en_US"));
        let start_ok = connection::StartOk { client_properties, mechanism, response: Bytes::new(), locale };
        let Method::ConnectionTune(tune) = self.ask_on(0, &start_ok).await?.method else {
            return Err(ClientError::Unavailable);
        };
        let connection::Tune { channel_max, frame_max, heartbeat } = tune;
        frame::encode_method(&mut self.input, 0, &connection::TuneOk { channel_max, frame_max, heartbeat });
        self.ask_on(0, &connection::Open { virtual_host: vhost.clone() }).await?;
        self.ask(&channel::Open {}).await?;
        Ok(())
    }

    fn send(&mut self, method: &impl EncodeMethod) {
        frame::encode_method(&mut self.input, CHANNEL, method);
        self.deadline = Instant::now() + PATIENCE;
    }

    async fn ask(&mut self, method: &impl EncodeMethod) -> Result<Heard, ClientError> {
        self.ask_on(CHANNEL, method).await
    }

    async fn ask_on(&mut self, channel: u16, method: &impl EncodeMethod) -> Result<Heard, ClientError> {
        frame::encode_method(&mut self.input, channel, method);
        self.deadline = Instant::now() + PATIENCE;
        self.hear().await
    }

    /// Returns the next thing that the broker says.
    async fn hear(&mut self) -> Result<Heard, ClientError> {
        loop {
            self.act()?;
            match self.hearing.take() {
                Some(Heard { method: Method::ChannelClose(close), .. }) => {
                    return Err(refused(close.reply_code, &close.reply_text));
                }
                Some(Heard { method: Method::ConnectionClose(close), .. }) => {
                    return Err(refused(close.reply_code, &close.reply_text));
                }
                Some(heard) => return Ok(heard),
                None => self.mail().await?,
            }
        }
    }

    /// Waits until the connection has mail.
    async fn mail(&self) -> Result<(), ClientError> {
        let mailbox = self.handler.mailbox();
        let arrived = tokio::time::timeout_at(self.deadline.into(), mailbox.arrived()).await;
        arrived.map_err(|_| ClientError::Unavailable)
    }

    /// Has the broker act on what was sent and on its mail, and takes what it says.
    fn act(&mut self) -> Result<(), ClientError> {
        let LocalClient { connection, handler, user, identity, input, hearing, .. } = self;
        connection.handle_bytes(clock::now(), input);
        handler.on_mail(connection);
        while let Some(event) = connection.poll_event() {
            match event {
                // The HTTP API has checked the password.
                Event::Login { client_properties, .. } => {
                    handler.log_in_as(connection, user, identity.take(), &client_properties)
                }
                other => handler.on_event(connection, other),
            }
        }
        handler.flush(connection);
        hearing.listen(connection).map_err(|_| ClientError::Unavailable)
    }
}

impl Drop for LocalClient {
    /// Ends the connection in good order, so that nobody takes it for a lost one.
    fn drop(&mut self) {
        self.connection.handle_eof();
        while let Some(event) = self.connection.poll_event() {
            self.handler.on_event(&mut self.connection, event);
        }
        self.handler.flush(&mut self.connection);
    }
}

fn refused(code: u16, text: &ShortStr) -> ClientError {
    ClientError::Refused { code, text: text.to_string() }
}

//! A client without a socket, which acts for a user of the HTTP API. It has a session as any other client, so that
//! permissions, limits, policies and confirms hold for it as they do for others.

mod paused;
mod restore;
mod results;

use std::{collections::VecDeque, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use identity::Identity;
use message::{BasicProperties, Format};
use origin::Stamped;
use queue::Got;
use tokio::time::Instant;
use types::{FieldTable, FieldValue, MessageRef, QueueId, SeqRange, ShortStr, limits::MESSAGE_BYTES_MAX_DEFAULT};

use self::{
    paused::PausedQueues,
    results::{Outcome, Results},
};
use super::Broker;
use crate::{
    LoginProtocol,
    client::{Client, ProtocolLabel},
    failure::Failure,
    listing::Tuning,
    session::{
        Connection, Delivery,
        request::{Call, Disposition, Get, Publish, Request, Settled, SettledList},
    },
};

/// The channel of the only session.
const CHANNEL: u16 = 1;
/// How long the broker may take for one answer. Groups without a majority say so earlier.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// As in RabbitMQ, messages that pass through the HTTP API are counted with those of AMQP.
const PROTOCOL: ProtocolLabel = ProtocolLabel { name: "HTTP", counted_as: LoginProtocol::Amqp };
/// The name of the connection where operators see it.
const NAME: &str = "HTTP API";

/// A client of this node without a socket, with one session. The messages that it has fetched and not settled go back
/// to their queues when it is dropped.
#[derive(Debug)]
pub struct LocalClient {
    connection: Connection,
    results: Results,
    /// The fetched messages that are not settled, with their tags, which ascend.
    held: VecDeque<(u64, Hold)>,
    paused: PausedQueues,
    last_tag: u64,
    last_publish: u64,
    last_stamp: Bytes,
}

/// The holder of a fetched message.
#[derive(Clone, Copy, Debug)]
enum Hold {
    Session(Settled),
    /// With its delivery number in [`PausedQueues`].
    Paused(QueueId, u64),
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

impl From<&Failure> for ClientError {
    fn from(failure: &Failure) -> Self {
        ClientError::Refused { code: failure.kind.code(), text: failure.to_string() }
    }
}

impl Broker {
    /// Makes a client that has logged in as that user, who has shown who they are, and has opened the vhost. The user may be
    /// one of a login back end.
    ///
    /// # Errors
    /// When the user may not enter the vhost, or a limit is reached.
    pub async fn open_client_as(
        self: &Arc<Self>,
        user: &ShortStr,
        identity: Option<Arc<Identity>>,
        peer: SocketAddr,
        vhost: &ShortStr,
    ) -> Result<LocalClient, ClientError> {
        self.open_local(peer, vhost, move |client, properties| client.log_in_as(user, identity, properties)).await
    }

    async fn open_local(
        self: &Arc<Self>,
        peer: SocketAddr,
        vhost: &ShortStr,
        log_in: impl FnOnce(&mut Client, &FieldTable),
    ) -> Result<LocalClient, ClientError> {
        let mut client = LocalClient {
            connection: Connection::new(Client::new(self, PROTOCOL, peer, SocketAddr::new(peer.ip(), 0))),
            results: Results::default(),
            held: VecDeque::new(),
            paused: PausedQueues::default(),
            last_tag: 0,
            last_publish: 0,
            last_stamp: Bytes::new(),
        };
        let name = (ShortStr::from_static("connection_name"), FieldValue::LongStr(NAME.into()));
        log_in(client.connection.client_mut(), &FieldTable(vec![name]));
        client.outcome().await?;
        client.connection.client_mut().open(vhost, Tuning::default());
        client.outcome().await?;
        client.connection.open_session(CHANNEL).map_err(|failure| ClientError::from(&failure))?;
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
        let client = self.connection.client_mut();
        client.note_publisher();
        client.follow_blocks();
        if let Some(reason) = client.block_reason().cloned() {
            return Err(ClientError::Blocked(reason));
        }
        let (size, most) = (u64::try_from(body.len()).unwrap_or(u64::MAX), MESSAGE_BYTES_MAX_DEFAULT);
        if size > most {
            let text = format!("message size {size} is larger than configured max size {most}");
            return Err(ClientError::from(&Failure::precondition(text)));
        }
        let properties = properties.to_bytes();
        // Tables may be nested more deeply than a consumer's client would read.
        message::validate_amqp091(&properties).map_err(|error| {
            ClientError::from(&Failure::precondition(format!("malformed content properties: {error}")))
        })?;
        self.last_publish += 1;
        self.request(Request::Publish(Publish {
            exchange,
            routing_key,
            mandatory: true,
            format: Format::Amqp091,
            properties,
            body: body.into(),
            confirm_seq: Some(self.last_publish),
            transactional: false,
            forward: None,
        }));
        match self.outcome().await? {
            Outcome::Confirmed { is_routed } => Ok(is_routed),
            Outcome::Done | Outcome::Fetched { .. } => Err(ClientError::Unavailable),
        }
    }

    /// Fetches the next message of a queue, paused or not, which is to be settled; `None` when it has none.
    ///
    /// # Errors
    /// When it is refused, or no majority answers.
    pub async fn get(&mut self, queue: ShortStr) -> Result<Option<Fetched>, ClientError> {
        self.request(Request::Call(Call::Get(Get { queue: queue.clone(), no_ack: false })));
        if let Outcome::Fetched { delivery, stamp, remaining } = self.outcome().await? {
            let Delivery { consumer, queue, seq, redelivered, delivery_count, message, .. } = *delivery;
            let got = Got { seq, message: MessageRef::default(), redelivered, delivery_count, remaining, ttl_ms: None };
            let hold = Hold::Session(Settled { consumer, queue, range: SeqRange::one(seq) });
            return self.hold(hold, got, Stamped { message, stamp }).map(Some);
        }
        // The session has checked the client's rights.
        let Some(queue) = self.paused.open(self.connection.client(), &queue)? else { return Ok(None) };
        let services = Arc::clone(&self.connection.client().services);
        let taken = self.paused.take(&services, queue).await?;
        taken.map(|(got, message)| self.hold(Hold::Paused(queue, got.seq), got, message)).transpose()
    }

    fn hold(&mut self, hold: Hold, got: Got, Stamped { message, stamp }: Stamped) -> Result<Fetched, ClientError> {
        let Got { redelivered, delivery_count, remaining, .. } = got;
        self.last_tag += 1;
        self.last_stamp = stamp;
        self.held.push_back((self.last_tag, hold));
        let mut properties = BasicProperties::decode(message.properties).map_err(|_| ClientError::Unavailable)?;
        if delivery_count > 0 {
            let (name, headers) =
                (ShortStr::from_static("x-delivery-count"), properties.headers.get_or_insert_default());
            headers.0.retain(|(other, _)| *other != name);
            headers.push(name, FieldValue::I64(delivery_count.into()));
        }
        Ok(Fetched {
            delivery_tag: self.last_tag,
            redelivered,
            exchange: message.exchange,
            routing_key: message.routing_key,
            message_count: u32::try_from(remaining).unwrap_or(u32::MAX),
            properties,
            body: message.body,
        })
    }

    /// Returns the stamp of the message that was fetched last, which names its sender.
    pub fn last_stamp(&self) -> &[u8] {
        &self.last_stamp
    }

    /// Settles all messages up to that one, or all for zero, and waits until that is done.
    ///
    /// # Errors
    /// When the client does not hold that message, or no majority answers.
    pub async fn settle(&mut self, up_to: u64, settlement: Settlement) -> Result<(), ClientError> {
        let count = match self.held.binary_search_by_key(&up_to, |(tag, _)| *tag) {
            Ok(at) => at + 1,
            Err(_) if up_to == 0 => self.held.len(),
            Err(_) => return Err(ClientError::from(&Failure::precondition(format!("unknown delivery tag {up_to}")))),
        };
        let disposition = match settlement {
            Settlement::Ack => Disposition::Ack,
            Settlement::Nack { requeue: true } => Disposition::Requeue { failed: false },
            Settlement::Nack { requeue: false } => Disposition::Discard,
        };
        let mut deliveries = SettledList::new();
        let mut taken = Vec::new();
        for (_, hold) in self.held.drain(..count) {
            match hold {
                Hold::Session(settled) => deliveries.push(settled),
                Hold::Paused(queue, seq) => taken.push((queue, seq)),
            }
        }
        self.paused.settle(&taken, settlement).await?;
        self.request(Request::Settle { disposition, deliveries, transactional: false });
        self.wait(|client| (client.connection.client().in_flight_bytes == 0).then_some(())).await
    }

    fn request(&mut self, request: Request) {
        self.connection.request(&mut self.results, CHANNEL, request);
    }

    /// Waits for the outcome of the last request.
    async fn outcome(&mut self) -> Result<Outcome, ClientError> {
        self.wait(|client| client.results.outcome.take()).await?
    }

    /// Acts on mail until `result` has one, or the session has failed.
    async fn wait<T>(&mut self, result: impl Fn(&mut Self) -> Option<T>) -> Result<T, ClientError> {
        let (deadline, mailbox) = (Instant::now() + ANSWER_TIMEOUT, Arc::clone(self.connection.client().mailbox()));
        loop {
            self.connection.on_client_events(&mut self.results);
            self.connection.on_mail(&mut self.results);
            self.connection.flush(&mut self.results);
            if let Some(error) = &self.results.failure {
                return Err(error.clone());
            }
            if let Some(result) = result(self) {
                return Ok(result);
            }
            if tokio::time::timeout_at(deadline, mailbox.arrived()).await.is_err() {
                if self.connection.client().is_held_back() {
                    let reason = self.connection.client().block_reason().cloned();
                    return Err(ClientError::Blocked(
                        reason.unwrap_or_else(|| ShortStr::from_static("a rate limit is reached")),
                    ));
                }
                let is_unrepaired = self.connection.awaits_repair(CHANNEL);
                return Err(if is_unrepaired { super::messages::unrepaired() } else { ClientError::Unavailable });
            }
        }
    }
}

impl Drop for LocalClient {
    fn drop(&mut self) {
        self.connection.client_mut().note_interruption();
        self.connection.close_session(CHANNEL);
        self.connection.close(&mut self.results);
        self.connection.flush(&mut self.results);
    }
}

//! An AMQP client with one channel on a blocking socket. It hands on each method and message as it comes, so that a
//! history shows what was seen, and nothing that a library made of it.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use amqp_codec::{
    EncodeMethod, Method,
    methods::{basic, channel, confirm, queue, tx},
    properties::{BasicProperties, PERSISTENT},
};
/// The error that the broker closed the channel. The connection is then of no use any more: it has no other channel.
pub use amqp091_client::CloseReason as Refused;
use amqp091_client::{Config, Event, Message};
use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use crate::socket::Socket;

/// How long connecting, the handshake, opening the channel and closing may each take.
pub(crate) const OPEN_TIME_MAX: Duration = Duration::from_secs(4);
/// How long an answer to a synchronous method may take: declarations wait up to ten seconds for a majority.
pub const ANSWER_TIME_MAX: Duration = Duration::from_secs(12);
/// The heartbeat interval that the client asks for. A broker that is silent for twice as long is given up. Unit:
/// seconds.
pub(crate) const HEARTBEAT_S: u16 = 4;

/// A method from the broker, with its content if it has one.
#[derive(Debug)]
pub enum Incoming {
    /// A method without content.
    Method(Method),
    /// A method with content.
    Content {
        /// `basic.deliver`, `basic.get-ok` or `basic.return`.
        method: Method,
        /// The encoded properties, as they came.
        properties: Bytes,
        /// The body.
        body: Bytes,
    },
}

/// A connection with an open channel.
#[derive(Debug)]
pub struct Client {
    socket: Socket,
    protocol: amqp091_client::Client,
    /// Deliveries and confirms that the server sent before the answer that the client waits for.
    early: std::collections::VecDeque<Incoming>,
}

/// The most deliveries and confirms that are kept while the client waits for an answer. Prefetch and the window of
/// unconfirmed publishes allow fewer; more are the broker's fault.
const EARLY_MAX: usize = 20_000;

impl Client {
    /// Connects, logs in, opens the vhost and the channel.
    ///
    /// # Errors
    /// When the broker cannot be reached, refuses, or takes too long.
    pub fn open(address: SocketAddr, name: &str) -> Result<Self> {
        Client::open_vhost(address, name, "/")
    }

    /// Connects as [`Client::open`] does, to the given virtual host.
    pub(crate) fn open_vhost(address: SocketAddr, name: &str, vhost: &str) -> Result<Self> {
        let config = Config { vhost: ShortStr::copy_from(vhost)?, ..config(name) };
        let mut socket = Socket::connect(address, OPEN_TIME_MAX)?;
        let protocol = amqp091_client::Client::new(config, &mut socket.output);
        let mut client = Client { socket, protocol, early: std::collections::VecDeque::new() };
        client.next_event(Instant::now() + OPEN_TIME_MAX)?.context("no answer in time")?;
        client.socket.heartbeat = Some(Duration::from_secs(HEARTBEAT_S.into()));
        client.push(&channel::Open);
        match client.answer(OPEN_TIME_MAX)? {
            Method::ChannelOpenOk(_) => Ok(client),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns what came next; waits for it until the deadline, and then returns `None`. While it waits, it writes what
    /// is pending, and sends and expects heartbeats.
    ///
    /// # Errors
    /// When the connection is lost or closed, or the broker closes the channel ([`Refused`]).
    pub fn next(&mut self, until: Instant) -> Result<Option<Incoming>> {
        match self.early.pop_front() {
            Some(incoming) => Ok(Some(incoming)),
            None => self.receive(until),
        }
    }

    fn receive(&mut self, until: Instant) -> Result<Option<Incoming>> {
        match self.next_event(until)? {
            None => Ok(None),
            Some(Event::Method(method)) => Ok(Some(Incoming::Method(method))),
            Some(Event::Message(Message { method, properties, body })) => {
                Ok(Some(Incoming::Content { method, properties, body }))
            }
            Some(Event::ChannelClosed(refused)) => {
                self.flush()?;
                Err(refused.into())
            }
            Some(event @ (Event::Opened(_) | Event::Oversized(_))) => bail!("unexpected {event:?}"),
        }
    }

    fn next_event(&mut self, until: Instant) -> Result<Option<Event>> {
        loop {
            if let Some(event) = self.protocol.poll_event(&mut self.socket.input, &mut self.socket.output)? {
                return Ok(Some(event));
            }
            if self.socket.is_heartbeat_due()? {
                self.protocol.heartbeat(&mut self.socket.output);
            }
            if !self.socket.exchange(until)? {
                return Ok(None);
            }
        }
    }

    /// Sends a method and waits for its answer; deliveries and confirms that come before it are kept for
    /// [`Client::next`].
    ///
    /// # Errors
    /// As [`Client::next`], and when there is no answer in time.
    pub fn call(&mut self, method: &impl EncodeMethod) -> Result<Method> {
        self.push(method);
        self.answer(ANSWER_TIME_MAX).with_context(|| format!("after {}", method.info().name))
    }

    fn answer(&mut self, limit: Duration) -> Result<Method> {
        let deadline = Instant::now() + limit;
        loop {
            match self.receive(deadline)?.context("no answer in time")? {
                Incoming::Method(
                    method @ (Method::BasicAck(_)
                    | Method::BasicNack(_)
                    | Method::BasicCancel(_)
                    | Method::ConnectionBlocked(_)
                    | Method::ConnectionUnblocked(_)),
                ) => self.early.push_back(Incoming::Method(method)),
                Incoming::Method(method) => return Ok(method),
                content @ Incoming::Content { .. } => self.early.push_back(content),
            }
            if self.early.len() > EARLY_MAX {
                bail!("{EARLY_MAX} deliveries or confirms came before an answer");
            }
        }
    }

    /// Puts the channel into confirm mode, in which the broker confirms publishes.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn confirm_select(&mut self) -> Result<()> {
        self.call(&confirm::Select { no_wait: false }).map(drop)
    }

    /// Declares a durable queue.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn declare(&mut self, queue: &str, arguments: FieldTable, passive: bool) -> Result<queue::DeclareOk> {
        let declare = queue::Declare {
            queue: ShortStr::copy_from(queue)?,
            passive,
            durable: true,
            exclusive: false,
            auto_delete: false,
            no_wait: false,
            arguments,
        };
        match self.call(&declare)? {
            Method::QueueDeclareOk(ok) => Ok(ok),
            other => Err(unexpected(&other)),
        }
    }

    /// Deletes a queue.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn delete(&mut self, queue: &str) -> Result<()> {
        let queue = ShortStr::copy_from(queue)?;
        self.call(&queue::Delete { queue, if_unused: false, if_empty: false, no_wait: false }).map(drop)
    }

    /// Empties a queue; returns how many messages it removed.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn purge(&mut self, queue: &str) -> Result<u32> {
        match self.call(&queue::Purge { queue: ShortStr::copy_from(queue)?, no_wait: false })? {
            Method::QueuePurgeOk(ok) => Ok(ok.message_count),
            other => Err(unexpected(&other)),
        }
    }

    /// Starts a consumer with manual acknowledgements.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn consume(&mut self, queue: &str, prefetch: u16, arguments: FieldTable) -> Result<()> {
        self.call(&basic::Qos { prefetch_size: 0, prefetch_count: prefetch, global: false })?;
        let consume = basic::Consume {
            queue: ShortStr::copy_from(queue)?,
            consumer_tag: ShortStr::from_static("c"),
            no_local: false,
            no_ack: false,
            exclusive: false,
            no_wait: false,
            arguments,
        };
        self.call(&consume).map(drop)
    }

    /// Fetches one message; `None` when the queue is empty.
    ///
    /// # Errors
    /// As [`Client::next`].
    pub fn get(&mut self, queue: &str) -> Result<Option<Incoming>> {
        self.push(&basic::Get { queue: ShortStr::copy_from(queue)?, no_ack: false });
        match self.receive(Instant::now() + ANSWER_TIME_MAX)?.context("no answer in time")? {
            Incoming::Method(Method::BasicGetEmpty(_)) => Ok(None),
            content @ Incoming::Content { .. } => Ok(Some(content)),
            Incoming::Method(other) => Err(unexpected(&other)),
        }
    }

    /// Publishes a persistent message to a queue by the default exchange. It is written once [`Client::next`] has to
    /// wait, or by [`Client::flush`].
    ///
    /// # Errors
    /// When the queue's name is too long.
    pub fn publish(&mut self, queue: &str, mandatory: bool, priority: Option<u8>, body: &[u8]) -> Result<()> {
        let properties = BasicProperties { delivery_mode: Some(PERSISTENT), priority, ..BasicProperties::default() };
        self.publish_to(("", queue), mandatory, &properties, body)
    }

    /// Publishes a message to an exchange with a routing key. It is written as by [`Client::publish`].
    ///
    /// # Errors
    /// When the exchange's name or the key is too long.
    pub fn publish_to(
        &mut self,
        (exchange, routing_key): (&str, &str),
        mandatory: bool,
        properties: &BasicProperties,
        body: &[u8],
    ) -> Result<()> {
        let (exchange, routing_key) = (ShortStr::copy_from(exchange)?, ShortStr::copy_from(routing_key)?);
        let method = basic::Publish { exchange, routing_key, mandatory, immediate: false };
        self.protocol.publish(&mut self.socket.output, &method, &properties.to_bytes(), body);
        Ok(())
    }

    /// Waits for the confirm of the only publish in flight.
    ///
    /// # Errors
    /// As [`Client::next`], and when the message is returned, refused or not confirmed in time.
    pub fn wait_for_confirm(&mut self) -> Result<()> {
        match self.next(Instant::now() + ANSWER_TIME_MAX)? {
            Some(Incoming::Method(Method::BasicAck(_))) => Ok(()),
            other => Err(anyhow!("instead of a confirm: {other:?}")),
        }
    }

    /// Adds a method that has no answer to what is written next.
    pub fn push(&mut self, method: &impl EncodeMethod) {
        amqp091_client::send(&mut self.socket.output, method);
    }

    /// Writes what is pending.
    ///
    /// # Errors
    /// When the connection is lost.
    pub fn flush(&mut self) -> Result<()> {
        self.socket.flush()
    }

    /// Makes the channel transactional: acknowledgements take effect with [`Client::fence`].
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn tx_select(&mut self) -> Result<()> {
        self.call(&tx::Select).map(drop)
    }

    /// Commits the transaction; returns when all groups have carried out what it gathered.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn fence(&mut self) -> Result<()> {
        match self.call(&tx::Commit)? {
            Method::TxCommitOk(_) => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    /// Closes the connection in good order, and waits for the broker's answer.
    ///
    /// # Errors
    /// When the broker does not answer in time, or the connection is lost.
    pub fn close(mut self) -> Result<()> {
        amqp091_client::close(&mut self.socket.output);
        let deadline = Instant::now() + OPEN_TIME_MAX;
        loop {
            match self.receive(deadline)?.context("no answer in time")? {
                Incoming::Method(Method::ConnectionCloseOk(_)) => return Ok(()),
                Incoming::Method(_) | Incoming::Content { .. } => {}
            }
        }
    }
}

/// Makes a table with one field.
pub(crate) fn table(name: &'static str, value: FieldValue) -> FieldTable {
    FieldTable(vec![(ShortStr::from_static(name), value)])
}

fn unexpected(method: &Method) -> anyhow::Error {
    anyhow!("the broker sent an unexpected {}", method.name())
}

fn config(name: &str) -> Config {
    let text = |text: &str| FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes()));
    let mut properties = FieldTable::default();
    properties.push(ShortStr::from_static("product"), text("quorate faults"));
    properties.push(ShortStr::from_static("connection_name"), text(name));
    Config { properties, heartbeat_s: HEARTBEAT_S, ..Config::default() }
}

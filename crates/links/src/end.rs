//! One end of a link: a session of this broker, or a connection to another one. Requests return at once, and their
//! results are [`Event`]s.

mod amqp091;
mod amqp10;
pub(crate) mod dial;
mod local;
pub(crate) mod remote;
mod shared;

use std::{collections::VecDeque, ops::RangeInclusive, time::Duration};

use broker_core::request::{Call, ForwardId};
use message::Stored;
use routing::{Properties, Site};
use sha2::{Digest, Sha256};
use tokio::time::timeout;
use types::{FieldTable, ShortStr};

use self::{
    local::Local,
    remote::{EndWire, Remote, WireSettings},
    shared::Shared,
};
pub(crate) use self::{local::local_client, shared::Pool};
use crate::{
    run::Link,
    spec::{Protocol, Role},
    tables,
    uri::Uri,
};

/// AMQP's reply codes.
pub(crate) const NOT_FOUND: u16 = 404;
pub(crate) const PRECONDITION_FAILED: u16 = 406;

const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why a request has failed, or an end cannot be used any more.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    /// The broker has refused something that the link has sent.
    #[error("{text}")]
    Refused { code: u16, text: String },
    #[error("{0}")]
    Lost(String),
    /// The broker has ended the consumer, as it does when the queue is deleted.
    #[error("{0}")]
    Cancelled(String),
}

#[derive(Debug)]
pub(crate) enum Event {
    /// The login has succeeded.
    Opened(Site),
    /// The answer to a call that has none of its own.
    Done,
    /// The answer to the declaration of a queue.
    Depth {
        messages: u64,
        consumers: u32,
    },
    Subscribed,
    Delivery(Delivery),
    /// The outcome of those publishes with these numbers that had none. The publishes of an end count from 1.
    Confirm(RangeInclusive<u64>, Outcome),
    /// No queue has taken a message with this exchange and routing key. Its confirm follows.
    Returned {
        exchange: ShortStr,
        routing_key: ShortStr,
    },
    /// The reason why an alarm blocks publishers; `None` when the alarm ends.
    Blocked(Option<String>),
    Closed,
}

#[derive(Debug)]
pub(crate) struct Delivery {
    /// Ascends within an end.
    pub(crate) tag: u64,
    pub(crate) stored: Stored,
    pub(crate) is_redelivered: bool,
    pub(crate) id: Option<ForwardId>,
    /// Set if its body was too large to be received.
    pub(crate) is_too_large: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// A queue is full, or it is not known whether the message has arrived.
    Rejected,
    Unroutable,
    /// The message cannot pass until somebody changes something.
    Refused(String),
}

pub(crate) type Events = VecDeque<Event>;

/// The requests to an end, in any protocol.
pub(crate) trait Requests: Send {
    /// Declares, binds or deletes.
    fn call(&mut self, call: Call);

    /// Starts the end's only consumer. The answer is [`Event::Subscribed`].
    fn subscribe(&mut self, queue: &ShortStr, arguments: FieldTable, prefetch: u16);

    /// Ends the consumer. Its deliveries can still be acknowledged.
    fn cancel(&mut self);

    /// Acknowledges all deliveries up to this one.
    fn ack(&mut self, tag: u64);

    /// Returns the deliveries that are not acknowledged. By default that is left to [`Requests::close`].
    fn requeue(&mut self) {}

    /// Prepares for publishing with confirms. The answer is [`Event::Done`].
    fn begin_publishing(&mut self);

    fn can_publish(&mut self) -> bool;

    fn publish(&mut self, stored: &Stored, id: Option<ForwardId>);

    /// Returns the deliveries that are not acknowledged, and closes. The answer is [`Event::Closed`].
    fn close(&mut self);
}

pub(crate) struct End {
    transport: Transport,
    pub(crate) events: Events,
    pub(crate) site: Site,
    /// The URI that is in use, without secrets.
    pub(crate) uri: String,
}

enum Transport {
    Local(Box<Local>),
    Remote(Box<Remote<dyn EndWire>>),
    Shared(Box<Shared>),
}

impl Error {
    pub(crate) fn lost(why: impl ToString) -> Self {
        Error::Lost(why.to_string())
    }

    /// Classifies a reply code: a broker that stops or fails says nothing about what it was sent.
    fn of_code(code: u16, text: String) -> Self {
        if matches!(code, 200 | 320 | 541) { Error::Lost(text) } else { Error::Refused { code, text } }
    }
}

impl Delivery {
    /// Hashes the message's id, and the size and both ends of its body.
    pub(crate) fn fingerprint(&self) -> u64 {
        const END_BYTES: usize = 1024;
        let body = &self.stored.message.body;
        let (head, rest) = body.split_at(body.len().min(END_BYTES));
        let mut hash = Sha256::new();
        hash.update(u64::try_from(body.len()).unwrap_or(u64::MAX).to_le_bytes());
        hash.update(head);
        hash.update(&rest[rest.len().saturating_sub(END_BYTES)..]);
        hash.update(self.stored.view().message_id().unwrap_or_default().as_bytes());
        u64::from_be_bytes(*hash.finalize().first_chunk().expect("the hash has 32 bytes"))
    }

    /// Returns about how much memory it takes. Unit: bytes.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>() + self.stored.message.properties.len() + self.stored.message.body.len()
    }
}

impl End {
    /// Opens the source or the destination of a link.
    pub(crate) async fn open(link: &Link, role: Role) -> Result<Self, Error> {
        let endpoint = link.spec.endpoint(role);
        if link.spec.shares_connection && endpoint.protocol == Protocol::Amqp091 && endpoint.local_vhost().is_none() {
            let (shared, uri) = Shared::open(link, role).await?;
            return End::over(Transport::Shared(Box::new(shared)), &uri).await;
        }
        dial::any(&endpoint.uris, |uri| End::open_at(link, uri, endpoint.protocol)).await
    }

    async fn open_at(link: &Link, uri: &Uri, protocol: Protocol) -> Result<Self, Error> {
        let transport = if uri.is_local() {
            Transport::Local(Box::new(Local::new(link, &uri.vhost)))
        } else {
            let socket = dial::connect(link, uri).await?;
            let wire = WireSettings::new(&link.id.to_string(), link, uri).open(protocol);
            Transport::Remote(Box::new(Remote::new(socket, wire, uri)))
        };
        End::over(transport, uri).await
    }

    async fn over(transport: Transport, uri: &Uri) -> Result<Self, Error> {
        let mut end = End { transport, events: Events::new(), site: Site::default(), uri: uri.to_string() };
        let Event::Opened(site) = end.answer().await? else { return Err(Error::lost("the handshake is out of order")) };
        Ok(End { site, ..end })
    }

    pub(crate) fn requests(&mut self) -> &mut dyn Requests {
        match &mut self.transport {
            Transport::Local(local) => &mut **local,
            Transport::Remote(remote) => remote.wire.requests(),
            Transport::Shared(shared) => shared.requests(),
        }
    }

    /// Sends the requests, and waits until something has happened. Events that came before an error are kept. Without
    /// `has_room`, no more deliveries are received. Cancel safe.
    pub(crate) async fn progress(&mut self, has_room: bool) -> Result<(), Error> {
        match &mut self.transport {
            Transport::Local(local) => local.progress(&mut self.events, has_room).await,
            Transport::Remote(remote) => remote.progress(&mut self.events, has_room).await,
            Transport::Shared(shared) => shared.progress(&mut self.events, has_room).await,
        }
    }

    /// Makes a call, and waits for its answer. The end, which must not consume or publish yet, survives a refusal.
    pub(crate) async fn call(&mut self, call: Call) -> Result<Event, Error> {
        self.requests().call(call);
        self.answer().await
    }

    /// Waits for the next answer.
    pub(crate) async fn answer(&mut self) -> Result<Event, Error> {
        let next = self.next(|event| !matches!(event, Event::Blocked(_)));
        timeout(CALL_TIMEOUT, next).await.map_err(|_| Error::Lost(format!("no answer within {CALL_TIMEOUT:?}")))?
    }

    /// Waits for the next [`Event::Depth`], and drops the events before it.
    pub(crate) async fn skip_to_depth(&mut self) -> Result<(), Error> {
        self.next(|event| matches!(event, Event::Depth { .. })).await.map(drop)
    }

    /// Returns whether no answer can arrive any more, because a message was too large.
    pub(crate) fn discards_input(&self) -> bool {
        matches!(&self.transport, Transport::Remote(remote) if remote.discards_input)
    }

    /// Returns whether other links cannot receive until this end takes its deliveries.
    pub(crate) fn holds_up_others(&self) -> bool {
        matches!(&self.transport, Transport::Shared(shared) if shared.holds_up_others())
    }

    /// Returns the id of its connection, if that is shared.
    pub(crate) fn shared_connection(&self) -> Option<u32> {
        if let Transport::Shared(shared) = &self.transport { Some(shared.connection_id()) } else { None }
    }

    /// Closes in good order, as far as the broker answers in time.
    pub(crate) async fn close(mut self) {
        self.requests().close();
        timeout(CLOSE_TIMEOUT, self.next(|event| matches!(event, Event::Closed))).await.ok();
    }

    async fn next(&mut self, is_wanted: fn(&Event) -> bool) -> Result<Event, Error> {
        loop {
            match self.events.pop_front() {
                Some(event) if is_wanted(&event) => return Ok(event),
                Some(_) => {}
                None => self.progress(true).await?,
            }
        }
    }
}

fn client_properties(name: &str) -> FieldTable {
    tables::of([("connection_name", tables::text(name)), ("product", tables::text("Quorate"))])
}

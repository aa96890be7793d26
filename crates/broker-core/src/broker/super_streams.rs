//! Creates and deletes streams and super streams. A super stream is an exchange with streams bound to it.
//!
//! The callers check permissions.

use std::collections::BTreeSet;

use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use metadata::{Bind, Change, Command, ConnectionId, DeclareExchange, DeleteExchange, Destination, Reply, Target};
use types::{FieldTable, FieldValue, QueueId, ShortStr};

use super::{AdminError, Broker, NewQueue};
use crate::{StreamError, names};

/// The argument of a binding that orders partitions.
const ORDER: &str = "x-stream-partition-order";
/// The argument of an exchange that marks a super stream.
const SUPER_STREAM: &str = "x-super-stream";

/// A super stream to be created, whose names are valid.
#[derive(Clone, Debug)]
pub struct NewSuperStream {
    vhost: ShortStr,
    name: ShortStr,
    /// Each with its binding key.
    partitions: Vec<(NewQueue, ShortStr)>,
    creator: Option<metadata::Creator>,
}

impl NewQueue {
    /// Describes a stream with these arguments, to which its type is added.
    ///
    /// # Errors
    /// When the name is invalid.
    pub fn stream(vhost: &ShortStr, name: &[u8], arguments: &FieldTable) -> Result<Self, StreamError> {
        let mut all = table("x-queue-type", FieldValue::LongStr("stream".into()));
        all.0.extend(arguments.0.iter().filter(|(name, _)| name != "x-queue-type").cloned());
        Ok(NewQueue { vhost: vhost.clone(), name: new_name(name)?, durable: true, auto_delete: false, arguments: all })
    }
}

impl NewSuperStream {
    /// Most partitions of a super stream, as in RabbitMQ.
    pub const PARTITIONS_MAX: usize = 1000;

    /// Describes a super stream by the names and binding keys of its partitions, which all get these arguments.
    ///
    /// # Errors
    /// When a name or key is invalid, or there are not 1 to 1,000 different partitions.
    pub fn new(
        vhost: &ShortStr,
        name: &[u8],
        partitions: &[(Bytes, Bytes)],
        arguments: &FieldTable,
    ) -> Result<Self, StreamError> {
        let distinct = partitions.iter().map(|(name, _)| name).collect::<BTreeSet<_>>().len();
        if !(1..=Self::PARTITIONS_MAX).contains(&distinct) || distinct != partitions.len() {
            return Err(StreamError::Invalid(format!(
                "a super stream needs 1 to {} different partitions",
                Self::PARTITIONS_MAX
            )));
        }
        let name = new_name(name)?;
        let partition = |(name, key): &(Bytes, Bytes)| {
            let too_long = |_| StreamError::Invalid("a binding key is longer than 255 bytes".to_owned());
            Ok((NewQueue::stream(vhost, name, arguments)?, ShortStr::from_bytes(key.clone()).map_err(too_long)?))
        };
        let partitions = partitions.iter().map(partition).collect::<Result<_, StreamError>>()?;
        Ok(NewSuperStream { vhost: vhost.clone(), name, partitions, creator: None })
    }

    /// Counts its exchange and bindings against the quotas of a creator.
    #[must_use]
    pub fn created_by(self, creator: Option<metadata::Creator>) -> Self {
        NewSuperStream { creator, ..self }
    }

    /// Returns the name of its exchange.
    pub fn name(&self) -> &ShortStr {
        &self.name
    }

    /// Returns the names of its partitions.
    pub fn partitions(&self) -> impl Iterator<Item = &ShortStr> {
        self.partitions.iter().map(|(stream, _)| &stream.name)
    }

    fn exchange(&self) -> Command {
        Command::DeclareExchange(DeclareExchange {
            vhost: self.vhost.clone(),
            name: self.name.clone(),
            kind: ShortStr::from_static("direct"),
            durable: true,
            auto_delete: false,
            internal: false,
            arguments: table(SUPER_STREAM, FieldValue::Bool(true)),
            history: None,
        })
    }

    fn bindings(&self) -> impl Iterator<Item = Command> {
        (0..).zip(&self.partitions).map(|(order, (stream, key))| {
            Command::Bind(Bind {
                vhost: self.vhost.clone(),
                source: self.name.clone(),
                destination: Target::Queue(stream.name.clone()),
                routing_key: key.clone(),
                arguments: table(ORDER, FieldValue::I64(order)),
                connection: ConnectionId::default(),
            })
        })
    }
}

impl From<AdminError> for StreamError {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Refused { text, .. } => StreamError::Invalid(text),
            AdminError::Unavailable | AdminError::NoMajority | AdminError::Unrepaired => StreamError::Undecided,
        }
    }
}

impl Broker {
    /// Creates a stream that is described by [`NewQueue::stream`].
    ///
    /// # Errors
    /// When it exists, its arguments are refused, or no majority answers.
    pub async fn create_stream(&self, new: NewQueue) -> Result<(), StreamError> {
        self.declare_queue(new).await?.then_some(()).ok_or(StreamError::AlreadyExists)
    }

    /// Creates a super stream, or deletes again the parts that it has created.
    ///
    /// Cancel safety: a call that is dropped may leave a part of the super stream.
    ///
    /// # Errors
    /// When the exchange or a partition exists, the arguments are refused, or no majority answers.
    pub async fn create_super_stream(&self, new: NewSuperStream) -> Result<(), StreamError> {
        let find = |name: &ShortStr| self.read_metadata().queue(new.vhost.as_bytes(), name.as_bytes()).map(|q| q.id);
        let has_exchange = self.read_metadata().exchange(new.vhost.as_bytes(), new.name.as_bytes()).is_some();
        if has_exchange
            || new.partitions().any(|name| find(name).is_some())
            || self.change_by(new.creator.clone(), new.exchange()).await? != Reply::Done(Change::Created)
        {
            return Err(StreamError::AlreadyExists);
        }
        let creations: Vec<_> = new.partitions.iter().map(|(stream, _)| self.create_stream(stream.clone())).collect();
        let created = join_all(creations).await;
        let mut error = created.iter().find_map(|outcome| outcome.clone().err());
        if error.is_none() {
            let bindings: Vec<_> = new.bindings().map(|bind| self.change_by(new.creator.clone(), bind)).collect();
            error = try_join_all(bindings).await.err().map(StreamError::from);
        }
        let Some(error) = error else { return Ok(()) };
        let made = new.partitions().zip(created).filter_map(|(name, made)| made.ok().and_then(|()| find(name)));
        let made = made.collect();
        self.delete_partitions(&new.vhost, &new.name, made).await.and(Err(error))
    }

    /// Deletes a super stream with its partitions.
    ///
    /// Cancel safety: as [`Broker::create_super_stream`].
    ///
    /// # Errors
    /// When it does not exist, or no majority answers.
    pub async fn delete_super_stream(&self, vhost: &ShortStr, name: &ShortStr) -> Result<(), StreamError> {
        let partitions = self.partitions_to_delete(vhost, name.as_bytes()).ok_or(StreamError::NotFound)?;
        self.delete_partitions(vhost, &new_name(name.as_bytes())?, partitions.into_iter().map(|(id, _)| id).collect())
            .await
    }

    /// Returns the ids and names of a super stream's partitions, in their order; `None` if there is no such exchange.
    ///
    /// As in RabbitMQ, these are all streams that are bound to the exchange.
    pub fn partitions(&self, vhost: &ShortStr, name: &[u8]) -> Option<Vec<(QueueId, ShortStr)>> {
        self.bound_streams(vhost, name, true)
    }

    /// Returns the partitions that are deleted with a super stream; `None` if there is no such exchange.
    ///
    /// If the exchange was created as a super stream, a stream that was bound to it without an order is left out.
    pub fn partitions_to_delete(&self, vhost: &ShortStr, name: &[u8]) -> Option<Vec<(QueueId, ShortStr)>> {
        self.bound_streams(vhost, name, !self.is_super_stream(vhost, name))
    }

    /// Returns whether an exchange exists and was created as a super stream.
    pub fn is_super_stream(&self, vhost: &ShortStr, name: &[u8]) -> bool {
        let machine = self.read_metadata();
        let exchange = machine.exchange(vhost.as_bytes(), name);
        exchange.is_some_and(|exchange| exchange.arguments.get(SUPER_STREAM) == Some(&FieldValue::Bool(true)))
    }

    fn bound_streams(&self, vhost: &ShortStr, name: &[u8], with_unordered: bool) -> Option<Vec<(QueueId, ShortStr)>> {
        let (machine, vhost) = (self.read_metadata(), vhost.as_bytes());
        let bindings = machine.bindings_from(vhost, &machine.exchange(vhost, name)?.name);
        let streams = bindings.filter_map(|binding| {
            let Destination::Queue(queue) = binding.destination else { return None };
            let stream = machine.queue_by_id(*queue).filter(|queue| queue.is_stream())?;
            let order = binding.arguments.get(ORDER).and_then(|at| at.as_i64().or_else(|| at.as_str()?.parse().ok()));
            (with_unordered || order.is_some()).then(|| (order.unwrap_or(i64::MAX), (stream.id, stream.name.clone())))
        });
        let mut streams: Vec<_> = streams.collect();
        streams.sort_by_key(|(order, _)| *order);
        Some(streams.into_iter().map(|(_, stream)| stream).collect())
    }

    /// Deletes these streams, and then the exchange of their super stream.
    pub(crate) async fn delete_partitions(
        &self,
        vhost: &ShortStr,
        name: &ShortStr,
        streams: Vec<QueueId>,
    ) -> Result<(), StreamError> {
        let deletions: Vec<_> = streams.into_iter().map(|stream| self.delete_queue(stream, false, false)).collect();
        try_join_all(deletions).await?;
        let exchange = DeleteExchange { vhost: vhost.clone(), name: name.clone(), if_unused: false };
        Ok(self.change(Command::DeleteExchange(exchange)).await.map(drop)?)
    }
}

/// Checks the name of a new stream or super stream.
pub(crate) fn new_name(name: &[u8]) -> Result<ShortStr, StreamError> {
    let name = str::from_utf8(name).ok().and_then(|name| ShortStr::copy_from(name).ok());
    let name = name.map(|name| names::stripped(&name)).filter(|name| !name.is_empty() && !names::is_reserved(name));
    let rule = "a stream's name must have 1 to 255 bytes of UTF-8, and must not begin with 'amq.'";
    name.ok_or_else(|| StreamError::Invalid(rule.to_owned()))
}

fn table(name: &'static str, value: FieldValue) -> FieldTable {
    FieldTable(vec![(ShortStr::from_static(name), value)])
}

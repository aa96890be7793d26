//! Creates, deletes and looks up streams and super streams. A super stream is an exchange with streams bound to it.

use std::{collections::BTreeSet, sync::Arc};

use auth::{Access, Kind};
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use metadata::{Bind, Change, Command, DeclareExchange, DeleteExchange, Destination, Reply, Target};
use routing::{Message, RouteOutcome};
use stream_codec::{Answer, Call, Code, Pairs, Topology};
use telemetry::TaskKind;
use tracing::info;
use types::{FieldTable, FieldValue, ShortStr};

use super::{
    Stream, StreamSession,
    dispatch::{Knows, Served, Stop, missing},
};
use crate::{
    AdminError, Broker, NewQueue,
    connection::{Context, Shared},
    names,
};

/// Most partitions of a super stream, as in RabbitMQ.
const PARTITIONS_MAX: usize = 1000;
/// The argument of a binding that orders partitions.
const ORDER: &str = "x-stream-partition-order";
/// The arguments of `Create` that are numbers, and those that are texts. RabbitMQ ignores all others.
const NUMBERS: [&str; 4] =
    ["max-length-bytes", "stream-max-segment-size-bytes", "stream-filter-size-bytes", "initial-cluster-size"];
const TEXTS: [&str; 2] = ["max-age", "queue-leader-locator"];

impl StreamSession {
    pub(super) fn topology(&mut self, cx: &mut Context<'_>, call: Call, request: &Topology, knows: Knows) -> Served {
        let (shared, broker) = (&mut *cx.shared, Arc::clone(&self.broker));
        let names =
            |streams: Vec<Stream>| Ok(Answer::Names(streams.iter().map(|stream| stream.name.bytes()).collect()));
        match request {
            Topology::Metadata { streams } => self.metadata(shared, call, streams, knows)?,
            Topology::Partitions { name } => self.output.answer(call, names(partitions(shared, name)?)),
            Topology::Route { key, name } => self.output.answer(call, names(route(shared, name, key)?)),
            Topology::Create { stream, arguments } => {
                let new = new_stream(shared, stream, arguments)?;
                self.change(call, async move { create(&broker, new).await });
            }
            Topology::Delete { stream } => {
                let stream = Stream::find(shared, Access::Configure, stream)?;
                self.change(call, async move { delete(&broker, &[stream], None).await });
            }
            Topology::CreateSuperStream { name, partitions, keys, arguments } => {
                self.change(call, NewSuperStream::check(shared, name, partitions, keys, arguments)?.create(broker));
            }
            Topology::DeleteSuperStream { name } => {
                let exchange = DeleteExchange { vhost: shared.vhost.clone(), name: new_name(name)?, if_unused: false };
                shared.check(Access::Configure, Kind::Exchange, &exchange.name)?;
                let streams = partitions(shared, name)?;
                streams.iter().try_for_each(|stream| shared.check(Access::Configure, Kind::Queue, &stream.name))?;
                self.change(call, async move { delete(&broker, &streams, Some(exchange)).await });
            }
        }
        Ok(())
    }

    /// Answers when a change is done. It is not left half-way if the client leaves.
    fn change(&mut self, call: Call, work: impl Future<Output = Result<(), Code>> + Send + 'static) {
        let (sender, done) = tokio::sync::oneshot::channel();
        telemetry::spawn(TaskKind::Connection, "stream-change", async move { _ = sender.send(work.await).ok() });
        self.answer_later(call, async { done.await.unwrap_or(Err(Code::INTERNAL_ERROR)).map(|()| Answer::Done) });
    }

    /// Names this node for every stream, since it serves them all.
    fn metadata(&mut self, shared: &Shared, call: Call, names: &[Bytes], knows: Knows) -> Served {
        let code = |name: &Bytes| match shared.services.metadata().read().queue(shared.vhost.as_bytes(), name) {
            Some(queue) if queue.is_stream() => Some(Code::OK),
            _ => knows.map(missing),
        };
        let streams: Option<Vec<_>> = names.iter().map(|name| Some((name.clone(), code(name)?))).collect();
        let has_replicas = shared.services.groups().has_peers();
        self.output.metadata(call, &self.advertised, has_replicas, &streams.ok_or(Stop::Missing)?);
        Ok(())
    }
}

/// A super stream that the client may create.
struct NewSuperStream {
    exchange: DeclareExchange,
    streams: Vec<NewQueue>,
    bindings: Vec<Command>,
}

impl NewSuperStream {
    fn check(
        shared: &mut Shared,
        name: &Bytes,
        partitions: &[Bytes],
        keys: &[Bytes],
        arguments: &Pairs,
    ) -> Result<Self, Stop> {
        let (name, distinct) = (new_name(name)?, partitions.iter().collect::<BTreeSet<_>>().len());
        if !(1..=PARTITIONS_MAX).contains(&distinct) || distinct != partitions.len() || distinct != keys.len() {
            return Err(Code::PRECONDITION_FAILED.into());
        }
        [Access::Configure, Access::Read]
            .into_iter()
            .try_for_each(|access| shared.check(access, Kind::Exchange, &name))?;
        let (mut streams, mut bindings) = (Vec::new(), Vec::new());
        for (order, (partition, key)) in (0..).zip(partitions.iter().zip(keys)) {
            let stream = new_stream(shared, partition, arguments)?;
            shared.check(Access::Write, Kind::Queue, &stream.name)?;
            bindings.push(Command::Bind(Bind {
                vhost: shared.vhost.clone(),
                source: name.clone(),
                destination: Target::Queue(stream.name.clone()),
                routing_key: ShortStr::from_bytes(key.clone()).map_err(|_| Code::PRECONDITION_FAILED)?,
                arguments: table(ORDER, FieldValue::I64(order)),
                connection: shared.id,
            }));
            streams.push(stream);
        }
        let (machine, vhost) = (shared.services.metadata().read(), shared.vhost.as_bytes());
        let is_taken = |stream: &NewQueue| machine.queue(vhost, stream.name.as_bytes()).is_some();
        if machine.exchange(vhost, name.as_bytes()).is_some() || streams.iter().any(is_taken) {
            return Err(Code::STREAM_ALREADY_EXISTS.into());
        }
        let exchange = DeclareExchange {
            vhost: shared.vhost.clone(),
            name,
            kind: ShortStr::from_static("direct"),
            durable: true,
            auto_delete: false,
            internal: false,
            arguments: table("x-super-stream", FieldValue::Bool(true)),
            history: None,
        };
        Ok(NewSuperStream { exchange, streams, bindings })
    }

    /// Creates all of it, or deletes again what it has created.
    async fn create(self, broker: Arc<Broker>) -> Result<(), Code> {
        let (vhost, name) = (self.exchange.vhost.clone(), self.exchange.name.clone());
        if broker.change(Command::DeclareExchange(self.exchange)).await.map_err(code)? != Reply::Done(Change::Created) {
            return Err(Code::STREAM_ALREADY_EXISTS);
        }
        let created = join_all(self.streams.iter().map(|new| create(&broker, new.clone()))).await;
        let Some(refusal) = created.iter().find_map(|outcome| outcome.err()) else {
            return try_join_all(self.bindings.into_iter().map(|bind| broker.change(bind)))
                .await
                .map(drop)
                .map_err(code);
        };
        let find = |new: &NewQueue| Stream::of(broker.read_metadata().queue(vhost.as_bytes(), new.name.as_bytes())?);
        let made: Vec<_> =
            self.streams.iter().zip(created).filter_map(|(new, made)| made.ok().and_then(|()| find(new))).collect();
        delete(&broker, &made, Some(DeleteExchange { vhost, name, if_unused: false })).await.and(Err(refusal))
    }
}

/// Returns the partitions of a super stream, in their order.
pub(super) fn partitions(shared: &Shared, name: &Bytes) -> Result<Vec<Stream>, Stop> {
    let (machine, vhost) = (shared.services.metadata().read(), shared.vhost.as_bytes());
    let bindings = machine.bindings_from(vhost, &machine.exchange(vhost, name).ok_or(Stop::Missing)?.name);
    let streams = bindings.filter_map(|binding| {
        let Destination::Queue(queue) = binding.destination else { return None };
        let order = binding.arguments.get(ORDER).and_then(|at| at.as_i64().or_else(|| at.as_str()?.parse().ok()));
        Some((order.unwrap_or(i64::MAX), Stream::of(machine.queue_by_id(*queue)?)?))
    });
    let mut streams: Vec<_> = streams.collect();
    streams.sort_by_key(|(order, _)| *order);
    Ok(streams.into_iter().map(|(_, stream)| stream).collect())
}

fn route(shared: &mut Shared, name: &Bytes, key: &Bytes) -> Result<Vec<Stream>, Stop> {
    let key = ShortStr::from_bytes(key.clone()).map_err(|_| Code::PRECONDITION_FAILED)?;
    let Shared { services, vhost, routes, .. } = shared;
    let message = Message::with_key(key.as_bytes());
    if let RouteOutcome::NoSuchExchange = services.tables().read().route(vhost.as_bytes(), name, &message, routes) {
        return Err(Stop::Missing);
    }
    let machine = services.metadata().read();
    Ok(routes.queues().iter().filter_map(|target| Stream::of(machine.queue_by_id(target.queue)?)).collect())
}

fn new_name(name: &Bytes) -> Result<ShortStr, Code> {
    let name =
        str::from_utf8(name).ok().and_then(|name| ShortStr::copy_from(name).ok()).map(|name| names::stripped(&name));
    name.filter(|name| !name.is_empty() && !name.as_bytes().starts_with(b"amq.")).ok_or(Code::PRECONDITION_FAILED)
}

fn new_stream(shared: &mut Shared, name: &Bytes, given: &Pairs) -> Result<NewQueue, Stop> {
    let name = new_name(name)?;
    shared.check(Access::Configure, Kind::Queue, &name)?;
    let mut arguments = table("x-queue-type", FieldValue::LongStr("stream".into()));
    for key in NUMBERS.into_iter().chain(TEXTS) {
        let Some((_, text)) = given.iter().find(|(there, _)| there == key) else { continue };
        let number = || str::from_utf8(text).ok()?.parse().ok().map(FieldValue::I64);
        let value = if TEXTS.contains(&key) { Some(FieldValue::LongStr(text.clone())) } else { number() };
        arguments.push(ShortStr::truncated(&format!("x-{key}")), value.ok_or(Code::PRECONDITION_FAILED)?);
    }
    Ok(NewQueue { vhost: shared.vhost.clone(), name, durable: true, auto_delete: false, arguments })
}

async fn create(broker: &Broker, new: NewQueue) -> Result<(), Code> {
    broker.declare_queue(new).await.map_err(code)?.then_some(()).ok_or(Code::STREAM_ALREADY_EXISTS)
}

async fn delete(broker: &Broker, streams: &[Stream], exchange: Option<DeleteExchange>) -> Result<(), Code> {
    try_join_all(streams.iter().map(|stream| broker.delete_queue(stream.id, false, false))).await.map_err(code)?;
    let Some(exchange) = exchange else { return Ok(()) };
    broker.change(Command::DeleteExchange(exchange)).await.map(drop).map_err(code)
}

/// The protocol has no texts, so the reason goes to the log.
fn code(error: AdminError) -> Code {
    info!(reason = error.to_string(), "request of a stream client refused");
    match error {
        AdminError::Refused { .. } => Code::PRECONDITION_FAILED,
        AdminError::Unavailable => Code::INTERNAL_ERROR,
    }
}

fn table(name: &'static str, value: FieldValue) -> FieldTable {
    FieldTable(vec![(ShortStr::from_static(name), value)])
}

//! `DeclareQueue` creates a queue, or checks that the existing one is equivalent.

use std::borrow::Cow;

use bytes::Bytes;
use types::{FieldTable, FieldValue, GroupId, QueueId, ShortStr, Timestamp};

use crate::{
    Event, Machine, Queue, QueueType, Refusal, Reply, Resource, Vhost, arguments, command::DeclareQueue, compact,
    equivalence, stream,
};

const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";

/// What a declare has to do.
pub(crate) enum Action<'a> {
    /// Nothing: this equivalent queue exists.
    Known(&'a Queue),
    /// Create the queue with these arguments and this type.
    Create(Cow<'a, FieldTable>, QueueType),
}

pub(crate) fn apply(
    machine: &mut Machine,
    c: &DeclareQueue,
    now: Timestamp,
    events: &mut Vec<Event>,
) -> Result<Reply, Refusal> {
    let (arguments, declared_type) = match check(machine, c, machine.takes_streams())? {
        Action::Known(queue) => return Ok(Reply::Queue { queue: queue.id, group: queue.group, created: false }),
        Action::Create(arguments, declared_type) => (compact::table(&arguments), declared_type),
    };
    let mut queue = new_queue(c, machine.take_queue_id(), arguments, declared_type, now);
    if let Some(replicas) = c.replicas.filter(|_| !queue.is_local()) {
        queue.group = super::cluster::group_for(machine, replicas, (queue.id, queue.group), c.home.node, events)
            .unwrap_or(queue.group);
    }
    let reply = Reply::Queue { queue: queue.id, group: queue.group, created: true };
    machine.insert_queue(queue, events);
    Ok(reply)
}

/// Returns the queue that a declare would create in a vhost, without an id. The declare is not validated.
pub(crate) fn preview(vhost: &Vhost, c: &DeclareQueue) -> Queue {
    let arguments = with_default_type(default_type(vhost, c), c).into_owned();
    let named = arguments.get("x-queue-type").and_then(FieldValue::as_str);
    let declared_type = if stream::is_asked(&arguments) {
        QueueType::Stream
    } else {
        named.and_then(|name| QueueType::parse(name.as_bytes())).unwrap_or(QueueType::Classic)
    };
    new_queue(c, QueueId(0), arguments, declared_type, Timestamp::default())
}

fn new_queue(c: &DeclareQueue, id: QueueId, arguments: FieldTable, declared_type: QueueType, now: Timestamp) -> Queue {
    let durable = is_durable(c);
    let group = if durable && c.group.local_node().is_none() { c.group } else { GroupId::local(c.home.node) };
    Queue {
        id,
        vhost: c.vhost.clone(),
        name: c.name.compact(),
        durable,
        auto_delete: c.auto_delete,
        owner: c.exclusive.then_some(c.connection),
        arguments,
        declared_type,
        group,
        home: c.home,
        created_at: now,
        is_history: false,
        first_group: None,
        is_retyped: false,
        is_paused: false,
    }
}

pub(crate) fn known(machine: &Machine, c: &DeclareQueue) -> Option<Reply> {
    match check(machine, c, machine.takes_streams()) {
        Ok(Action::Known(queue)) => Some(Reply::Queue { queue: queue.id, group: queue.group, created: false }),
        Ok(Action::Create(..)) | Err(_) => None,
    }
}

/// Without `takes_streams`, `stream` is an unknown type.
pub(crate) fn check<'a>(machine: &'a Machine, c: &'a DeclareQueue, takes_streams: bool) -> Result<Action<'a>, Refusal> {
    let vhost = machine.vhost(c.vhost.as_bytes()).ok_or_else(|| Refusal::NoSuchVhost(c.vhost.clone()))?;
    let default = default_type(vhost, c);
    if let Some(current) = machine.queue(c.vhost.as_bytes(), c.name.as_bytes()) {
        equivalence::queue(current, c, is_durable(c), default.unwrap_or(QueueType::Classic))?;
        return Ok(Action::Known(current));
    }
    let arguments = with_default_type(default, c);
    let declared_type = may_be_created(machine, c, &arguments, takes_streams)?;
    Ok(Action::Create(arguments, declared_type))
}

/// Returns whether the queue is stored as durable. An exclusive queue ends with its connection, so it never is.
fn is_durable(c: &DeclareQueue) -> bool {
    c.durable && !c.exclusive
}

/// Returns the type of a queue that is declared without one: the vhost's default, or else the proposer's. `None` for
/// queues that these defaults are not for.
fn default_type(vhost: &Vhost, c: &DeclareQueue) -> Option<QueueType> {
    vhost.default_queue_type.or(c.default_type).filter(|_| c.durable && !c.exclusive && !c.auto_delete)
}

/// Returns the declared arguments, with the default queue type added when they name none.
fn with_default_type(default: Option<QueueType>, c: &DeclareQueue) -> Cow<'_, FieldTable> {
    let Some(default) = default.filter(|_| c.arguments.get("x-queue-type").is_none()) else {
        return Cow::Borrowed(&c.arguments);
    };
    let mut arguments = c.arguments.clone();
    let value = FieldValue::LongStr(Bytes::from_static(default.as_str().as_bytes()));
    arguments.push(ShortStr::from_static("x-queue-type"), value);
    Cow::Owned(arguments)
}

fn may_be_created(
    machine: &Machine,
    c: &DeclareQueue,
    arguments: &FieldTable,
    takes_streams: bool,
) -> Result<QueueType, Refusal> {
    let resource = || Resource::queue(&c.vhost, &c.name);
    if c.name.is_empty() {
        return Err(Refusal::NotFound(resource()));
    }
    let declared_type = if stream::is_asked(arguments) && takes_streams {
        stream::check(c).map(|()| QueueType::Stream)?
    } else {
        arguments::declared_queue_type(&c.vhost, &c.name, arguments)?
    };
    if c.server_named && declared_type == QueueType::Quorum {
        return Err(Refusal::ServerNamed(declared_type));
    }
    if !c.server_named && c.name.as_bytes().starts_with(b"amq.") {
        return Err(Refusal::ReservedName(resource()));
    }
    match arguments.get(DEAD_LETTER_EXCHANGE) {
        None | Some(FieldValue::LongStr(_)) => {}
        Some(other) => {
            return Err(Refusal::InvalidArgType {
                resource: resource(),
                arg: DEAD_LETTER_EXCHANGE,
                type_name: other.type_name(),
            });
        }
    }
    arguments::check_queue_arguments(&c.vhost, &c.name, arguments)?;
    machine.check_queue_limits(&c.vhost, &c.name)?;
    if declared_type != QueueType::Classic {
        let property = match (c.auto_delete, c.exclusive, c.durable) {
            (true, _, _) => "auto-delete",
            (false, true, _) => "exclusive-owner",
            (false, false, false) => "non-durable",
            (false, false, true) => return Ok(declared_type),
        };
        return Err(Refusal::InvalidProperty { resource: resource(), property });
    }
    Ok(declared_type)
}

//! What comes of declaring a queue, as far as this node knows.

use std::{sync::LazyLock, time::Instant};

use auth::{Access, Kind};
use metadata::{DeclareQueue, Refusal, Reply as MetadataReply};
use parking_lot::Mutex;
use telemetry::Seldom;
use types::{FieldTable, FieldValue, GroupId, ShortStr};

use super::{
    super::{Protocol, request, shared::Context},
    DeclaringQueue, Place,
    prepared::{Prepared, There},
};
use crate::{changes::place_queue, failure::Failure, names};

/// Checks the declaration of a queue, and looks up what is there of the queue.
pub(crate) fn declare(
    cx: &mut Context<'_, impl Protocol>,
    declare: request::DeclareQueue,
) -> Result<Prepared, Failure> {
    let name = names::stripped(&declare.queue);
    let server_named = name.is_empty();
    let mut name = if server_named { cx.shared.client.draw_name() } else { name };
    if server_named && declare.arguments.get(request::TEMPORARY_TOPIC).is_some() {
        name = names::of_temporary_topic(&name);
    }
    cx.shared.client.check(Access::Configure, Kind::Queue, &name)?;
    let mut command = DeclareQueue {
        vhost: cx.shared.client.vhost.clone(),
        name: name.clone(),
        server_named,
        durable: declare.durable,
        auto_delete: declare.auto_delete,
        exclusive: declare.exclusive,
        default_type: cx.shared.client.services.config().default_queue_type,
        replicas: None,
        arguments: declare.arguments,
        connection: cx.shared.client.id,
        home: cx.shared.client.services.config().home(),
        group: GroupId::local(cx.shared.client.services.config().node),
    };
    if let Some(argument) = metadata::remove_tolerated_arguments(&mut command.arguments) {
        warn_ignored(&command, argument, "its value is invalid");
    }
    let there = look_up(cx, &mut command)?;
    if !matches!(there, There::Same(_)) {
        check_dead_letter_rights(cx, &command.name, &command.arguments)?;
    }
    if server_named {
        cx.shared.client.name_is_used();
    }
    let declaring = DeclaringQueue { name, no_wait: declare.no_wait, command: Some(Box::new(command)), is_new: false };
    Ok(Prepared::Declare { declaring, there })
}

/// Checks a passive declaration: the queue must be there.
pub(crate) fn declare_passively(
    cx: &mut Context<'_, impl Protocol>,
    name: ShortStr,
    no_wait: bool,
) -> Result<Prepared, Failure> {
    // As in RabbitMQ an empty name stands for the queue declared last only where queues are used.
    cx.shared.client.check_any(Kind::Queue, &name)?;
    let place = {
        let machine = cx.shared.client.services.metadata().read();
        let queue = machine
            .queue_for(&cx.shared.client.vhost, &name, cx.shared.client.id)
            .map_err(|why| Failure::from_metadata(&why))?;
        Place { queue: queue.id, group: queue.address() }
    };
    Ok(Prepared::Declare {
        declaring: DeclaringQueue { name, no_wait, command: None, is_new: false },
        there: There::Same(place),
    })
}

/// What is there of a queue that is declared. Unless it is that very queue, the command gets the group where it is to
/// live.
fn look_up(cx: &Context<'_, impl Protocol>, command: &mut DeclareQueue) -> Result<There<Place>, Failure> {
    let groups = cx.shared.client.services.groups();
    let machine = cx.shared.client.services.metadata().read();
    // Without shards yet, the local group stands: the metadata machine decides whether that can be.
    place_queue(groups, &machine, cx.shared.client.services.config().default_replicas, command);
    match machine.refusal_with_streams(command) {
        // A node that is cut off may not know yet that what differs is gone: a majority decides.
        Some(Refusal::Inequivalent(_)) => return Ok(There::Differs),
        Some(refusal) => return Err(Failure::from_metadata(&refusal)),
        None => {}
    }
    Ok(match machine.answer_if_unchanged(&metadata::Command::DeclareQueue(command.clone())) {
        Some(MetadataReply::Queue { queue, group, .. }) => {
            if let Some(argument) =
                machine.queue_by_id(queue).and_then(|own| own.unapplied_argument(&command.arguments))
            {
                warn_ignored(command, argument, "the queue exists with another value, or without it");
            }
            There::Same(Place::of(&machine, queue, group))
        }
        _ => There::Nothing,
    })
}

/// Warns about an argument that is accepted only because RabbitMQ accepts it.
fn warn_ignored(command: &DeclareQueue, argument: &str, reason: &str) {
    static WARNINGS: LazyLock<Mutex<Seldom>> = LazyLock::new(Mutex::default);
    if let Some(times) = WARNINGS.lock().happened(Instant::now()) {
        let (vhost, queue) = (command.vhost.to_string_lossy(), command.name.to_string_lossy());
        tracing::warn!(?vhost, ?queue, argument, reason, times, "an argument of a declaration is ignored");
    }
}

/// Who declares a queue that dead-letters into an exchange must be able to do so by hand.
fn check_dead_letter_rights(
    cx: &mut Context<'_, impl Protocol>,
    name: &ShortStr,
    arguments: &FieldTable,
) -> Result<(), Failure> {
    let Some(FieldValue::LongStr(exchange)) = arguments.get("x-dead-letter-exchange") else { return Ok(()) };
    let Ok(exchange) = ShortStr::from_bytes(exchange.clone()) else { return Ok(()) };
    cx.shared.client.check_readable(name)?;
    // Another user may resume the subscription, and bind the queue with rights that this one lacks.
    let defined = cx.shared.client.services.defined_rights(&cx.shared.client.vhost, name, arguments);
    cx.shared.client.check_all(&defined)?;
    if let Some(target) = cx.shared.client.services.security().dead_letter_target(arguments) {
        cx.shared.client.check(Access::Write, Kind::Queue, &target)?;
    }
    cx.shared.client.check(Access::Write, Kind::Exchange, &exchange)
}

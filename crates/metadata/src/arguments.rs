//! Validation of `queue.declare` arguments. The rules are those of all of RabbitMQ's queue types together, since all
//! queues work the same here.

mod table;

use types::{FieldTable, FieldValue, ShortStr};

pub use self::table::{QueueArgument, queue_arguments};
use crate::{InvalidArg, QueueType, Refusal, Resource};

/// The longest time to live that a queue or a message can have. Unit: milliseconds. Ten years, as in RabbitMQ.
pub(crate) const EXPIRY_MS_MAX: i64 = 315_360_000_000;
/// The highest priority that `x-max-priority` can name, as in RabbitMQ.
const PRIORITY_MAX: i64 = 255;

/// Returns the declared type of a queue: `x-queue-type`, or classic when there is none.
///
/// # Errors
/// `InvalidArg` when the argument is not a long string or names no known type of queue, as for a stream.
pub fn declared_queue_type(vhost: &ShortStr, queue: &ShortStr, arguments: &FieldTable) -> Result<QueueType, Refusal> {
    let name = table::TYPE.name;
    let Some(value) = arguments.get(name) else { return Ok(QueueType::Classic) };
    let refuse = |reason| Refusal::InvalidArg { resource: Resource::queue(vhost, queue), arg: name, reason };
    let text = long_string(value).map_err(refuse)?;
    QueueType::parse(text)
        .ok_or_else(|| refuse(InvalidArg::UnsupportedQueueType(String::from_utf8_lossy(text).into_owned())))
}

/// Checks the arguments of a queue that is to be declared, other than its type.
///
/// # Errors
/// `InvalidArg`, for the first argument that is not valid.
pub fn check_queue_arguments(vhost: &ShortStr, queue: &ShortStr, arguments: &FieldTable) -> Result<(), Refusal> {
    for (QueueArgument { name, .. }, check) in table::CHECKED {
        let Some(value) = arguments.get(name) else { continue };
        check(value, arguments).map_err(|reason| Refusal::InvalidArg {
            resource: Resource::queue(vhost, queue),
            arg: name,
            reason,
        })?;
    }
    Ok(())
}

/// Removes the invalid values that RabbitMQ 4.2 accepts. Returns the name of one that it has removed.
pub fn remove_tolerated_arguments(arguments: &mut FieldTable) -> Option<&'static str> {
    let is_quorum = arguments.get(table::TYPE.name).and_then(FieldValue::as_str) == Some("quorum");
    let mut removed = None;
    for (QueueArgument { name, .. }, check) in table::CHECKED {
        let is_tolerated = matches!(name, "x-quorum-target-group-size" | "x-consumer-timeout")
            || (is_quorum && name == "x-delivery-limit");
        if is_tolerated && arguments.get(name).is_some_and(|value| check(value, arguments).is_err()) {
            arguments.0.retain(|(other, _)| *other != name);
            removed = Some(name);
        }
    }
    removed
}

fn integer(value: &FieldValue) -> Result<i64, InvalidArg> {
    value.as_i64().ok_or_else(|| InvalidArg::NotInteger(value.type_name()))
}

fn not_negative(value: &FieldValue) -> Result<i64, InvalidArg> {
    let value = integer(value)?;
    if value < 0 { Err(InvalidArg::Negative(value)) } else { Ok(value) }
}

fn positive(value: &FieldValue) -> Result<i64, InvalidArg> {
    let value = integer(value)?;
    match value {
        0 => Err(InvalidArg::Zero(value)),
        ..0 => Err(InvalidArg::Negative(value)),
        1.. => Ok(value),
    }
}

fn expiry(value: i64) -> Result<(), InvalidArg> {
    match value {
        ..0 => Err(InvalidArg::Negative(value)),
        0..=EXPIRY_MS_MAX => Ok(()),
        _ => Err(InvalidArg::TooBig(value)),
    }
}

fn max_priority(value: &FieldValue) -> Result<(), InvalidArg> {
    let value = not_negative(value)?;
    if value > PRIORITY_MAX { Err(InvalidArg::MaxExceeded(value)) } else { Ok(()) }
}

fn boolean(value: &FieldValue) -> Result<(), InvalidArg> {
    match value {
        FieldValue::Bool(_) => Ok(()),
        other => Err(unacceptable(other)),
    }
}

fn long_string(value: &FieldValue) -> Result<&[u8], InvalidArg> {
    match value {
        FieldValue::LongStr(text) => Ok(text),
        other => Err(unacceptable(other)),
    }
}

fn word(value: &FieldValue, known: &[&str], refusal: &'static str) -> Result<(), InvalidArg> {
    let text = long_string(value)?;
    if known.iter().any(|word| word.as_bytes() == text) {
        return Ok(());
    }
    Err(InvalidArg::Word(refusal))
}

fn dead_letter_key(value: &FieldValue, arguments: &FieldTable) -> Result<(), InvalidArg> {
    long_string(value)?;
    if arguments.get("x-dead-letter-exchange").is_none() {
        return Err(InvalidArg::Word("routing_key_but_no_dlx_defined"));
    }
    Ok(())
}

fn unacceptable(value: &FieldValue) -> InvalidArg {
    InvalidArg::UnacceptableType(value.type_name())
}

#[cfg(test)]
mod tests;

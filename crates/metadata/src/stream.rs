//! Streams (ADR 0050): their arguments and limits, and the data format that gives them a machine of their own.

pub(crate) mod legacy;

use types::{FieldTable, FieldValue};

use crate::{DeclareQueue, InvalidArg, Machine, Queue, QueueType, Refusal, Resource, format::Rule, policy::Subject};

/// The arguments that only streams have. A redeclare must repeat them, beside those of queues.
pub const ARGUMENTS: [&str; 3] = ["x-max-age", "x-stream-max-segment-size-bytes", "x-stream-filter-size-bytes"];

/// The arguments of queues that a stream cannot honour.
const OF_QUEUES: [&str; 10] = [
    "x-expires",
    "x-message-ttl",
    "x-dead-letter-exchange",
    "x-dead-letter-strategy",
    "x-max-length",
    "x-max-priority",
    "x-overflow",
    "x-single-active-consumer",
    "x-delivery-limit",
    "x-delayed-retry-type",
];

/// RabbitMQ's usual and greatest size of a segment. Unit: bytes.
const SEGMENT_BYTES: u64 = 500_000_000;
const SEGMENT_BYTES_MAX: i64 = 3_000_000_000;

const DAY_S: u64 = 86_400;
const UNITS: [(char, u64); 6] = [('Y', 365 * DAY_S), ('M', 30 * DAY_S), ('D', DAY_S), ('h', 3600), ('m', 60), ('s', 1)];

/// The limits that are in force for a stream. As in RabbitMQ, a policy goes before an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamSettings {
    /// `max-age`. Unit: milliseconds.
    pub max_age_ms: Option<u64>,
    /// `max-length-bytes`
    pub max_length_bytes: Option<u64>,
    /// `stream-max-segment-size-bytes`
    pub segment_bytes: u64,
}

/// Reads a length of time such as `7D` or `1800s`. Unit: milliseconds.
pub fn interval_ms(text: &str) -> Option<u64> {
    let (count, seconds) = UNITS.iter().find_map(|(unit, seconds)| Some((text.strip_suffix(*unit)?, seconds)))?;
    count.parse::<u64>().ok().filter(|count| *count > 0)?.checked_mul(seconds * 1000)
}

impl Queue {
    /// Returns whether it is a stream.
    pub fn is_stream(&self) -> bool {
        self.declared_type == QueueType::Stream
    }

    /// Returns `classic`, `quorum` or `stream`.
    pub fn type_name(&self) -> &'static str {
        self.declared_type.as_str()
    }

    pub(crate) fn subject(&self) -> Subject {
        Subject::Queue(self.declared_type)
    }
}

impl Machine {
    /// Returns the limits of a stream of this machine; `None` for a queue.
    pub fn effective_stream(&self, queue: &Queue) -> Option<StreamSettings> {
        let policies = queue.is_stream().then(|| self.applied_to_queue(queue))?;
        let setting = |argument: &str, read: fn(&FieldValue) -> Option<u64>| {
            let by_policy = policies.and_then(|policies| read(policies.value(argument.strip_prefix("x-")?)?));
            by_policy.or_else(|| read(queue.arguments.get(argument)?))
        };
        let bytes = |value: &FieldValue| u64::try_from(value.as_i64()?).ok();
        Some(StreamSettings {
            max_age_ms: setting("x-max-age", |value| interval_ms(value.as_str()?)),
            max_length_bytes: setting("x-max-length-bytes", bytes),
            segment_bytes: setting("x-stream-max-segment-size-bytes", bytes).unwrap_or(SEGMENT_BYTES),
        })
    }

    /// Returns whether a stream can be declared. Earlier in the log streams were refused, and are so when it is replayed.
    pub(crate) fn takes_streams(&self) -> bool {
        self.has(Rule::StreamMachine) || legacy::has_streams(self)
    }
}

/// Returns whether the arguments of a declare ask for a stream.
pub(crate) fn is_asked(arguments: &FieldTable) -> bool {
    matches!(arguments.get("x-queue-type").and_then(FieldValue::as_str), Some("stream" | "rabbit_stream_queue"))
}

/// Checks what only the declare of a stream can get wrong.
pub(crate) fn check(declare: &DeclareQueue) -> Result<(), Refusal> {
    let (arguments, resource) = (&declare.arguments, Resource::queue(&declare.vhost, &declare.name));
    if declare.server_named {
        return Err(Refusal::InvalidProperty { resource, property: "server-named" });
    }
    let is_outside = |name, least, most| {
        arguments.get(name).is_some_and(|value| value.as_i64().is_none_or(|value| value < least || value > most))
    };
    let [age, segment, filter] = ARGUMENTS;
    let (arg, word) = match OF_QUEUES.into_iter().find(|name| arguments.get(name).is_some()) {
        Some(name) => (name, "not supported by queue type rabbit_stream_queue"),
        None if arguments.get(age).is_some_and(|value| value.as_str().and_then(interval_ms).is_none()) => {
            (age, "invalid_max_age")
        }
        None if is_outside(segment, 0, SEGMENT_BYTES_MAX) => (segment, "not between 0 and 3000000000"),
        None if is_outside(filter, 16, 255) => (filter, "not between 16 and 255"),
        None => return Ok(()),
    };
    Err(Refusal::InvalidArg { resource, arg, reason: InvalidArg::Word(word) })
}

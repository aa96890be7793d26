//! Computes the settings of a queue from its arguments and policies.

use types::{FieldTable, FieldValue, ShortStr};

use super::{
    DeadLetterStrategy, DelayedRetry, DelayedRetryKind, LeaderLocator, Overflow, QueueSettings,
    sources::{Names, Rule, Sources, Winner},
};
use crate::{
    AppliedPolicies, Queue, QueueType, arguments::EXPIRY_MS_MAX, policy::delivery_limit_of_two, subscriptions,
};

const MESSAGE_TTL: Names = Names("x-message-ttl", "message-ttl");
const EXPIRES: Names = Names("x-expires", "expires");
const MAX_LENGTH: Names = Names("x-max-length", "max-length");
const MAX_LENGTH_BYTES: Names = Names("x-max-length-bytes", "max-length-bytes");
const MAX_PRIORITY: Names = Names("x-max-priority", "max-priority");
const OVERFLOW: Names = Names("x-overflow", "overflow");
const DEAD_LETTER_EXCHANGE: Names = Names("x-dead-letter-exchange", "dead-letter-exchange");
const DEAD_LETTER_ROUTING_KEY: Names = Names("x-dead-letter-routing-key", "dead-letter-routing-key");
const DEAD_LETTER_STRATEGY: Names = Names("x-dead-letter-strategy", "dead-letter-strategy");
const DELIVERY_LIMIT: Names = Names("x-delivery-limit", "delivery-limit");
const DELAYED_RETRY_TYPE: Names = Names("x-delayed-retry-type", "delayed-retry-type");
const DELAYED_RETRY_MIN: Names = Names("x-delayed-retry-min", "delayed-retry-min");
const DELAYED_RETRY_MAX: Names = Names("x-delayed-retry-max", "delayed-retry-max");
const CONSUMER_TIMEOUT: Names = Names("x-consumer-timeout", "consumer-timeout");
const DISCONNECTED_TIMEOUT: Names = Names("x-consumer-disconnected-timeout", "consumer-disconnected-timeout");
const LEADER_LOCATOR: Names = Names("x-queue-leader-locator", "queue-leader-locator");
const INITIAL_CLUSTER_SIZE: Names = Names("x-initial-cluster-size", "initial-cluster-size");
const TARGET_GROUP_SIZE: Names = Names("x-quorum-target-group-size", "target-group-size");

/// The delivery limit of queues that were declared `quorum` when nothing else is set, as in RabbitMQ.
const DELIVERY_LIMIT_QUORUM: i64 = 20;

pub(crate) fn settings(queue: &Queue, applied: Option<&AppliedPolicies>) -> QueueSettings {
    // For a stream and for the state queue, policies only set the placement and the timeout of disconnected consumers.
    let (none, shared) = (FieldTable::default(), Sources::new(&queue.arguments, applied));
    let sources = if queue.is_stream() {
        Sources::new(&none, None)
    } else if queue.is_state() {
        Sources::new(&queue.arguments, None)
    } else {
        shared
    };
    let overflow = overflow(&sources, queue.declared_type);
    let dead_letter_exchange = name(&sources, DEAD_LETTER_EXCHANGE);
    let asked_strategy = sources.text(DEAD_LETTER_STRATEGY, Winner::Argument).map(|text| &text[..]);
    let has_exchange = dead_letter_exchange.is_some();
    // MQTT resends in the first order, and QoS 2 takes a message that is overtaken for one that has left the queue.
    // Each lost connection counts as a failed delivery.
    let is_session = subscriptions::is_session(queue.name.as_bytes()) && !queue.is_stream();
    let ordering = if is_session { Sources::new(&queue.arguments, None) } else { sources };
    let of_session = |name| if is_session { queue.arguments.get(name) } else { None };
    let limit = |names, argument| {
        let own = of_session(argument).and_then(FieldValue::as_i64).and_then(|limit| u64::try_from(limit).ok());
        count(&sources, names).into_iter().chain(own).min()
    };
    let is_rabbitmq_classic = queue.declared_type == QueueType::Classic
        && !queue.is_state()
        && !is_session
        && applied.and_then(|applied| applied.value(super::RABBITMQ_CLASSIC)) == Some(&FieldValue::Bool(true));
    let max_priority = max_priority(&ordering).or_else(|| is_rabbitmq_classic.then_some(0));
    QueueSettings {
        is_rabbitmq_classic,
        drops_qos0_offline: of_session(subscriptions::SESSION_QUEUES_QOS0) == Some(&FieldValue::Bool(false)),
        message_ttl_ms: milliseconds(&sources, MESSAGE_TTL, i64::min),
        expires_ms: milliseconds(&sources, EXPIRES, i64::min).filter(|ms| *ms > 0),
        max_length: limit(MAX_LENGTH, subscriptions::SESSION_MESSAGES_MAX),
        max_length_bytes: limit(MAX_LENGTH_BYTES, subscriptions::SESSION_BYTES_MAX),
        overflow,
        dead_letter_routing_key: name(&sources, DEAD_LETTER_ROUTING_KEY).filter(|_| has_exchange),
        dead_letter_exchange,
        dead_letter_strategy: strategy(asked_strategy, overflow, has_exchange),
        lacks_dead_letter_exchange: asked_strategy == Some(b"at-least-once") && !has_exchange,
        max_priority,
        is_priority_by_policy: max_priority.is_some() && sources.argument(MAX_PRIORITY.0).is_none(),
        single_active_consumer: matches!(sources.argument("x-single-active-consumer"), Some(FieldValue::Bool(true))),
        delivery_limit: delivery_limit(&ordering, queue.declared_type),
        is_default_delivery_limit: queue.declared_type == QueueType::Quorum
            && ordering.number(DELIVERY_LIMIT, delivery_limit_of_two).is_none(),
        delayed_retry: delayed_retry(&ordering),
        deduplication: super::deduplication::of(&sources),
        groups: super::groups::of(&ordering),
        consumer_timeout_ms: milliseconds(&sources, CONSUMER_TIMEOUT, the_arguments).filter(|ms| *ms > 0),
        consumer_disconnected_timeout_ms: milliseconds(&shared, DISCONNECTED_TIMEOUT, the_arguments),
        auto_delete: queue.auto_delete,
        leader_locator: leader_locator(&shared),
        initial_group_size: initial_group_size(&shared),
        target_group_size: shared.number(TARGET_GROUP_SIZE, i64::max).map(group_size),
        policy: applied.and_then(|applied| applied.policy_name().cloned()),
        operator_policy: applied.and_then(|applied| applied.operator_name().cloned()),
    }
}

/// The rule by which the argument wins over the policies: it is the second value (see [`Rule`]).
fn the_arguments(_: i64, argument: i64) -> i64 {
    argument
}

fn count(sources: &Sources<'_>, names: Names) -> Option<u64> {
    sources.number(names, i64::min).and_then(|count| u64::try_from(count).ok())
}

/// Returns a time. Policies may name longer times than arguments; a time that is longer than a timer can hold is
/// shortened to the longest that it can.
fn milliseconds(sources: &Sources<'_>, names: Names, rule: Rule) -> Option<u64> {
    sources.number(names, rule).and_then(|ms| u64::try_from(ms.min(EXPIRY_MS_MAX)).ok())
}

fn name(sources: &Sources<'_>, names: Names) -> Option<ShortStr> {
    sources.text(names, Winner::Argument).and_then(|text| ShortStr::from_bytes(text.clone()).ok())
}

/// Returns the overflow behaviour. As in RabbitMQ, a policy can change it for a queue that was declared `quorum`.
fn overflow(sources: &Sources<'_>, declared_type: QueueType) -> Overflow {
    let winner = match declared_type {
        QueueType::Classic => Winner::Argument,
        QueueType::Quorum | QueueType::Stream => Winner::Policy,
    };
    match sources.text(OVERFLOW, winner).map(|text| &text[..]) {
        Some(b"reject-publish") => Overflow::RejectPublish,
        Some(b"reject-publish-dlx") => Overflow::RejectPublishDlx,
        Some(_) | None => Overflow::DropHead,
    }
}

/// Returns the strategy in force. Letters that wait at-least-once count against the length, which only a queue that rejects
/// new messages can keep to.
fn strategy(asked: Option<&[u8]>, overflow: Overflow, has_exchange: bool) -> DeadLetterStrategy {
    match asked {
        Some(b"at-most-once") => DeadLetterStrategy::AtMostOnce,
        Some(b"at-least-once") if has_exchange && overflow != Overflow::DropHead => DeadLetterStrategy::AtLeastOnce,
        Some(_) | None => DeadLetterStrategy::Park,
    }
}

fn max_priority(sources: &Sources<'_>) -> Option<u8> {
    let highest = sources.number(MAX_PRIORITY, the_arguments)?;
    u8::try_from(highest).ok()
}

fn delivery_limit(sources: &Sources<'_>, declared_type: QueueType) -> Option<u32> {
    let default = match declared_type {
        QueueType::Classic | QueueType::Stream => None,
        QueueType::Quorum => Some(DELIVERY_LIMIT_QUORUM),
    };
    let limit = sources.number(DELIVERY_LIMIT, delivery_limit_of_two).or(default)?;
    if limit < 0 { None } else { Some(u32::try_from(limit).unwrap_or(u32::MAX)) }
}

fn delayed_retry(sources: &Sources<'_>) -> Option<DelayedRetry> {
    let kind = match &sources.text(DELAYED_RETRY_TYPE, Winner::Policy)?[..] {
        b"all" => DelayedRetryKind::All,
        b"failed" => DelayedRetryKind::Failed,
        b"returned" => DelayedRetryKind::Returned,
        _ => return None,
    };
    let min_ms = milliseconds(sources, DELAYED_RETRY_MIN, i64::max).filter(|ms| *ms > 0)?;
    let max_ms = milliseconds(sources, DELAYED_RETRY_MAX, i64::min);
    Some(DelayedRetry { kind, min_ms, max_ms })
}

fn initial_group_size(sources: &Sources<'_>) -> Option<u32> {
    let of_quorum_queue = sources.argument("x-quorum-initial-group-size").and_then(FieldValue::as_i64);
    of_quorum_queue.or_else(|| sources.number(INITIAL_CLUSTER_SIZE, the_arguments)).map(group_size)
}

fn group_size(size: i64) -> u32 {
    u32::try_from(size).unwrap_or(u32::MAX)
}

fn leader_locator(sources: &Sources<'_>) -> LeaderLocator {
    match sources.text(LEADER_LOCATOR, Winner::Policy).map(|text| &text[..]) {
        None | Some(b"client-local") => LeaderLocator::ClientLocal,
        Some(_) => LeaderLocator::Balanced,
    }
}

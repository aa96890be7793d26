//! A queue's settings as numbers in a snapshot. An optional setting is two numbers: 1 or 0, and the value.

use super::values::{Parsed, Values};
use crate::{DeadLetterStrategy, Deduplication, DelayedRetry, Grouping, Offline, Overflow, QueueConfig, RetryKind};

const FLAG_SINGLE_ACTIVE_CONSUMER: u64 = 1;
const FLAG_AUTO_DELETE: u64 = 2;
const FLAG_PRIORITY_BY_POLICY: u64 = 4;
/// The size and the time of the window follow the other settings. There is no size if keys last as long as their messages.
const FLAG_DEDUPLICATION: u64 = 8;
const FLAG_DROPS_QOS0_OFFLINE: u64 = 16;
const FLAG_DROPS_ALL_OFFLINE: u64 = 32;
const FLAG_PAUSED: u64 = 64;
/// Two flags and the bytes of the key follow last.
const FLAG_GROUPING: u64 = 128;
const FLAG_QUORUM: u64 = 256;
const FLAG_PARKS_AT_LIMIT: u64 = 512;
/// The first flag that is not in use.
const FLAGS_END: u64 = 1024;

/// Writes the settings as numbers.
pub(super) fn to_values(config: &QueueConfig) -> Vec<u64> {
    let overflow = match config.overflow {
        Overflow::DropHead => 0,
        Overflow::RejectPublish => 1,
        Overflow::RejectPublishDlx => 2,
    };
    let dead_letter = match config.dead_letter {
        None => 0,
        Some(DeadLetterStrategy::AtMostOnce) => 1,
        Some(DeadLetterStrategy::AtLeastOnce) => 2,
        Some(DeadLetterStrategy::Park) => 3,
    };
    let retry_kind = match config.delayed_retry.map(|retry| retry.kind) {
        None => 0,
        Some(RetryKind::All) => 1,
        Some(RetryKind::Failed) => 2,
        Some(RetryKind::Returned) => 3,
    };
    let flags = [
        (config.single_active_consumer, FLAG_SINGLE_ACTIVE_CONSUMER),
        (config.auto_delete, FLAG_AUTO_DELETE),
        (config.is_paused, FLAG_PAUSED),
        (config.is_quorum, FLAG_QUORUM),
        (config.parks_at_limit, FLAG_PARKS_AT_LIMIT),
        (config.grouping.is_some(), FLAG_GROUPING),
        (config.is_priority_by_policy, FLAG_PRIORITY_BY_POLICY),
        (config.deduplication.is_some(), FLAG_DEDUPLICATION),
        (config.offline == Offline::DropQos0, FLAG_DROPS_QOS0_OFFLINE),
        (config.offline == Offline::DropAll, FLAG_DROPS_ALL_OFFLINE),
    ];
    let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum();
    let retry = config.delayed_retry.unwrap_or_default();
    let mut values = vec![flags, overflow, dead_letter, retry_kind, retry.min_ms];
    let mut options = vec![
        retry.max_ms,
        config.message_ttl_ms,
        config.expires_ms,
        config.max_length,
        config.max_length_bytes,
        config.max_priority.map(u64::from),
        config.delivery_limit.map(u64::from),
    ];
    match config.deduplication {
        Some(Deduplication::WhileQueued) => options.extend([None, None]),
        Some(Deduplication::Window { keys_max, ttl_ms }) => options.extend([Some(keys_max), ttl_ms]),
        None => {}
    }
    values.extend(options.into_iter().flat_map(|option| option.map_or([0, 0], |value| [1, value])));
    if let Some(Grouping { key, is_ordered, is_fair }) = config.grouping.as_deref() {
        values.extend([u64::from(*is_ordered), u64::from(*is_fair), crate::number::count(key.len())]);
        values.extend(key.as_bytes().iter().copied().map(u64::from));
    }
    values
}

/// Reads settings that [`to_values`] has written.
pub(super) fn from_values(values: &mut Values<'_>) -> Parsed<QueueConfig> {
    let flags = values.value()?;
    if flags >= FLAGS_END {
        return Err("settings with an unknown flag");
    }
    let overflow = match values.value()? {
        0 => Overflow::DropHead,
        1 => Overflow::RejectPublish,
        2 => Overflow::RejectPublishDlx,
        _ => return Err("an unknown overflow"),
    };
    let dead_letter = match values.value()? {
        0 => None,
        1 => Some(DeadLetterStrategy::AtMostOnce),
        2 => Some(DeadLetterStrategy::AtLeastOnce),
        3 => Some(DeadLetterStrategy::Park),
        _ => return Err("an unknown dead letter strategy"),
    };
    let retry_kind = match values.value()? {
        0 => None,
        1 => Some(RetryKind::All),
        2 => Some(RetryKind::Failed),
        3 => Some(RetryKind::Returned),
        _ => return Err("an unknown kind of retry"),
    };
    let (min_ms, max_ms) = (values.value()?, values.option()?);
    Ok(QueueConfig {
        message_ttl_ms: values.option()?,
        expires_ms: values.option()?,
        max_length: values.option()?,
        max_length_bytes: values.option()?,
        overflow,
        dead_letter,
        offline: match flags & (FLAG_DROPS_QOS0_OFFLINE | FLAG_DROPS_ALL_OFFLINE) {
            0 => Offline::Keep,
            FLAG_DROPS_QOS0_OFFLINE => Offline::DropQos0,
            _ => Offline::DropAll,
        },
        max_priority: narrow(values.option()?)?,
        is_priority_by_policy: flags & FLAG_PRIORITY_BY_POLICY != 0,
        single_active_consumer: flags & FLAG_SINGLE_ACTIVE_CONSUMER != 0,
        auto_delete: flags & FLAG_AUTO_DELETE != 0,
        delivery_limit: narrow(values.option()?)?,
        parks_at_limit: flags & FLAG_PARKS_AT_LIMIT != 0,
        delayed_retry: retry_kind.map(|kind| DelayedRetry { kind, min_ms, max_ms }),
        deduplication: if flags & FLAG_DEDUPLICATION == 0 {
            None
        } else {
            Some(Deduplication::new(values.option()?, values.option()?))
        },
        is_paused: flags & FLAG_PAUSED != 0,
        is_quorum: flags & FLAG_QUORUM != 0,
        grouping: (flags & FLAG_GROUPING != 0).then(|| grouping(values)).transpose()?,
    })
}

fn grouping(values: &mut Values<'_>) -> Parsed<Box<Grouping>> {
    let is_ordered = values.flag()?;
    let is_fair = values.flag()?;
    let key = types::ShortStr::from_bytes(values.list(Values::byte)?.into()).map_err(|_| "a key is too long")?;
    Ok(Box::new(Grouping { key, is_ordered, is_fair }))
}

fn narrow<T: TryFrom<u64>>(value: Option<u64>) -> Parsed<Option<T>> {
    value.map(|value| T::try_from(value).map_err(|_| "a setting is too large")).transpose()
}

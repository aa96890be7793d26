//! Encodes and decodes the settings of queues.

use queue::{DeadLetterStrategy, Deduplication, DelayedRetry, Grouping, Offline, Overflow, QueueConfig, RetryKind};

use crate::{
    DecodeError,
    generated::shard::{
        self as wire,
        queue_config::{
            DeadLetter, Deduplication as WireDeduplication, Grouping as WireGrouping, Offline as WireOffline,
            Overflow as WireOverflow, Retry,
        },
    },
};

pub(super) fn config_to_wire(config: &QueueConfig) -> wire::QueueConfig {
    let overflow = match config.overflow {
        Overflow::DropHead => WireOverflow::DropHead,
        Overflow::RejectPublish => WireOverflow::RejectPublish,
        Overflow::RejectPublishDlx => WireOverflow::RejectPublishDlx,
    };
    let dead_letter = match config.dead_letter {
        None => DeadLetter::Off,
        Some(DeadLetterStrategy::AtMostOnce) => DeadLetter::AtMostOnce,
        Some(DeadLetterStrategy::AtLeastOnce) => DeadLetter::AtLeastOnce,
        Some(DeadLetterStrategy::Park) => DeadLetter::Park,
    };
    let offline = match config.offline {
        Offline::Keep => WireOffline::Keep,
        Offline::DropQos0 => WireOffline::DropQos0,
        Offline::DropAll => WireOffline::DropAll,
    };
    let retry = match config.delayed_retry.map(|retry| retry.kind) {
        None => Retry::None,
        Some(RetryKind::All) => Retry::All,
        Some(RetryKind::Failed) => Retry::Failed,
        Some(RetryKind::Returned) => Retry::Returned,
    };
    wire::QueueConfig {
        message_ttl_ms: config.message_ttl_ms,
        expires_ms: config.expires_ms,
        max_length: config.max_length,
        max_length_bytes: config.max_length_bytes,
        overflow: overflow.into(),
        dead_letter: dead_letter.into(),
        is_priority_by_policy: config.is_priority_by_policy,
        max_priority: config.max_priority.map(u32::from),
        single_active_consumer: config.single_active_consumer,
        auto_delete: config.auto_delete,
        is_paused: config.is_paused,
        is_quorum: config.is_quorum,
        delivery_limit: config.delivery_limit,
        parks_at_limit: config.parks_at_limit,
        retry: retry.into(),
        grouping: config.grouping.as_deref().map(|&Grouping { ref key, is_ordered, is_fair }| WireGrouping {
            key: key.bytes(),
            is_ordered,
            is_fair,
        }),
        offline: offline.into(),
        retry_min_ms: config.delayed_retry.map_or(0, |retry| retry.min_ms),
        retry_max_ms: config.delayed_retry.and_then(|retry| retry.max_ms),
        deduplication: config.deduplication.map(|deduplication| match deduplication {
            Deduplication::WhileQueued => WireDeduplication::default(),
            Deduplication::Window { keys_max, ttl_ms } => WireDeduplication { keys_max: Some(keys_max), ttl_ms },
        }),
    }
}

pub(super) fn config_from_wire(config: wire::QueueConfig) -> Result<QueueConfig, DecodeError> {
    let unknown = |_| DecodeError::new("queue settings");
    let overflow = match WireOverflow::try_from(config.overflow).map_err(unknown)? {
        WireOverflow::DropHead => Overflow::DropHead,
        WireOverflow::RejectPublish => Overflow::RejectPublish,
        WireOverflow::RejectPublishDlx => Overflow::RejectPublishDlx,
    };
    let dead_letter = match DeadLetter::try_from(config.dead_letter).map_err(unknown)? {
        DeadLetter::Off => None,
        DeadLetter::AtMostOnce => Some(DeadLetterStrategy::AtMostOnce),
        DeadLetter::AtLeastOnce => Some(DeadLetterStrategy::AtLeastOnce),
        DeadLetter::Park => Some(DeadLetterStrategy::Park),
    };
    let kind = match Retry::try_from(config.retry).map_err(unknown)? {
        Retry::None => None,
        Retry::All => Some(RetryKind::All),
        Retry::Failed => Some(RetryKind::Failed),
        Retry::Returned => Some(RetryKind::Returned),
    };
    let max_priority = config.max_priority.map(u8::try_from).transpose();
    Ok(QueueConfig {
        message_ttl_ms: config.message_ttl_ms,
        expires_ms: config.expires_ms,
        max_length: config.max_length,
        max_length_bytes: config.max_length_bytes,
        overflow,
        dead_letter,
        grouping: config.grouping.map(grouping_from_wire).transpose()?,
        offline: match WireOffline::try_from(config.offline).map_err(unknown)? {
            WireOffline::Keep => Offline::Keep,
            WireOffline::DropQos0 => Offline::DropQos0,
            WireOffline::DropAll => Offline::DropAll,
        },
        is_priority_by_policy: config.is_priority_by_policy,
        max_priority: max_priority.map_err(|_| DecodeError::new("queue settings"))?,
        single_active_consumer: config.single_active_consumer,
        auto_delete: config.auto_delete,
        is_paused: config.is_paused,
        is_quorum: config.is_quorum,
        delivery_limit: config.delivery_limit,
        parks_at_limit: config.parks_at_limit,
        delayed_retry: kind.map(|kind| DelayedRetry { kind, min_ms: config.retry_min_ms, max_ms: config.retry_max_ms }),
        deduplication: config
            .deduplication
            .map(|WireDeduplication { keys_max, ttl_ms }| Deduplication::new(keys_max, ttl_ms)),
    })
}

fn grouping_from_wire(WireGrouping { key, is_ordered, is_fair }: WireGrouping) -> Result<Box<Grouping>, DecodeError> {
    let key = types::ShortStr::from_bytes(key).map_err(|_| DecodeError::new("queue settings"))?;
    Ok(Box::new(Grouping { key: key.compact(), is_ordered, is_fair }))
}

//! Translates the settings of a queue from the terms of the metadata to those of the queue machine. Nothing else does
//! that.

use capabilities::{Capability, DataFormat};
use queue::{
    Command, DeadLetterStrategy, Deduplication, DelayedRetry, Grouping, Offline, Overflow, QueueConfig, Retention,
    RetryKind,
};
use types::{GroupId, QueueId, Timestamp};

/// Returns the command that creates a queue or a stream in its group, in the cluster's data format.
pub fn create_command(machine: &metadata::Machine, queue: QueueId) -> Command {
    match machine.queue_by_id(queue).and_then(|queue| retention(machine, queue)) {
        Some(retention) => {
            // A stream of this name may have been lost in a recovery or restore, and its readers remember their offsets.
            let generation = if machine.has(Capability::OffsetFloor) { machine.cluster().generation } else { 0 };
            Command::Stream(stream::Command::Create {
                stream: queue,
                first_offset: queue::first_of_generation(generation),
                retention,
            })
        }
        None => Command::CreateQueue { queue, config: queue_config(machine, queue) },
    }
}

/// Returns the commands with which a group continues from any earlier state, or from none.
pub fn restart_commands(meta: &metadata::Machine, group: GroupId, generation: u64, now: Timestamp) -> Vec<Command> {
    let queues = || meta.queues_in_group(group);
    let restart = queue::Restart {
        generation,
        now,
        epoch: meta.moves().epoch(group),
        attempt: meta.moves().last_attempt,
        next_queue: meta.next_queue_id(),
        queues: queues().map(|queue| queue.id).collect(),
        moved: queues().filter(|queue| queue.first_group.is_some()).map(|queue| queue.id).collect(),
    };
    // The replica's format is not known here, and a switch that it has made already changes nothing.
    let mut commands = Vec::from_iter(queue::Machine::new().command_to_follow(DataFormat::PREVIOUS));
    for queue in queues() {
        commands.push(create_command(meta, queue.id));
        // A time to live that has been lifted since must not expire the messages.
        commands.push(match retention(meta, queue) {
            Some(retention) => Command::Stream(stream::Command::Configure { stream: queue.id, retention }),
            None => Command::ConfigureQueue { queue: queue.id, config: queue_config(meta, queue.id) },
        });
    }
    commands.push(Command::Restart(Box::new(restart)));
    commands
}

/// Returns the command that updates the settings of a queue or a stream, if they differ from those in the metadata.
pub(crate) fn configure_command(meta: &metadata::Machine, queues: &queue::Machine, queue: QueueId) -> Option<Command> {
    let declared = meta.queue_by_id(queue)?;
    if let Some(retention) = retention(meta, declared) {
        let configure = Command::Stream(stream::Command::Configure { stream: queue, retention });
        return (retention != queues.stream_retention(queue)?).then_some(configure);
    }
    let now = queues.config(queue)?;
    let config = queue_config(meta, queue);
    (config != *now).then_some(Command::ConfigureQueue { queue, config })
}

/// Returns the limits of a stream; `None` for a queue.
fn retention(machine: &metadata::Machine, queue: &metadata::Queue) -> Option<Retention> {
    let settings = machine.effective_stream(queue)?;
    Some(Retention {
        age_ms: settings.max_age_ms,
        bytes: settings.max_length_bytes,
        segment_bytes: settings.segment_bytes,
    })
}

/// Returns the settings of a queue for its machine: declared arguments and policies, merged. For a queue that the
/// metadata does not have, returns the defaults.
pub fn queue_config(machine: &metadata::Machine, queue: QueueId) -> QueueConfig {
    let Some(queue) = machine.queue_by_id(queue) else { return QueueConfig::default() };
    let settings = machine.effective_queue(queue);
    let strategy = match settings.dead_letter_strategy {
        metadata::DeadLetterStrategy::Park if machine.has(Capability::Parking) => DeadLetterStrategy::Park,
        metadata::DeadLetterStrategy::Park | metadata::DeadLetterStrategy::AtMostOnce => DeadLetterStrategy::AtMostOnce,
        metadata::DeadLetterStrategy::AtLeastOnce => DeadLetterStrategy::AtLeastOnce,
    };
    let offline = if !settings.drops_qos0_offline {
        Offline::Keep
    } else if queue.name.as_bytes().ends_with(b"qos0") {
        Offline::DropAll
    } else {
        Offline::DropQos0
    };
    QueueConfig {
        offline,
        is_paused: queue.is_paused,
        is_quorum: queue.declared_type == metadata::QueueType::Quorum,
        grouping: settings.groups.map(|metadata::MessageGroups { key, is_ordered, is_fair }| {
            Box::new(Grouping { key, is_ordered, is_fair })
        }),
        deduplication: settings.deduplication.map(|wanted| Deduplication::new(wanted.keys_max, wanted.ttl_ms)),
        message_ttl_ms: settings.message_ttl_ms,
        expires_ms: settings.expires_ms,
        max_length: settings.max_length,
        max_length_bytes: settings.max_length_bytes,
        overflow: match settings.overflow {
            metadata::Overflow::DropHead => Overflow::DropHead,
            metadata::Overflow::RejectPublish => Overflow::RejectPublish,
            metadata::Overflow::RejectPublishDlx => Overflow::RejectPublishDlx,
        },
        dead_letter: settings.dead_letter_exchange.is_some().then_some(strategy),
        max_priority: settings.max_priority,
        is_priority_by_policy: settings.is_priority_by_policy,
        single_active_consumer: settings.single_active_consumer,
        auto_delete: settings.auto_delete,
        delivery_limit: settings.delivery_limit,
        parks_at_limit: settings.is_default_delivery_limit
            && machine.has(Capability::Parking)
            && !crate::injected_bugs::default_limit_drops(),
        delayed_retry: settings.delayed_retry.map(|retry| DelayedRetry {
            kind: match retry.kind {
                metadata::DelayedRetryKind::All => RetryKind::All,
                metadata::DelayedRetryKind::Failed => RetryKind::Failed,
                metadata::DelayedRetryKind::Returned => RetryKind::Returned,
            },
            min_ms: retry.min_ms,
            max_ms: retry.max_ms,
        }),
    }
}

//! Explains from this node's replica why a queue's messages wait.

use api_documents::{HeldGroup, HeldMessage, Holder, MessageCounts, QueueProgress, WaitReason};
use broker_core::Broker;
use queue::{Progress, Unacked};
use replication::{clock, requests::ProgressRequest};
use types::{ConsumerKey, QueueId, Timestamp};

use crate::{
    clients::consumer_id,
    properties::of_record,
    words::{counted, span},
};

/// A larger message is listed without its properties, since its body would be read with them. Unit: bytes.
const READ_BYTES_MAX: u32 = 1024 * 1024;

/// Returns `None` if this node has no replica of the queue. The node of each holder is given by its id.
pub(crate) async fn answer(broker: &Broker, request: ProgressRequest) -> Option<QueueProgress> {
    let queue = QueueId(request.queue);
    let group = broker.read_metadata().queue_by_id(queue)?.group;
    let groups = broker.groups();
    let progress = groups.queue_progress(group, queue)?;
    let mut first = progress.unacked.iter().map(|unacked| unacked.message).chain(groups.head_message(group, queue));
    let is_repairing = first.any(|message| groups.is_unreadable(group, message));
    let counts = Some(MessageCounts {
        messages_ready: Some(progress.stats.ready),
        messages_unacknowledged: Some(progress.stats.unacked),
        ..MessageCounts::default()
    });
    let mut document = QueueProgress { counts, reasons: reasons(&progress, is_repairing), ..QueueProgress::default() };
    for unacked in &progress.unacked {
        document.unacknowledged.push(held(broker, request, unacked).await);
    }
    for group in progress.owned_groups.iter().filter(|_| progress.idle_consumers > 0) {
        let message = held(broker, request, &group.first).await;
        document.held_groups.push(HeldGroup { message, waiting: group.waiting, has_more: group.has_more });
    }
    Some(document)
}

async fn held(broker: &Broker, request: ProgressRequest, unacked: &Unacked) -> HeldMessage {
    let key = unacked.consumer;
    let mut held = HeldMessage {
        holder: Holder {
            consumer_id: (key.number != ConsumerKey::GET).then(|| consumer_id(key)),
            node: key.session.node.0.to_string(),
            ..Holder::default()
        },
        bytes: unacked.size,
        redelivered: unacked.redelivered,
        age: unacked.arrived_at.map(seconds_since),
        held_for: unacked.delivered_at.map(seconds_since),
        ..HeldMessage::default()
    };
    if request.with_properties
        && unacked.size <= READ_BYTES_MAX
        && let Some((message, group)) = broker.read_held(QueueId(request.queue), unacked.message).await
    {
        held.routing_key = Some(message.routing_key.to_string());
        held.message_id = of_record(&message.properties)["message_id"].as_str().map(str::to_owned);
        held.message_group = group.map(|name| String::from_utf8_lossy(&name).into_owned());
    }
    held
}

fn seconds_since(time: Timestamp) -> u64 {
    clock::now().0.saturating_sub(time.0) / 1000
}

/// Makes a reason.
pub(crate) fn reason(kind: &str, cause: impl Into<String>, next_step: &str) -> WaitReason {
    WaitReason { kind: kind.to_owned(), cause: cause.into(), next_step: next_step.to_owned() }
}

fn reasons(progress: &Progress, is_repairing: bool) -> Vec<WaitReason> {
    let mut reasons = Vec::new();
    if progress.is_paused {
        let cause = "Deliveries are paused. Publishing and expiry continue.";
        reasons.push(reason("paused", cause, "Resume the queue: quorate ctl queues resume."));
    }
    if is_repairing || progress.withheld > 0 {
        let cause = if is_repairing {
            "A message cannot be read from the leader's disk, and waits for a copy from another replica."
        } else {
            "Messages are withheld because no replica has supplied their bodies. They count as delayed."
        };
        reasons.push(reason("repair", cause, "Start any missing node, and check quorate ctl disks status."));
    }
    // Every transaction of several Raft groups is prepared for a moment.
    if let Some(age) = progress.prepared_at.map(seconds_since).filter(|age| *age > 0) {
        let transactions = counted(progress.transactions, "prepared transaction");
        reasons.push(reason(
            "prepared_transaction",
            format!("Publishes or acknowledgements wait for the outcome of {transactions}, for {} so far.", span(age)),
            "If this lasts, check quorate ctl cluster status for a Raft group without a majority.",
        ));
    }
    if progress.stats.ready > 0 {
        reasons.extend(reasons_of_consumers(progress));
    }
    if progress.stats.unacked > 0 {
        reasons.push(reason(
            "unacknowledged",
            format!("The queue waits for the acknowledgement of {}.", counted(progress.stats.unacked, "message")),
            "If the oldest unacknowledged messages stay the same, check their holder. Closing its connection requeues them.",
        ));
    }
    if let Some(due) = progress.next_due {
        let messages = counted(progress.stats.delayed - progress.withheld, "message");
        let left = span(due.0.saturating_sub(clock::now().0) / 1000);
        reasons.push(reason(
            "delayed",
            format!("A delay or a retry holds back {messages}. The first is due in {left}."),
            "Wait, or find them with quorate ctl messages search.",
        ));
    }
    let queue::DeadLetterStats { waiting, parked, .. } = progress.stats.dead_letters;
    if parked > 0 {
        reasons.push(reason(
            "parked",
            format!("The queue keeps {} out of delivery, and does not expire meanwhile.", counted(parked, "parked message")),
            "See why with quorate ctl messages search --parked. Then mend the dead letter route, or return, move or delete them.",
        ));
    }
    if waiting > parked {
        let letters = counted(waiting - parked, "dead letter");
        reasons.push(reason(
            "dead_letters",
            format!("The queue still has to forward {letters}."),
            "If this lasts, check that the dead letter exchange routes to a queue that has room.",
        ));
    }
    reasons
}

/// Returns why the consumers do not get the ready messages.
fn reasons_of_consumers(progress: &Progress) -> Vec<WaitReason> {
    if progress.stats.consumers == 0 {
        return vec![reason(
            "no_consumer",
            "The queue has no consumer.",
            "Start a consumer, or check why it has left.",
        )];
    }
    let mut reasons = Vec::new();
    if progress.full_consumers > 0 {
        reasons.push(reason(
            "prefetch_full",
            format!(
                "The prefetch of {} is full of unacknowledged messages.",
                counted(progress.full_consumers, "consumer")
            ),
            "If messages are being acknowledged, add consumers or raise the prefetch.",
        ));
    }
    if progress.consumers_without_credit > 0 {
        reasons.push(reason(
            "no_credit",
            format!("The credit of {} is used up.", counted(progress.consumers_without_credit, "consumer")),
            "Check that the client reads and acknowledges, and its link credit or its channel's shared prefetch.",
        ));
    }
    if progress.idle_consumers > 0 && !progress.is_halted {
        reasons.extend(reasons_of_idle_consumers(progress));
    }
    reasons
}

/// Returns why consumers with room get nothing. Each reason is about other messages, so none hides another.
fn reasons_of_idle_consumers(progress: &Progress) -> Vec<WaitReason> {
    let idle = counted(progress.idle_consumers, "idle consumer");
    let mut reasons = Vec::new();
    if progress.behind_owners > 0 {
        reasons.push(reason(
            "message_group_held",
            format!("Ready messages belong to a message group that one consumer holds, so {idle} cannot take them."),
            "Check the holder. The message group passes on when it acknowledges, or when its connection is closed.",
        ));
    }
    if progress.behind_delayed > 0 {
        reasons.push(reason(
            "message_group_delayed",
            format!("Ready messages wait for the retry of an earlier one of their message group, so {idle} cannot take them."),
            "Wait, or find the delayed message with quorate ctl messages search, and move or delete it.",
        ));
    }
    if progress.unlabelled > 0 {
        let messages = counted(progress.unlabelled, "message");
        reasons.push(reason(
            "indexing",
            format!("Message groups and selectors are being evaluated for {messages}."),
            "Wait.",
        ));
        // Deliveries may wait for the evaluation, whatever the selectors are.
        return reasons;
    }
    if progress.stats.ready <= progress.behind_owners + progress.behind_delayed {
        return reasons;
    }
    if progress.idle_selectors == progress.idle_consumers {
        reasons.push(reason(
            "no_selector_matches",
            format!("No message that is next in line matches a selector of the {idle}."),
            "Compare the selectors with the messages, or start a consumer without a selector.",
        ));
    }
    if progress.has_declined {
        let cause = format!("Ready messages were declined as undeliverable, so {idle} may not get them again.");
        reasons.push(reason("declined", cause, "Start another consumer, or move the messages."));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the reasons for a queue with one idle consumer.
    fn kinds(change: impl FnOnce(&mut Progress)) -> Vec<String> {
        let mut progress = Progress::default();
        (progress.stats.consumers, progress.idle_consumers) = (1, 1);
        change(&mut progress);
        reasons(&progress, false).into_iter().map(|reason| reason.kind).collect()
    }

    #[test]
    fn unacknowledged_messages_are_a_reason_without_ready_ones() {
        assert_eq!(kinds(|_| ()), [""; 0]);
        assert_eq!(kinds(|progress| progress.stats.unacked = 3), ["unacknowledged"]);
    }

    #[test]
    fn selectors_are_blamed_for_the_messages_that_no_message_group_holds_back() {
        let with_ready = |ready| {
            kinds(|progress| {
                (progress.stats.ready, progress.idle_selectors) = (ready, 1);
                (progress.behind_owners, progress.behind_delayed) = (1, 2);
            })
        };
        assert_eq!(with_ready(3), ["message_group_held", "message_group_delayed"]);
        assert_eq!(with_ready(4), ["message_group_held", "message_group_delayed", "no_selector_matches"]);
    }
}

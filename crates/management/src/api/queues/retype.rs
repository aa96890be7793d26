//! Keeps a change of a queue's type from dropping its messages through the settings of the new type.

use metadata::{DeadLetterStrategy, Machine, Overflow, QueueSettings, QueueType};
use types::ShortStr;

use crate::outcome::Failure;

/// Refuses with 400 if the queue would get settings that can drop the messages which it has.
pub(super) fn check_policies(
    machine: &Machine,
    vhost: &ShortStr,
    name: &ShortStr,
    queue_type: QueueType,
) -> Result<(), Failure> {
    let Some(queue) = machine.queue(vhost.as_bytes(), name.as_bytes()) else { return Ok(()) };
    match risk(&machine.effective_queue(queue), &machine.effective_retyped_queue(queue, queue_type)) {
        Some(risk) => Err(Failure::bad_request(format!(
            "the policies for the new type would {risk} of queue '{name}', which can drop its messages: give the queue \
             the same value with both types first"
        ))),
        None => Ok(()),
    }
}

/// Returns the change of settings that can remove messages which are already in a queue.
fn risk(old: &QueueSettings, new: &QueueSettings) -> Option<&'static str> {
    let is_lowered = |old: Option<u64>, new: Option<u64>| new.is_some_and(|new| old.is_none_or(|old| new < old));
    let has_limit = new.max_length.is_some() || new.max_length_bytes.is_some();
    let keeps_letters = |settings: &QueueSettings| settings.dead_letter_strategy != DeadLetterStrategy::AtMostOnce;
    if is_lowered(old.max_length, new.max_length) {
        Some("lower max-length")
    } else if is_lowered(old.max_length_bytes, new.max_length_bytes) {
        Some("lower max-length-bytes")
    } else if is_lowered(old.expires_ms, new.expires_ms) {
        Some("lower expires")
    } else if has_limit && old.overflow != Overflow::DropHead && new.overflow == Overflow::DropHead {
        Some("change overflow")
    } else if old.dead_letter_exchange.is_some() && new.dead_letter_exchange.is_none() {
        Some("remove dead-letter-exchange")
    } else if keeps_letters(old) && !keeps_letters(new) {
        Some("change dead-letter-strategy")
    } else {
        None
    }
}

//! Keeps a change of a queue's type from dropping its messages through the policies of the new type.

use std::cmp::Reverse;

use metadata::{ApplyTo, Machine, Policy, QueueType};
use types::{FieldValue, ShortStr};

use crate::outcome::Failure;

/// The policy keys that can remove messages which are already in a queue.
const LIMITS: [&str; 3] = ["max-length", "max-length-bytes", "expires"];

/// Refuses with 400 if a policy for the new type has a lower limit than the queue has now.
pub(super) fn check_policies(
    machine: &Machine,
    vhost: &ShortStr,
    name: &ShortStr,
    queue_type: QueueType,
) -> Result<(), Failure> {
    let Some(queue) = machine.queue(vhost.as_bytes(), name.as_bytes()) else { return Ok(()) };
    if queue.declared_type == queue_type {
        return Ok(());
    }
    let settings = machine.effective_queue(queue);
    let present = [settings.max_length, settings.max_length_bytes, settings.expires_ms];
    for is_operator in [false, true] {
        let matching =
            machine.policies(vhost.as_bytes(), is_operator).filter(|policy| covers(policy, name, queue_type));
        let Some(policy) = matching.min_by_key(|policy| (Reverse(policy.priority), &policy.name)) else { continue };
        for (key, present) in LIMITS.into_iter().zip(present) {
            let Some(limit) = policy.value(key).and_then(FieldValue::as_i64) else { continue };
            if present.is_none_or(|present| limit.unsigned_abs() < present) {
                return Err(Failure::bad_request(format!(
                    "policy '{}' would lower {key} of queue '{name}', which can drop its messages: give the queue that \
                     limit first, or exclude it from the policy",
                    policy.name
                )));
            }
        }
    }
    Ok(())
}

fn covers(policy: &Policy, name: &ShortStr, queue_type: QueueType) -> bool {
    let of_type = if queue_type == QueueType::Quorum { ApplyTo::QuorumQueues } else { ApplyTo::ClassicQueues };
    [ApplyTo::All, ApplyTo::Queues, of_type].contains(&policy.apply_to) && policy.pattern.matches(name.as_bytes())
}

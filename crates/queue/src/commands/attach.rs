//! `Attach` adds a consumer to a queue.

use types::{ConsumerKey, QueueId};

use crate::{ConsumerOptions, Machine, Outcome, Refusal, Reply};

use super::Scope;

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    (queue, number): (QueueId, u32),
    options: ConsumerOptions,
    selector: Option<&crate::Selector>,
    out: &mut Outcome,
) -> Reply {
    let key = scope.consumer(number);
    let attached = machine.with_queue(queue, out, |state, work| {
        let consumers = &state.consumers;
        if number == ConsumerKey::GET {
            // That number is in use by the session's `basic.get`.
            return Err(Refusal::ExclusiveUse);
        }
        if consumers.find(&key).is_some() {
            return Ok(());
        }
        if consumers.exclusive() || (options.exclusive && consumers.attached() > 0) {
            return Err(Refusal::ExclusiveUse);
        }
        if let Some(selector) = selector {
            return state.attach_selective(key, options, selector, work);
        }
        state.attach(key, options, None, work);
        Ok(())
    });
    match attached {
        Some(Ok(())) => match machine.queues.get(&queue).filter(|state| state.config.retention().is_some()) {
            Some(stream) => Reply::Depth { messages: stream.next_position, consumers: stream.consumers.attached() },
            None => Reply::Done,
        },
        Some(Err(refusal)) => Reply::Refused(refusal),
        None => Reply::Refused(Refusal::NoSuchQueue),
    }
}

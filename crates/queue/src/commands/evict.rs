//! `Evict` ends the exclusive consumer of another session, so that its client can take over from a dead connection.

use capabilities::Capability;
use types::QueueId;

use super::Scope;
use crate::{CancelReason, Machine, Outcome, Reply};

pub(super) fn apply(machine: &mut Machine, scope: &Scope, queue: QueueId, out: &mut Outcome) -> Reply {
    machine.adopt(Capability::SubscriptionTakeover, out);
    machine.with_queue(queue, out, |state, work| {
        let holder = state.consumers.iter().find(|consumer| consumer.attached && consumer.options.exclusive);
        let other = holder.map(|consumer| consumer.key).filter(|key| key.session != scope.session);
        if let Some(slot) = other.and_then(|key| state.consumers.find(&key)) {
            state.expel(slot, CancelReason::TakenOver, work);
        }
    });
    Reply::Done
}

//! `Evict` asks the exclusive consumer of another session to leave if its connection is dead. In data format 4 it ends that consumer.

use types::QueueId;

use super::Scope;
use crate::{CancelReason, Cancelled, Machine, Outcome, Reply, format::Rule};

pub(super) fn apply(machine: &mut Machine, scope: &Scope, queue: QueueId, out: &mut Outcome) -> Reply {
    machine.adopt(Rule::SubscriptionTakeover, out);
    machine.with_queue(queue, out, |state, work| {
        let holder = state.consumers.iter().find(|consumer| consumer.attached && consumer.options.exclusive);
        let other = holder.map(|consumer| consumer.key).filter(|key| key.session != scope.session);
        let Some(consumer) = other else { return };
        if work.format.has(Rule::ContestedTakeover) {
            work.cancelled.push(Cancelled { consumer, queue, reason: CancelReason::Contested });
        } else if let Some(slot) = state.consumers.find(&consumer) {
            state.expel(slot, CancelReason::TakenOver, work);
        }
    });
    Reply::Done
}

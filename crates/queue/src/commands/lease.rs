//! `Lease` sets how long a queue outlives a consumer, and may end the other consumers.

use types::{ConsumerKey, QueueId};

use crate::{CancelReason, Cancelled, Machine, Outcome, Refusal, Reply, format::Rule, leases::Holding};

pub(super) fn apply(
    machine: &mut Machine,
    (queue, consumer): (QueueId, ConsumerKey),
    ms: u64,
    evicts: bool,
    holder: Option<u64>,
    out: &mut Outcome,
) -> Reply {
    machine.adopt(Rule::ClientIds, out);
    let reply = machine.with_queue(queue, out, |state, work| {
        if !state.is_attached(&consumer) {
            return Reply::Refused(Refusal::NoSuchConsumer);
        }
        if evicts {
            let others = state.cancelled(queue).filter(|other| other.consumer.session != consumer.session);
            work.cancelled.extend(others.map(|other| Cancelled { reason: CancelReason::TakenOver, ..other }));
            work.is_node_loss |= work.format.has(Rule::Interruptions);
            for session in state.sessions().into_iter().filter(|session| *session != consumer.session) {
                state.close_session(session, work);
            }
            state.leases = None;
        }
        let leases = state.leases.get_or_insert_default();
        if let Some(holder) = holder
            && work.format.has(Rule::LeaseHolders)
        {
            leases.hold(holder, Holding::Attached(consumer));
        }
        leases.waiting.insert(consumer, ms);
        Reply::Done
    });
    reply.unwrap_or(Reply::Refused(Refusal::NoSuchQueue))
}

pub(super) fn revoke(machine: &mut Machine, queue: QueueId, holder: u64, out: &mut Outcome) -> Reply {
    machine.with_queue(queue, out, |state, work| state.revoke_lease(holder, work.now));
    Reply::Done
}

//! Encodes and decodes the steps of commits.

use queue::{Changes, Decision, Finish, Settlement, SettlementKind, TransactionHeader, TransactionId, TransactionStep};
use types::{ConsumerKey, GroupId, NodeId, QueueId, SessionId};

use super::{enqueue_from_wire, enqueue_to_wire, fan_out, held_from_wire, held_to_wire};
use crate::{
    DecodeError,
    generated::shard::{
        Nothing, Transaction,
        transaction::{self as wire, Step},
    },
};

pub(super) fn to_wire(step: &TransactionStep) -> Transaction {
    let (id, kind) = match step {
        TransactionStep::Commit(_) => (TransactionId::default(), Step::Commit(Nothing {})),
        TransactionStep::Prepare(TransactionHeader { id, groups, generation, timeout_ms }, _) => {
            let groups = groups.iter().map(|group| group.0).collect();
            (*id, Step::Prepare(wire::Prepare { groups, generation: *generation, timeout_ms: *timeout_ms }))
        }
        TransactionStep::Decide(Decision { id, queues }) => {
            let groups = queues.iter().map(|(group, queues)| wire::Group { group: group.0, queues: numbers(queues) });
            (*id, Step::Decide(wire::Decide { groups: groups.collect() }))
        }
        TransactionStep::Finish(Finish { id, is_commit, queues, budget, keeps_locks }) => {
            let budget = u32::try_from(*budget).unwrap_or(u32::MAX);
            (
                *id,
                Step::Finish(wire::Finish {
                    is_commit: *is_commit,
                    queues: numbers(queues),
                    budget,
                    keeps_locks: *keeps_locks,
                }),
            )
        }
        TransactionStep::Resolve(id) => (*id, Step::Resolve(Nothing {})),
        TransactionStep::Forget(id) => (*id, Step::Forget(Nothing {})),
    };
    let mut message = Transaction { node: id.node.0, serial: id.serial, step: Some(kind), ..Transaction::default() };
    if let Some(Changes { enqueue, settlements, required }) = step.changes() {
        message.required_queues = numbers(required);
        message.settlements = settlements.iter().map(settlement_to_wire).collect();
        message.fan_out = fan_out::with_target_sets(enqueue);
        if message.fan_out.is_none() {
            message.enqueue = Some(enqueue_to_wire(enqueue, &enqueue.runs));
        }
    }
    message
}

pub(super) fn from_wire(message: Transaction) -> Result<TransactionStep, DecodeError> {
    let id = TransactionId { node: NodeId(message.node), serial: message.serial };
    let enqueue = match message.fan_out {
        Some(fan_out) => fan_out::from_wire(fan_out)?,
        None => enqueue_from_wire(message.enqueue.unwrap_or_default())?,
    };
    let settlements = message.settlements.into_iter().map(settlement_from_wire).collect::<Result<_, _>>()?;
    let changes = Changes { enqueue, settlements, required: ids(message.required_queues) };
    Ok(match message.step.ok_or_else(|| DecodeError::new("step of a transaction"))? {
        Step::Commit(_) => TransactionStep::Commit(changes),
        Step::Prepare(wire::Prepare { groups, generation, timeout_ms }) => {
            let groups = groups.into_iter().map(GroupId).collect();
            TransactionStep::Prepare(TransactionHeader { id, groups, generation, timeout_ms }, changes)
        }
        Step::Decide(wire::Decide { groups }) => {
            let queues = groups.into_iter().map(|one| (GroupId(one.group), ids(one.queues))).collect();
            TransactionStep::Decide(Decision { id, queues })
        }
        Step::Finish(wire::Finish { is_commit, queues, budget, keeps_locks }) => {
            let budget = usize::try_from(budget).unwrap_or(usize::MAX);
            TransactionStep::Finish(Finish { id, is_commit, queues: ids(queues), budget, keeps_locks })
        }
        Step::Resolve(_) => TransactionStep::Resolve(id),
        Step::Forget(_) => TransactionStep::Forget(id),
    })
}

fn settlement_to_wire(Settlement { queue, consumer, kind, ranges }: &Settlement) -> wire::Settlement {
    wire::Settlement {
        held: Some(held_to_wire(*queue, consumer.number, ranges)),
        session_node: consumer.session.node.0,
        session_serial: consumer.session.serial,
        kind: kind.number(),
    }
}

fn settlement_from_wire(message: wire::Settlement) -> Result<Settlement, DecodeError> {
    let damaged = DecodeError::new("settlement of a transaction");
    let (queue, number, ranges) = held_from_wire(&message.held.ok_or(damaged)?)?;
    let session = SessionId { node: NodeId(message.session_node), serial: message.session_serial };
    let kind = SettlementKind::from_number(message.kind).ok_or(damaged)?;
    Ok(Settlement { queue, consumer: ConsumerKey { session, number }, kind, ranges })
}

fn numbers(queues: &[QueueId]) -> Vec<u64> {
    queues.iter().map(|queue| queue.0).collect()
}

fn ids(numbers: Vec<u64>) -> Vec<QueueId> {
    numbers.into_iter().map(QueueId).collect()
}

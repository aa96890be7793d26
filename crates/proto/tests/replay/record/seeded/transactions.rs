//! The random steps of atomic commits.

use capabilities::DataFormat;
use queue::{Changes, Decision, Finish, Settlement, SettlementKind, TransactionHeader, TransactionId, TransactionStep};
use types::GroupId;

use super::{Action, Proposal, Seeded, queues::messages};

pub(super) const ACTIONS: &[Action] = &[(DataFormat::V4, 8, begin), (DataFormat::V4, 10, continue_prepared)];

fn changes(s: &mut Seeded) -> Option<Changes> {
    let mut enqueue = messages(s)?;
    // MQTT has no transactions.
    enqueue.runs.iter_mut().for_each(|run| run.options.is_qos0 = false);
    let kind = SettlementKind::from_number(s.pick(&[0, 0, 0, 1, 2, 3, 4, 5]))?;
    let settlement = s.held().map(|(queue, consumer, range)| Settlement { queue, consumer, kind, ranges: vec![range] });
    let required = s.rarely(2, &[enqueue.runs[0].queue]).into_iter().collect();
    Some(Changes { enqueue, settlements: settlement.into_iter().collect(), required })
}

fn begin(s: &mut Seeded) -> Proposal {
    let (session, changes) = (s.session(), changes(s)?);
    let id = TransactionId { node: session.node, serial: s.serial().into() };
    let header = TransactionHeader { id, groups: vec![GroupId(1), GroupId(2)], generation: 0, timeout_ms: 9000 };
    let step = if s.one_in(3) { TransactionStep::Commit(changes) } else { TransactionStep::Prepare(header, changes) };
    Some((session, vec![step.into()]))
}

fn continue_prepared(s: &mut Seeded) -> Proposal {
    let decided = Vec::from_iter(s.group.machine.decisions().map(|decision| decision.id));
    let Some(prepared) = s.any(&s.group.machine.prepared()) else {
        let id = s.any(&decided)?;
        return s.by_anyone(TransactionStep::Forget(id).into());
    };
    let (id, queues) = (prepared.header.id, prepared.queues);
    let step = match s.number(8) {
        _ if decided.contains(&id) => {
            let (budget, keeps_locks) = (s.pick(&[1, 1 << 20]), s.since(DataFormat::V5, 3));
            TransactionStep::Finish(Finish { id, is_commit: true, queues, budget, keeps_locks })
        }
        0 => TransactionStep::Resolve(id),
        1 | 2 => TransactionStep::Finish(Finish { id, queues, budget: 1 << 20, ..Finish::default() }),
        3 => TransactionStep::Prepare(prepared.header, changes(s)?),
        _ => TransactionStep::Decide(Decision { id, queues: [(GroupId(1), queues)].into() }),
    };
    s.by_anyone(step.into())
}

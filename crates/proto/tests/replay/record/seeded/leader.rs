//! The random commands of a group's leader: dead letters, lost nodes and messages, recoveries, and moves.

use std::collections::BTreeSet;

use capabilities::DataFormat;
use queue::{Command, DeadLetterSource, EnqueueOptions, Move, Restart};
use types::{QueueId, SeqRange, Timestamp};

use super::{Action, Proposal, Seeded};
use crate::record::group::{LEADER, messages, session};

pub(super) const ACTIONS: &[Action] = &[
    (DataFormat::V1, 10, forward_letters),
    (DataFormat::V1, 1, forget),
    (DataFormat::V1, 1, lose_node),
    (DataFormat::V4, 4, lose_messages),
    (DataFormat::V4, 1, restart),
];

/// Letters that are neither settled nor put back come to a target again.
fn forward_letters(s: &mut Seeded) -> Proposal {
    let letters = s.any(&Vec::from_iter(s.group.machine.letters_in_flight()))?;
    let numbers: Vec<u64> = letters.messages.iter().map(|letter| letter.number).take(s.pick(&[2, 8])).collect();
    let ranges = vec![SeqRange { first: numbers[0], last: *numbers.last()? }];
    let mut enqueue = messages(s.target()?, vec![10; numbers.len()], EnqueueOptions::default());
    let in_flight = letters.in_flight.filter(|_| s.group.is_from(DataFormat::V3)).unwrap_or_default();
    enqueue.source = Some(DeadLetterSource { queue: letters.queue, numbers, in_flight });
    let mut commands = vec![Command::Enqueue(enqueue)];
    match s.number(6) {
        0 => {}
        1 => commands.push(Command::RetryDead { queue: letters.queue, ranges }),
        2 | 3 if s.group.is_from(DataFormat::V6) => {
            let cause = s.pick(&queue::ParkCause::ALL);
            commands.push(Command::ParkDead { queue: letters.queue, ranges, cause });
            commands.extend(s.one_in(2).then_some(Command::TryParked { queue: letters.queue }));
        }
        _ => commands.push(Command::SettleDead { queue: letters.queue, ranges }),
    }
    Some((LEADER, commands))
}

fn forget(s: &mut Seeded) -> Proposal {
    let queues: Vec<QueueId> = s.group.machine.ended().chain(s.group.machine.orphaned_marks()).collect();
    (!queues.is_empty()).then(|| (LEADER, vec![Command::Forget { queues }]))
}

fn lose_node(s: &mut Seeded) -> Proposal {
    let node = s.session().node;
    let (boot, _) = *s.group.producers.get(&node)?;
    let down = Command::NodeDown { node, boot, sessions_up_to: s.last_serial.into() };
    s.sessions.retain(|serial| session(*serial).node != node);
    while s.sessions.len() < 6 {
        let opened = s.serial().into();
        s.sessions.push(opened);
    }
    let loss = s.group.is_from(DataFormat::V4).then_some(Command::NodeLoss);
    Some((LEADER, loss.into_iter().chain([down]).collect()))
}

fn lose_messages(s: &mut Seeded) -> Proposal {
    let mut stored = Vec::from_iter(s.group.machine.withheld());
    let is_found = !stored.is_empty() && s.one_in(2);
    if !is_found {
        s.group.machine.for_each_reference_by_queue(|queue, run| stored.push((queue, run.index)));
    }
    let (queue, index) = s.any(&stored)?;
    let entries = vec![index];
    let command = if is_found {
        Command::ReleaseWithheld { queue, entries }
    } else if s.one_in(2) {
        Command::DropLost { queue, entries }
    } else {
        Command::WithholdEntries { queue, entries }
    };
    Some((LEADER, vec![command]))
}

fn restart(s: &mut Seeded) -> Proposal {
    if !s.one_in(5) {
        return None;
    }
    let (deleted, machine) = (s.queue(), &s.group.machine);
    let queues: BTreeSet<QueueId> = machine.queues().filter(|queue| Some(*queue) != deleted).collect();
    let restart = Restart {
        generation: s.group.index,
        now: Timestamp(s.group.now),
        epoch: machine.epoch(),
        attempt: machine.last_attempt(),
        next_queue: QueueId(s.last_queue + 1),
        moved: queues.iter().copied().filter(|queue| machine.has_moved(*queue)).collect(),
        queues,
    };
    Some((LEADER, vec![Command::Restart(Box::new(restart))]))
}

/// Moves a queue or stream away and back again, unless an attempt fails. Other entries come between the steps.
pub(super) fn move_queue(s: &mut Seeded, actions: &[Action]) -> Option<()> {
    let (attempt, queue) = (s.group.machine.last_attempt() + 1, s.target()?);
    let step = |s: &mut Seeded, step| {
        s.group.run(LEADER, [Command::Move(step)]);
        s.group.note_state();
        s.add_entry(actions);
    };
    step(s, Move::Freeze { attempt, queue });
    let export = s.group.machine.export_frozen(attempt).filter(|_| !s.one_in(5));
    step(s, Move::End { attempt, keep: export.is_none() });
    let attempt = attempt + 1;
    s.group.receive(attempt, export?);
    s.group.note_state();
    step(s, Move::Prepare { attempt });
    let keep = !s.one_in(5);
    step(s, Move::End { attempt, keep });
    Some(())
}

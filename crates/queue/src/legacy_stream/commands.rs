//! Applies commands in the form of data format 2 to a group that has adopted format 3. They were in flight at the switch,
//! or come from a node that has not heard of it, or from a consumer that joined its group before.

use stream::{Messages, legacy::Consumer};
use types::QueueId;

use super::{Mark, group_of};
use crate::{Command, DeadLetterSource, Enqueue, Machine, Outcome, Reply, commands::Scope, streams};

/// Applies a command if it is in the old form. `None` when the command is still to be applied in the usual way.
pub(crate) fn apply(machine: &mut Machine, scope: &Scope, command: &Command, out: &mut Outcome) -> Option<Reply> {
    match command {
        Command::CreateQueue { queue, config } => {
            let create = stream::Command::Create { stream: *queue, first_offset: 0, retention: config.retention()? };
            Some(streams::apply(machine, scope, &create, out))
        }
        Command::ConfigureQueue { queue, config } if machine.is_stream(*queue) => {
            let configure = stream::Command::Configure { stream: *queue, retention: config.retention()? };
            Some(streams::apply(machine, scope, &configure, out))
        }
        Command::Enqueue(enqueue) => {
            let source = enqueue.source.as_ref()?;
            let mark = Mark::of_row(source.queue)?;
            Some(enqueue_with_mark(machine, scope, (enqueue, source), mark, out))
        }
        Command::Forget { queues } => {
            for mark in queues.iter().filter_map(|row| Mark::of_row(*row).filter(|mark| mark.value() == *row)) {
                machine.with_streams(scope, out, |streams, cx| streams.clear_by_hash(mark.name_hash(), cx));
            }
            // The other ids are those of queues.
            None
        }
        Command::Attach { queue, number, options } if machine.is_stream(*queue) => {
            let consumer = Consumer {
                key: scope.consumer(*number),
                exclusive: options.exclusive,
                group: Some(group_of(options.priority)?),
                claims: options.initial_credit,
            };
            let reply = machine.with_streams(scope, out, |streams, cx| streams.subscribe_by_hash(*queue, consumer, cx));
            Some(streams::attached(machine, scope, *queue, reply))
        }
        Command::Credit { queue, number, up_to } if machine.is_stream(*queue) => {
            let consumer = scope.consumer(*number);
            machine.with_streams(scope, out, |streams, cx| streams.claim(*queue, consumer, *up_to, cx));
            Some(Reply::Done)
        }
        _ => None,
    }
}

/// With messages, the command is a named publisher's. Without, it writes one of the mark's two rows.
fn enqueue_with_mark(
    machine: &mut Machine,
    scope: &Scope,
    (enqueue, source): (&Enqueue, &DeadLetterSource),
    mark: Mark,
    out: &mut Outcome,
) -> Reply {
    let hash = mark.name_hash();
    machine.with_streams(scope, out, |machine, cx| {
        match (enqueue.runs.first(), source.numbers.last().copied()) {
            (Some(run), _) => {
                let (first_slot, sizes, ids) = (enqueue.first_slot, enqueue.sizes.clone(), source.numbers.clone());
                let messages = Messages { first_slot, sizes, ids, batch_max: run.count };
                return streams::reply_of(machine.append_by_hash(run.queue, hash, &messages, cx));
            }
            (None, Some(id)) if source.queue == mark.owner() => machine.reserve_hash(QueueId(id), hash, cx),
            (None, Some(value)) => machine.store_by_hash(hash, value, cx),
            (None, None) => {}
        }
        Reply::Done
    })
}

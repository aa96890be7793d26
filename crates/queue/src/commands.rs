//! What each command does: one file for each, and the dispatch to them.

mod attach;
mod close_session;
mod configure_queue;
mod create_queue;
mod credit;
mod delete_queue;
mod detach;
mod discard;
pub(crate) mod enqueue;
mod enqueue_dead;
mod enqueue_once;
mod evict;
mod find;
mod forget;
mod get;
mod inspect;
mod keyed;
mod lease;
mod locate;
mod lost;
mod node_down;
mod parking;
mod peek;
mod peek_held;
mod purge;
mod replace;
mod reserve;
pub(crate) mod restart;
mod retry_dead;
mod return_;
mod settle;
mod settle_dead;
mod stop_deliveries;
mod tick;
mod touch;

use types::{ConsumerKey, QueueId, SeqRange, SessionId};

use crate::{Command, Enqueue, Machine, Outcome, Reply, format::Rule, moves, queue::Verdict, streams, transactions};

/// The chunk that a command is in.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Scope {
    /// Index of the log entry that has the chunk.
    pub(crate) index: u64,
    /// The session on whose behalf the chunk is.
    pub(crate) session: SessionId,
    /// Number of slots in the entry's blob that belong to earlier chunks.
    pub(crate) slots_before: u64,
    /// Number of slots in the entry's blob that belong to this chunk.
    pub(crate) slots: u32,
}

impl Scope {
    pub(crate) fn consumer(&self, number: u32) -> ConsumerKey {
        ConsumerKey { session: self.session, number }
    }
}

/// Applies one command. A command that is refused changes nothing.
#[expect(clippy::too_many_lines, reason = "one arm for each command")]
pub(crate) fn apply(machine: &mut Machine, scope: &Scope, command: &Command, out: &mut Outcome) -> Reply {
    if machine.has(Rule::StreamMachine)
        && let Some(reply) = streams::apply_shared(machine, scope, command, out)
    {
        return reply;
    }
    match command {
        Command::CreateQueue { queue, config } => create_queue::apply(machine, *queue, config, out),
        Command::DeleteQueue { queue, if_unused, if_empty } => {
            delete_queue::apply(machine, scope, *queue, *if_unused, *if_empty, out)
        }
        Command::Enqueue(enqueue @ Enqueue { source: Some(source), .. }) => {
            enqueue_dead::apply(machine, scope, enqueue, source, out)
        }
        Command::Enqueue(enqueue) => enqueue::apply(machine, scope, enqueue, out),
        Command::Attach { queue, number, options } => {
            attach::apply(machine, scope, (*queue, *number), *options, None, out)
        }
        Command::AttachSelective { queue, number, options, selector } => {
            attach::apply(machine, scope, (*queue, *number), *options, Some(selector), out)
        }
        Command::Label { queue, labels } => {
            machine.with_queue(*queue, out, |state, _| state.label(labels));
            Reply::Done
        }
        Command::Find { queue, from } => find::page(machine, *queue, *from, out),
        Command::Take { queue, place } => find::take(machine, scope, *queue, *place, out),
        Command::Detach { queue, number } => detach::apply(machine, scope, *queue, *number, out),
        Command::Reserve { queue, number, up_to } => reserve::grant(machine, scope, *queue, *number, *up_to, out),
        &Command::Recall { queue, number, keep_up_to } => {
            reserve::recall(machine, scope, queue, number, keep_up_to, out)
        }
        Command::Credit { queue, number, up_to } => credit::apply(machine, scope, *queue, *number, *up_to, out),
        Command::Settle { queue, number, ranges } => settle::apply(machine, scope, *queue, *number, ranges, out),
        Command::Return { queue, number, ranges, failed } => {
            return_::apply(machine, scope, (*queue, *number), ranges, *failed, out)
        }
        Command::Discard { queue, number, ranges } => discard::apply(machine, scope, *queue, *number, ranges, out),
        Command::Get { queue, no_ack } => get::apply(machine, scope, *queue, *no_ack, out),
        Command::Purge { queue } => purge::apply(machine, *queue, out),
        Command::Inspect { queue } => inspect::apply(machine, *queue, out),
        Command::Peek { queue, from, bytes_max } => peek::apply(machine, *queue, *from, *bytes_max, out),
        Command::CloseSession => close_session::apply(machine, scope, out),
        Command::NodeDown { node, boot, sessions_up_to } => {
            node_down::apply(machine, *node, *boot, *sessions_up_to, out)
        }
        Command::Tick => tick::apply(machine, out),
        Command::ConfigureQueue { queue, config } => configure_queue::apply(machine, *queue, config, out),
        Command::Touch { queue } => touch::apply(machine, *queue, out),
        Command::Forget { queues } => forget::apply(machine, queues),
        Command::SettleDead { queue, ranges } => settle_dead::apply(machine, *queue, ranges, out),
        Command::RetryDead { queue, ranges } => retry_dead::apply(machine, *queue, ranges, out),
        Command::ParkDead { queue, ranges, cause } => parking::park(machine, *queue, ranges, *cause, out),
        Command::TryParked { queue } => parking::try_again(machine, *queue, out),
        Command::AdoptStreamFormat | Command::AdoptFormat4 => machine.switch(command, out),
        Command::Stream(command) => streams::apply(machine, scope, command, out),
        Command::StopDeliveries { queue, number, keep_up_to } => {
            stop_deliveries::apply(machine, scope, *queue, *number, *keep_up_to, out)
        }
        Command::PeekHeld { queue, number, seq } => peek_held::apply(machine, scope, *queue, *number, *seq, out),
        Command::Locate { queue, number, range } => locate::apply(machine, scope, *queue, *number, *range, out),
        Command::EnqueueOnce(enqueue, provenance) => enqueue_once::apply(machine, scope, enqueue, provenance, out),
        Command::Keyed { queue, number, command } => keyed::apply(machine, scope, (*queue, *number), command, out),
        &Command::Lease { queue, number, ms, evicts, holder } => {
            lease::apply(machine, (queue, scope.consumer(number)), ms, evicts, holder, out)
        }
        Command::Move(step) => moves::apply(machine, scope, step, out).unwrap_or_else(Reply::Refused),
        Command::Replace { queue, number, seq, slot, added_bytes, retry_at } => {
            let record = replace::Record { slot: *slot, added_bytes: *added_bytes, retry_at: *retry_at };
            replace::apply(machine, scope, (*queue, *number), *seq, record, out)
        }
        Command::Withhold { queue, number, ranges } => {
            give_up(machine, &scope.consumer(*number), *queue, ranges, Verdict::Withhold, out)
        }
        Command::WithholdEntries { queue, entries } => lost::withhold(machine, *queue, entries, out),
        Command::ReleaseWithheld { queue, entries } => lost::release(machine, *queue, entries, out),
        Command::DropLost { queue, entries } => lost::drop(machine, scope, *queue, entries, out),
        Command::Restart(restart) => restart::apply(machine, restart, out),
        Command::Transaction(step) => transactions::apply(machine, scope, step, out),
        Command::Decline { queue, number, ranges, failed } => {
            give_up(machine, &scope.consumer(*number), *queue, ranges, Verdict::Decline { failed: *failed }, out)
        }
        Command::Evict { queue } => evict::apply(machine, scope, *queue, out),
        &Command::RevokeLease { queue, holder } => lease::revoke(machine, queue, holder, out),
        Command::NodeLoss => node_down::note_loss(machine),
        Command::AdoptFormat(format) => machine.switch_to(*format, out),
        Command::ForgetKeys { queue } => {
            machine.adopt(Rule::ForgetKeys, out);
            machine.with_queue(*queue, out, |state, work| state.forget_keys(work));
            Reply::Done
        }
        Command::Resume => machine.resume(),
        Command::DoubtClock { latest } => machine.doubt_clock(*latest),
    }
}

/// Takes messages from a consumer that has settled, returned or discarded them. The consumer's record is removed if
/// nothing depends on it any more.
fn give_up(
    machine: &mut Machine,
    consumer: &ConsumerKey,
    queue: QueueId,
    ranges: &[SeqRange],
    verdict: Verdict,
    out: &mut Outcome,
) -> Reply {
    machine.with_queue(queue, out, |state, work| state.give_up(consumer, ranges, verdict, work));
    Reply::Done
}

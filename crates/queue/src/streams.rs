//! Hosts the stream machine beside the queues. The two share ids, tombstones, sessions, the time, and the reference counts
//! of log entries.

mod read;

use capabilities::Capability;
use stream::{Batch, Context, References};
use types::{QueueId, SessionId};

pub(crate) use self::read::{consumers, peek, stats};
use crate::{
    CancelReason, Cancelled, Command, Machine, Outcome, Refusal, Reply, commands::Scope, format::Rule,
    frozen::STEP_MESSAGES, legacy_stream, live::Releaser, remains::Remains,
};

impl References for Releaser<'_> {
    fn acquire(&mut self, count: u32) -> bool {
        self.add(count).is_ok()
    }

    fn release(&mut self, index: u64, count: u32) {
        Releaser::release(self, index, count);
    }
}

/// Leaves very many references to ticks.
struct InSteps<'a> {
    releaser: Releaser<'a>,
    /// `None` before data format 5.
    remains: Option<&'a mut Remains>,
}

impl References for InSteps<'_> {
    fn acquire(&mut self, count: u32) -> bool {
        self.releaser.acquire(count)
    }

    fn release(&mut self, index: u64, count: u32) {
        self.releaser.release(index, count);
    }

    fn release_runs(&mut self, dropped: stream::Index) {
        match &mut self.remains {
            Some(remains) if dropped.messages() > STEP_MESSAGES.get() => remains.add_runs(dropped),
            Some(_) | None => self.releaser.release_runs(dropped),
        }
    }
}

impl Machine {
    /// Returns whether the stream machine has this id. A stream of data format 2 is a queue.
    pub(crate) fn is_stream(&self, id: QueueId) -> bool {
        self.streams.get(id).is_some()
    }

    /// Calls `work` with the stream machine, and releases the references that it gives up.
    pub(crate) fn with_streams<R>(
        &mut self,
        scope: &Scope,
        out: &mut Outcome,
        work: impl FnOnce(&mut stream::Machine, &mut Context<'_>) -> R,
    ) -> R {
        let Scope { index, session, slots_before, slots } = *scope;
        let latest = self.latest_time();
        let remains = self.has(Rule::BoundedCommands).then_some(&mut self.remains);
        let mut references = InSteps { releaser: Releaser::new(&mut self.live, &mut out.dead), remains };
        let mut cx =
            Context { now: self.time, latest, index, session, slots_before, slots, references: &mut references };
        let result = work(&mut self.streams, &mut cx);
        references.releaser.finish();
        result
    }

    /// Appends messages to a stream. Returns whether it exists.
    pub(crate) fn append_to_stream(&mut self, scope: &Scope, id: QueueId, batch: Batch, out: &mut Outcome) -> bool {
        self.with_streams(scope, out, |streams, cx| streams.append(id, batch, cx))
    }

    /// Removes a session's consumers from a queue or a stream. The caller has removed the session from the index.
    pub(crate) fn close_session_in(&mut self, id: QueueId, session: SessionId, out: &mut Outcome) {
        if self.with_queue(id, out, |queue, work| queue.close_session(session, work)).is_none() {
            self.with_streams(&Scope::default(), out, |streams, cx| streams.close_session(id, session, cx));
        }
    }
}

/// Applies a command of the stream machine. Only a node that knows of the cluster's switch proposes one, so the first
/// switches the group.
pub(crate) fn apply(machine: &mut Machine, scope: &Scope, command: &stream::Command, out: &mut Outcome) -> Reply {
    machine.adopt(Rule::StreamMachine, out);
    let id = command.stream();
    if let stream::Command::Create { first_offset, .. } = command {
        if *first_offset > 0 {
            machine.adopt(Capability::OffsetFloor, out);
        }
        if machine.ended.contains(&id) {
            return Reply::Refused(Refusal::NoSuchQueue);
        }
        if machine.queues.contains_key(&id) {
            return Reply::Done;
        }
    }
    let reply = machine.with_streams(scope, out, |streams, cx| streams.apply(command, cx));
    if matches!(reply, stream::Reply::Subscribed { .. }) {
        machine.sessions.insert(scope.session, id);
    }
    reply_of(reply)
}

/// Applies a command that queues and streams share, if it is for a stream. `None` when it is still to be applied as a
/// queue's. `Enqueue` and the ends of sessions can concern both kinds at once, and find their streams themselves.
pub(crate) fn apply_shared(
    machine: &mut Machine,
    scope: &Scope,
    command: &Command,
    out: &mut Outcome,
) -> Option<Reply> {
    if let Some(reply) = legacy_stream::commands::apply(machine, scope, command, out) {
        return Some(reply);
    }
    let (Command::CreateQueue { queue, .. }
    | Command::ConfigureQueue { queue, .. }
    | Command::DeleteQueue { queue, .. }
    | Command::Attach { queue, .. }
    | Command::Detach { queue, .. }
    | Command::Get { queue, .. }
    | Command::Purge { queue }
    | Command::Inspect { queue }
    | Command::StopDeliveries { queue, .. }
    | Command::Peek { queue, .. }) = command
    else {
        return None;
    };
    let id = Some(*queue).filter(|id| machine.is_stream(*id))?;
    let before = machine.with_streams(scope, out, |streams, cx| streams.refresh(id, cx).map(stats))?;
    Some(match *command {
        Command::DeleteQueue { if_unused: true, .. } if before.consumers > 0 => Reply::Refused(Refusal::InUse),
        Command::DeleteQueue { if_empty: true, .. } if before.ready > 0 => Reply::Refused(Refusal::NotEmpty),
        Command::DeleteQueue { .. } => {
            delete(machine, id, out);
            Reply::Deleted { messages: before.ready }
        }
        Command::Attach { number, options, .. } => {
            let subscribe =
                stream::Command::Subscribe { stream: id, number, exclusive: options.exclusive, group: None };
            let reply = machine.with_streams(scope, out, |streams, cx| streams.apply(&subscribe, cx));
            attached(machine, scope, id, reply)
        }
        Command::Detach { number, .. } => {
            machine.with_streams(scope, out, |streams, cx| streams.unsubscribe(id, scope.consumer(number), cx));
            let stream = machine.streams.get(id)?;
            if !stream.has_session(scope.session) {
                machine.sessions.remove(scope.session, id);
            }
            Reply::Detached { consumers: stats(stream).consumers, queue_ended: false }
        }
        Command::Get { .. } => Reply::Empty,
        Command::Purge { .. } => Reply::Purged { messages: 0 },
        Command::Inspect { .. } => Reply::Depth { messages: before.ready, consumers: before.consumers },
        Command::StopDeliveries { .. } => Reply::Stopped {
            last_seq: machine.streams.get(id)?.next_offset(),
            ready: 0,
            is_labelling: false,
            is_catching_up: false,
        },
        Command::Peek { from, bytes_max, .. } => Reply::Peeked(peek(machine.streams.get(id)?.index(), from, bytes_max)),
        // The settings of a stream that metadata has just deleted are those of a plain queue.
        _ => Reply::Done,
    })
}

/// Notes the session of a consumer that [`Command::Attach`] has subscribed, and returns that command's reply.
pub(crate) fn attached(machine: &mut Machine, scope: &Scope, id: QueueId, reply: stream::Reply) -> Reply {
    let stream::Reply::Subscribed { next_offset } = reply else { return reply_of(reply) };
    machine.sessions.insert(scope.session, id);
    let consumers = machine.streams.get(id).map_or(0, |stream| stats(stream).consumers);
    Reply::Depth { messages: next_offset, consumers }
}

pub(crate) fn reply_of(reply: stream::Reply) -> Reply {
    match reply {
        stream::Reply::Done => Reply::Done,
        stream::Reply::Subscribed { next_offset } => Reply::Subscribed { next_offset },
        stream::Reply::Refused(refusal) => Reply::Refused(match refusal {
            stream::Refusal::NoSuchStream => Refusal::NoSuchQueue,
            stream::Refusal::ExclusiveUse => Refusal::ExclusiveUse,
            stream::Refusal::TooManyNames => Refusal::TooManyNames,
            stream::Refusal::NoSuchEntry => Refusal::NoSuchEntry,
            stream::Refusal::Malformed => Refusal::Malformed,
        }),
    }
}

fn delete(machine: &mut Machine, id: QueueId, out: &mut Outcome) {
    let deleted = machine.with_streams(&Scope::default(), out, |streams, cx| streams.delete(id, cx.references));
    for consumer in deleted.iter().flat_map(|stream| stream.consumers()) {
        out.cancelled.push(Cancelled { consumer, queue: id, reason: CancelReason::QueueGone });
        machine.sessions.remove(consumer.session, id);
    }
    machine.ended.insert(id);
    machine.moves.forget(id);
    machine.drop_parts(id, out);
}

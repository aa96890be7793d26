//! How operations go on when what they wait for has come: a group's answer, or a change of metadata.

use metadata::{QueueType, Refusal as MetadataRefusal};
use queue::{Refusal, Reply};
use replication::Answer;
use types::{QueueId, ShortStr};

use super::{
    Protocol, Response,
    caller::Caller,
    consuming,
    declaring::{Deleting, Detaching, Getting, Step},
    order::Session,
    retry,
    shared::Context,
};
use crate::{
    failure::{self, Failure},
    reply_to,
    services::mailbox::Completion,
    statistics::Count,
};

impl Session {
    /// Goes on with a group's answer to what the operation waits for.
    pub(crate) fn answered(&mut self, cx: &mut Context<'_, impl Protocol>, operation: u64, answer: Answer) {
        if self.found_out(cx, operation, Some(&answer)) {
            return;
        }
        let Some((caller, step)) = self.declaring.operations.take(operation) else { return };
        let result = match (step, answer) {
            (Step::State(asked), answer) => self.state_answered(cx, caller, asked, answer),
            (step, Answer::Repairing { retry_after }) => {
                self.declaring.operations.set(caller, step);
                return self.await_repair(cx, operation, retry_after);
            }
            (step, answer) => self.continue_with(cx, caller, step, answer),
        };
        if let Err(failure) = result {
            self.operation_failed(cx, caller, &failure);
        }
    }

    /// Asks again: the group did what the operation waits for, but its answer is lost.
    pub(crate) fn answer_lost(&mut self, cx: &mut Context<'_, impl Protocol>, operation: u64) {
        if self.found_out(cx, operation, None) {
            return;
        }
        let Session { endpoint, consuming, declaring, .. } = self;
        let Some((caller, step)) = declaring.operations.take(operation) else { return };
        let step = match step {
            Step::Get(getting) => {
                if consuming.answer_get_again(cx, endpoint, getting.place, getting.no_ack) {
                    return;
                }
                let step = Step::Get(Getting { is_again: true, ..getting });
                consuming.abandon_get(cx.shared, endpoint, Some(&step));
                step
            }
            Step::State(asked) => {
                return self
                    .state_call_again(cx, caller, asked, false)
                    .unwrap_or_else(|failure| self.fail(cx, &failure, caller));
            }
            Step::Create(queue, place) => return declaring.create(cx, endpoint, caller, queue, place),
            Step::Delete(deleting) => Step::Delete(Deleting { is_again: true, ..deleting }),
            Step::Purge { place, name, no_wait, .. } => Step::Purge { place, name, no_wait, is_again: true },
            // Done a second time these change nothing.
            step => step,
        };
        declaring.begin(cx, endpoint, caller, step);
    }

    /// Gives an operation up whose group will not answer.
    pub(crate) fn unanswered(&mut self, cx: &mut Context<'_, impl Protocol>, operation: u64) {
        if self.found_out(cx, operation, None) {
            return;
        }
        if let Some((caller, step)) = self.declaring.operations.take(operation) {
            self.consuming.abandon_get(cx.shared, &mut self.endpoint, Some(&step));
            let failed = step.description(&cx.shared.client.vhost);
            let text = format!("{failed}: no majority of its replicas answered in time, try again later");
            self.operation_failed(cx, caller, &Failure::internal(text));
        }
    }

    /// Goes on after a change of metadata, or without one when no majority has answered.
    pub(crate) fn completed(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        operation: u64,
        completion: Completion,
        is_applied_everywhere: bool,
    ) {
        if let Some(missing) = self.publishing.missing_queues.remove(&operation) {
            let answered = self.publishing.resolve(cx, &mut self.endpoint, operation, missing, &completion);
            return self.commit_answered_by(cx, answered);
        }
        let Some((caller, step)) = self.declaring.operations.take(operation) else { return };
        if !is_applied_everywhere {
            self.declaring.operations.await_others(operation);
        }
        let result = match completion {
            Ok(metadata::Reply::Refused(refusal)) => Err(Failure::from_metadata(&refusal)),
            Ok(reply) => self.changed(cx, caller, step, &reply),
            Err(error) => {
                let failure = Failure::internal(error.to_string());
                if let Step::Retry(retry) = step { self.give_up(cx, &retry, failure) } else { Err(failure) }
            }
        };
        if let Err(failure) = result {
            self.operation_failed(cx, caller, &failure);
        }
        self.advance(cx);
    }

    /// Goes on when the other nodes have applied a change of metadata, too.
    pub(crate) fn applied_everywhere(&mut self, cx: &mut Context<'_, impl Protocol>, operation: u64) {
        self.declaring.operations.applied_everywhere(operation);
        self.advance(cx);
    }

    /// Tells the client that an operation has failed. What was begun ahead of its turn is tried again then: it may have
    /// failed for coming too early.
    fn operation_failed(&mut self, cx: &mut Context<'_, impl Protocol>, caller: Caller, failure: &Failure) {
        if !self.declaring.operations.void(caller.operation) {
            self.fail(cx, failure, caller);
        }
    }

    fn changed(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        step: Step,
        reply: &metadata::Reply,
    ) -> Result<(), Failure> {
        let Session { endpoint, consuming, declaring, .. } = self;
        match step {
            Step::Change { answer } => {
                declaring.finish(cx, endpoint, caller, answer);
                Ok(())
            }
            Step::Unlist { answer, in_doubt } => {
                if let Some(name) = in_doubt {
                    no_other(cx, &name)?;
                }
                if let Some(answer) = answer {
                    endpoint.send(cx, answer);
                }
                consuming.tell_cancelled(cx, endpoint);
                Ok(())
            }
            Step::Declare(queue) => declaring.declared(cx, endpoint, caller, queue, reply),
            Step::Verify(queue, place) => {
                declaring.create(cx, endpoint, caller, queue, place);
                Ok(())
            }
            Step::Replace(queue) => declaring.declare_again(cx, endpoint, caller, queue),
            Step::State(asked) => self.state_call_again(cx, caller, asked, true),
            Step::Retry(retry) => self.try_again(cx, caller, *retry),
            Step::Create(..)
            | Step::Inspect(..)
            | Step::Delete(_)
            | Step::Attach { .. }
            | Step::Detach(_)
            | Step::Get(_)
            | Step::Reread(..)
            | Step::Browse(..)
            | Step::Annotate(..)
            | Step::Locate(..)
            | Step::Commit
            | Step::Done(_)
            | Step::Purge { .. } => Err(Failure::internal("unexpected answer from the metadata group")),
        }
    }

    fn continue_with(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        step: Step,
        answer: Answer,
    ) -> Result<(), Failure> {
        let Session { endpoint, consuming, declaring, .. } = self;
        let reply = match (answer, &step) {
            (Answer::Reply(Reply::Positions(runs)), Step::Locate(..)) => {
                endpoint.send(cx, Response::Positions(runs));
                return Ok(());
            }
            (Answer::Reply(reply), _) => reply,
            (records, _) => return self.continue_with_records(cx, caller, &step, records),
        };
        if reply == Reply::Refused(Refusal::NoSuchQueue)
            && let Some(call) = step.may_miss().filter(retry::may_miss)
            && declaring.operations.note_retry(caller)
        {
            if let Step::Attach { number, .. } = step {
                consuming.forget_consumer(cx.shared, endpoint, number);
            }
            self.try_later(cx, caller, call.into());
            return Ok(());
        }
        match step {
            Step::Create(queue, place) => declaring.created(cx, endpoint, caller, (queue, place), &reply),
            Step::Inspect(queue, place) => declaring.inspected(cx, endpoint, caller, (queue, place), &reply),
            Step::Delete(deleting) => declaring.deleted(cx, endpoint, caller, &deleting, &reply),
            Step::Attach { number, name, consume, .. } => {
                let answer = consuming.attached(cx, endpoint, number, &name, &reply)?;
                endpoint.answer(cx, consume.no_wait, answer);
                endpoint.has_work(cx.shared);
                Ok(())
            }
            Step::Detach(detaching) => {
                self.detached(cx, caller, detaching, &reply);
                Ok(())
            }
            Step::Get(getting) if reply == Reply::Unfinished && getting.label_waits < consuming::LABEL_WAITS_MAX => {
                declaring.begin(
                    cx,
                    endpoint,
                    caller,
                    Step::Get(Getting { label_waits: getting.label_waits + 1, ..getting }),
                );
                Ok(())
            }
            Step::Get(Getting { name, place, .. }) => self.got_none(cx, place.queue, &name, &reply),
            Step::Browse(_, browse) => Err(Failure::of_queue(&reply, &browse.queue, &cx.shared.client.vhost)),
            Step::Purge { name, no_wait, is_again, .. } => {
                let count = purged_count(&reply, is_again, &name, &cx.shared.client.vhost)?;
                endpoint.answer(cx, no_wait, Response::Purged(count));
                Ok(())
            }
            Step::Change { .. }
            | Step::Declare(_)
            | Step::State(_)
            | Step::Verify(..)
            | Step::Replace(_)
            | Step::Retry(_)
            | Step::Reread(..)
            | Step::Annotate(..)
            | Step::Locate(..)
            | Step::Commit
            | Step::Done(_)
            | Step::Unlist { .. } => Err(Failure::unexpected_answer()),
        }
    }

    fn continue_with_records(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        step: &Step,
        answer: Answer,
    ) -> Result<(), Failure> {
        let Session { endpoint, consuming, declaring, .. } = self;
        match (answer, step) {
            (Answer::Got(got, record), Step::Get(getting)) if record.is_empty() => {
                let reread = consuming.got_without_record(cx, endpoint, getting, got);
                declaring.begin(cx, endpoint, caller, reread);
                Ok(())
            }
            (Answer::Got(got, record), Step::Get(getting)) => {
                consuming.got(cx, endpoint, getting.place, getting.no_ack, (&got, record))
            }
            (Answer::Peeked(held), Step::Reread(getting, got)) => {
                if let Some(get) = consuming.reread(cx, endpoint, getting, got, held)? {
                    declaring.begin(cx, endpoint, caller, get);
                }
                Ok(())
            }
            (Answer::Peeked(page), Step::Browse(place, browse)) => {
                consuming::browsed(cx, endpoint, *place, browse, page)
            }
            (Answer::Peeked(held), Step::Annotate(place, annotate)) => {
                consuming.replace_held(cx, endpoint, *place, annotate, held)
            }
            _ => Err(Failure::unexpected_answer()),
        }
    }

    /// Ends a consumer that its queue has let go. The queue is deleted if that was its last and it is one that ends
    /// then.
    fn detached(&mut self, cx: &mut Context<'_, impl Protocol>, caller: Caller, detaching: Detaching, reply: &Reply) {
        let Session { endpoint, consuming, declaring, .. } = self;
        let Detaching { number, place, answer } = detaching;
        consuming.end_consumer(cx, endpoint, number);
        let has_ended = matches!(reply, Reply::Detached { queue_ended: true, .. });
        if has_ended && !reply_to::is_reply_queue(place.queue) {
            declaring.unlist(cx, endpoint, caller, place, Step::Unlist { answer, in_doubt: None });
        } else if let Some(answer) = answer {
            endpoint.send(cx, answer);
        }
    }

    /// Answers a get when no message was fetched.
    fn got_none(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        queue: QueueId,
        name: &ShortStr,
        reply: &Reply,
    ) -> Result<(), Failure> {
        match reply {
            Reply::Empty | Reply::Unfinished => {
                cx.shared.client.tally.with_queue(self.endpoint.number, queue).add(Count::GetEmpty, 1);
                self.endpoint.send(cx, Response::Empty);
                Ok(())
            }
            Reply::Refused(Refusal::SingleActiveConsumer) => Err(get_is_refused(cx, name)),
            other => Err(Failure::of_queue(other, name, &cx.shared.client.vhost)),
        }
    }
}

/// A queue was deleted, or was gone before and that was not known here: it cannot be told once there is another of that
/// name.
fn no_other(cx: &Context<'_, impl Protocol>, name: &ShortStr) -> Result<(), Failure> {
    let machine = cx.shared.client.services.metadata().read();
    match machine.queue_for(&cx.shared.client.vhost, name, cx.shared.client.id) {
        Err(MetadataRefusal::NotFound(_)) => Ok(()),
        Ok(_) | Err(_) => Err(Failure::outcome_unknown("deleting", name, &cx.shared.client.vhost)),
    }
}

/// 405: of a queue with a single active consumer, only that gets messages.
fn get_is_refused(cx: &Context<'_, impl Protocol>, name: &ShortStr) -> Failure {
    let vhost = &cx.shared.client.vhost;
    let machine = cx.shared.client.services.metadata().read();
    let queue = machine.queue(vhost.as_bytes(), name.as_bytes());
    let kind = queue.map_or(QueueType::Classic, |queue| queue.declared_type).as_str();
    Failure::locked(format!(
        "cannot obtain access to locked {}. basic.get operations are not supported by {kind} queues with single active \
         consumer",
        failure::queue(name, vhost)
    ))
}

/// Returns the number of messages that a purge reports. `is_again` says that the answer to the first attempt was lost.
fn purged_count(reply: &Reply, is_again: bool, name: &ShortStr, vhost: &ShortStr) -> Result<u64, Failure> {
    match reply {
        Reply::Refused(Refusal::NoSuchQueue) if is_again => Err(Failure::outcome_unknown("purging", name, vhost)),
        // The count is lost, and the protocols cannot leave it out.
        Reply::Depth { .. } if is_again => Ok(0),
        Reply::Purged { messages } => Ok(*messages),
        other => Err(Failure::of_queue(other, name, vhost)),
    }
}

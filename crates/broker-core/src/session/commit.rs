//! Commit and rollback: what a transaction has gathered goes to its queues, or is dropped.

use super::{
    Protocol, Response, caller::Caller, declaring::Step, order::Session, request::RequestKind, shared::Context,
};
use crate::failure::Failure;

impl Session {
    /// Does what was gathered. The answer comes when all groups have answered. Until then the client sends nothing on
    /// the channel.
    pub(crate) fn commit(&mut self, cx: &mut Context<'_, impl Protocol>, caller: Caller) {
        if self.publishing.transaction.acknowledging().any(|number| self.consuming.consumers.has_timed_out(number)) {
            self.publishing.transaction.forget(cx.shared);
            let text = "the transaction was rolled back: a consumer timeout has requeued messages that it acknowledges";
            return self.fail(cx, &Failure::precondition(text), caller);
        }
        self.declaring.operations.set(caller, Step::Commit);
        self.submit_commit(cx);
        if self.publishing.transaction.is_answered() {
            self.end_commit(cx);
        }
    }

    /// Drops what was gathered. What the client had settled it may settle again.
    pub(crate) fn roll_back(&mut self, cx: &mut Context<'_, impl Protocol>) {
        self.publishing.transaction.forget(cx.shared);
        self.endpoint.send(cx, Response::Done(RequestKind::Rollback));
    }

    /// Takes the answer to a chunk of the commit, of which all was done or not.
    pub(crate) fn commit_answered(&mut self, cx: &mut Context<'_, impl Protocol>, is_done: bool) {
        let transaction = &mut self.publishing.transaction;
        transaction.answered(is_done);
        let goes_on = self.declaring.operations.first().is_some_and(Step::is_commit) && !transaction.has_failed();
        if !goes_on {
            transaction.forget(cx.shared);
        } else if transaction.has_more() {
            self.submit_commit(cx);
        }
        if self.publishing.transaction.is_answered() {
            self.end_commit(cx);
            self.resume(cx);
        }
    }

    /// Submits as much of the commit as may be in flight; what the client has settled goes with the last of it.
    fn submit_commit(&mut self, cx: &mut Context<'_, impl Protocol>) {
        let Some(settlements) = self.publishing.submit_commit(cx, &mut self.endpoint) else { return };
        for (disposition, deliveries) in settlements {
            self.consuming.settle(cx, &mut self.endpoint, disposition, &deliveries);
        }
        self.publishing.transaction.expect_answers(&mut self.endpoint);
    }

    /// Answers the client, now that all of the commit is answered.
    fn end_commit(&mut self, cx: &mut Context<'_, impl Protocol>) {
        let has_failed = self.publishing.transaction.end();
        let Some(caller) = self.declaring.operations.take_commit() else { return };
        if has_failed {
            self.fail(cx, &Failure::precondition("partial tx completion"), caller);
        } else {
            self.endpoint.send(cx, Response::Done(RequestKind::Commit));
        }
    }
}

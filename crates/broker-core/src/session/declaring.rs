//! The declaring part of a channel: declares, binds and deletes, and keeps the order of all calls that wait for an
//! answer.
//!
//! It owns the [operations] that are under way. A channel acts on its client's next event when they are done, but for
//! declarations behind declarations, which are [begun ahead](pipeline) of their turns.

mod bind;
mod delete;
mod exchange;
mod operations;
pub(crate) mod pipeline;
mod prepare_queue;
mod prepared;
mod queue;
mod step;

use ::queue::Command;
use types::{GroupId, ShortStr};

use self::operations::Operations;
pub(crate) use self::prepared::{Prepared, There};
pub(crate) use self::step::{DeclaringQueue, Deleting, Detaching, Getting, Place, Step};
use super::{Protocol, Response, caller::Caller, endpoint::Endpoint, request::Call, shared::Context};
use crate::{changes, failure::Failure};

/// What a channel knows of what it declares, and of what it waits for.
#[derive(Debug, Default)]
pub(crate) struct Declaring {
    /// What is under way.
    pub(crate) operations: Operations,
    /// The queue that was declared last.
    pub(crate) last_queue: LastQueue,
}

/// The queue that a channel has declared last. Methods that name no queue mean that one.
#[derive(Debug, Default)]
pub(crate) struct LastQueue(ShortStr);

impl LastQueue {
    /// Notes which queue was declared.
    pub(crate) fn set(&mut self, name: &ShortStr) {
        self.0 = name.clone();
    }

    /// Returns the name that a client gave, or that of the queue declared last when it gave none.
    pub(crate) fn unless_named(&self, name: &ShortStr) -> Result<ShortStr, Failure> {
        if !name.is_empty() {
            return Ok(name.compact());
        }
        if self.0.is_empty() {
            return Err(Failure::no_previous_queue());
        }
        Ok(self.0.clone())
    }
}

impl Declaring {
    /// Gives a call the number of a new operation, and returns its caller.
    pub(crate) fn caller(&mut self, call: &Call) -> Caller {
        Caller { request: Some(call.kind()), operation: self.operations.next_id() }
    }

    /// Begins a step that waits for a group's answer.
    pub(crate) fn begin(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        step: Step,
    ) {
        if let Some(request) = step.command() {
            self.ask(cx, endpoint, caller, request, step);
        }
    }

    /// Finishes what the caller asks. The client is told in its turn.
    pub(crate) fn finish(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        caller: Caller,
        answer: Option<Response>,
    ) {
        if !self.operations.is_empty() {
            self.operations.set(caller, Step::Done(answer));
        } else if let Some(answer) = answer {
            endpoint.send(cx, answer);
        }
    }

    /// Returns whether the client waits for a queue to be deleted.
    pub(crate) fn is_deleting(&self) -> bool {
        matches!(self.operations.first(), Some(Step::Delete(_) | Step::Unlist { .. }))
    }

    /// Submits a command whose answer continues the caller's operation at `step`.
    pub(super) fn ask(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        (group, command): (GroupId, Command),
        step: Step,
    ) {
        let chunk = endpoint.chunk(cx.shared, group);
        let at = chunk.push(command);
        chunk.pending.expected.push((at, caller.operation));
        self.operations.set(caller, step);
    }

    /// Begins a step that waits for a change of metadata.
    pub(super) fn propose(
        &mut self,
        cx: &Context<'_, impl Protocol>,
        endpoint: &Endpoint,
        caller: Caller,
        command: metadata::Command,
        step: Step,
    ) {
        self.operations.set(caller, step);
        let (backend, mailbox) = (cx.shared.client.services.backend(), &cx.shared.client.mailbox);
        cx.shared.client.services.holdings_grew(crate::services::pressure::declared_bytes(&command));
        let client = &cx.shared.client;
        changes::propose(backend, mailbox, endpoint.address(), caller.operation, command, |machine, command| {
            if client.has_client_id() {
                machine.attribute_for_quotas(command, client.creator())
            } else {
                machine.attribute(command, client.creator())
            }
        });
    }
}

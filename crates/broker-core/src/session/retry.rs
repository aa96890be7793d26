//! What a node does not find is looked for again.
//!
//! A node that was cut off, and is there again, may not have heard yet of what others have declared meanwhile; one that
//! still is cut off does not hear of it at all. Before a client is told that something is not there, and loses its
//! channel, or its message is dropped since no queue takes it, the node makes sure that it knows of everything (the
//! [metadata barrier](crate::services::metadata_barrier)), and tries again. Without a majority the client is told that
//! instead.

use replication::injected_bugs;
use types::SeqRange;

use super::{
    Protocol,
    caller::Caller,
    declaring::Step,
    order::Session,
    publishing::Taken,
    request::{Binding, Call, Destination, Publish},
    shared::Context,
};
use crate::{
    failure::{Failure, FailureKind},
    reply_to,
};

/// What a request that waits costs beside its content. Unit: bytes.
pub(crate) const REQUEST_BYTES: usize = 256;

/// What is tried again.
#[derive(Debug)]
pub(crate) enum Retry {
    /// A call that named what is not there.
    Call(Call),
    /// A message to an exchange that is not there, or that no queue takes.
    Publish(Publish),
}

impl From<Call> for Retry {
    fn from(call: Call) -> Self {
        Retry::Call(call)
    }
}

impl From<Publish> for Retry {
    fn from(publish: Publish) -> Self {
        Retry::Publish(publish)
    }
}

impl Retry {
    /// What it weighs while it waits. Unit: bytes.
    fn bytes(&self) -> usize {
        match self {
            Retry::Call(_) => REQUEST_BYTES,
            Retry::Publish(publish) => publish_bytes(publish),
        }
    }
}

/// Returns what a message weighs while it waits. Unit: bytes.
pub(crate) fn publish_bytes(publish: &Publish) -> usize {
    REQUEST_BYTES + publish.properties.len() + publish.body.len()
}

/// Returns whether a call may fail, or come to nothing, because metadata does not have something.
pub(crate) fn may_miss(call: &Call) -> bool {
    let queue = match call {
        Call::DeclareQueue(declare) if declare.passive => &declare.queue,
        Call::DeclareExchange(declare) => return declare.passive,
        Call::Bind(Binding { destination: Destination::Exchange(_), .. }) | Call::DeleteExchange(_) => return true,
        Call::Bind(Binding { destination: Destination::Queue(queue), .. }) => queue,
        Call::DeleteQueue(delete) => &delete.queue,
        Call::Purge(purge) => &purge.queue,
        Call::Subscribe(subscribe) => &subscribe.queue,
        Call::Get(get) => &get.queue,
        Call::FindQueue(find) => &find.queue,
        Call::Browse(browse) => &browse.queue,
        Call::CheckExchange(_) => return true,
        Call::State(call) => return matches!(**call, super::request::StateCall::Survey { .. }),
        _ => return false,
    };
    !reply_to::is_reserved(queue.as_bytes())
}

/// Returns whether a failure is about something that is not there, as far as this node knows.
pub(crate) fn is_worth_it(failure: &Failure) -> bool {
    failure.kind == FailureKind::NotFound && *failure != Failure::no_previous_queue()
}

/// Returns whether it has to be made sure that no queue takes a message, before that is said.
pub(crate) fn is_in_doubt(cx: &Context<'_, impl Protocol>, publish: &Publish) -> bool {
    !cx.knows_all && is_told(publish) && !cx.shared.client.services.metadata_barrier().is_fresh()
}

/// Returns whether a message has to wait until this node has caught up, whichever queues it would reach now: after a pause, and
/// while the node may lack bindings. A queue that the default exchange names tells by itself whether it still exists.
pub(crate) fn may_lack_bindings(cx: &Context<'_, impl Protocol>, publish: &Publish) -> bool {
    if cx.knows_all || !is_told(publish) {
        return false;
    }
    let services = &cx.shared.client.services;
    let (barrier, metadata) = (services.metadata_barrier(), &*services.backend().metadata);
    let needs_lease = !publish.exchange.is_empty() && (publish.confirm_seq.is_some() || publish.transactional);
    barrier.has_paused(metadata)
        || (needs_lease && !metadata.has_lease() && !barrier.is_fresh() && !injected_bugs::confirm_without_lease())
}

/// Whether somebody is told what becomes of a message, so that it matters whether a queue that this node has not heard
/// of takes it.
fn is_told(publish: &Publish) -> bool {
    let is_reply = publish.exchange.is_empty() && reply_to::is_reserved(publish.routing_key.as_bytes());
    let is_answered = publish.mandatory || publish.confirm_seq.is_some();
    let is_told = if publish.transactional { !injected_bugs::stale_route_in_commit() } else { is_answered };
    is_told && !is_reply
}

impl Session {
    /// Makes sure that this node knows of everything, then tries again.
    pub(crate) fn try_later(&mut self, cx: &mut Context<'_, impl Protocol>, caller: Caller, retry: Retry) {
        self.wait_with(cx.shared, retry.bytes());
        self.declaring.operations.set(caller, Step::Retry(Box::new(retry)));
        cx.shared.client.await_metadata(self.endpoint.address(), caller.operation);
    }

    /// Tries again, now that this node knows of everything.
    pub(crate) fn try_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        retry: Retry,
    ) -> Result<(), Failure> {
        self.waits_no_more(cx.shared, retry.bytes());
        cx.knows_all = true;
        let result = match &retry {
            Retry::Call(call) => self.dispatch(cx, caller, call.clone()).map(|()| Taken::Whole),
            Retry::Publish(publish) => self.publishing.publish(cx, &mut self.endpoint, publish),
        };
        cx.knows_all = false;
        match (result, retry) {
            (Ok(Taken::Paused(until)), Retry::Publish(publish)) => self.go_on_later(cx.shared, publish, until),
            (Ok(Taken::Retry), retry) => self.try_later(cx, caller, retry),
            (Ok(_), _) => {}
            (Err(failure), retry) => self.ask_backend(cx, retry, failure)?,
        }
        Ok(())
    }

    /// Gives up, since nobody can say what there is. A message that is to be confirmed is refused, and the channel goes
    /// on.
    pub(crate) fn give_up(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        retry: &Retry,
        failure: Failure,
    ) -> Result<(), Failure> {
        self.waits_no_more(cx.shared, retry.bytes());
        match retry {
            Retry::Publish(Publish { confirm_seq: Some(number), .. }) => {
                cx.shared.client.note_interruption();
                if self.endpoint.is_open {
                    cx.protocol.confirm(self.endpoint.number, SeqRange::one(*number), false);
                }
                Ok(())
            }
            _ => Err(failure),
        }
    }
}

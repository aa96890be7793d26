//! Declarations that are begun before those in front of them are done.
//!
//! A declaration waits for a majority, twice for a queue. A client that sends many without waiting for each answer
//! would wait for all of them in turn, though they have nothing to do with each other. So a channel begins a
//! declaration or binding while others are under way, if it can tell that the order does not matter and that nothing
//! stands against it. Whatever it cannot tell waits for its turn, and is then looked at again: what a client gets wrong
//! itself is refused when it would have been, and nothing after it is begun.
//!
//! ```text
//! begun ahead -> done -------------------> answered in its turn
//!             -> refused, or in doubt ---> done anew, alone, in its turn -> answered, or the channel ends
//! ```
//! So only another client that gets in between (or a node that dies) can make a declaration fail after a later one was
//! begun: then the channel ends as it must, and the later one may have been done all the same.

use tokio::sync::OwnedSemaphorePermit;

use super::{
    super::{
        Protocol,
        caller::Caller,
        endpoint::Endpoint,
        request::{Call, Request},
        shared::Context,
    },
    Declaring, Step, exchange,
    operations::{Declaration, Declared, NextAction},
    prepare_queue,
    prepared::{Prepared, There},
};
use crate::{failure::Failure, reply_to};

/// What is kept of a declaration that was begun ahead of its turn.
#[derive(Debug)]
pub(crate) struct Pipelined {
    /// To do it anew.
    pub(crate) prepared: Box<Prepared>,
    /// One of those that the node gives out.
    _permit: OwnedSemaphorePermit,
}

impl Declaring {
    /// Begins what was prepared, in its turn.
    pub(crate) fn carry_out(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        prepared: Prepared,
    ) -> Result<(), Failure> {
        let (declaration, differs) = (prepared.declaration(), prepared.differs());
        self.begin_prepared(cx, endpoint, caller, prepared)?;
        // What will probably fail is not joined by anything.
        if !differs {
            self.operations.classify(caller.operation, declaration, None);
        }
        Ok(())
    }

    /// Begins a declaration while others are under way. Returns whether it could: else it has to wait for its turn.
    pub(crate) fn begin_ahead(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        request: &Request,
    ) -> bool {
        let Request::Call(call) = request else { return false };
        if !is_declaration(call) || !self.operations.may_be_joined() {
            return false;
        }
        let Some(permit) = cx.shared.client.services.permit_ahead() else { return false };
        // Why it cannot be is told in its turn, if it still cannot be then.
        let Ok(prepared) = self.prepare(cx, call.clone()) else { return false };
        let declaration = prepared.declaration();
        if !self.operations.is_independent(&declaration)
            || !self.has_room(cx, &declaration)
            || prepared.is_large()
            || prepared.differs()
            || prepared.brings_history(cx)
        {
            return false;
        }
        let caller = self.caller(call);
        let pipelined = Pipelined { prepared: Box::new(prepared.clone()), _permit: permit };
        if self.begin_prepared(cx, endpoint, caller, prepared).is_err() {
            return false;
        }
        self.operations.classify(caller.operation, declaration, Some(pipelined));
        true
    }

    /// Answers what is done, in order, and does anew what has to be.
    ///
    /// # Errors
    /// When one that is done anew fails: whose it is, and why.
    pub(crate) fn answer_in_order(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
    ) -> Result<(), (Caller, Failure)> {
        while let Some(action) = self.operations.next_action() {
            match action {
                NextAction::Answer(Some(answer)) => endpoint.send(cx, answer),
                NextAction::Answer(None) => {}
                NextAction::Again(caller, prepared) => {
                    self.carry_out(cx, endpoint, caller, *prepared).map_err(|failure| (caller, failure))?;
                }
            }
        }
        Ok(())
    }

    fn prepare(&self, cx: &mut Context<'_, impl Protocol>, call: Call) -> Result<Prepared, Failure> {
        match call {
            Call::DeclareExchange(declare) => exchange::prepare_declare(cx, declare),
            Call::DeclareQueue(declare) => prepare_queue::declare(cx, declare),
            Call::Bind(binding) => self.prepare_bind(cx, binding),
            Call::Unbind(binding) => self.prepare_unbind(cx, binding),
            other => Err(Failure::internal(format!("{:?} is no declaration", other.kind()))),
        }
    }

    fn begin_prepared(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        prepared: Prepared,
    ) -> Result<(), Failure> {
        match prepared {
            Prepared::Change { answer, there: There::Same(()), .. } => self.finish(cx, endpoint, caller, answer),
            Prepared::Change { command, answer, .. } => {
                self.propose(cx, endpoint, caller, *command, Step::Change { answer })
            }
            Prepared::Declare { declaring, there } => {
                self.last_queue.set(&declaring.name);
                match there {
                    There::Same(place) => self.inspect(cx, endpoint, caller, declaring, place),
                    There::Nothing | There::Differs => self.declare_again(cx, endpoint, caller, declaring)?,
                }
            }
        }
        Ok(())
    }

    /// Whether the limits on what there may be are far enough away.
    fn has_room(&self, cx: &Context<'_, impl Protocol>, declaration: &Declaration) -> bool {
        let machine = cx.shared.client.services.metadata().read();
        let (queues, exchanges) = self.operations.declared();
        // A declaration that a quota refuses has to end the channel before a later one is begun.
        if cx.shared.client.has_object_quotas() {
            return false;
        }
        match declaration.declared {
            Declared::Nothing => true,
            Declared::Queue(_) => machine.queue_room(cx.shared.client.vhost.as_bytes()) > queues,
            Declared::Exchange(_) => machine.exchange_room() > exchanges,
        }
    }
}

/// Whether the call declares something that need not be there yet, or binds or unbinds.
fn is_declaration(call: &Call) -> bool {
    match call {
        Call::DeclareQueue(declare) => !declare.passive && !reply_to::is_reserved(declare.queue.as_bytes()),
        Call::DeclareExchange(declare) => !declare.passive,
        Call::Bind(_) | Call::Unbind(_) => true,
        _ => false,
    }
}

//! The operations of one channel, in the order of the client's calls. They end in any order, and are answered in that
//! one.

use std::collections::VecDeque;

use types::ShortStr;

use super::{
    super::{Response, caller::Caller},
    Step,
    pipeline::Pipelined,
    prepared::Prepared,
};

/// Most operations that a channel has at a time. With some milliseconds for each, that is more than a node can do.
pub(crate) const OPERATIONS_MAX: usize = 128;

/// What a channel has under way.
#[derive(Debug, Default)]
pub(crate) struct Operations {
    /// By ascending ids.
    operations: VecDeque<Operation>,
    last_id: u64,
}

#[derive(Debug)]
struct Operation {
    /// Errors name it.
    caller: Caller,
    /// Where it stands.
    step: Step,
    /// Changes of metadata that it made and other nodes have yet to apply.
    unapplied: u32,
    /// Whether others may be under way at the same time.
    declaration: Option<Declaration>,
    /// What it was begun with while others were under way.
    pipelined: Option<Pipelined>,
    /// What it came to does not count: it is done anew in its turn.
    is_void: bool,
    /// Whether it was [tried again](super::super::retry).
    is_retried: bool,
}

/// What a declaration, a binding or its end has to do with others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Declaration {
    /// It takes something away.
    pub(crate) is_unbind: bool,
    /// What it declares goes with the connection.
    pub(crate) is_exclusive: bool,
    /// What it declares.
    pub(crate) declared: Declared,
}

/// What is declared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Declared {
    /// Nothing, it is a binding.
    Nothing,
    /// The queue of that name.
    Queue(ShortStr),
    /// The exchange of that name.
    Exchange(ShortStr),
}

/// What is to be done about the first operation.
#[derive(Debug)]
pub(crate) enum NextAction {
    /// It was done: that is the answer, if the client wants one.
    Answer(Option<Response>),
    /// It is to be done anew.
    Again(Caller, Box<Prepared>),
}

impl Operations {
    /// Returns whether there are none.
    pub(crate) fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Forgets all of them.
    pub(crate) fn clear(&mut self) {
        self.operations.clear();
    }

    /// Gives out the id of the next operation.
    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Returns the step at which the first one stands.
    pub(crate) fn first(&self) -> Option<&Step> {
        self.operations.front().map(|operation| &operation.step)
    }

    /// Notes the step at which the caller's operation stands now; adds the operation if it is new.
    pub(crate) fn set(&mut self, caller: Caller, step: Step) {
        if let Some(operation) = self.get_mut(caller.operation) {
            operation.step = step;
            return;
        }
        let is_last = self.operations.back().is_none_or(|last| last.caller.operation < caller.operation);
        assert!(is_last, "operations begin in the order of their calls");
        self.operations.push_back(Operation {
            caller,
            step,
            unapplied: 0,
            declaration: None,
            pipelined: None,
            is_void: false,
            is_retried: false,
        });
    }

    /// Notes that the caller's operation is tried again, since what it names was not found. Returns whether that is the
    /// first time.
    pub(crate) fn note_retry(&mut self, caller: Caller) -> bool {
        self.get_mut(caller.operation).is_some_and(|operation| !std::mem::replace(&mut operation.is_retried, true))
    }

    /// Notes what kind of operation that is, if it is still under way.
    pub(crate) fn classify(&mut self, id: u64, declaration: Declaration, pipelined: Option<Pipelined>) {
        if let Some(operation) = self.get_mut(id) {
            operation.declaration = Some(declaration);
            operation.pipelined = pipelined;
        }
    }

    /// Takes out the step at which an operation stands: who does so says where it stands then, or it is done, without
    /// an answer.
    pub(crate) fn take(&mut self, id: u64) -> Option<(Caller, Step)> {
        let operation = self.get_mut(id)?;
        Some((operation.caller, std::mem::replace(&mut operation.step, Step::Done(None))))
    }

    /// Ends the commit of a transaction, when that is what the channel waits for.
    pub(crate) fn take_commit(&mut self) -> Option<Caller> {
        let is_commit = self.first().is_some_and(Step::is_commit);
        let commit = if is_commit { self.operations.pop_front() } else { None };
        commit.map(|operation| operation.caller)
    }

    /// Notes that other nodes have yet to apply a change of metadata that the operation made.
    pub(crate) fn await_others(&mut self, id: u64) {
        if let Some(operation) = self.get_mut(id) {
            operation.unapplied += 1;
        }
    }

    /// Notes that the other nodes have applied one of those changes.
    pub(crate) fn applied_everywhere(&mut self, id: u64) {
        if let Some(operation) = self.get_mut(id) {
            operation.unapplied = operation.unapplied.saturating_sub(1);
        }
    }

    /// Has an operation done anew in its turn, if it was begun ahead of it and came to nothing. Returns whether it was.
    pub(crate) fn void(&mut self, id: u64) -> bool {
        let operation = self.get_mut(id).filter(|operation| operation.pipelined.is_some());
        operation.is_some_and(|operation| {
            operation.step = Step::Done(None);
            operation.is_void = true;
            true
        })
    }

    /// Has all operations after that one done anew in their turn, if they were begun ahead of it.
    pub(crate) fn void_after(&mut self, id: u64) {
        for operation in self.operations.iter_mut().rev().take_while(|operation| operation.caller.operation > id) {
            operation.is_void = true;
        }
    }

    /// Returns whether queues are being declared that are deleted with the connection.
    pub(crate) fn declares_exclusive(&self) -> bool {
        let mut declarations = self.operations.iter().filter_map(|operation| operation.declaration.as_ref());
        declarations.any(|declaration| declaration.is_exclusive)
    }

    /// Returns what is to be done about the first one; `None`: nothing yet.
    pub(crate) fn next_action(&mut self) -> Option<NextAction> {
        let first = self.operations.front_mut()?;
        if first.unapplied > 0 || !matches!(first.step, Step::Done(_)) {
            return None;
        }
        if first.is_void
            && let Some(Pipelined { mut prepared, .. }) = first.pipelined.take()
        {
            first.is_void = false;
            prepared.forget_what_was_known();
            return Some(NextAction::Again(first.caller, prepared));
        }
        let first = self.operations.pop_front()?;
        match first.step {
            Step::Done(answer) => Some(NextAction::Answer(answer)),
            _ => unreachable!("it was just looked at"),
        }
    }

    /// Returns whether all that is under way is declarations, and there may be more.
    pub(crate) fn may_be_joined(&self) -> bool {
        self.operations.len() < OPERATIONS_MAX
            && self.operations.iter().all(|operation| operation.declaration.is_some() && !operation.is_void)
    }

    /// Returns whether a declaration comes to the same, whatever the order in which it and those under way are done
    /// (unless one of them is refused).
    pub(crate) fn is_independent(&self, new: &Declaration) -> bool {
        let mut declarations = self.operations.iter().filter_map(|operation| operation.declaration.as_ref());
        declarations.all(|old| {
            old.is_unbind == new.is_unbind && (new.declared == Declared::Nothing || old.declared != new.declared)
        })
    }

    /// Returns how many of them declare a queue, and how many an exchange.
    pub(crate) fn declared(&self) -> (usize, usize) {
        let declarations = self.operations.iter().filter_map(|operation| operation.declaration.as_ref());
        declarations.fold((0, 0), |(queues, exchanges), declaration| match declaration.declared {
            Declared::Nothing => (queues, exchanges),
            Declared::Queue(_) => (queues + 1, exchanges),
            Declared::Exchange(_) => (queues, exchanges + 1),
        })
    }

    /// Returns whether that queue is being declared.
    pub(crate) fn declares_queue(&self, name: &ShortStr) -> bool {
        let mut declarations = self.operations.iter().filter_map(|operation| operation.declaration.as_ref());
        declarations.any(|declaration| matches!(&declaration.declared, Declared::Queue(queue) if queue == name))
    }

    fn get_mut(&mut self, id: u64) -> Option<&mut Operation> {
        let at = self.operations.binary_search_by_key(&id, |operation| operation.caller.operation).ok()?;
        self.operations.get_mut(at)
    }
}

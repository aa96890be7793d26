//! Commands on their way to a group, and who gets their answers.

use std::sync::{Arc, OnceLock};

use queue::Command;
use types::{Blob, GroupId, QueueId, SessionId};

use crate::api::{AckOrder, ChunkReplies, Sessions};

/// A chunk that has no number yet.
pub(crate) struct Request {
    pub origin: Origin,
    pub commands: Vec<Command>,
    pub blob: Blob,
}

/// The part of a request that stays the same when it is sent to another group.
pub(crate) struct Origin {
    pub session: SessionId,
    /// The group to which it was submitted.
    pub address: GroupId,
    /// The queues in which it ends the session.
    pub closes: Vec<QueueId>,
    /// `None` when nobody waits for the answers.
    pub waiter: Option<Waiter>,
    /// Set if the answers are not urgent.
    pub may_wait: bool,
    /// Set if it was numbered, and has delayed messages.
    pub has_delays: bool,
    /// Counts only if it has nothing but acks and credit.
    pub ack_order: AckOrder,
    /// If a larger request was divided: whether the step before this one was applied, once it is answered.
    pub previous_step: Option<Arc<OnceLock<bool>>>,
    /// The [connection](Sessions::connection_key) of its session. Only set if it may have to wait.
    pub connection: Option<usize>,
}

/// Gets the answers to a request, once. No lock may be held then.
pub(crate) enum Waiter {
    Session { session: SessionId, address: GroupId, token: u64 },
    Callback(Box<dyn FnOnce(ChunkReplies) + Send + Sync>),
}

impl Request {
    /// Returns a request without messages, for whose answers nobody waits.
    pub(crate) fn new(address: GroupId, session: SessionId, commands: Vec<Command>) -> Self {
        Request {
            origin: Origin {
                session,
                address,
                closes: Vec::new(),
                waiter: None,
                may_wait: false,
                has_delays: false,
                ack_order: AckOrder::default(),
                previous_step: None,
                connection: None,
            },
            commands,
            blob: Blob::default(),
        }
    }

    /// Returns its queues if it may wait and only has acks and credit for them; otherwise none.
    pub(crate) fn deferrable_in(&self) -> Vec<QueueId> {
        if !self.origin.may_wait {
            return Vec::new();
        }
        let mut queues = Vec::new();
        for command in &self.commands {
            let (Command::Settle { queue, .. } | Command::Credit { queue, .. } | Command::Reserve { queue, .. }) =
                command
            else {
                return Vec::new();
            };
            if queues.last() != Some(queue) {
                queues.push(*queue);
            }
        }
        queues
    }

    /// Returns whether the step before it has yet to be answered.
    pub(crate) fn awaits_step(&self) -> bool {
        self.origin.previous_step.as_ref().is_some_and(|was_applied| was_applied.get().is_none())
    }

    /// Returns whether the group has applied the step before it.
    pub(crate) fn follows_applied_step(&self) -> bool {
        self.origin.previous_step.as_ref().is_some_and(|was_applied| was_applied.get() == Some(&true))
    }

    /// Returns its connection and address.
    pub(crate) fn lane(&self) -> Option<(usize, GroupId)> {
        Some((self.origin.connection?, self.origin.address))
    }

    /// Has the answers go to the session.
    pub(crate) fn with_token(mut self, token: u64) -> Self {
        self.origin.waiter =
            Some(Waiter::Session { session: self.origin.session, address: self.origin.address, token });
        self
    }

    /// Has the answers go to a function.
    pub(crate) fn with_callback(mut self, callback: impl FnOnce(ChunkReplies) + Send + Sync + 'static) -> Self {
        self.origin.waiter = Some(Waiter::Callback(Box::new(callback)));
        self
    }
}

impl Waiter {
    pub(crate) fn answer(self, sessions: &dyn Sessions, replies: ChunkReplies) {
        match self {
            Waiter::Session { session, address, token } => sessions.replied(session, address, token, replies),
            Waiter::Callback(callback) => callback(replies),
        }
    }

    /// Tells each waiter that no answer will come.
    pub(crate) fn fail_all(waiters: impl IntoIterator<Item = Waiter>, sessions: &dyn Sessions) {
        waiters.into_iter().for_each(|waiter| waiter.answer(sessions, ChunkReplies::Unavailable));
    }
}

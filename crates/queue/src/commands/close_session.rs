//! `CloseSession` removes a session's consumers, and returns the messages that they hold as failed deliveries.

use crate::{Machine, Outcome, Reply};

use super::Scope;

pub(super) fn apply(machine: &mut Machine, scope: &Scope, out: &mut Outcome) -> Reply {
    let queues = machine.sessions.close(scope.session);
    machine.close_sessions(queues.into_iter().map(|queue| (scope.session, queue)), out);
    Reply::Done
}

//! `CloseSession` removes a session's consumers, and returns the messages that they hold as failed deliveries.

use crate::{Machine, Outcome, Reply};

use super::Scope;

pub(super) fn apply(machine: &mut Machine, scope: &Scope, out: &mut Outcome) -> Reply {
    for queue in machine.sessions.close(scope.session) {
        machine.close_session_in(queue, scope.session, out);
    }
    Reply::Done
}

//! `NodeDown` declares incarnations of a node over: it closes their sessions, and refuses their chunks from now on.

use types::NodeId;

use crate::{Machine, Outcome, Reply};

pub(super) fn apply(machine: &mut Machine, node: NodeId, boot: u64, sessions_up_to: u64, out: &mut Outcome) -> Reply {
    machine.producers.fence(node, boot);
    for (session, queue) in machine.sessions.close_node(node, sessions_up_to) {
        machine.close_session_in(queue, session, out);
    }
    Reply::Done
}

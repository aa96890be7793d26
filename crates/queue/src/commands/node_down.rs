//! `NodeDown` declares incarnations of a node over: it closes their sessions, and refuses their chunks from now on.

use types::NodeId;

use crate::{Machine, Outcome, Reply};

pub(super) fn apply(machine: &mut Machine, node: NodeId, boot: u64, sessions_up_to: u64, out: &mut Outcome) -> Reply {
    // With zero, the leader knew the node only from a queue that had arrived. It may have sent its first chunk since.
    let since =
        machine.producers().into_iter().find(|producer| producer.node == node && boot == 0 && machine.epoch() > 0);
    machine.producers.fence(node, since.map_or(boot, |producer| producer.boot));
    let pairs = machine.sessions.close_node(node, sessions_up_to);
    machine.close_sessions(pairs.into_iter(), out);
    Reply::Done
}

/// Applies `NodeLoss`, which holds for the rest of its chunk.
pub(super) fn note_loss(machine: &mut Machine) -> Reply {
    machine.is_node_loss = true;
    Reply::Done
}

//! Follows each connection until its node has dropped it. Checks takeovers, and decides which DISCONNECTs forbid a will.
//!
//! - No will arrives after a normal DISCONNECT, unless the node was disturbed and unreachable, knew no leader, needed 3
//!   s, or had closed for a failure, or an earlier CONNECT was in flight.
//! - At a CONNACK, the client id's earlier connections are closed. If one of the two nodes was disturbed, or the
//!   CONNECT took 3 s, they are closed after the faults.
//!
//! A node counts as disturbed while it is down or has a broken link, and for 14 s after a network fault.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use replication::Groups as _;

use super::{Context, client_id, ledger::Ledger, socket::Socket};
use crate::{oracle::Verdict, world::World};

/// A node that needs longer for a CONNECT or DISCONNECT counts as unable to commit it. This is the simulation's `peer_grace`.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Parts of the reasons with which a connection ends by DISCONNECT or by a takeover. With any other reason, a failure has
/// closed it before it came to the DISCONNECT.
const ORDERLY_ENDINGS: [&str; 2] = ["DISCONNECT", "client id"];

/// The connections that nodes still have. The number of a connection is that of its will.
#[derive(Debug, Default)]
pub(super) struct Connections {
    unfinished: BTreeMap<usize, Connection>,
    accepted: u64,
    takeovers: u64,
    disconnects: u64,
    checked_disconnects: u64,
}

#[derive(Debug)]
struct Connection {
    device: usize,
    node: usize,
    socket: Arc<Socket>,
    opened_at: Duration,
    is_accepted: bool,
    /// Set if an earlier CONNECT of the device was still in flight, which may take the client id from this one.
    is_contested: bool,
    disconnected_at: Option<Duration>,
    /// Set once any node has taken its node for unreachable.
    was_unreachable: bool,
}

impl Connection {
    fn is_open(&self) -> bool {
        !self.socket.state.lock().is_closed_by_node
    }

    fn is_finished(&self) -> bool {
        self.socket.state.lock().is_finished
    }

    /// Returns whether the node of a connection that has just finished was able to commit its DISCONNECT.
    fn could_commit_disconnect(&self, world: &World) -> bool {
        let Some(sent_at) = self.disconnected_at else { return false };
        let state = self.socket.state.lock();
        !self.is_contested
            && ORDERLY_ENDINGS.iter().any(|part| state.ending.contains(part))
            && (!self.was_unreachable || world.is_calm_since(self.node, sent_at))
            && world.trace.elapsed() < sent_at + COMMIT_TIMEOUT
            && world.running(self.node).is_some_and(|node| node.replication.leaderless().is_empty())
    }
}

impl Connections {
    /// Notes that a device sends CONNECT.
    pub(super) fn opened(&mut self, context: &Context<'_>, number: usize, node: usize, socket: Arc<Socket>) {
        let earlier = || self.unfinished.values().filter(|other| other.device == context.device);
        self.takeovers += u64::from(earlier().any(Connection::is_open));
        let connection = Connection {
            device: context.device,
            node,
            socket,
            opened_at: context.now,
            is_accepted: false,
            is_contested: earlier().any(|other| !other.is_accepted),
            disconnected_at: None,
            was_unreachable: false,
        };
        self.unfinished.insert(number, connection);
    }

    /// Checks at a CONNACK that the device's earlier connections are closed, unless their nodes may be unreachable.
    pub(super) fn accepted(&mut self, context: &Context<'_>, number: usize) -> Verdict {
        self.accepted += 1;
        let Some(new) = self.unfinished.get_mut(&number) else { return Ok(()) };
        new.is_accepted = true;
        if context.now >= new.opened_at + COMMIT_TIMEOUT {
            // A CONNECT does not wait for ever for a connection that is stuck.
            return Ok(());
        }
        let new_node = new.node;
        for (old_number, old) in self.unfinished.range(..number).filter(|(_, old)| old.device == context.device) {
            let is_calm = |node| context.world.is_calm_since(node, old.opened_at);
            if old.is_accepted && old.is_open() && is_calm(old.node) && is_calm(new_node) {
                return Err(format!("connection {number} is accepted while connection {old_number} is open"));
            }
        }
        Ok(())
    }

    /// Notes that a device has sent a normal DISCONNECT.
    pub(super) fn disconnected(&mut self, number: usize, now: Duration) {
        self.disconnects += 1;
        if let Some(connection) = self.unfinished.get_mut(&number) {
            connection.disconnected_at = Some(now);
        }
    }

    /// Marks the connections whose nodes are unreachable now. Until then, a DISCONNECT counts during network faults too.
    pub(super) fn watch_nodes(&mut self, world: &World, nodes: usize) {
        let running: Vec<_> = (0..nodes).map(|at| world.running(at)).collect();
        for connection in self.unfinished.values_mut().filter(|one| !one.was_unreachable) {
            let Some(own) = &running[connection.node] else { continue };
            let id = own.replication.node();
            connection.was_unreachable = running.iter().flatten().any(|other| !other.replication.is_node_up(id));
        }
    }

    /// Removes the connections that their nodes have dropped, and forbids the wills of those that have ended normally.
    pub(super) fn remove_finished(&mut self, world: &World, ledger: &mut Ledger) -> Verdict {
        for (number, connection) in self.unfinished.iter().filter(|(_, one)| one.is_finished()) {
            let ending = connection.socket.state.lock().ending.clone();
            world.trace.event(&client_id(connection.device), format_args!("connection {number} is finished: {ending}"));
            if connection.could_commit_disconnect(world) {
                self.checked_disconnects += 1;
                ledger.forbid(*number)?;
            }
        }
        self.unfinished.retain(|_, one| !one.is_finished());
        Ok(())
    }

    /// Describes a client id that has two connections. In the end none may.
    pub(super) fn duplicate(&self) -> Option<String> {
        let mut by_device = BTreeMap::new();
        self.unfinished.iter().find_map(|(number, connection)| {
            let other = by_device.insert(connection.device, number)?;
            Some(format!("{} has the connections {other} and {number}", client_id(connection.device)))
        })
    }

    pub(super) fn summary(&self) -> String {
        let Connections { accepted, takeovers, disconnects, checked_disconnects, .. } = self;
        format!(
            "{accepted} connections, {takeovers} takeovers, {checked_disconnects} of {disconnects} DISCONNECTs checked"
        )
    }
}

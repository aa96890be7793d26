//! The alarms of all nodes. Each node tells the others which of its alarms stand; publishers everywhere wait while any
//! alarm stands.
//!
//! The alarms of a node that cannot be reached do not count: it takes nothing in anyway.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use proto::generated::peer as p;
use types::NodeId;

use crate::{
    api::{AlarmKind, Sessions},
    peers::{Peers, liveness::Liveness, room::Allowance, wire},
};

/// The alarms of this node, and those that its peers have told it of.
pub struct Alarms {
    node: NodeId,
    peers: Arc<Peers>,
    liveness: Arc<Liveness>,
    sessions: Arc<dyn Sessions>,
    /// The write budget during a disk alarm.
    pub allowance: Arc<Allowance>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The alarms that each node reported last, this one included.
    nodes: BTreeMap<NodeId, BTreeSet<AlarmKind>>,
    /// The alarms that the sessions were told of last.
    told: Vec<(NodeId, AlarmKind)>,
}

impl Alarms {
    pub(crate) fn new(
        node: NodeId,
        peers: Arc<Peers>,
        liveness: Arc<Liveness>,
        sessions: Arc<dyn Sessions>,
        allowance: Arc<Allowance>,
    ) -> Self {
        Alarms { node, peers, liveness, sessions, allowance, state: Mutex::default() }
    }

    /// Raises or clears an alarm of this node, and tells the peers.
    pub fn set_local(&self, kind: AlarmKind, stands: bool) {
        let mut state = self.state.lock();
        let own = state.nodes.entry(self.node).or_default();
        let is_news = if stands { own.insert(kind) } else { own.remove(&kind) };
        if is_news {
            // Under the lock, so that the last word is the last that peers hear.
            self.peers.control_all(&message(own));
            self.refresh(&mut state);
        }
    }

    /// Tells a peer all alarms of this node: its control link has just come up, so it may have missed some.
    pub(crate) fn link_up(&self, peer: NodeId) {
        let mut state = self.state.lock();
        self.peers.control(peer, message(state.nodes.entry(self.node).or_default()));
    }

    /// Notes the alarms that a peer reports.
    pub fn heard(&self, peer: NodeId, alarms: p::Alarms) {
        let mut state = self.state.lock();
        let kinds = [(AlarmKind::Memory, alarms.memory), (AlarmKind::Disk, alarms.disk)];
        state.nodes.insert(peer, kinds.into_iter().filter(|(_, stands)| *stands).map(|(kind, _)| kind).collect());
        self.refresh(&mut state);
    }

    /// Counts the alarms again, after a peer came or went.
    pub(crate) fn peers_changed(&self) {
        self.refresh(&mut self.state.lock());
    }

    /// Returns the alarms that stand on this node and on those that it can reach.
    pub fn standing(&self) -> Vec<(NodeId, AlarmKind)> {
        self.state.lock().told.clone()
    }

    fn refresh(&self, state: &mut State) {
        let is_there = |node: NodeId| node == self.node || self.liveness.is_up(node);
        let there = state.nodes.iter().filter(|(node, _)| is_there(**node));
        let standing: Vec<_> = there.flat_map(|(node, kinds)| kinds.iter().map(|kind| (*node, *kind))).collect();
        if standing != state.told {
            state.told.clone_from(&standing);
            let short_of_disk = standing.iter().filter(|(_, kind)| *kind == AlarmKind::Disk).map(|(node, _)| *node);
            self.allowance.follow(short_of_disk.collect(), self.peers.nodes().len() + 1);
            self.sessions.alarms_changed(standing);
        }
    }
}

fn message(kinds: &BTreeSet<AlarmKind>) -> p::Message {
    let (memory, disk) = (kinds.contains(&AlarmKind::Memory), kinds.contains(&AlarmKind::Disk));
    wire::message(p::message::Kind::Alarms(p::Alarms { memory, disk }))
}

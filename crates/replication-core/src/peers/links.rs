//! All links of this node, by peer.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, OnceLock, Weak},
};

use parking_lot::RwLock;
use proto::generated::peer::Message;
use telemetry::Shutdown;
use types::NodeId;

use crate::environment::{GroupThreads, Network};
use crate::peers::{
    Local,
    history::History,
    link::{Down, Link, LinkEvents, LinkKind},
    outbox::Outbox,
};

/// A peer and where it listens for other nodes.
#[derive(Clone, Debug)]
pub struct PeerAddress {
    /// The peer's id.
    pub node: NodeId,
    /// The peer's name, for logs.
    pub name: String,
    /// `host:port`
    pub address: String,
}

/// The links that this node dials to all its peers.
#[derive(Debug)]
pub struct Peers {
    network: Arc<dyn Network>,
    threads: GroupThreads,
    local: Local,
    history: Arc<History>,
    peers: RwLock<BTreeMap<NodeId, PeerLinks>>,
    /// Who hears of events on the links. It owns these links, so the reference is weak; it is set when dialling starts.
    events: OnceLock<Weak<dyn LinkEvents>>,
}

#[derive(Debug)]
struct PeerLinks {
    name: String,
    address: String,
    raft: Arc<Outbox>,
    /// For each Raft thread after the first.
    lanes: Vec<Arc<Outbox>>,
    control: Arc<Outbox>,
    forward: Arc<Outbox>,
    stop: Shutdown,
}

impl PeerLinks {
    fn new(peer: &PeerAddress, threads: &GroupThreads) -> Self {
        let (raft, control, forward) = (Arc::default(), Arc::default(), Arc::default());
        let lanes = (1..threads.count()).map(|_| Arc::default()).collect();
        let (name, address) = (peer.name.clone(), peer.address.clone());
        PeerLinks { name, address, raft, lanes, control, forward, stop: Shutdown::new() }
    }

    fn all(&self) -> impl Iterator<Item = (LinkKind, &Arc<Outbox>)> {
        let kinds =
            [(LinkKind::Raft, &self.raft), (LinkKind::Control, &self.control), (LinkKind::Forward, &self.forward)];
        kinds.into_iter().chain((1..).map(LinkKind::Lane).zip(&self.lanes))
    }
}

impl Peers {
    pub(crate) fn new(
        network: Arc<dyn Network>,
        threads: GroupThreads,
        local: Local,
        addresses: &[PeerAddress],
    ) -> Self {
        let peers = RwLock::new(addresses.iter().map(|peer| (peer.node, PeerLinks::new(peer, &threads))).collect());
        Peers { network, threads, local, history: Arc::default(), peers, events: OnceLock::new() }
    }

    /// Starts to dial all peers.
    pub(crate) fn start(&self, events: &Arc<dyn LinkEvents>) {
        drop(self.events.set(Arc::downgrade(events)));
        for (peer, links) in self.peers.read().iter() {
            self.dial(*peer, links);
        }
    }

    /// Brings the links in line with these addresses: links to other nodes or addresses end, new ones are dialled.
    pub fn set(&self, addresses: &[PeerAddress]) {
        for node in self.nodes() {
            let known = self.address(node);
            if !addresses.iter().any(|peer| peer.node == node && Some(&peer.address) == known.as_ref()) {
                self.hang_up(node);
            }
        }
        let mut peers = self.peers.write();
        for peer in addresses {
            if let Entry::Vacant(place) = peers.entry(peer.node) {
                self.dial(peer.node, place.insert(PeerLinks::new(peer, &self.threads)));
            }
        }
    }

    /// Closes the links to a node.
    pub fn hang_up(&self, node: NodeId) {
        let Some(links) = self.peers.write().remove(&node) else { return };
        links.stop.request("the peer was removed or changed its address");
        if let Some(events) = self.events.get().and_then(Weak::upgrade) {
            links.all().for_each(|(kind, _)| events.down(node, kind, Down::Unreachable));
        }
    }

    fn dial(&self, peer: NodeId, links: &PeerLinks) {
        let Some(events) = self.events.get().and_then(Weak::upgrade) else { return };
        for (kind, outbox) in links.all() {
            let thread = if let LinkKind::Lane(lane) = kind { self.threads.get(lane) } else { None };
            let _entered = thread.map(tokio::runtime::Handle::enter);
            Link {
                network: Arc::clone(&self.network),
                local: self.local.clone(),
                history: Arc::clone(&self.history),
                peer,
                name: links.name.clone(),
                address: links.address.clone(),
                kind,
                outbox: Arc::clone(outbox),
                events: Arc::clone(&events),
                stop: links.stop.clone(),
            }
            .spawn();
        }
    }

    pub(crate) fn network(&self) -> &dyn Network {
        &*self.network
    }

    /// Returns this node's identity.
    pub fn local(&self) -> &Local {
        &self.local
    }

    /// Returns what this node and its peers remember of each other.
    pub fn history(&self) -> &Arc<History> {
        &self.history
    }

    /// Returns the peers to which this node has links.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.peers.read().keys().copied().collect()
    }

    pub(crate) fn address(&self, node: NodeId) -> Option<String> {
        self.peers.read().get(&node).map(|links| links.address.clone())
    }

    /// Returns the name of a peer; its id when it is not known.
    pub(crate) fn name(&self, node: NodeId) -> String {
        self.peers.read().get(&node).map_or_else(|| node.to_string(), |links| links.name.clone())
    }

    pub(crate) fn outbox(&self, node: NodeId, kind: LinkKind) -> Option<Arc<Outbox>> {
        let peers = self.peers.read();
        peers.get(&node)?.all().find(|(there, _)| *there == kind).map(|(_, outbox)| Arc::clone(outbox))
    }

    /// Queues a message to one node on the forward link. It is dropped when the link is down: the sender sends it again
    /// when the link is back.
    pub(crate) fn forward(&self, node: NodeId, message: Message) {
        if let Some(links) = self.peers.read().get(&node) {
            links.forward.push(message);
        }
    }

    /// Returns whether the forward link to a node takes more messages before too many wait.
    pub(crate) fn has_room(&self, node: NodeId) -> bool {
        self.peers.read().get(&node).is_none_or(|links| !links.forward.is_full())
    }

    /// Queues a message to one node on the control link, where it does not wait behind message bodies.
    pub(crate) fn control(&self, node: NodeId, message: Message) {
        if let Some(links) = self.peers.read().get(&node) {
            links.control.push(message);
        }
    }

    /// Queues a message to all nodes on their control links.
    pub(crate) fn control_all(&self, message: &Message) {
        for links in self.peers.read().values() {
            links.control.push(message.clone());
        }
    }

    /// Queues a message to all nodes on their forward links.
    pub(crate) fn broadcast(&self, message: &Message) {
        for links in self.peers.read().values() {
            links.forward.push(message.clone());
        }
    }
}

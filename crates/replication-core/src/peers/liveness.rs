//! Which peers are there, as far as this node can tell from its own links and from those that its peers dial.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};
use types::NodeId;

use crate::{peers::Down, peers::announcement::Announcement};

/// A running peer dials this node at least twice within this time once this node listens.
const DIALS_IN_WITHIN: Duration = Duration::from_secs(1);

/// A link that breaks between two running nodes is up again within this time.
const RECONNECTS_WITHIN: Duration = Duration::from_secs(3);

/// What this node knows of one peer.
#[derive(Clone, Debug)]
struct Peer {
    /// The latest incarnation that was heard of; zero when there was none.
    boot: u64,
    /// What that incarnation has announced, once it has.
    announced: Option<Announcement>,
    /// Whether this node's forward link to it is up.
    up: bool,
    down_since: Instant,
    /// Whether its address has refused connections since it was up last.
    refused: bool,
    /// What to do about it, if its release was too old at the last contact.
    too_old: Option<&'static str>,
    /// The incarnation whose process is known to be gone. That remains so when later attempts to connect fail for
    /// another reason.
    gone: Option<u64>,
    /// Number of streams that the latest incarnation has open to this node. While there are any its process lives,
    /// whether it listens or not.
    streams: u32,
    /// When it was last heard from: its link was up, or it dialled this node.
    heard_at: Instant,
}

/// Whether the sessions of a node are over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The node is there in this incarnation. The sessions of earlier incarnations are over.
    Here {
        /// The number of its incarnation.
        boot: u64,
    },
    /// The node's process is gone, or it was out of reach for too long: all its sessions are over.
    Gone,
    /// It is too early to tell.
    Unknown,
}

/// Tracks which peers are up, and what each has announced.
#[derive(Debug)]
pub struct Liveness {
    peers: Mutex<BTreeMap<NodeId, Peer>>,
    changed: Notify,
    since: Instant,
    /// Whether this node has just founded its cluster with the others.
    is_founding: AtomicBool,
}

impl Default for Liveness {
    fn default() -> Self {
        Liveness {
            peers: Mutex::default(),
            changed: Notify::new(),
            since: Instant::now(),
            is_founding: AtomicBool::new(false),
        }
    }
}

impl Liveness {
    /// Notes that the forward link to a node is up. Returns whether the node's address had refused connections before.
    pub(crate) fn up(&self, node: NodeId, boot: u64, announced: Announcement) -> bool {
        let mut peers = self.peers.lock();
        let peer = peers.entry(node).or_insert_with(Peer::new);
        (peer.up, peer.too_old) = (true, None);
        let was_refused = std::mem::take(&mut peer.refused);
        peer.heard(boot, announced);
        drop(peers);
        self.changed.notify_waiters();
        was_refused
    }

    /// Notes that this incarnation of a peer has dialled this node.
    pub fn seen(&self, node: NodeId, boot: u64, announced: Announcement) {
        let mut peers = self.peers.lock();
        let peer = peers.entry(node).or_insert_with(Peer::new);
        peer.heard(boot, announced);
        peer.heard_at = Instant::now();
        drop(peers);
        self.changed.notify_waiters();
    }

    /// Notes that an incarnation of a node has opened a stream to this one.
    pub fn stream_opened(&self, node: NodeId, boot: u64) {
        if let Some(peer) = self.peers.lock().get_mut(&node)
            && peer.boot == boot
        {
            peer.streams += 1;
        }
    }

    /// Notes that a stream of that incarnation has ended.
    pub fn stream_closed(&self, node: NodeId, boot: u64) {
        let is_last = self.peers.lock().get_mut(&node).is_some_and(|peer| {
            let is_known = peer.boot == boot && peer.streams > 0;
            peer.streams -= u32::from(is_known);
            is_known && peer.streams == 0
        });
        if is_last {
            self.changed.notify_waiters();
        }
    }

    /// Returns for how long this node has heard nothing from another one.
    pub fn silent_for(&self, node: NodeId) -> Duration {
        match self.peers.lock().get(&node) {
            Some(peer) if peer.up => Duration::ZERO,
            Some(peer) => peer.heard_at.elapsed(),
            None => self.since.elapsed(),
        }
    }

    /// Notes that the forward link to a node is down. Returns whether the node was up until now, has only now begun to
    /// refuse connections, or has only now turned out to be too old.
    pub(crate) fn down(&self, node: NodeId, why: Down) -> bool {
        let mut peers = self.peers.lock();
        let peer = peers.entry(node).or_insert_with(Peer::new);
        let refused = why == Down::Refused;
        let is_found_old = matches!(why, Down::TooOld(advice) if peer.too_old.replace(advice).is_none());
        let news = peer.up || (refused && !peer.refused) || is_found_old;
        if peer.up {
            peer.down_since = Instant::now();
            peer.heard_at = peer.down_since;
        }
        peer.up = false;
        peer.refused |= refused;
        let is_found_gone = refused && peer.streams == 0 && peer.gone.replace(peer.boot) != Some(peer.boot);
        drop(peers);
        if news || is_found_gone {
            self.changed.notify_waiters();
        }
        news
    }

    /// Notes that the cluster is new. All founders were running a moment ago, and may be of any version.
    pub fn set_founding(&self) {
        self.is_founding.store(true, Ordering::Relaxed);
    }

    /// Returns whether a node is a founder of this new cluster that has yet to report its feature level, for at most `timeout`.
    pub fn awaits_level(&self, node: NodeId, timeout: Duration) -> bool {
        self.is_founding.load(Ordering::Relaxed) && self.since.elapsed() < timeout && self.announced(node).is_none()
    }

    /// Returns what the latest incarnation of a node has announced; `None` if this node has not heard from it.
    pub fn announced(&self, node: NodeId) -> Option<Announcement> {
        self.peers.lock().get(&node)?.announced.clone()
    }

    /// Says what to do about a peer whose release is too old.
    pub fn too_old(&self, node: NodeId) -> Option<&'static str> {
        self.peers.lock().get(&node)?.too_old
    }

    /// Returns whether the link to a peer is up.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.peers.lock().get(&node).is_some_and(|peer| peer.up)
    }

    /// Tells whether a peer is there or gone. A silent one is given `grace`.
    pub fn verdict(&self, node: NodeId, grace: Duration) -> Verdict {
        match self.peers.lock().get(&node) {
            Some(peer) if peer.up => Verdict::Here { boot: peer.boot },
            Some(peer) if peer.is_gone() || peer.down_since.elapsed() > grace => Verdict::Gone,
            Some(_) | None => Verdict::Unknown,
        }
    }

    /// Returns whether a peer's process is gone, or the peer has been silent for longer than it takes to connect.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        self.verdict(node, Duration::MAX) == Verdict::Gone || self.silent_for(node) > RECONNECTS_WITHIN
    }

    /// Returns for how long the link to a node has been down; `None` when it is up, or was never tried.
    pub(crate) fn unreachable_for(&self, node: NodeId) -> Option<Duration> {
        self.peers.lock().get(&node).filter(|peer| !peer.up).map(|peer| peer.down_since.elapsed())
    }

    /// Waits for the next change. Cancel safe.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}

impl Peer {
    fn new() -> Self {
        let now = Instant::now();
        Peer {
            boot: 0,
            announced: None,
            up: false,
            down_since: now,
            refused: false,
            too_old: None,
            gone: None,
            streams: 0,
            heard_at: now,
        }
    }

    fn heard(&mut self, boot: u64, announced: Announcement) {
        if boot > self.boot {
            self.streams = 0;
        }
        if boot >= self.boot {
            self.boot = boot;
            self.announced = Some(announced);
            self.gone = None;
        }
    }

    /// Returns whether the peer's process is known to be gone. One that was never heard of may merely have moved to
    /// another address: then it will dial this node.
    fn is_gone(&self) -> bool {
        let may_have_moved = self.boot == 0 && self.down_since.elapsed() < DIALS_IN_WITHIN;
        self.gone == Some(self.boot) && self.streams == 0 && !may_have_moved
    }
}

#[cfg(test)]
mod tests;

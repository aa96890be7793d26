//! Detects that this node runs on an old copy of its data, such as a restored backup or a reverted virtual machine.
//!
//! Such a node has forgotten votes and entries that it acknowledged, so it must not act as the voter that it was (Raft §5.2,
//! §5.4.1). Its own data cannot show that, but its peers can. Each node reports the durable [`Position`] of its replicas once
//! a second, and its peers remember them. Every connection between two nodes begins with a hello in each direction, which
//! repeats what the other side has reported. A node that has less than that is reverted: it opens no more connections, and
//! its replicas answer nothing. So it exchanges no vote with a peer before it has compared its data with that peer's record.
//!
//! Only the node itself makes the comparison, and a position never decreases on an intact disk. Late or reordered reports
//! therefore cause no false alarm.

use std::{collections::BTreeMap, fmt};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message as _;
use proto::{DecodeError, generated::peer as p};
use tokio::sync::watch;
use types::{GroupId, NodeId};

use crate::{peers::wire, raft_types::LogId};

/// A lower bound of what a replica has on its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The term of its vote.
    pub(crate) term: u64,
    /// An entry that its log reaches.
    pub(crate) log: Option<LogId>,
}

impl Position {
    fn max(self, other: Position) -> Position {
        Position { term: self.term.max(other.term), log: self.log.max(other.log) }
    }

    pub(crate) fn to_wire(self, group: GroupId) -> p::Position {
        p::Position { group: group.0, term: self.term, log: self.log.as_ref().map(wire::log_id) }
    }

    pub(crate) fn from_wire(position: &p::Position) -> (GroupId, Position) {
        (GroupId(position.group), Position { term: position.term, log: position.log.map(wire::log_id_from) })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "term {} and entry {}", self.term, self.log.map_or(0, |id| id.index))
    }
}

/// The evidence that this node runs on an old copy of its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reverted {
    /// The group in which it was noticed.
    pub group: GroupId,
    /// The peer that knows of a later state.
    pub witness: NodeId,
    reported: Position,
    found: Position,
}

impl fmt::Display for Reverted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Reverted { group, reported, found, .. } = self;
        write!(f, "its replica of group {group} had reached {reported}, but the store ends at {found}")
    }
}

type Positions = BTreeMap<GroupId, Position>;
/// Returns the highest position that a replica of this node has had since it was opened.
type Replica = Box<dyn Fn() -> Position + Send>;

/// What the peers have reported of their replicas, and what they remember of this node's.
#[derive(Default)]
pub struct History {
    peers: Mutex<BTreeMap<NodeId, Positions>>,
    own: Mutex<Own>,
    reverted: watch::Sender<Option<Reverted>>,
}

#[derive(Default)]
struct Own {
    replicas: BTreeMap<GroupId, Replica>,
    /// What peers remember of groups whose replica is not open. It is compared when one is opened.
    unchecked: BTreeMap<(GroupId, NodeId), Position>,
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("History")
    }
}

/// The positions of the peers.
impl History {
    /// Remembers the positions that a peer reports.
    pub fn remember<'a>(&self, peer: NodeId, reported: impl IntoIterator<Item = &'a p::Position>) {
        let mut peers = self.peers.lock();
        for (group, position) in reported.into_iter().map(Position::from_wire) {
            let known = peers.entry(peer).or_default().entry(group).or_default();
            *known = known.max(position);
        }
    }

    /// Returns the highest positions that a peer has reported.
    pub(crate) fn of(&self, peer: NodeId) -> Vec<p::Position> {
        let peers = self.peers.lock();
        peers.get(&peer).into_iter().flatten().map(|(group, position)| position.to_wire(*group)).collect()
    }

    /// Returns the last entry of a group that any peer has reported.
    pub fn highest_committed(&self, group: GroupId) -> Option<LogId> {
        self.peers.lock().values().filter_map(|positions| positions.get(&group)?.log).max()
    }

    /// Returns the record of these peers' positions, for the store.
    pub fn record(&self, cluster_id: &Bytes, peers: &[NodeId]) -> p::PeerPositions {
        let peers = peers.iter().map(|peer| p::NodePositions { node: peer.0, positions: self.of(*peer) });
        p::PeerPositions { cluster_id: cluster_id.clone(), peers: peers.collect() }
    }

    /// Remembers the positions in a stored record. A record of another cluster is ignored: it dates from before a recovery
    /// from a lost majority.
    pub fn restore(&self, cluster_id: &Bytes, record: Bytes) -> Result<(), DecodeError> {
        let record = p::PeerPositions::decode(record).map_err(|_| DecodeError::new("positions of peers"))?;
        if record.cluster_id == *cluster_id {
            record.peers.iter().for_each(|peer| self.remember(NodeId(peer.node), &peer.positions));
        }
        Ok(())
    }
}

/// The positions of this node.
impl History {
    /// Adds a replica of this node that is being opened.
    pub(crate) fn open(&self, group: GroupId, replica: impl Fn() -> Position + Send + 'static) {
        let mut own = self.own.lock();
        own.unchecked.retain(|(of, witness), reported| {
            if *of == group {
                self.compare(group, *witness, *reported, replica());
            }
            *of != group
        });
        own.replicas.insert(group, Box::new(replica));
    }

    /// Removes a replica that is being deleted.
    pub(crate) fn close(&self, group: GroupId) {
        self.own.lock().replicas.remove(&group);
    }

    /// Compares this node's replicas with the positions that a peer remembers of them.
    pub(crate) fn verify(&self, witness: NodeId, remembered: &[p::Position]) {
        let mut own = self.own.lock();
        for (group, reported) in remembered.iter().map(Position::from_wire) {
            match own.replicas.get(&group) {
                Some(replica) => self.compare(group, witness, reported, replica()),
                None => {
                    let known = own.unchecked.entry((group, witness)).or_default();
                    *known = known.max(reported);
                }
            }
        }
    }

    /// Marks this node as reverted if a replica has less than it has reported or acknowledged to a peer.
    pub(crate) fn compare(&self, group: GroupId, witness: NodeId, reported: Position, found: Position) {
        if found.max(reported) != found && !self.is_reverted() {
            self.reverted.send_replace(Some(Reverted { group, witness, reported, found }));
        }
    }

    /// Returns whether this node was found to run on an old copy of its data. That lasts until the process ends.
    pub(crate) fn is_reverted(&self) -> bool {
        self.reverted.borrow().is_some()
    }

    /// Waits until this node is found to run on an old copy of its data. Cancel safe.
    pub async fn reverted(&self) -> Reverted {
        let mut changes = self.reverted.subscribe();
        let found = changes.wait_for(Option::is_some).await.ok().and_then(|found| found.clone());
        found.expect("the sender is a part of `self`, and the value was awaited")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_codec::log_id;

    const GROUP: GroupId = GroupId(1);
    const PEER: NodeId = NodeId(2);

    fn at(term: u64, entry_term: u64, index: u64) -> Position {
        Position { term, log: Some(log_id(entry_term, 1, index)) }
    }

    #[test]
    fn a_replica_that_lacks_a_vote_or_an_entry_that_it_reported_is_reverted() {
        for (found, is_reverted) in [
            (at(5, 4, 9), false),
            (at(6, 5, 10), false),
            (at(5, 4, 8), true),
            (at(4, 4, 9), true),
            (at(5, 3, 20), true),
            (Position::default(), true),
        ] {
            let reported = [at(5, 4, 9).to_wire(GROUP)];
            let (open_before, opened_later) = (History::default(), History::default());
            open_before.open(GROUP, move || found);
            open_before.verify(PEER, &reported);
            opened_later.verify(PEER, &reported);
            assert!(!opened_later.is_reverted(), "the replica may have been deleted");
            opened_later.open(GROUP, move || found);
            assert_eq!([open_before, opened_later].map(|history| history.is_reverted()), [is_reverted; 2], "{found}");
        }
    }

    #[test]
    fn the_highest_positions_of_a_peer_survive_a_restart_within_one_cluster() {
        let (history, cluster) = (History::default(), Bytes::from_static(b"c"));
        history.remember(PEER, &[at(5, 4, 9).to_wire(GROUP)]);
        history.remember(PEER, &[at(6, 2, 3).to_wire(GROUP)]);
        let record = Bytes::from(history.record(&cluster, &[PEER]).encode_to_vec());
        assert_eq!(record, b"\x0a\x01c\x12\x10\x08\x02\x12\x0c\x08\x01\x10\x06\x1a\x06\x08\x04\x10\x01\x18\x09"[..]);
        let restarted = History::default();
        restarted.restore(&Bytes::from_static(b"recovered"), record.clone()).unwrap();
        assert_eq!(restarted.of(PEER), []);
        restarted.restore(&cluster, record).unwrap();
        assert_eq!(restarted.of(PEER), [at(6, 4, 9).to_wire(GROUP)]);
    }
}

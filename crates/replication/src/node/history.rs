//! Keeps the positions that peers have reported in the store, so that a peer that returns with an old copy of its data is
//! recognised after a restart of this node, too.

use std::{sync::Arc, time::Duration};

use prost::Message as _;
use proto::generated::peer::PeerPositions;
use replication_core::{
    blocking,
    peers::{health::ROUND, history::Reverted},
};
use tokio::time::Instant;

use super::{Inner, Replication};
use crate::cluster::founding::{FoundingError, restored::PEER_POSITIONS};

/// How often the record is written while it changes. It is written at once when a peer is down.
const SAVE_EVERY: Duration = Duration::from_secs(10);

impl Replication {
    /// Waits until this node finds that it runs on an old copy of its data, and returns the evidence. From then on its replicas
    /// neither vote nor acknowledge anything. The node has to stop, and join again with an empty store.
    ///
    /// Cancel safe.
    pub async fn reverted(&self) -> Reverted {
        self.0.host.peers.history().reverted().await
    }

    /// Writes what the peers have last reported of their replicas to the store. To be called before the node stops.
    pub async fn save_peer_positions(&self) {
        self.0.save_positions(&self.0.positions()).await;
    }
}

impl Inner {
    /// Reads the record. To be called before the first connection to a peer.
    pub(super) fn restore_positions(&self) -> Result<(), FoundingError> {
        let Some(record) = self.host.store.read_node_value(PEER_POSITIONS)? else { return Ok(()) };
        Ok(self.host.peers.history().restore(&self.identity.cluster_id, record)?)
    }

    /// Writes the record when that is due, until the future is dropped.
    pub(super) async fn keep_positions(self: Arc<Self>) {
        let (mut saved, mut saved_at) = (self.positions(), Instant::now());
        loop {
            self.host.rounds.next(ROUND).await;
            let record = self.positions();
            let mut changed = record.peers.iter().filter(|peer| !saved.peers.contains(peer));
            if changed
                .any(|peer| saved_at.elapsed() >= SAVE_EVERY || !self.host.liveness.is_up(types::NodeId(peer.node)))
            {
                self.save_positions(&record).await;
                (saved, saved_at) = (record, Instant::now());
            }
        }
    }

    fn positions(&self) -> PeerPositions {
        self.host.peers.history().record(&self.identity.cluster_id, &self.host.peers.nodes())
    }

    async fn save_positions(&self, record: &PeerPositions) {
        // A write to a full disk would stop the node.
        if record.peers.is_empty() || self.host.store.is_full() {
            return;
        }
        let (store, record) = (Arc::clone(&self.host.store), record.encode_to_vec());
        let write = move || store.write_node_value(PEER_POSITIONS, record.into());
        if let Ok(Err(error)) = blocking::read(self.host.store.is_in_memory(), write).await {
            tracing::warn!(%error, "cannot save the log positions of the other nodes' replicas");
        }
    }
}

//! Which cluster a node belongs to when its data directory is empty, and keeping the record of that up to date (ADR 0085).

use std::{path::PathBuf, sync::Arc, time::Duration};

use capabilities::Capability;
use replication::{Metadata, OwnState, Replication};
use telemetry::Seldom;
use tokio::{task::spawn_blocking, time::sleep};

use crate::{
    cluster_secret::{self, ClusterSecret},
    config::Config,
    release::hex,
    state_dir::{Record, StateDir},
};

/// The time between two looks at the cluster.
const INTERVAL: Duration = Duration::from_millis(200);

/// A starting node's memory of its cluster.
#[derive(Clone, Debug)]
pub(crate) struct Belonging {
    pub(crate) state: StateDir,
    /// As it was at the start.
    record: Option<Record>,
    data_dir: PathBuf,
    /// Whether the record keeps an empty node from founding a cluster.
    is_binding: bool,
    /// Set if the settings name no other node.
    is_unclustered: bool,
}

impl Belonging {
    /// Reads the record. A node without data gets the members that it names as further seeds, and begins with a closed peer port
    /// unless it was in the middle of an upgrade.
    ///
    /// # Errors
    /// When the state directory or the data directory cannot be used.
    pub(crate) fn recall(config: &mut Config, has_data: bool) -> anyhow::Result<Self> {
        let state = StateDir::open(&config.node)?;
        let record = match state.record() {
            Err(error) if has_data => {
                tracing::warn!(error = format!("{error:#}"), "the record is written again from the node's data");
                None
            }
            record => record?,
        };
        // A trial node is one that never had anything to do with another.
        let binding = record.as_ref().filter(|record| !config.is_unclustered || !record.peers.is_empty());
        let cluster = &mut config.cluster;
        for peer in binding.iter().flat_map(|record| &record.peers) {
            if !cluster.seeds.contains(peer) && cluster.nodes.iter().all(|node| node.peer != *peer) {
                cluster.remembered_peers.push(peer.clone());
            }
        }
        if !has_data && !binding.is_some_and(|record| record.is_open) {
            cluster_secret::note_closed(&config.node.data_dir)?;
        }
        let (is_binding, is_unclustered) = (binding.is_some(), config.is_unclustered);
        Ok(Belonging { is_binding, is_unclustered, state, record, data_dir: config.node.data_dir.clone() })
    }

    /// Names the cluster that an empty node has to join, and says how to start anew. Empty: it may found one.
    pub(crate) fn founded(&self, config: &Config) -> String {
        match self.record.as_ref().filter(|_| self.is_binding) {
            _ if !config.cluster.id.is_empty() => format!("{}, which cluster.id says is founded", config.cluster.id),
            Some(record) => format!(
                "{}, to which this node belonged before its data directory was empty (if the disk is not mounted, mount it; to \
                 start a new cluster, stop the node and run `quorate reset` with its settings)",
                record.cluster_id
            ),
            None => String::new(),
        }
    }

    /// Returns whether the node may have lost its state directory together with its data, as a container with one volume does.
    pub(crate) fn may_be_missed(&self, secret: Option<&ClusterSecret>) -> bool {
        self.record.is_none() && !secret.is_some_and(ClusterSecret::is_remembered)
    }

    /// Keeps the record up to date, and closes the peer port when the cluster switches its data format. Never returns.
    pub(crate) async fn keep(self, secret: Option<Arc<ClusterSecret>>, replication: Replication) {
        let (mut kept, mut failures) = (None, Seldom::default());
        loop {
            let now = standing(&replication);
            if kept.as_ref() != Some(&now) {
                let (this, secret, standing) = (self.clone(), secret.clone(), now.clone());
                match spawn_blocking(move || this.store(secret.as_deref(), standing))
                    .await
                    .unwrap_or_else(|panic| Err(panic.into()))
                {
                    Ok(()) => kept = Some(now),
                    Err(error) if failures.happened(std::time::Instant::now()).is_some() => {
                        tracing::error!(
                            error = format!("{error:#}"),
                            "cannot record this node's cluster, trying again"
                        );
                    }
                    Err(_) => {}
                }
            }
            sleep(INTERVAL).await;
        }
    }

    fn store(&self, secret: Option<&ClusterSecret>, mut record: Record) -> anyhow::Result<()> {
        if !record.is_open {
            secret.map(ClusterSecret::close).transpose()?;
            cluster_secret::note_closed(&self.data_dir)?;
        }
        // A package starts such a node by itself. Its record would keep it from founding the cluster that it is set up for.
        if self.is_unclustered && record.peers.is_empty() {
            return self.state.forget_record().map(drop);
        }
        record.is_open = !cluster_secret::is_noted_closed(&self.data_dir)?;
        // So that a start on a full disk writes nothing.
        let is_same = |known: Record| Record { data_dir: String::new(), ..known } == record;
        if self.state.record().is_ok_and(|known| known.is_some_and(is_same)) {
            return Ok(());
        }
        self.state.keep_record(&record)
    }
}

/// Returns the record as the cluster has it, where `is_open` only means that its format is an old one.
fn standing(replication: &Replication) -> Record {
    let is_open = !replication.read().has(Capability::ClosedPeerPort);
    // A removed node that is emptied must not come back unless its settings say so.
    let is_removed = replication.own_state() == OwnState::Gone;
    Record {
        data_dir: String::new(),
        cluster_id: hex(replication.cluster_id()),
        peers: if is_removed { Vec::new() } else { replication.peer_addresses() },
        is_open,
    }
}

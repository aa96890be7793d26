//! Notices that another cluster dials this node as its member. That is all that a node has to go by if it has lost the record
//! of its cluster together with its data (ADR 0085).

use std::{fmt, net::IpAddr, sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use proto::generated::peer::Hello;
use storage::LogStore;
use tokio::time::Instant;

use super::Founding;

/// Key of the id of the cluster that this node has founded from an empty disk.
const FOUNDED: &str = "founded-empty";
/// The members of a cluster dial a node within this time once it listens.
const DIALLED_WITHIN: Duration = Duration::from_secs(1);
/// The time between two looks for the claim of a node with another secret.
const LOOK: Duration = Duration::from_millis(200);
/// A claim that only causes a warning is over after this silence.
const SILENCE: Duration = Duration::from_secs(30);

/// That a node of another cluster with the same name dials this one as its member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    cluster_id: Bytes,
    from: Option<IpAddr>,
    at: Instant,
    /// Set if this node has founded its own cluster from an empty disk, which may have been a mistake. It then serves no client
    /// until it restarts. Any other cluster is an operator's choice, such as a restore, and old nodes must not stop it.
    pub stops_service: bool,
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.from.map_or_else(|| "a node".to_owned(), |from| format!("the node at {from}"));
        write!(f, "{node} dials this one as a member of another cluster")
    }
}

impl Founding {
    /// Notes that a node dials this one as a member.
    pub(crate) fn dialled(&self, hello: &Hello, from: Option<IpAddr>) {
        if hello.cluster_name == self.config.cluster_name && !self.is_own(&hello.cluster_id) {
            let cluster_id = Bytes::copy_from_slice(&hello.cluster_id);
            self.claim.send_replace(Some(Claim { cluster_id, from, at: Instant::now(), stops_service: false }));
        }
    }

    /// Returns the claim of another cluster on this node. `is_alone` says that its own cluster has no other member.
    pub(crate) fn claim(&self, is_alone: bool) -> Option<Claim> {
        let stops_service = self.has_founded.load(Ordering::Relaxed);
        let Some(claim) = self.claim.borrow().clone().filter(|claim| !self.is_own(&claim.cluster_id)) else {
            return self.unproven_claim().filter(|_| is_alone);
        };
        (stops_service || claim.at.elapsed() < SILENCE).then_some(Claim { stops_service, ..claim })
    }

    /// Returns the claim of a node with another secret. Anybody can pretend one, so it stops only a node that may just have lost
    /// the right secret: one that has generated its own and founded its cluster since it started.
    fn unproven_claim(&self) -> Option<Claim> {
        let secrets = self.config.environment.network.secrets()?;
        let from = Some(secrets.foreign_member()?);
        let is_new = self.listens_since.is_some() && !secrets.is_configured();
        let stops_service = is_new && self.has_founded.load(Ordering::Relaxed);
        Some(Claim { cluster_id: Bytes::new(), from, at: Instant::now(), stops_service })
    }

    /// Waits for a claim that stops the node's service, and keeps it until the node restarts.
    pub(crate) async fn stopping_claim(&self, is_alone: impl Fn() -> bool) -> Claim {
        let mut changes = self.claim.subscribe();
        loop {
            if let Some(claim) = self.claim(is_alone()).filter(|claim| claim.stops_service) {
                self.claim.send_replace(Some(claim.clone()));
                return claim;
            }
            // The sender is `self`. It does not tell of unproven claims.
            tokio::select! {
                _ = changes.changed() => {}
                () = tokio::time::sleep(LOOK), if self.listens_since.is_some() && is_alone() => {}
            }
        }
    }

    /// Returns what an empty node waits for, if other nodes may miss it.
    pub(super) fn awaited_claim(&self) -> Option<String> {
        let advice = "set cluster.seeds to join it, or stop its nodes; then restart this one";
        if let Some(claim) = &*self.claim.borrow() {
            return Some(format!("a member of its cluster ({claim}: {advice})"));
        }
        if let Some(from) = self.config.environment.network.secrets().and_then(|secrets| secrets.foreign_member()) {
            return Some(format!(
                "a member of its cluster (the node at {from} dials this one as a member, with another cluster secret: give this \
                 node that secret, and {advice})"
            ));
        }
        self.listens_since.filter(|since| since.elapsed() < DIALLED_WITHIN).map(|_| "any that miss this one".to_owned())
    }

    /// Stores that this node has just founded this cluster.
    pub(super) fn note_founded(store: &dyn LogStore, cluster_id: &Bytes) -> Result<(), storage::Error> {
        store.write_node_value(FOUNDED, cluster_id.clone())
    }

    /// Reads whether this node has founded its cluster. A restore and a forced recovery give it another id.
    pub(super) fn recall_founded(&self, store: &dyn LogStore) -> Result<(), storage::Error> {
        let has_founded = store.read_node_value(FOUNDED)?.is_some_and(|id| self.is_own(&id));
        self.has_founded.store(has_founded, Ordering::Relaxed);
        Ok(())
    }

    fn is_own(&self, cluster_id: &[u8]) -> bool {
        self.record.read().as_ref().is_some_and(|record| record.cluster_id == cluster_id)
    }
}

//! The keys of the [node values](storage::LogStore::read_node_value) that say whose store it is.

use bytes::Bytes;
use prost::Message as _;
use proto::generated::peer::{FoundReply, RestoredVolumes};
use storage::LogStore;

/// The store's random id.
pub const UUID: &str = "uuid";
/// The founding record of its cluster.
pub const CLUSTER: &str = "cluster";
/// The last restore of all volumes in which it took part.
pub const RESTORED: &str = "restored";

/// Returns the cluster's id and the label of its last restore, or `None` if they cannot be read. The logs of stores that differ
/// in these have nothing to do with each other.
pub(crate) fn lineage(store: &dyn LogStore) -> Option<(Bytes, String)> {
    let record = FoundReply::decode(store.read_node_value(CLUSTER).ok()??).ok()?;
    let restored = RestoredVolumes::decode(store.read_node_value(RESTORED).ok()?.unwrap_or_default()).ok()?;
    Some((record.cluster_id, restored.label))
}

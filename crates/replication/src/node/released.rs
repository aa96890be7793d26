//! What only programs that were written against earlier releases use.

use capabilities::{Capability, DataFormat};
use types::NodeId;

use super::Replication;

impl Replication {
    /// Switches the cluster to data format 3, as [`Replication::adopt`] does.
    #[deprecated(note = "use `adopt`")]
    pub async fn adopt_stream_format(&self) -> bool {
        self.adopt(DataFormat::V3).await
    }

    /// Switches the cluster to data format 4, as [`Replication::adopt`] does.
    #[deprecated(note = "use `adopt`")]
    pub async fn adopt_format_4(&self) -> bool {
        self.adopt(DataFormat::V4).await
    }

    /// Returns whether another node can be asked what its clients do.
    #[deprecated(note = "use `peer_has`")]
    pub fn tells_statistics(&self, node: NodeId) -> bool {
        self.peer_has(node, Capability::NodeStatistics)
    }

    /// Returns whether another node can be asked for its cached logins.
    #[deprecated(note = "use `peer_has`")]
    pub fn shares_logins(&self, node: NodeId) -> bool {
        self.peer_has(node, Capability::SharedLogins)
    }

    /// Returns whether another node can be asked for its publishers and consumers of streams.
    #[deprecated(note = "use `peer_has`")]
    pub fn lists_stream_clients(&self, node: NodeId) -> bool {
        self.peer_has(node, Capability::StreamClientLists)
    }
}

//! The settings that all links of a node share.

use crate::Hosts;

/// The settings that all links of a node share.
#[derive(Clone, Debug)]
pub struct Config {
    /// The hosts that links may connect to.
    pub hosts: Hosts,
    /// The most links in the cluster.
    pub count_max: usize,
    /// The largest body that a link takes from another broker. Unit: bytes.
    pub message_bytes_max: usize,
    /// The name that the cluster shows to its clients.
    pub cluster_name: String,
    /// Tells the cluster from others with the same name.
    pub cluster_id: String,
}

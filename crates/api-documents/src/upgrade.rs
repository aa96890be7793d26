//! `/api/upgrade`

use serde::{Deserialize, Serialize};

/// The upgrade of the cluster, as the node that answers sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Upgrade {
    /// The cluster's data format.
    pub data_format: u32,
    /// The newest format that the node reads.
    pub latest_data_format: u32,
    /// `finished`, `held` or `in_progress`.
    pub state: String,
    /// Whether the cluster has a stored hold. The settings of nodes can hold the upgrade too.
    pub hold: bool,
    /// The member that a switch of format waits for, and what to do about it.
    pub waiting: Option<String>,
    /// All members.
    pub nodes: Vec<NodeVersion>,
}

/// The version of a member. Of one that is down, it is the last that was heard, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeVersion {
    /// Its name.
    pub name: String,
    /// Whether it can be reached.
    pub running: bool,
    /// Its version, if it reports one.
    pub version: Option<String>,
    /// The newest data format that it reads, if that is known.
    pub latest_data_format: Option<u32>,
    /// Set for a node of 0.5.0 whose settings hold the upgrade.
    pub holds_upgrade: bool,
}

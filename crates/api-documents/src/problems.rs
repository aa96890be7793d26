//! `/api/quorate/problems`.

use serde::{Deserialize, Serialize};

/// The cluster's problems that the caller is allowed to see.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Problems {
    /// The problems, errors first.
    pub problems: Vec<Problem>,
    /// The number of further problems. They are of kinds that are listed.
    pub omitted: usize,
    /// The running nodes that have not reported their own problems.
    pub unchecked_nodes: Vec<String>,
}

/// One thing that is wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Problem {
    /// A fixed name for programs, such as `quota_full`.
    pub kind: String,
    /// How bad it is.
    pub severity: Severity,
    /// The affected object.
    pub object: ProblemObject,
    /// What is wrong, in sentences that name the object.
    pub cause: String,
    /// What an operator can do.
    pub next_step: String,
    /// The shipped Prometheus alerts that report it.
    pub alerts: Vec<String>,
}

/// How bad a problem is. The worse one is the lesser.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Clients are blocked or refused, or data is at risk.
    Error,
    /// The cluster works, but needs attention.
    #[default]
    #[serde(other)]
    Warning,
}

/// What has a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum ProblemObject {
    /// A node.
    Node {
        /// Its name.
        name: String,
    },
    /// A virtual host.
    Vhost {
        /// Its name.
        name: String,
    },
    /// A user.
    User {
        /// The user's name.
        name: String,
    },
    /// A queue.
    Queue {
        /// Its virtual host.
        vhost: String,
        /// Its name.
        name: String,
    },
    /// A shovel or federation link.
    Link {
        /// Its virtual host.
        vhost: String,
        /// Its name.
        name: String,
    },
    /// The cluster as a whole. An object of a later version reads as this.
    #[default]
    #[serde(other)]
    Cluster,
}

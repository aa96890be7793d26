//! `cluster.json`: tells other programs the addresses and processes of a local cluster.

use std::{collections::BTreeMap, fs, io::ErrorKind};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::ClusterSpec;

/// The content of `cluster.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFile {
    /// The nodes, in the order of their numbers from 1.
    pub nodes: Vec<NodeEntry>,
}

/// One node of the cluster. Addresses are `host:port`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// The node's name: `node1`, ...
    pub name: String,
    /// The node's process id; null while the node does not run.
    pub pid: Option<u32>,
    /// When that process started, which tells it from a later one with the same id.
    pub started: Option<String>,
    /// The address for AMQP clients.
    pub amqp: String,
    /// The address of the HTTP API, with health and metrics.
    pub http: String,
    /// The address for the other nodes.
    pub peer: String,
    /// The absolute path of the node's data directory.
    pub data_dir: String,
    /// The address for AMQP clients with TLS, in a cluster that has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amqps: Option<String>,
    /// The address of the HTTP API with TLS, in a cluster that has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub https: Option<String>,
    /// The addresses for MQTT, STOMP and ZeroMQ by their keys in `[listen]`, in a cluster that serves them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub listeners: BTreeMap<String, String>,
}

impl ClusterFile {
    /// Makes the content for a cluster of which no node runs.
    pub fn new(spec: &ClusterSpec) -> Self {
        let entry = |(node, number): (harness::Node, usize)| NodeEntry {
            data_dir: node.data_dir().to_string_lossy().into_owned(),
            name: node.name,
            pid: None,
            started: None,
            amqp: node.amqp,
            http: node.http,
            peer: node.peer,
            amqps: None,
            https: None,
            listeners: spec.optional_listeners(number, false),
        };
        ClusterFile { nodes: spec.nodes().into_iter().zip(1..).map(entry).collect() }
    }

    /// Makes the content for a cluster with TLS of which no node runs.
    pub fn secure(spec: &ClusterSpec) -> Self {
        let mut file = Self::new(spec);
        for (node, number) in file.nodes.iter_mut().zip(1..) {
            let [amqps, https] = spec.secure_addresses(number);
            (node.amqps, node.https) = (Some(amqps), Some(https));
            node.listeners = spec.optional_listeners(number, true);
        }
        file
    }

    /// Whether the cluster has TLS.
    pub fn is_secure(&self) -> bool {
        self.nodes.iter().any(|node| node.amqps.is_some())
    }

    /// Reads the cluster's file; `None` when there is none, that is when no cluster was started or it was taken down.
    ///
    /// # Errors
    /// When the file is damaged.
    pub fn read(spec: &ClusterSpec) -> Result<Option<Self>> {
        let path = spec.cluster_file();
        match fs::read(&path) {
            Ok(bytes) => {
                let file = serde_json::from_slice(&bytes).with_context(|| format!("{} is damaged", path.display()))?;
                Ok(Some(file))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Replaces the cluster's file; a reader sees the old one or the new one.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, spec: &ClusterSpec) -> Result<()> {
        let path = spec.cluster_file();
        let fresh = path.with_extension("new");
        fs::write(&fresh, serde_json::to_vec_pretty(self)?)
            .with_context(|| format!("cannot write {}", fresh.display()))?;
        fs::rename(&fresh, &path).with_context(|| format!("cannot write {}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_is_read_and_nothing_is_read_where_nothing_was_written() {
        let folder = tempfile::tempdir().unwrap();
        let spec = ClusterSpec::standard(folder.path());
        fs::create_dir_all(&spec.folder).unwrap();
        assert_eq!(ClusterFile::read(&spec).unwrap(), None);
        let mut file = ClusterFile::new(&spec);
        file.nodes[1].pid = Some(7);
        file.write(&spec).unwrap();
        assert_eq!(ClusterFile::read(&spec).unwrap(), Some(file));
        ClusterFile::secure(&spec).write(&spec).unwrap();
        let secure = ClusterFile::read(&spec).unwrap().unwrap();
        assert!(secure.is_secure() && !ClusterFile::new(&spec).is_secure());
        assert_eq!(secure.nodes[0].amqps.as_deref(), Some("127.0.0.1:5671"));
        fs::write(spec.cluster_file(), "{").unwrap();
        assert!(ClusterFile::read(&spec).is_err());
    }
}

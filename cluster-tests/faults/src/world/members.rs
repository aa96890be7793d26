//! Nodes that join a running cluster or leave it. They join in the order of their numbers, and leave in reverse.

use std::{fs, net::SocketAddr};

use anyhow::{Result, ensure};

use super::{Node, READY_TIME_MAX, Version, World};
use crate::secure;

/// The reason that a member logs when it refuses a node without TLS.
const NO_TLS: &str = "it does not use a cluster secret";
/// The reason that a member logs when it refuses a node with another secret.
const OTHER_SECRET: &str = "it has another cluster secret";

impl World {
    /// Returns the AMQP addresses of all nodes, including those that have not joined.
    pub(crate) fn amqp_addresses(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.amqp).collect()
    }

    /// Starts nodes of the tested version until there are `count`, without waiting for them to join.
    pub(crate) fn grow_to(&mut self, count: usize) -> Result<()> {
        ensure!(count <= self.nodes.len(), "the scenario has only {} nodes", self.nodes.len());
        for number in self.shape.members + 1..=count {
            self.set_version(number, Version::New)?;
            if self.node(number).secret.is_none() && secure::folder().is_none() {
                self.nodes[number - 1].secret = Some(self.api(1).secret()?);
            }
            self.start(&[number])?;
            self.shape.members = number;
        }
        Ok(())
    }

    /// Starts a node of this version that knows only the name of the cluster and its addresses. It must be refused.
    pub(crate) fn ensure_stranger_is_refused(&self, version: Version) -> Result<()> {
        let binary = if version == Version::Old { self.shape.old_binary.as_ref() } else { None };
        let folder = self.node(1).folder.with_file_name(format!("stranger-{version:?}"));
        let mut stranger = Node::new(&folder, binary.unwrap_or(&self.binary), self.nodes.len() + 1, &self.shape);
        fs::create_dir_all(&stranger.folder)?;
        let members: Vec<_> = self.nodes.iter().map(|node| (node.name(), node.peer.clone())).collect();
        stranger.write_config(&members, self.shape.settings)?;
        // A member logs each refusal only now and then, but this one is the first of its kind.
        let reason = if version == Version::Old { NO_TLS } else { OTHER_SECRET };
        let refusals = || self.nodes.iter().map(|node| node.log().matches(reason).count()).sum::<usize>();
        let before = refusals();
        stranger.start()?;
        stranger.process()?.until(READY_TIME_MAX, || {
            ensure!(refusals() > before, "no member has refused the stranger");
            Ok(())
        })?;
        ensure!(self.api(1).members()? == self.all(), "a stranger has joined{}", stranger.log_tail());
        Ok(())
    }

    /// Kills all but the first `count` nodes, and leaves them out of [`World::all`].
    pub(crate) fn shrink_to(&mut self, count: usize) -> Result<()> {
        self.kill(&self.all()[count..])?;
        self.shape.members = count;
        Ok(())
    }
}

//! Nodes that join a running cluster or leave it. They join in the order of their numbers, and leave in reverse.

use std::net::SocketAddr;

use anyhow::{Result, ensure};

use super::{Version, World};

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
            self.start(&[number])?;
            self.shape.members = number;
        }
        Ok(())
    }

    /// Kills all but the first `count` nodes, and leaves them out of [`World::all`].
    pub(crate) fn shrink_to(&mut self, count: usize) -> Result<()> {
        self.kill(&self.all()[count..])?;
        self.shape.members = count;
        Ok(())
    }
}

//! Adds groups to a running cluster, and takes the orders to move queues between them.

use std::{collections::BTreeSet, io, sync::Arc};

use metadata::{ClusterCommand, GROUPS_MAX, MoveCommand, Replicas};
use replication_core::{api::Groups, blocking};
use tokio::sync::oneshot;
use types::{GroupId, NodeId, QueueId};

use super::{ClusterError, Inner, Replication};
use crate::cluster::added;

/// The most groups of one size for each node that an operator may ask for. Groups cannot be removed.
const GROUPS_PER_NODE_MAX: usize = 32;

/// Where a queue is to move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveTarget {
    /// This group.
    Group(GroupId),
    /// Any group of this size, which is added if necessary.
    Replicas(Replicas),
    /// The group that has the queue when the order is applied, which cancels its move.
    Stay,
}

impl Replication {
    /// Adds groups until there are `count` of that size. Returns a text that says what was done.
    ///
    /// # Errors
    /// When there are more already, `count` is too high, the cluster is not upgraded yet, or no majority answers.
    pub async fn grow_groups(&self, count: usize, replicas: Replicas) -> Result<String, ClusterError> {
        let (inner, size) = (&self.0, replicas.count());
        inner.record().await?;
        let cluster = inner.host.members.cluster();
        let before = cluster.groups_of(replicas).count();
        let room = usize::try_from(GROUPS_MAX.saturating_sub(cluster.shard_count())).unwrap_or(0);
        let most = (GROUPS_PER_NODE_MAX * cluster.members.len()).clamp(before, before + room);
        if !(before..=most).contains(&count) {
            return Err(ClusterError::Refused(format!(
                "cannot have {count} groups of size {size}: choose a number from {before} to {most}; groups are never removed"
            )));
        }
        while let Some(cluster) =
            Some(inner.host.members.cluster()).filter(|cluster| cluster.groups_of(replicas).count() < count)
        {
            let zones = inner.host.meta.read().zones().clone();
            let add = cluster.next_group(replicas, &zones, |node| self.is_node_up(node));
            let added = inner
                .change(
                    add.ok_or_else(|| ClusterError::Refused("no node can take a new group: undrain one".to_owned()))?,
                )
                .await;
            // It is refused when another node has added a group first.
            if inner.host.shard_count() == cluster.shard_count() {
                added?;
            }
        }
        super::admin::until(|| inner.host.members.cluster().placements.values().all(|placement| !placement.is_new))
            .await;
        Ok(format!("groups of size {size}: {count} ({} added)", count - before))
    }

    /// Orders a queue or stream to move, and returns at once. [`metadata::Machine::moves`] shows how far it is.
    ///
    /// # Errors
    /// When the queue is not replicated, its policy demands another size, there is no such group, the cluster is not upgraded
    /// yet, or no majority answers.
    pub async fn move_queue(&self, queue: QueueId, target: MoveTarget) -> Result<(), ClusterError> {
        self.0.record().await?;
        let command = match target {
            MoveTarget::Group(to) => MoveCommand::Request { queue, to },
            MoveTarget::Stay => MoveCommand::Cancel(queue),
            MoveTarget::Replicas(replicas) => MoveCommand::Resize { queue, replicas, node: self.node() },
        };
        self.0.change(ClusterCommand::Move(command)).await.map(drop)
    }
}

impl Inner {
    /// Returns the voters with which this node has to create a group, if it is new. One that replaces a lost group is written to
    /// the store instead.
    pub(super) async fn prepare_new_group(&self, group: GroupId) -> io::Result<Option<BTreeSet<NodeId>>> {
        let (node, store) = (self.identity.node, Arc::clone(&self.host.store));
        let placement =
            self.host.members.placement(group).filter(|placement| {
                placement.is_new && placement.restart.is_none() && placement.voters.contains(&node)
            });
        let Some(term) = placement.as_ref().and_then(added::restart_term) else {
            return Ok(placement.map(|placement| placement.voters));
        };
        blocking::read(store.is_in_memory(), move || added::restart(&store, group, node, term))
            .await?
            .map_err(io::Error::other)?;
        let (sender, written) = oneshot::channel();
        self.host.store.barrier(Box::new(move |result| drop(sender.send(result))));
        written.await.unwrap_or(Err(storage::Error::Closed)).map(|()| None).map_err(io::Error::other)
    }
}

//! Keeps this node in line with the members and placements in the metadata: it has links to all members, and replicas
//! of the groups that are placed here.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use metadata::{Admission, Cluster, ClusterCommand, Command, MemberState};
use replication_core::{
    blocking,
    host::Host,
    peers::PeerAddress,
    queues::shard::ShardMachine,
    raft::group::{Context, Group},
};
use tokio::time::Instant;
use types::GroupId;

use super::Inner;
use crate::cluster::{added, founding};

/// How often the reconciler looks for something that was left undone.
const ROUND: Duration = Duration::from_secs(1);
/// How long a replica must have been unwanted, and not needed by its group all the same ([`Reconciler::is_needed`]),
/// before it is deleted.
const UNWANTED_FOR: Duration = Duration::from_secs(2);

/// Keeps links and replicas in line with the metadata.
pub(super) struct Reconciler {
    pub(super) inner: Arc<Inner>,
    pub(super) context: Context,
}

impl Reconciler {
    /// Runs until the node stops.
    pub(super) async fn run(self) {
        let mut changes = self.inner.host.members.subscribe();
        let mut remembered = Cluster::default();
        let (mut unwanted, mut shards) = (BTreeMap::new(), self.inner.identity.shards);
        loop {
            if let Some(cluster) = self.inner.host.members.recorded() {
                self.link_members();
                let count = cluster.shard_count();
                if count > shards && self.remember_shards(count).await {
                    shards = count;
                }
                if remembered.members != cluster.members && self.remember(&cluster).await {
                    remembered = cluster;
                }
                self.groups(shards.min(count), &mut unwanted).await;
                self.inner.recovery.restart_groups().await;
                self.say_where().await;
            }
            self.inner.say_zone().await;
            self.inner.mark_data_format().await;
            // The sender is as old as the node: it is not dropped.
            tokio::time::timeout_at(self.inner.host.rounds.after(Instant::now(), ROUND), changes.changed()).await.ok();
        }
    }

    /// Opens and closes links, so that there is one to each other member that is not shut out.
    fn link_members(&self) {
        let Inner { host, identity, .. } = &*self.inner;
        let cluster = host.members.cluster();
        // Two members with one name have one address, and only the newer one answers there.
        let is_peer = |node| node != identity.node && !host.members.is_refused(node);
        let addresses = cluster.members.values().filter(|member| is_peer(member.node)).map(|member| PeerAddress {
            node: member.node,
            name: member.name.to_string(),
            address: host.config.address_of(member, &identity.founded),
        });
        host.peers.set(&addresses.collect::<Vec<_>>());
    }

    /// Stores the members for the next start. Returns whether that succeeded.
    async fn remember(&self, cluster: &Cluster) -> bool {
        let (store, cluster) = (Arc::clone(&self.context.store), cluster.clone());
        let written = blocking::read(store.is_in_memory(), move || founding::remember(&store, &cluster)).await;
        match written {
            Ok(Ok(())) => true,
            Ok(Err(error)) => {
                tracing::warn!(%error, "cannot save the list of members");
                false
            }
            Err(_) => false,
        }
    }

    /// Stores the number of groups for the next start. Returns whether that succeeded.
    async fn remember_shards(&self, count: u32) -> bool {
        let store = Arc::clone(&self.context.store);
        let written = blocking::read(store.is_in_memory(), move || added::remember_shard_count(&*store, count)).await;
        written.is_ok_and(|written| {
            written.inspect_err(|error| tracing::warn!(%error, "cannot save the number of groups")).is_ok()
        })
    }

    /// Opens and closes replicas, so that this node has those that are placed here.
    async fn groups(&self, shards: u32, unwanted: &mut BTreeMap<GroupId, Instant>) {
        let inner = &self.inner;
        for group in (1..=shards).map(GroupId) {
            let replica = inner.host.shards.read().get(&group).cloned();
            let is_unwanted = !inner.host.members.concerns(group);
            let since = is_unwanted.then(|| *unwanted.entry(group).or_insert_with(Instant::now));
            if since.is_none() {
                unwanted.remove(&group);
            }
            let restart_term = inner.host.members.placement(group).as_ref().and_then(added::restart_term);
            match replica {
                // It was copying the replica that is lost.
                Some(replica)
                    if restart_term.is_some_and(|term| replica.term() < term)
                        && !replica.is_alone(inner.identity.node) =>
                {
                    inner.host.close_shard(group).await
                }
                None if !is_unwanted => {
                    tracing::info!(group_id = %group, "creating a replica of the group on this node");
                    if let Err(error) = inner.open_shard(&self.context, group, None).await {
                        tracing::error!(group_id = %group, %error, "cannot open the group's replica on this node");
                    }
                }
                Some(replica) if is_unwanted && (self.is_needed(group, &replica) || self.may_be_last(group)) => {
                    unwanted.remove(&group);
                }
                Some(_) if since.is_some_and(|since| since.elapsed() >= UNWANTED_FOR) => {
                    inner.host.close_shard(group).await
                }
                Some(_) | None => {}
            }
        }
    }

    /// Returns whether a replica that is not wanted here may still have a vote, as far as it knows. Then it is not
    /// deleted.
    fn is_needed(&self, group: GroupId, replica: &Group<ShardMachine>) -> bool {
        let node = self.inner.identity.node;
        // Nobody else has it, whatever the metadata of other days says: a lost majority was given up.
        if replica.is_alone(node) {
            return true;
        }
        // Who was removed while it was away knows nothing of that; but who leads now does not send it anything.
        let leader_term = self.inner.host.client(group).known_leader_term();
        replica.is_plain_voter(node, self.inner.host.members.moved_at(group))
            && leader_term.is_none_or(|term| term == replica.term())
    }

    /// Returns whether a group has no majority, so that a replica which it has left behind may be the best one to recover from.
    fn may_be_last(&self, group: GroupId) -> bool {
        let Host { members, node, liveness, .. } = &*self.inner.host;
        let stays = members.get(*node).is_some_and(|own| own.state != MemberState::Leaving);
        stays && !members.has_majority(group, |node| liveness.is_up(node))
    }

    /// Reports this node's address to the cluster when it has changed.
    async fn say_where(&self) {
        let inner = &self.inner;
        let (Some(own), Some(address)) = (inner.host.members.get(inner.identity.node), inner.host.config.own_address())
        else {
            return;
        };
        if own.address == address {
            return;
        }
        let (name, uuid) = (own.name, inner.identity.uuid.clone());
        let moved = Admission { name, uuid, address, replaces: None };
        // Unanswered, it is told again.
        inner.host.meta.propose(&Command::Cluster(ClusterCommand::Admit(moved))).await.ok();
    }
}

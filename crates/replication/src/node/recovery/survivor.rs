//! A surviving node's part in a recovery: it shuts the lost nodes out, reports its replicas, and restarts groups from them.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use capabilities::DataFormat;
use metadata::{ClusterCommand, Command};
use prost::Message as _;
use proto::generated::peer::{RecoveryReply, RecoveryRequest, SurvivingReplica};
use proto::requests::PeerRequest;
use replication_core::{
    blocking,
    queues::{
        chores::{COMMANDS_MAX, system_chunk},
        settings::restart_commands,
    },
};
use types::NodeId;

use crate::{
    cluster::{
        founding::FoundingError,
        recover::{ORDER, SHUT_OUT, read_nodes, write_nodes},
    },
    node::{ClusterError, recovery::Recoverer},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Answers the node that directs a recovery.
pub(in crate::node) async fn answer(recovery: Arc<Recoverer>, request: RecoveryRequest) -> Bytes {
    let reply = recovery
        .serve_recovery(request)
        .await
        .unwrap_or_else(|error| RecoveryReply { error, ..RecoveryReply::default() });
    RecoveryReply { is_known: true, ..reply }.encode_to_vec().into()
}

impl Recoverer {
    /// Reads what recoveries have stored, before any link opens. Returns the survivors of an order that is not carried out.
    pub(in crate::node) fn restore(&self) -> Result<Option<BTreeSet<NodeId>>, FoundingError> {
        for node in self.host.members.shut_out(read_nodes(&*self.host.store, SHUT_OUT)?) {
            self.host.peers.hang_up(node);
        }
        let order = Some(read_nodes(&*self.host.store, ORDER)?).filter(|survivors| !survivors.is_empty());
        self.is_ordered.store(order.is_some(), Ordering::Relaxed);
        Ok(order)
    }

    /// Restarts the groups for which the metadata has chosen this node's replica. The next call repeats what has failed.
    pub(in crate::node) async fn restart_groups(&self) {
        let replicas: Vec<_> = self.host.shards.read().values().cloned().collect();
        for replica in replicas {
            let own =
                self.host.members.placement(replica.id).filter(|placement| placement.voters.contains(&self.host.node));
            let Some(restart) = own.and_then(|placement| placement.pending_restart()) else { continue };
            if replica.has_reached(restart.term) || !self.host.health.knows_time() {
                continue;
            }
            let now = self.host.health.time();
            let commands = restart_commands(&self.host.meta.read(), replica.id, restart.generation, now);
            let chunks: Vec<Bytes> =
                commands.chunks(COMMANDS_MAX).map(|some| system_chunk(some.to_vec()).chunk).collect();
            if let Err(error) = replica.restart_alone(restart.term, &chunks).await {
                tracing::error!(group_id = %replica.id, error, "cannot restart the group from this node's replica, trying again");
            }
        }
    }

    pub(super) async fn ask_survivor(
        &self,
        node: NodeId,
        request: RecoveryRequest,
    ) -> Result<RecoveryReply, ClusterError> {
        let reply = if node == self.host.node {
            self.serve_recovery(request).await
        } else {
            self.ask_peer(node, request).await
        };
        let name = self.host.members.name(node);
        reply.map_err(|why| ClusterError::Refused(format!("node {name} cannot take part in the recovery: {why}")))
    }

    pub(super) async fn store_nodes(&self, key: &'static str, nodes: BTreeSet<NodeId>) -> Result<(), String> {
        let store = Arc::clone(&self.host.store);
        let written = blocking::read(store.is_in_memory(), move || write_nodes(&*store, key, &nodes)).await;
        written.unwrap_or(Err(storage::Error::Closed)).map_err(|error| error.to_string())
    }

    async fn ask_peer(&self, node: NodeId, request: RecoveryRequest) -> Result<RecoveryReply, String> {
        let answer = self
            .host
            .asking
            .request(node, PeerRequest::Recovery(request), ANSWER_TIMEOUT)
            .await
            .map_err(|error| error.to_string())?;
        let reply =
            RecoveryReply::decode(answer).ok().filter(|reply| reply.is_known).ok_or("it does not know the request")?;
        if reply.error.is_empty() { Ok(reply) } else { Err(reply.error) }
    }

    async fn serve_recovery(&self, request: RecoveryRequest) -> Result<RecoveryReply, String> {
        let _turn = self.serving.lock().await;
        if !request.shut_out.is_empty() {
            let all = self.host.members.shut_out(request.shut_out.into_iter().map(NodeId));
            all.iter().for_each(|node| self.host.peers.hang_up(*node));
            self.store_nodes(SHUT_OUT, all).await?;
        }
        if request.metadata_term > 0 {
            self.restart_metadata(request.metadata_term).await?;
        }
        let (shut_out, others): (Vec<_>, Vec<_>) =
            self.host.members.nodes().into_iter().partition(|node| self.host.members.is_refused(*node));
        let heard = others.into_iter().filter(|node| self.host.silence_lacking(*node).is_some());
        Ok(RecoveryReply {
            replicas: self.surviving_replicas(),
            peers_with_data: self.host.health.peers_with_data().iter().map(|node| node.0).collect(),
            heard: heard.map(|node| node.0).collect(),
            shut_out: shut_out.into_iter().map(|node| node.0).collect(),
            ..RecoveryReply::default()
        })
    }

    async fn restart_metadata(&self, term: u64) -> Result<(), String> {
        let changes =
            self.host.members.record_command().into_iter().chain([ClusterCommand::MetadataRestarted(self.host.node)]);
        let commands = [Command::adopt(DataFormat::PREVIOUS)].into_iter().chain(changes.map(Command::Cluster));
        let chunks: Vec<Bytes> = commands.map(|command| self.host.meta.unawaited(&command)).collect();
        self.host.meta_group.get().ok_or("it is starting")?.restart_alone(term, &chunks).await
    }

    fn surviving_replicas(&self) -> Vec<SurvivingReplica> {
        let mut replicas = Vec::from_iter(self.host.meta_group.get().map(|group| group.as_survivor()));
        let shards: Vec<_> = self.host.shards.read().values().cloned().collect();
        for shard in shards {
            let replica = shard.as_survivor();
            let machine = shard.machine.lock();
            let queues = machine.queues();
            replicas.push(SurvivingReplica { messages: queues.live_messages(), time: queues.time().0, ..replica });
        }
        replicas
    }
}

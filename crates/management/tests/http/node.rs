//! A node whose state the tests set.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use bytes::Bytes;
use management::{
    AlarmView, BoxFuture, ClientsQuestion, ClusterOrder, ClusterView, Control, CriticalGroup, EventsQuestion,
    GroupView, Health, LocalProcess, LocalReplicas, LogFigures, LoginsOf, LostMajorityView, NodeView, OrderError,
    Peers, ProcessView, ProductView, QueueView, ReplicaView, ResourceLimits, StatisticsQuestion, StoredQuestion,
    Topology,
};
use queue::QueueStats;
use replication::{RequestHandler, requests::ManagementRequest};
use serde_json::Value;
use types::{GroupId, QueueId};

#[derive(Default)]
pub(crate) struct Fake {
    pub(crate) reasons: Vec<String>,
    pub(crate) lost_majority: Option<LostMajorityView>,
    pub(crate) alarms: Vec<AlarmView>,
    pub(crate) stuck: Vec<replication::StuckReplicas>,
    /// Other nodes than the one that answers.
    pub(crate) others: Vec<NodeView>,
    /// Other groups than the metadata group.
    pub(crate) shards: Vec<GroupView>,
    pub(crate) critical: Vec<CriticalGroup>,
    pub(crate) zones: BTreeMap<u64, String>,
    pub(crate) listeners: Vec<(&'static str, SocketAddr)>,
    pub(crate) other_amqp_protocols: Vec<&'static str>,
    /// Nodes that have clients, too.
    pub(crate) neighbours: Arc<Vec<management::PeerRequestHandler>>,
}

impl Health for Fake {
    fn readiness(&self) -> Result<(), Vec<String>> {
        if self.reasons.is_empty() { Ok(()) } else { Err(self.reasons.clone()) }
    }

    fn startup(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    fn lost_majority(&self) -> Option<LostMajorityView> {
        self.lost_majority.clone()
    }

    fn alarms(&self) -> Vec<String> {
        Vec::new()
    }

    fn standing_alarms(&self) -> Vec<AlarmView> {
        self.alarms.clone()
    }

    fn stuck_replicas(&self) -> Vec<replication::StuckReplicas> {
        self.stuck.clone()
    }

    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>> {
        let critical = self.critical.clone();
        Box::pin(async move { critical })
    }
}

impl Topology for Fake {
    fn node_id(&self) -> u64 {
        let cluster = self.cluster();
        cluster.nodes.iter().find(|node| node.name == cluster.node).map_or(0, |node| node.id)
    }

    fn cluster_id(&self) -> String {
        String::new()
    }

    fn cluster(&self) -> ClusterView {
        let own = NodeView {
            id: 1,
            name: "node1".into(),
            address: "127.0.0.1:25672".into(),
            live: true,
            state: "up",
            replicas: 1,
            leads: vec![0],
        };
        let meta = GroupView { id: 0, leader: None, members: vec!["node1".into()], wanted: vec!["node1".into()] };
        ClusterView {
            node: "node1".into(),
            nodes: [vec![own], self.others.clone()].concat(),
            groups: [vec![meta], self.shards.clone()].concat(),
            waiting: Some("node2 joins".into()),
        }
    }

    fn zones(&self) -> BTreeMap<u64, String> {
        self.zones.clone()
    }

    fn queue(&self, vhost: &str, name: &str) -> Option<QueueView> {
        let members = vec!["node1".into(), "node2".into(), "node3".into()];
        let known = vhost == "/" && name == "a/b c";
        known.then(|| QueueView {
            name: name.into(),
            vhost: vhost.into(),
            group: 4,
            leader: Some("node2".into()),
            members,
        })
    }
}

impl LocalReplicas for Fake {
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>> {
        Box::pin(async { vec![ReplicaView { group: 4, applied: 17, digest: "00000000000000ab".to_owned() }] })
    }

    fn queue_stats(&self, _: GroupId, _: QueueId) -> Option<QueueStats> {
        None
    }

    fn queue_memory(&self, _group: GroupId, _queue: QueueId) -> Option<u64> {
        None
    }

    fn visit_queues(&self, _visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats)) {}

    fn log_figures(&self) -> Vec<LogFigures> {
        Vec::new()
    }
}

impl LocalProcess for Fake {
    fn product(&self) -> ProductView {
        ProductView::default()
    }

    fn process(&self) -> ProcessView {
        let other_amqp_protocols = self.other_amqp_protocols.clone();
        ProcessView { listeners: self.listeners.clone(), other_amqp_protocols, ..ProcessView::default() }
    }

    fn document(&self) -> Value {
        Value::Null
    }

    fn refresh_metrics(&self) {
        metrics::gauge!("refreshed").set(1.0);
    }
}

impl Peers for Fake {
    fn ask_statistics(&self, _question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_events(&self, _question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_clients(&self, node: Option<u64>, question: ClientsQuestion) -> BoxFuture<Vec<(u64, Bytes)>> {
        let neighbours = Arc::clone(&self.neighbours);
        Box::pin(async move {
            let mut answers = Vec::new();
            for (id, neighbour) in (2..).zip(&*neighbours).filter(|(id, _)| node.is_none_or(|node| node == *id)) {
                answers.push((id, neighbour.handle(ManagementRequest::Clients(question.clone().into())).await));
            }
            answers
        })
    }

    fn logins(&self, _node: u64, _what: LoginsOf) -> BoxFuture<Option<Value>> {
        Box::pin(async { None })
    }

    fn stored(&self, _question: StoredQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn logs_of(&self, _group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>> {
        Box::pin(async { Vec::new() })
    }

    fn forget_past(&self, _node: Option<u64>) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn close_connection(&self, _: &str, _: &str) -> BoxFuture<bool> {
        Box::pin(async { false })
    }

    fn close_connections_of_user(&self, _user: &str, _reason: &str) -> BoxFuture<()> {
        Box::pin(async {})
    }
}

impl Control for Fake {
    fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>> {
        Box::pin(async move {
            match order {
                ClusterOrder::Drain { node } if node == "node1" => Ok("drained".to_owned()),
                ClusterOrder::Decommission { node, force: false } if node == "node1" => {
                    Err(OrderError::Refused("too few".to_owned()))
                }
                ClusterOrder::Decommission { node, force: true } if node == "node1" => Ok("it leaves".to_owned()),
                ClusterOrder::TransferLeader { group: GroupId(3), node } if node == "node1" => {
                    Ok("it leads".to_owned())
                }
                ClusterOrder::Rebalance => Err(OrderError::Unavailable("no majority".to_owned())),
                _ => Err(OrderError::NoSuchNode),
            }
        })
    }

    fn note_drain(&self, _until_restart: bool) -> BoxFuture<std::io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn end_drain(&self) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn set_resource_limits(&self, _: ResourceLimits) {}
}

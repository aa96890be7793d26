//! The state of a cluster of one healthy node, which takes no orders.

use std::{collections::BTreeMap, future::ready};

use bytes::Bytes;
use management::{
    AlarmView, BoxFuture, ClientsQuestion, ClusterOrder, ClusterView, Control, CriticalGroup, EventsQuestion,
    GroupView, Health, LocalProcess, LocalReplicas, LogFigures, LoginsOf, LostMajorityView, NodeView, OrderError,
    Peers, ProcessView, ProductView, QueueView, ReplicaView, ResourceLimits, StatisticsQuestion, StoredQuestion,
    Topology,
};
use queue::QueueStats;
use serde_json::Value;
use types::{GroupId, QueueId};

const NAME: &str = "node1";

pub(super) struct OneNode;

impl Health for OneNode {
    fn readiness(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    fn startup(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    fn lost_majority(&self) -> Option<LostMajorityView> {
        None
    }

    fn alarms(&self) -> Vec<String> {
        Vec::new()
    }

    fn standing_alarms(&self) -> Vec<AlarmView> {
        Vec::new()
    }

    fn stuck_replicas(&self) -> Vec<replication::StuckReplicas> {
        Vec::new()
    }

    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>> {
        Box::pin(async { Vec::new() })
    }
}

impl Topology for OneNode {
    fn node_id(&self) -> u64 {
        let cluster = self.cluster();
        cluster.nodes.iter().find(|node| node.name == cluster.node).map_or(0, |node| node.id)
    }

    fn cluster_id(&self) -> String {
        String::new()
    }

    fn cluster(&self) -> ClusterView {
        let (name, address) = (NAME.to_owned(), "localhost:25672".to_owned());
        let node = NodeView { id: 1, name, address, live: true, state: "up", replicas: 3, leads: vec![0, 1] };
        // The last group has no leader, so that the checks for that have something to find.
        let group = |id| GroupView {
            id,
            leader: (id < 2).then(|| NAME.to_owned()),
            members: vec![NAME.to_owned()],
            wanted: vec![NAME.to_owned()],
        };
        ClusterView { node: NAME.to_owned(), nodes: vec![node], groups: (0..3).map(group).collect(), waiting: None }
    }

    fn zones(&self) -> BTreeMap<u64, String> {
        BTreeMap::new()
    }

    fn queue(&self, _: &str, _: &str) -> Option<QueueView> {
        None
    }
}

impl LocalReplicas for OneNode {
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>> {
        Box::pin(ready(Vec::new()))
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

impl LocalProcess for OneNode {
    fn product(&self) -> ProductView {
        ProductView::default()
    }

    fn process(&self) -> ProcessView {
        ProcessView::default()
    }

    fn document(&self) -> Value {
        Value::Null
    }

    fn refresh_metrics(&self) {}
}

impl Peers for OneNode {
    fn ask_statistics(&self, _question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_events(&self, _question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_clients(&self, _node: Option<u64>, _question: ClientsQuestion) -> BoxFuture<Vec<(u64, Bytes)>> {
        Box::pin(async { Vec::new() })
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
        Box::pin(ready(false))
    }

    fn close_connections_of_user(&self, _user: &str, _reason: &str) -> BoxFuture<()> {
        Box::pin(async {})
    }
}

impl Control for OneNode {
    fn order(&self, _: ClusterOrder) -> BoxFuture<Result<String, OrderError>> {
        Box::pin(ready(Err(OrderError::NoSuchNode)))
    }

    fn note_drain(&self, _until_restart: bool) -> BoxFuture<std::io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn end_drain(&self) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn set_resource_limits(&self, _: ResourceLimits) {}
}

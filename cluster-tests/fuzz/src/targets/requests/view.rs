//! The state of a cluster of one healthy node, which takes no orders.

use std::future::ready;

use management::{
    BoxFuture, ClientsOf, ClusterOrder, ClusterView, GroupView, NodeView, OrderError, ProcessView, ProductView,
    QueueView, ReplicaView, ResourceLimits, View,
};
use queue::QueueStats;
use serde_json::Value;
use types::{GroupId, QueueId};

const NAME: &str = "node1";

pub(super) struct OneNode;

impl View for OneNode {
    fn readiness(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    fn queue(&self, _: &str, _: &str) -> Option<QueueView> {
        None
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

    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>> {
        Box::pin(ready(Vec::new()))
    }

    fn queue_stats(&self, _: GroupId, _: QueueId) -> Option<QueueStats> {
        None
    }

    fn product(&self) -> ProductView {
        ProductView::default()
    }

    fn process(&self) -> ProcessView {
        ProcessView::default()
    }

    fn set_resource_limits(&self, _: ResourceLimits) {}

    fn alarms(&self) -> Vec<String> {
        Vec::new()
    }

    fn clients(&self, _: ClientsOf) -> BoxFuture<Vec<Value>> {
        Box::pin(ready(Vec::new()))
    }

    fn order(&self, _: ClusterOrder) -> BoxFuture<Result<String, OrderError>> {
        Box::pin(ready(Err(OrderError::NoSuchNode)))
    }

    fn close_connection(&self, _: &str, _: &str) -> BoxFuture<bool> {
        Box::pin(ready(false))
    }

    fn refresh_metrics(&self) {}
}

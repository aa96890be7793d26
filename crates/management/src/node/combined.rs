//! [`View`]: the parts of [`NodeAccess`](crate::NodeAccess) as one trait, for programs that implement or call it.

use std::{collections::BTreeMap, io, sync::Arc};

use queue::QueueStats;
use replication::{CriticalGroup, LogFigures, ResourceLimits, StuckReplicas};
use serde_json::Value;
use types::{GroupId, QueueId};

use super::Node;
use crate::{
    peers,
    view::{
        AlarmView, BoxFuture, ClientsOf, ClusterOrder, ClusterView, Control, EventsQuestion, Health, LocalProcess,
        LocalReplicas, LoginsOf, LostMajorityView, OrderError, Peers, ProcessView, ProductView, QueueView, ReplicaView,
        StatisticsQuestion, StoredQuestion, Topology,
        question::{ClientsAnswer, ClientsQuestion},
    },
};

/// The methods of [`NodeAccess`](crate::NodeAccess), which documents them, in one trait.
///
/// The defaults describe a healthy node without peers. In particular, that of `critical_groups` reports that the node
/// is safe to stop. A member of a cluster implements `NodeAccess` instead.
#[allow(missing_docs, reason = "each method is documented in its part of NodeAccess")]
pub trait View: Send + Sync + 'static {
    fn readiness(&self) -> Result<(), Vec<String>>;
    fn queue(&self, vhost: &str, name: &str) -> Option<QueueView>;
    fn cluster(&self) -> ClusterView;
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>>;
    fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<QueueStats>;
    fn product(&self) -> ProductView;
    fn process(&self) -> ProcessView;
    fn set_resource_limits(&self, limits: ResourceLimits);
    fn alarms(&self) -> Vec<String>;
    fn clients(&self, what: ClientsOf) -> BoxFuture<Vec<Value>>;
    fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>>;
    fn close_connection(&self, name: &str, reason: &str) -> BoxFuture<bool>;
    fn refresh_metrics(&self);

    fn startup(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    fn lost_majority(&self) -> Option<LostMajorityView> {
        None
    }

    fn queue_memory(&self, _group: GroupId, _queue: QueueId) -> Option<u64> {
        None
    }

    fn node_id(&self) -> u64 {
        let cluster = self.cluster();
        cluster.nodes.iter().find(|node| node.name == cluster.node).map_or(0, |node| node.id)
    }

    fn document(&self) -> Value {
        Value::Null
    }

    fn visit_queues(&self, _visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats)) {}

    fn log_figures(&self) -> Vec<LogFigures> {
        Vec::new()
    }

    fn cluster_id(&self) -> String {
        String::new()
    }

    fn ask_statistics(&self, _question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_events(&self, _question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn logins(&self, _node: u64, _what: LoginsOf) -> BoxFuture<Option<Value>> {
        Box::pin(async { None })
    }

    fn stored(&self, _question: StoredQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    fn forget_past(&self, _node: Option<u64>) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn standing_alarms(&self) -> Vec<AlarmView> {
        Vec::new()
    }

    fn stuck_replicas(&self) -> Vec<StuckReplicas> {
        Vec::new()
    }

    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>> {
        Box::pin(async { Vec::new() })
    }

    fn logs_of(&self, _group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>> {
        Box::pin(async { Vec::new() })
    }

    fn ask_clients(&self, _node: Option<u64>, _question: ClientsQuestion) -> BoxFuture<Vec<(u64, ClientsAnswer)>> {
        Box::pin(async { Vec::new() })
    }

    fn zones(&self) -> BTreeMap<u64, String> {
        BTreeMap::new()
    }

    fn note_drain(&self, _until_restart: bool) -> BoxFuture<io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn end_drain(&self) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn close_connections_of_user(&self, _user: &str, _reason: &str) -> BoxFuture<()> {
        Box::pin(async {})
    }
}

/// Offers a [`View`] as a [`NodeAccess`](crate::NodeAccess).
pub(crate) struct Adapter(pub(crate) Arc<dyn View>);

/// Implements the parts for [`Adapter`] by [`View`], and `View` for [`Node`] by the parts.
macro_rules! delegate {
    ($($part:ident { $(fn $name:ident(&self $(, $argument:ident: $kind:ty)*) $(-> $result:ty)?;)* })*) => {
        $(impl $part for Adapter {
            $(fn $name(&self $(, $argument: $kind)*) $(-> $result)? {
                View::$name(&*self.0 $(, $argument)*)
            })*
        })*

        impl View for Node {
            $($(fn $name(&self $(, $argument: $kind)*) $(-> $result)? {
                $part::$name(self $(, $argument)*)
            })*)*

            fn clients(&self, what: ClientsOf) -> BoxFuture<Vec<Value>> {
                let replication = self.replication.clone();
                Box::pin(async move { peers::clients::list(&replication, what).await })
            }
        }
    };
}

delegate! {
    Health {
        fn readiness(&self) -> Result<(), Vec<String>>;
        fn startup(&self) -> Result<(), Vec<String>>;
        fn lost_majority(&self) -> Option<LostMajorityView>;
        fn alarms(&self) -> Vec<String>;
        fn standing_alarms(&self) -> Vec<AlarmView>;
        fn stuck_replicas(&self) -> Vec<StuckReplicas>;
        fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>>;
    }
    Topology {
        fn node_id(&self) -> u64;
        fn cluster_id(&self) -> String;
        fn cluster(&self) -> ClusterView;
        fn zones(&self) -> BTreeMap<u64, String>;
        fn queue(&self, vhost: &str, name: &str) -> Option<QueueView>;
    }
    LocalReplicas {
        fn replicas(&self) -> BoxFuture<Vec<ReplicaView>>;
        fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<QueueStats>;
        fn queue_memory(&self, group: GroupId, queue: QueueId) -> Option<u64>;
        fn visit_queues(&self, visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats));
        fn log_figures(&self) -> Vec<LogFigures>;
    }
    LocalProcess {
        fn product(&self) -> ProductView;
        fn process(&self) -> ProcessView;
        fn document(&self) -> Value;
        fn refresh_metrics(&self);
    }
    Peers {
        fn ask_statistics(&self, question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>>;
        fn ask_events(&self, question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>>;
        fn ask_clients(&self, node: Option<u64>, question: ClientsQuestion) -> BoxFuture<Vec<(u64, ClientsAnswer)>>;
        fn logins(&self, node: u64, what: LoginsOf) -> BoxFuture<Option<Value>>;
        fn stored(&self, question: StoredQuestion) -> BoxFuture<Vec<(u64, Value)>>;
        fn logs_of(&self, group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>>;
        fn forget_past(&self, node: Option<u64>) -> BoxFuture<()>;
        fn close_connection(&self, name: &str, reason: &str) -> BoxFuture<bool>;
        fn close_connections_of_user(&self, user: &str, reason: &str) -> BoxFuture<()>;
    }
    Control {
        fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>>;
        fn note_drain(&self, until_restart: bool) -> BoxFuture<io::Result<()>>;
        fn end_drain(&self) -> BoxFuture<()>;
        fn set_resource_limits(&self, limits: ResourceLimits);
    }
}

//! The state that all handlers share.

use std::{net::SocketAddr, sync::Arc};

use broker_core::Broker;
use metrics_exporter_prometheus::PrometheusHandle;
use serde::Serialize;
use tls::Identity;

use crate::{
    budgets::Budgets,
    login_methods::LoginMethods,
    statistics::Statistics,
    view::{ClusterView, GroupView, LostMajorityView, NodeAccess, NodeView},
};

/// What the handlers have access to.
#[derive(Clone)]
pub(crate) struct App {
    pub(crate) view: Arc<dyn NodeAccess>,
    pub(crate) broker: Arc<Broker>,
    /// `None` for a server whose node runs no links.
    pub(crate) links: Option<Arc<links::Links>>,
    /// The source of backups, which also adds groups and moves queues; `None` for a server without one.
    pub(crate) replication: Option<replication::Replication>,
    /// Bearer token with administrator rights.
    pub(crate) token: Arc<str>,
    pub(crate) login_methods: Arc<LoginMethods>,
    pub(crate) prometheus: PrometheusHandle,
    /// What clients do, over the whole cluster.
    pub(crate) statistics: Arc<Statistics>,
    /// Where the node listens with TLS.
    pub(crate) secure_listeners: Arc<[SecureListener]>,
    /// The settings of the node, without secrets.
    pub(crate) configuration: Arc<str>,
    /// Identifies the cluster; empty: not known.
    pub(crate) cluster_id: Arc<str>,
    /// Most AMQP connections that the node's listeners accept, if that is known.
    pub(crate) clients_max: Option<usize>,
    /// The memory and threads that all requests share.
    pub(crate) budgets: Arc<Budgets>,
}

/// All nodes and groups, and the groups that have lost their majority, if any.
#[derive(Serialize)]
pub(crate) struct ClusterDocument {
    node: String,
    nodes: Vec<NodeDocument>,
    groups: Vec<GroupView>,
    waiting: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lost_majority: Option<LostMajorityView>,
}

/// A node, and its zone if it has one.
#[derive(Serialize)]
struct NodeDocument {
    #[serde(flatten)]
    node: NodeView,
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<String>,
}

impl App {
    pub(crate) fn cluster(&self) -> ClusterDocument {
        let (ClusterView { node, nodes, groups, waiting }, mut zones) = (self.view.cluster(), self.view.zones());
        let nodes = nodes.into_iter().map(|node| NodeDocument { zone: zones.remove(&node.id), node }).collect();
        ClusterDocument { node, nodes, groups, waiting, lost_majority: self.view.lost_majority() }
    }
}

/// A listener and the certificates that it shows.
#[derive(Clone, Debug)]
pub struct SecureListener {
    /// What is spoken there, in RabbitMQ's words: `amqp/ssl`, `https`, `clustering`.
    pub protocol: &'static str,
    /// Where it listens.
    pub address: SocketAddr,
    /// The certificates.
    pub identity: Arc<Identity>,
}

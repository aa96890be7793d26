//! Answers the requests that other nodes send through `peers`.

pub(crate) mod events;
pub(crate) mod logins;
pub(crate) mod progress;
pub(crate) mod stored;

use std::sync::Arc;

use broker_core::Broker;
use bytes::Bytes;
use replication::{
    BoxFuture, RequestHandler,
    requests::{CloseRequest, ManagementRequest},
};
use serde_json::Value;
use tokio::task::spawn_blocking;
use types::ShortStr;

use crate::{
    clients::share::{self, Host},
    definitions::turn::ImportProgress,
    peers::requests::{clients_question, logins_of},
    statistics::Statistics,
};

/// Answers the requests of other nodes for this one.
#[derive(Clone, Debug)]
pub struct PeerRequestHandler {
    /// Name of this node.
    pub name: String,
    /// The broker of this node.
    pub broker: Arc<Broker>,
    /// Where this node is with its definitions.
    pub turn: Arc<ImportProgress>,
    /// What this node has counted, if it counts.
    pub statistics: Option<Arc<Statistics>>,
}

impl RequestHandler<ManagementRequest> for PeerRequestHandler {
    fn handle(&self, request: ManagementRequest) -> BoxFuture<Bytes> {
        let handler = self.clone();
        Box::pin(async move { handler.answer(request).await.unwrap_or_default() })
    }
}

impl PeerRequestHandler {
    /// Returns `None` for a request that this node does not understand, or has no statistics for.
    async fn answer(self, request: ManagementRequest) -> Option<Bytes> {
        let PeerRequestHandler { name, broker, turn, statistics } = self;
        let node = broker.config().node.0;
        let answer: Value = match request {
            ManagementRequest::Clients(request) => {
                let question = clients_question(request)?;
                let answer = move || {
                    share::answer(Host { name: &name, broker: &broker, statistics: statistics.as_deref() }, &question)
                };
                return spawn_blocking(answer).await.ok();
            }
            ManagementRequest::CloseConnection(CloseRequest { name, reason }) => {
                broker.close_connection_named(&name, &reason).into()
            }
            ManagementRequest::CloseConnectionsOfUser(CloseRequest { name, reason }) => {
                broker.close_connections_of_user(&ShortStr::copy_from(&name).ok()?, &reason).into()
            }
            ManagementRequest::Definitions(_) => turn.stage().as_str().into(),
            ManagementRequest::Statistics(request) => {
                let statistics = statistics?;
                let answer = move || serde_json::to_vec(&statistics.answer(node, &request.into()));
                return spawn_blocking(answer).await.ok()?.ok().map(Bytes::from);
            }
            ManagementRequest::ResetStatistics(_) => {
                statistics?.forget_past();
                true.into()
            }
            ManagementRequest::Events(request) => events::of_this_node(node, &request.into()),
            ManagementRequest::Logins(counts) => logins::answer(&broker, logins_of(counts)?),
            ManagementRequest::LoginCache(request) => return Some(logins::share_cache(&broker, &request)),
            ManagementRequest::Progress(request) => {
                serde_json::to_value(progress::answer(&broker, request).await?).ok()?
            }
            ManagementRequest::Stored(request) => stored::answer(&broker, request.into()).await,
        };
        Some(answer.to_string().into())
    }
}

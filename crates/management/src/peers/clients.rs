//! What a node asks the others of their clients, and has them close.

use std::time::Duration;

use capabilities::Capability;
use replication::{
    AskError, PeerAsk, Replication,
    requests::{ClientKind, CloseRequest, ManagementRequest},
};
use serde_json::Value;
use types::NodeId;

use crate::{
    clients::STREAM_PROTOCOL,
    view::{
        ClientsOf,
        question::{ClientsAnswer, ClientsQuestion},
    },
};

/// How long another node may take to answer.
pub(super) const LIMIT: Duration = Duration::from_secs(5);

/// Returns the request for everything of a kind, which all versions understand; `None` if there is none.
fn all_of(what: ClientsOf) -> Option<ManagementRequest> {
    let kind = match what {
        ClientsOf::Connections | ClientsOf::StreamConnections => ClientKind::Connections,
        ClientsOf::Channels | ClientsOf::Consumers => what.into(),
        ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => return None,
    };
    Some(ManagementRequest::AllClients(kind.into()))
}

/// Asks a node, or all others, for some of their clients. Those of older versions do not understand the question, and are
/// asked for all that they have.
pub(crate) async fn ask(
    peers: &Replication,
    node: Option<u64>,
    question: ClientsQuestion,
) -> Vec<(u64, ClientsAnswer)> {
    let what = question.what;
    let capability = match what {
        ClientsOf::Connections | ClientsOf::Channels | ClientsOf::Consumers => Capability::NodeStatistics,
        ClientsOf::StreamConnections | ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => {
            Capability::StreamClientLists
        }
    };
    let some = ManagementRequest::Clients(question.into());
    let asked = others(peers).filter(|other| node.is_none_or(|node| node == other.0)).map(|node| {
        let is_new = peers.peer_has(node, capability);
        let request = if is_new { Some(some.clone()) } else { all_of(what) };
        let answer = request.map(|request| peers.request(node, request.into(), LIMIT));
        async move {
            let answer = usable(peers, node, answer?.await)?;
            Some((node.0, if is_new { ClientsAnswer::Told(answer) } else { ClientsAnswer::All(decoded(&answer)) }))
        }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Returns all clients of all nodes that answer, in the form of older versions.
pub(crate) async fn list(peers: &Replication, what: ClientsOf) -> Vec<Value> {
    let Some(request) = all_of(what) else { return Vec::new() };
    let all = ask_all(peers, peers.nodes(), request).await.into_iter().flat_map(|answer| decoded(&answer));
    all.filter(|item| what != ClientsOf::StreamConnections || item["protocol"] == STREAM_PROTOCOL).collect()
}

/// Closes a connection, at whichever node it is. Returns whether there was one.
pub(crate) async fn close(peers: &Replication, name: String, reason: String) -> bool {
    let answers =
        ask_all(peers, peers.nodes(), ManagementRequest::CloseConnection(CloseRequest { name, reason })).await;
    answers.iter().any(|answer| **answer == *b"true")
}

/// Closes a user's connections to the other nodes.
pub(crate) async fn close_of_user(peers: &Replication, user: String, reason: String) {
    let (new, old): (Vec<NodeId>, Vec<NodeId>) =
        others(peers).partition(|node| peers.peer_has(*node, Capability::NodeStatistics));
    let close = |name: &str| CloseRequest { name: name.to_owned(), reason: reason.clone() };
    ask_all(peers, new, ManagementRequest::CloseConnectionsOfUser(close(&user))).await;
    for answer in ask_all(peers, old.clone(), ManagementRequest::AllClients(ClientKind::Connections.into())).await {
        for connection in decoded(&answer).into_iter().filter(|connection| connection["user"] == *user) {
            let name = connection["name"].as_str().unwrap_or_default();
            ask_all(peers, old.clone(), ManagementRequest::CloseConnection(close(name))).await;
        }
    }
}

fn others(peers: &Replication) -> impl Iterator<Item = NodeId> + use<> {
    let here = peers.node();
    peers.nodes().into_iter().filter(move |node| *node != here)
}

pub(super) async fn ask_all(peers: &Replication, nodes: Vec<NodeId>, request: ManagementRequest) -> Vec<bytes::Bytes> {
    let asked = nodes.into_iter().map(|node| {
        let answer = peers.request(node, request.clone().into(), LIMIT);
        async move { usable(peers, node, answer.await) }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

fn usable(peers: &Replication, node: NodeId, answer: Result<bytes::Bytes, AskError>) -> Option<bytes::Bytes> {
    match answer {
        Ok(answer) => Some(answer),
        // That it is down was said when it went.
        Err(AskError::Down) => None,
        Err(error) => {
            let node = peers.name_of(node).unwrap_or_else(|| node.to_string());
            tracing::info!(node, %error, "another node gave no usable answer, the list of clients is incomplete");
            None
        }
    }
}

fn decoded(answer: &[u8]) -> Vec<Value> {
    serde_json::from_slice(answer).unwrap_or_default()
}

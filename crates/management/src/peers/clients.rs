//! What a node asks the others of their clients, and has them close.

use std::time::Duration;

use replication::{
    AskError, PeerAsk, Replication,
    requests::{CloseRequest, ManagementRequest},
};
use types::NodeId;

use crate::view::question::ClientsQuestion;

/// How long another node may take to answer.
pub(super) const LIMIT: Duration = Duration::from_secs(5);

/// Asks a node, or all others, for some of their clients.
pub(crate) async fn ask(peers: &Replication, node: Option<u64>, question: ClientsQuestion) -> Vec<(u64, bytes::Bytes)> {
    let request = ManagementRequest::Clients(question.into());
    let asked = others(peers).filter(|other| node.is_none_or(|node| node == other.0)).map(|node| {
        let answer = peers.request(node, request.clone().into(), LIMIT);
        async move { Some((node.0, usable(peers, node, answer.await)?)) }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Closes a connection, at whichever node it is. Returns whether there was one.
pub(crate) async fn close(peers: &Replication, name: String, reason: String) -> bool {
    let answers =
        ask_all(peers, peers.nodes(), ManagementRequest::CloseConnection(CloseRequest { name, reason })).await;
    answers.iter().any(|answer| **answer == *b"true")
}

/// Closes a user's connections to the other nodes.
pub(crate) async fn close_of_user(peers: &Replication, user: String, reason: String) {
    let request = ManagementRequest::CloseConnectionsOfUser(CloseRequest { name: user, reason });
    ask_all(peers, others(peers).collect(), request).await;
}

pub(super) fn others(peers: &Replication) -> impl Iterator<Item = NodeId> + use<> {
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

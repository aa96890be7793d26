//! What a node asks the others of their clients, and has them close.

use std::time::Duration;

use replication::{AskError, PeerAsk, Replication};
use serde_json::Value;
use types::NodeId;

use super::{Question, encode_question};
use crate::{
    clients::STREAM_PROTOCOL,
    view::{
        ClientsOf,
        question::{ClientsAnswer, ClientsQuestion},
    },
};

/// How long another node may take to answer.
pub(super) const LIMIT: Duration = Duration::from_secs(5);

impl Question {
    /// Returns the question for everything of a kind, which all versions understand; `None` if there is none.
    fn of(what: ClientsOf) -> Option<Self> {
        match what {
            ClientsOf::Connections | ClientsOf::StreamConnections => Some(Question::Connections),
            ClientsOf::Channels => Some(Question::Channels),
            ClientsOf::Consumers => Some(Question::Consumers),
            ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => None,
        }
    }
}

/// Asks a node, or all others, for some of their clients. Those of older versions do not understand the question, and are
/// asked for all that they have.
pub(crate) async fn ask(
    peers: &Replication,
    node: Option<u64>,
    question: ClientsQuestion,
) -> Vec<(u64, ClientsAnswer)> {
    let what = question.what;
    let (all, some) = (Question::of(what).as_ref().map(encode_question), encode_question(&Question::Clients(question)));
    let asked = others(peers).filter(|other| node.is_none_or(|node| node == other.0)).map(|node| {
        let is_new = match what {
            ClientsOf::Connections | ClientsOf::Channels | ClientsOf::Consumers => peers.tells_statistics(node),
            ClientsOf::StreamConnections | ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => {
                peers.lists_stream_clients(node)
            }
        };
        let question = if is_new { Some(some.clone()) } else { all.clone() };
        let answer = question.map(|question| peers.ask(node, question, LIMIT));
        async move {
            let answer = usable(peers, node, answer?.await)?;
            Some((node.0, if is_new { ClientsAnswer::Told(answer) } else { ClientsAnswer::All(decoded(&answer)) }))
        }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Returns all clients of all nodes that answer, in the form of older versions.
pub(crate) async fn list(peers: &Replication, what: ClientsOf) -> Vec<Value> {
    let Some(question) = Question::of(what) else { return Vec::new() };
    let all = ask_all(peers, peers.nodes(), &question).await.into_iter().flat_map(|answer| decoded(&answer));
    all.filter(|item| what != ClientsOf::StreamConnections || item["protocol"] == STREAM_PROTOCOL).collect()
}

/// Closes a connection, at whichever node it is. Returns whether there was one.
pub(crate) async fn close(peers: &Replication, name: String, reason: String) -> bool {
    let answers = ask_all(peers, peers.nodes(), &Question::Close { name, reason }).await;
    answers.iter().any(|answer| **answer == *b"true")
}

/// Closes a user's connections to the other nodes.
pub(crate) async fn close_of_user(peers: &Replication, user: String, reason: String) {
    let (new, old): (Vec<NodeId>, Vec<NodeId>) = others(peers).partition(|node| peers.tells_statistics(*node));
    ask_all(peers, new, &Question::CloseOfUser { user: user.clone(), reason: reason.clone() }).await;
    for answer in ask_all(peers, old.clone(), &Question::Connections).await {
        for connection in decoded(&answer).into_iter().filter(|connection| connection["user"] == *user) {
            let name = connection["name"].as_str().unwrap_or_default().to_owned();
            ask_all(peers, old.clone(), &Question::Close { name, reason: reason.clone() }).await;
        }
    }
}

fn others(peers: &Replication) -> impl Iterator<Item = NodeId> + use<> {
    let here = peers.node();
    peers.nodes().into_iter().filter(move |node| *node != here)
}

pub(super) async fn ask_all(peers: &Replication, nodes: Vec<NodeId>, question: &Question) -> Vec<bytes::Bytes> {
    let question = encode_question(question);
    let asked = nodes.into_iter().map(|node| {
        let answer = peers.ask(node, question.clone(), LIMIT);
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

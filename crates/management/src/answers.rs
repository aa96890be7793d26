//! Answers the questions that other nodes send through `peers`.

pub(crate) mod events;
pub(crate) mod logins;
pub(crate) mod stored;

use std::sync::Arc;

use broker_core::Broker;
use bytes::Bytes;
use replication::{BoxFuture, PeerAnswer};
use serde_json::Value;
use types::{NodeId, ShortStr};

use crate::{
    clients::{
        add_tls, clients,
        share::{self, Host},
    },
    definitions::turn::ImportProgress,
    peers::Question,
    statistics::Statistics,
    view::{ClientsOf, question::ClientsQuestion},
};

/// Answers the questions of other nodes for this one.
#[derive(Debug)]
pub struct Answers {
    /// Name of this node.
    pub name: String,
    /// The broker of this node.
    pub broker: Arc<Broker>,
    /// Where this node is with its definitions.
    pub turn: Arc<ImportProgress>,
}

/// Answers the questions of other nodes for this one, those for its statistics included.
#[derive(Debug)]
pub struct Informed {
    /// Answers all others.
    pub answers: Answers,
    /// What this node has counted.
    pub statistics: Arc<Statistics>,
}

impl PeerAnswer for Informed {
    fn answer(&self, from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        let asked = match serde_json::from_slice(&question) {
            Ok(Question::Statistics(asked)) => asked,
            Ok(Question::ForgetPast) => {
                self.statistics.forget_past();
                return Box::pin(async { encode(&Value::Bool(true)) });
            }
            Ok(Question::Clients(asked)) => {
                let (Answers { name, broker, .. }, statistics) = (&self.answers, Arc::clone(&self.statistics));
                return Box::pin(answer_clients(name.clone(), Arc::clone(broker), Some(statistics), asked));
            }
            _ => return self.answers.answer(from, question),
        };
        let (statistics, node) = (Arc::clone(&self.statistics), self.answers.broker.config().node);
        Box::pin(async move {
            let answering = tokio::task::spawn_blocking(move || serde_json::to_vec(&statistics.answer(node.0, &asked)));
            answering.await.ok().and_then(Result::ok).map(Bytes::from).unwrap_or_default()
        })
    }
}

impl PeerAnswer for Answers {
    fn answer(&self, _from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        let (broker, name, stage) = (Arc::clone(&self.broker), self.name.clone(), self.turn.stage());
        Box::pin(async move {
            let what = match serde_json::from_slice(&question) {
                Ok(Question::Connections) => ClientsOf::Connections,
                Ok(Question::Channels) => ClientsOf::Channels,
                Ok(Question::Consumers) => ClientsOf::Consumers,
                Ok(Question::Close { name, reason }) => {
                    return encode(&Value::Bool(broker.close_connection_named(&name, &reason)));
                }
                Ok(Question::CloseOfUser { user, reason }) => {
                    let Ok(user) = ShortStr::copy_from(&user) else { return Bytes::new() };
                    return encode(&broker.close_connections_of_user(&user, &reason).into());
                }
                Ok(Question::Clients(question)) => return answer_clients(name, broker, None, question).await,
                Ok(Question::Definitions) => return encode(&Value::String(stage.as_str().to_owned())),
                Ok(Question::Events(question)) => {
                    return encode(&events::of_this_node(broker.config().node.0, &question));
                }
                Ok(Question::Logins(what)) => return encode(&logins::answer(&broker, what)),
                Ok(Question::LoginCache(question)) => return logins::share_cache(&broker, &question),
                Ok(Question::Stored(question)) => return encode(&stored::answer(&broker, question).await),
                // Whoever has statistics answers this before.
                Ok(Question::Statistics(_) | Question::ForgetPast) => return Bytes::new(),
                Err(error) => {
                    tracing::warn!(%error, "cannot decode a request from another node, its version may be newer");
                    return Bytes::new();
                }
            };
            let connections = broker.list_connections().await;
            let mut clients = clients(what, &name, &connections);
            if what == ClientsOf::Connections {
                for (client, connection) in clients.iter_mut().zip(&connections) {
                    if let Some(secured) = broker.secured(connection.serial) {
                        add_tls(client, &secured);
                    }
                }
            }
            encode(&Value::Array(clients))
        })
    }
}

async fn answer_clients(
    name: String,
    broker: Arc<Broker>,
    statistics: Option<Arc<Statistics>>,
    question: ClientsQuestion,
) -> Bytes {
    let answer =
        move || share::answer(Host { name: &name, broker: &broker, statistics: statistics.as_deref() }, &question);
    tokio::task::spawn_blocking(answer).await.unwrap_or_default()
}

fn encode(value: &Value) -> Bytes {
    Bytes::from(value.to_string())
}

//! What nodes ask each other for administration: who is connected to you, end that connection, have you imported your
//! definitions.

pub(crate) mod clients;

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use bytes::Bytes;
use replication::{AskError, BoxFuture, PeerAnswer, PeerAsk, Replication};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use types::{NodeId, ShortStr};

use crate::{
    ClientsOf, ClientsQuestion, EventsQuestion, LoginsOf, Statistics, StatisticsQuestion,
    api::{
        events,
        stored::{self, StoredQuestion},
    },
    clients::{
        add_tls,
        share::{self, Host},
    },
    definitions::turn::{ImportProgress, Stage},
    logins,
};

/// How long another node may take to say where it is with its definitions.
const STAGE_LIMIT: Duration = Duration::from_secs(1);

/// How long another node may take to tell what its clients do. The next count is due soon after.
const STATISTICS_LIMIT: Duration = Duration::from_secs(3);

/// A question between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Question {
    Connections,
    Channels,
    Consumers,
    Close { name: String, reason: String },
    Definitions,
    Statistics(StatisticsQuestion),
    Events(EventsQuestion),
    Logins(LoginsOf),
    ForgetPast,
    Stored(StoredQuestion),
    Clients(ClientsQuestion),
    CloseOfUser { user: String, reason: String },
}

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
                Ok(Question::Stored(question)) => return encode(&stored::answer(&broker, question).await),
                // Whoever has statistics answers this before.
                Ok(Question::Statistics(_) | Question::ForgetPast) => return Bytes::new(),
                Err(error) => {
                    tracing::warn!(%error, "cannot decode a request from another node, its version may be newer");
                    return Bytes::new();
                }
            };
            let connections = broker.list_connections().await;
            let mut clients = crate::clients(what, &name, &connections);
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

/// Asks the other nodes that understand it what their clients do.
pub(crate) async fn statistics(peers: &Replication, question: StatisticsQuestion) -> Vec<(u64, Value)> {
    ask_new(peers, &Question::Statistics(question)).await
}

/// Asks the other nodes that understand it what has happened there.
pub(crate) async fn events(peers: &Replication, question: EventsQuestion) -> Vec<(u64, Value)> {
    ask_new(peers, &Question::Events(question)).await
}

/// Asks the other nodes for the hashes of their stored messages.
pub(crate) async fn stored(peers: &Replication, question: StoredQuestion) -> Vec<(u64, Value)> {
    ask_new(peers, &Question::Stored(question)).await
}

/// Asks the other nodes a question that older versions do not know.
async fn ask_new(peers: &Replication, question: &Question) -> Vec<(u64, Value)> {
    let question = encode_question(question);
    let here = peers.node();
    let others = peers.nodes().into_iter().filter(|node| *node != here && peers.tells_statistics(*node));
    let asked = others.map(|node| {
        let answer = peers.ask(node, question.clone(), STATISTICS_LIMIT);
        async move { Some((node.0, serde_json::from_slice(&answer.await.ok()?).ok()?)) }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Asks a node for its logins. `None` when it does not answer.
pub(crate) async fn logins(peers: &Replication, node: NodeId, what: LoginsOf) -> Option<Value> {
    let answer = peers.ask(node, encode_question(&Question::Logins(what)), clients::LIMIT).await.ok()?;
    serde_json::from_slice(&answer).ok()
}

/// Lets a node, or all, forget how their figures were in the past.
pub(crate) async fn forget_past(peers: &Replication, only: Option<NodeId>) {
    match only {
        // One that does not answer has forgotten it anyway when it comes back.
        Some(node) => drop(peers.ask(node, encode_question(&Question::ForgetPast), clients::LIMIT).await),
        None => drop(clients::ask_all(peers, peers.nodes(), &Question::ForgetPast).await),
    }
}

/// Returns whether `is_so` of some other node's stage with its definitions (`None`: the node is not there), given
/// whether that node comes before this one.
pub(crate) async fn any_definitions(replication: &Replication, is_so: impl Fn(Option<Stage>, bool) -> bool) -> bool {
    let here = replication.node();
    let question = encode_question(&Question::Definitions);
    for node in replication.nodes().into_iter().filter(|node| *node != here) {
        let stage = match replication.ask(node, question.clone(), STAGE_LIMIT).await {
            Ok(answer) => {
                let answer = serde_json::from_slice(&answer).unwrap_or(Value::Null);
                Some(Stage::parse(answer.as_str().unwrap_or_default()))
            }
            Err(AskError::Down | AskError::NoSuchNode | AskError::TooLarge) => None,
            // It is starting, or busy.
            Err(AskError::Timeout | AskError::Refused(_)) => Some(Stage::Waiting),
        };
        if is_so(stage, node < here) {
            return true;
        }
    }
    false
}

fn encode_question(question: &Question) -> Bytes {
    Bytes::from(serde_json::to_vec(question).expect("words and texts have a JSON form"))
}

fn encode(value: &Value) -> Bytes {
    Bytes::from(value.to_string())
}

//! What nodes ask each other for administration: who is connected to you, end that connection, have you imported your
//! definitions.

pub(crate) mod clients;
pub(crate) mod login_cache;
pub(crate) mod stage;

use std::time::Duration;

use bytes::Bytes;
use replication::{AskError, PeerAsk, Replication};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use types::NodeId;

use self::stage::Stage;
use crate::view::{EventsQuestion, LoginsOf, StatisticsQuestion, StoredQuestion, question::ClientsQuestion};

/// How long another node may take to say where it is with its definitions.
const STAGE_LIMIT: Duration = Duration::from_secs(1);

/// How long another node may take to tell what its clients do. The next count is due soon after.
const STATISTICS_LIMIT: Duration = Duration::from_secs(3);

/// A question between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Question {
    Connections,
    Channels,
    Consumers,
    Close { name: String, reason: String },
    Definitions,
    Statistics(StatisticsQuestion),
    Events(EventsQuestion),
    Logins(LoginsOf),
    LoginCache(Vec<u8>),
    ForgetPast,
    Stored(StoredQuestion),
    Clients(ClientsQuestion),
    CloseOfUser { user: String, reason: String },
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

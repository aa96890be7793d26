//! What nodes ask each other for administration: who is connected to you, end that connection, have you imported your
//! definitions.

pub(crate) mod clients;
pub(crate) mod login_cache;
pub(crate) mod requests;
pub(crate) mod stage;

use std::time::Duration;

use api_documents::QueueProgress;
use replication::{
    AskError, PeerAsk, Replication,
    requests::{LoginCounts, ManagementRequest, Nothing, ProgressRequest},
};
use serde_json::Value;
use types::NodeId;

use self::stage::Stage;
use crate::view::{EventsQuestion, LoginsOf, StatisticsQuestion, StoredQuestion};

/// How long another node may take to say where it is with its definitions.
const STAGE_LIMIT: Duration = Duration::from_secs(1);

/// How long another node may take to tell what its clients do. The next count is due soon after.
const STATISTICS_LIMIT: Duration = Duration::from_secs(3);

/// Asks the other nodes what their clients do.
pub(crate) async fn statistics(peers: &Replication, question: StatisticsQuestion) -> Vec<(u64, Value)> {
    ask_others(peers, ManagementRequest::Statistics(question.into())).await
}

/// Asks the other nodes what has happened there.
pub(crate) async fn events(peers: &Replication, question: EventsQuestion) -> Vec<(u64, Value)> {
    ask_others(peers, ManagementRequest::Events(question.into())).await
}

/// Asks the other nodes for the hashes of their stored messages.
pub(crate) async fn stored(peers: &Replication, question: StoredQuestion) -> Vec<(u64, Value)> {
    ask_others(peers, ManagementRequest::Stored(question.into())).await
}

/// Returns the answers of the other nodes that give one.
async fn ask_others(peers: &Replication, request: ManagementRequest) -> Vec<(u64, Value)> {
    let asked = clients::others(peers).map(|node| {
        let answer = peers.request(node, request.clone().into(), STATISTICS_LIMIT);
        async move {
            let answer = answer.await.ok()?;
            // The statistics of 100,000 queues have megabytes.
            let parsed = tokio::task::spawn_blocking(move || serde_json::from_slice(&answer)).await.ok()?;
            Some((node.0, parsed.ok()?))
        }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Asks a node for its logins. `None` when it does not answer.
pub(crate) async fn logins(peers: &Replication, node: NodeId, what: LoginsOf) -> Option<Value> {
    let request = ManagementRequest::Logins(LoginCounts::from(what).into());
    let answer = peers.request(node, request.into(), clients::LIMIT).await.ok()?;
    serde_json::from_slice(&answer).ok()
}

/// Asks a node why the messages of a queue wait. `None` when it does not answer, or has no replica.
pub(crate) async fn progress(peers: &Replication, node: NodeId, request: ProgressRequest) -> Option<QueueProgress> {
    let answer = peers.request(node, ManagementRequest::Progress(request).into(), STATISTICS_LIMIT).await.ok()?;
    serde_json::from_slice(&answer).ok()
}

/// Lets a node, or all, forget how their figures were in the past.
pub(crate) async fn forget_past(peers: &Replication, only: Option<NodeId>) {
    let request = ManagementRequest::ResetStatistics(Nothing {});
    match only {
        // One that does not answer has forgotten it anyway when it comes back.
        Some(node) => drop(peers.request(node, request.into(), clients::LIMIT).await),
        None => drop(clients::ask_all(peers, peers.nodes(), request).await),
    }
}

/// Returns whether `is_so` of some other node's stage with its definitions (`None`: the node is not there), given
/// whether that node comes before this one.
pub(crate) async fn any_definitions(replication: &Replication, is_so: impl Fn(Option<Stage>, bool) -> bool) -> bool {
    let here = replication.node();
    for node in replication.nodes().into_iter().filter(|node| *node != here) {
        let stage =
            match replication.request(node, ManagementRequest::Definitions(Nothing {}).into(), STAGE_LIMIT).await {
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

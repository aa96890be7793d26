//! Polls the other nodes for the logins that they have cached (ADR 0077).

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use broker_core::{Broker, LoginCursor};
use futures_util::future::join_all;
use replication::{PeerAsk, Replication, requests::ManagementRequest};
use telemetry::{Shutdown, task::TaskKind};
use tokio::time::{sleep, timeout};
use types::NodeId;

/// The pause between rounds. Logins that a node verified so shortly before it failed are hashed again.
const INTERVAL: Duration = Duration::from_secs(2);
/// The time limit of a round, and so the longest delay of a node's startup. The next round continues where it ended.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);

/// Copies the login caches of the other nodes, and then starts a task that follows their changes until the shutdown.
pub async fn follow_login_caches(broker: Arc<Broker>, peers: Replication, shutdown: Shutdown) {
    let mut cursors = BTreeMap::new();
    round(&broker, &peers, &mut cursors).await;
    telemetry::spawn(TaskKind::Critical(shutdown.clone()), "login-cache", async move {
        let following = async {
            loop {
                sleep(INTERVAL).await;
                broker.maintain_logins().await;
                round(&broker, &peers, &mut cursors).await;
            }
        };
        tokio::select! {
            () = following => {}
            () = shutdown.triggered() => {}
        }
    });
}

async fn round(broker: &Broker, peers: &Replication, cursors: &mut BTreeMap<NodeId, LoginCursor>) {
    let mut others = peers.nodes();
    others.retain(|node| *node != peers.node() && peers.is_live(*node));
    cursors.retain(|node, _| others.contains(node));
    for node in others {
        cursors.entry(node).or_default();
    }
    join_all(cursors.iter_mut().map(|(node, cursor)| learn(broker, peers, *node, cursor))).await;
}

async fn learn(broker: &Broker, peers: &Replication, node: NodeId, cursor: &mut LoginCursor) {
    let ask =
        |question: Vec<u8>| peers.request(node, ManagementRequest::LoginCache(question.into()).into(), ROUND_TIMEOUT);
    if let Ok(Err(error)) = timeout(ROUND_TIMEOUT, broker.learn_logins(cursor, ask)).await {
        tracing::debug!(%node, %error, "cannot copy another node's cached logins, retrying");
    }
}

//! Gives all members of a cluster that ran without TLS the same secret, outside the log and under one-time keys. Only nodes
//! that accept strangers anyway take part, and only with generated secrets.

use std::{future::ready, sync::Arc, time::Duration};

use anyhow::{Context, anyhow};
use broker_core::OneTimeKey;
use bytes::Bytes;
use replication::{BoxFuture, PeerAsk, Replication, RequestHandler, SecretStep, requests::PeerRequest};
use telemetry::Seldom;
use tokio::{task::spawn_blocking, time::sleep};
use types::NodeId;

use super::ClusterSecret;
use crate::config;

const INTERVAL: Duration = Duration::from_millis(200);
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Takes this node's steps for as long as its secret is negotiable.
pub(crate) async fn run(secret: Arc<ClusterSecret>, replication: Replication) {
    let mut failures = Seldom::default();
    while secret.secrets.is_negotiable() {
        if let Err(error) = step(Arc::clone(&secret), &replication).await
            && failures.happened(std::time::Instant::now()).is_some()
        {
            tracing::warn!(error = format!("{error:#}"), "cannot agree on a cluster secret yet, trying again");
        }
        sleep(INTERVAL).await;
    }
}

async fn step(secret: Arc<ClusterSecret>, replication: &Replication) -> anyhow::Result<()> {
    match replication.upgrade_status().secret_step(replication.node()) {
        None => Ok(()),
        Some(SecretStep::Generate) => spawn_blocking(move || secret.ensure()).await?,
        Some(SecretStep::TakeFrom(giver)) => {
            let name = replication.name_of(giver);
            let given = ask(replication, giver).await?;
            spawn_blocking(move || secret.adopt(&given)).await??;
            tracing::info!(from = name, "took the cluster secret of another member");
            Ok(())
        }
    }
}

async fn ask(replication: &Replication, giver: NodeId) -> anyhow::Result<String> {
    let key = OneTimeKey::generate().map_err(|_| anyhow!("cannot generate a key"))?;
    let request = PeerRequest::Secret(Bytes::copy_from_slice(key.public()));
    let envelope = replication.request(giver, request, ASK_TIMEOUT).await?;
    let given = key.open(&envelope).map_err(|_| anyhow!("the other member does not give its secret"))?;
    config::split_secrets(str::from_utf8(&given)?)?.pop().context("the other member has sent no secret")
}

impl RequestHandler<Bytes> for ClusterSecret {
    fn handle(&self, public_key: Bytes) -> BoxFuture<Bytes> {
        let secret = self.secrets.first().filter(|_| self.secrets.is_negotiable());
        let envelope = secret.and_then(|secret| OneTimeKey::generate().ok()?.seal(&public_key, secret.into()).ok());
        Box::pin(ready(envelope.unwrap_or_default().into()))
    }
}

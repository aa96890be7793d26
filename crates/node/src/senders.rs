//! Creates the key that signs senders, and replaces it when it is old (ADR 0048).

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use replication::Replication;
use telemetry::{Shutdown, task::TaskKind};
use tokio::time::{Instant, sleep};
use types::GroupId;

use crate::config::{Config, SendersSection};

/// The time between two looks: while clients wait, while the cluster has no key, and afterwards.
const AT_START: Duration = Duration::from_millis(10);
const UNTIL_FIRST: Duration = Duration::from_secs(1);
const LATER: Duration = Duration::from_secs(600);
/// The longest that the first clients wait for the key.
const FOR_KEY: Duration = Duration::from_secs(5);

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Looks after the signing key.
#[derive(Clone)]
pub(crate) struct Keeper {
    settings: SendersSection,
    broker: Arc<Broker>,
    replication: Replication,
}

impl Keeper {
    pub(crate) fn new(config: &Config, broker: &Arc<Broker>, replication: &Replication) -> Self {
        Keeper { settings: config.senders.clone(), broker: Arc::clone(broker), replication: replication.clone() }
    }

    /// Starts the work. Returns when the cluster has a key or cannot have one now, so that the first message of a new
    /// cluster has its sender.
    pub(crate) async fn start(self, root: &Shutdown) {
        if !self.settings.record {
            return;
        }
        let begin = Instant::now();
        let (keeper, root) = (self.clone(), root.clone());
        telemetry::spawn(TaskKind::Background, "signing-keys", async move {
            tokio::select! {
                () = keeper.run(begin) => {}
                () = root.triggered() => {}
            }
        });
        while self.broker.signing_keys().is_empty() && begin.elapsed() < FOR_KEY {
            sleep(AT_START).await;
        }
    }

    async fn run(self, begin: Instant) {
        let age_max = if self.settings.key_days == 0 { Duration::MAX } else { DAY * self.settings.key_days };
        loop {
            let leads = self.replication.leader(GroupId::META) == Some(self.broker.config().node);
            if leads
                && self.broker.needs_signing_key(age_max)
                && let Err(error) = self.broker.rotate_signing_key().await
            {
                tracing::debug!(%error, "cannot create a new signing key yet");
            }
            let pause = if begin.elapsed() < FOR_KEY { AT_START } else { UNTIL_FIRST };
            sleep(if self.broker.signing_keys().is_empty() { pause } else { LATER }).await;
        }
    }
}

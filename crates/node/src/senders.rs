//! Turns on the recording of senders once all nodes can read them, and replaces the signing key when it is old (ADR 0048).
//! While an upgrade is held, no key is created that would prevent a downgrade.

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use capabilities::Capability;
use replication::{Metadata, Replication};
use telemetry::{Shutdown, task::TaskKind};
use tokio::time::{Instant, sleep};
use types::GroupId;

use crate::config::{Config, SendersSection};

/// The time between two looks: while clients wait, while the cluster has no key, and afterwards.
const AT_START: Duration = Duration::from_millis(10);
const UNTIL_FIRST: Duration = Duration::from_secs(1);
const LATER: Duration = Duration::from_secs(600);
/// The longest that the first clients wait: for the other nodes to tell their versions, and for the key.
const FOR_VERSIONS: Duration = Duration::from_millis(500);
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
        let begin = Instant::now();
        let (keeper, root) = (self.clone(), root.clone());
        telemetry::spawn(TaskKind::Background, "signing-keys", async move {
            tokio::select! {
                () = keeper.run(begin) => {}
                () = root.triggered() => {}
            }
        });
        // The nodes of a new cluster are about to be there, and its definitions may need the key.
        let is_new = self.broker.read_metadata().queues().next().is_none();
        let patience = || if !is_new && self.has_old_member() { FOR_VERSIONS } else { FOR_KEY };
        while self.wants_key() && self.broker.signing_keys().is_empty() && begin.elapsed() < patience() {
            sleep(AT_START).await;
        }
    }

    /// Returns whether the cluster is to have a signing key. The first one raises a data format without senders.
    fn wants_key(&self) -> bool {
        let raises_format = !self.broker.read_metadata().has(Capability::Senders);
        self.settings.record && !(raises_format && self.replication.upgrade_status().is_held())
    }

    fn has_old_member(&self) -> bool {
        self.replication.member_without(Capability::Senders.requirement()).is_some()
    }

    async fn run(self, begin: Instant) {
        let age_max = if self.settings.key_days == 0 { Duration::MAX } else { DAY * self.settings.key_days };
        loop {
            let leads = self.replication.leader(GroupId::META) == Some(self.broker.config().node);
            // The levels come first: a member announces its hold together with its level.
            if leads
                && !self.has_old_member()
                && self.wants_key()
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

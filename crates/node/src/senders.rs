//! Turns on the recording of senders once all nodes can read them, and replaces the signing key when it is old (ADR 0048).
//! It also switches the cluster to the latest data format. `cluster.hold_upgrade` holds back whichever of the two would prevent a
//! downgrade, and `senders.record = false` holds back both.

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use replication::{Metadata, Replication};
use storage::RocksStore;
use telemetry::{Shutdown, task::TaskKind};
use tokio::time::{Instant, sleep, timeout};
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

/// Looks after the signing key and the store's format.
pub(crate) struct Keeper {
    settings: SendersSection,
    /// Set if this node leaves the data format as it is.
    holds_upgrade: bool,
    broker: Arc<Broker>,
    replication: Replication,
    store: Arc<RocksStore>,
}

impl Keeper {
    pub(crate) fn new(
        config: &Config,
        broker: &Arc<Broker>,
        replication: &Replication,
        store: &Arc<RocksStore>,
    ) -> Self {
        Keeper {
            settings: config.senders.clone(),
            holds_upgrade: config.cluster.hold_upgrade || !config.senders.record,
            broker: Arc::clone(broker),
            replication: replication.clone(),
            store: Arc::clone(store),
        }
    }

    /// Starts the work. Returns when the cluster has a key or cannot have one now, so that the first message of a new
    /// cluster has its sender.
    pub(crate) async fn start(self, root: &Shutdown) {
        let (broker, replication, begin) = (Arc::clone(&self.broker), self.replication.clone(), Instant::now());
        let wants_key = self.wants_key();
        let holds_upgrade = self.holds_upgrade;
        if holds_upgrade && !broker.read_metadata().has_format_4() {
            tracing::warn!(
                "cluster.hold_upgrade or senders.record holds the upgrade; enable the feature flag data_format_4 to finish it"
            );
        }
        let root = root.clone();
        telemetry::spawn(TaskKind::Background, "signing-keys", async move {
            tokio::select! {
                () = self.run(begin) => {}
                () = root.triggered() => {}
            }
        });
        // The nodes of a new cluster are about to be there, and its definitions may need the key.
        let is_new = broker.read_metadata().queues().next().is_none();
        let patience = || if !is_new && replication.without_senders().is_some() { FOR_VERSIONS } else { FOR_KEY };
        while wants_key && broker.signing_keys().is_empty() && begin.elapsed() < patience() {
            sleep(AT_START).await;
        }
        if !holds_upgrade && is_new {
            timeout(FOR_KEY.saturating_sub(begin.elapsed()), adopt_formats(&replication)).await.ok();
        }
    }

    /// Returns whether the cluster is to have a signing key. The first one raises data format 1 to 2.
    fn wants_key(&self) -> bool {
        let metadata = self.broker.read_metadata();
        let raises_format = !metadata.uses_senders() && !metadata.has_stream_format();
        self.settings.record && !(self.holds_upgrade && raises_format)
    }

    async fn run(self, begin: Instant) {
        let age_max = if self.settings.key_days == 0 { Duration::MAX } else { DAY * self.settings.key_days };
        let mut is_marked = false;
        loop {
            let leads = self.replication.leader(GroupId::META) == Some(self.broker.config().node);
            if self.wants_key()
                && leads
                && self.broker.needs_signing_key(age_max)
                && let Err(error) = self.broker.rotate_signing_key().await
            {
                tracing::debug!(%error, "cannot create a new signing key yet");
            }
            if !is_marked && self.broker.read_metadata().uses_senders() {
                let store = Arc::clone(&self.store);
                is_marked = matches!(tokio::task::spawn_blocking(move || store.mark_stamped()).await, Ok(Ok(())));
            }
            let is_format_settled = self.holds_upgrade || adopt_formats(&self.replication).await;
            let pause = if begin.elapsed() < FOR_KEY { AT_START } else { UNTIL_FIRST };
            sleep(if is_marked && is_format_settled && !self.broker.signing_keys().is_empty() { LATER } else { pause })
                .await;
        }
    }
}

/// Switches the cluster to the highest data format that all members understand. Returns whether that is the latest.
async fn adopt_formats(replication: &Replication) -> bool {
    if replication.adopt_format_4().await {
        return true;
    }
    replication.adopt_stream_format().await;
    false
}

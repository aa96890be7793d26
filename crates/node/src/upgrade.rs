//! Switches the cluster to the latest data format as soon as all members read it, unless the upgrade is held (ADR 0012).

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use capabilities::Capability;
use replication::{Metadata, Replication};
use telemetry::{Shutdown, task::TaskKind};
use tokio::time::{Instant, sleep};

use crate::config::Config;

/// The time between two attempts: while the first clients may be waiting, and afterwards.
const INTERVAL_AT_START: Duration = Duration::from_millis(10);
const INTERVAL: Duration = Duration::from_secs(1);
/// The time from the start for which the first interval applies.
const START: Duration = Duration::from_secs(5);

/// Starts the task that switches the format. In a new cluster it waits for the switch, so that the first clients find all features.
pub(crate) async fn start(replication: &Replication, root: &Shutdown) {
    let begin = Instant::now();
    let (own, root) = (replication.clone(), root.clone());
    telemetry::spawn(TaskKind::Background, "upgrade", async move {
        let advancing = async {
            while !own.advance_upgrade().await {
                sleep(if begin.elapsed() < START { INTERVAL_AT_START } else { INTERVAL }).await;
            }
        };
        tokio::select! {
            () = advancing => {}
            () = root.triggered() => {}
        }
    });
    let is_new = replication.read().queues().next().is_none();
    while is_new && replication.upgrade_status().is_switch_due() && begin.elapsed() < START {
        sleep(INTERVAL_AT_START).await;
    }
}

/// Starts the task that lifts the expiry of a day, which was the default, from stored MQTT sessions. It ends when none has it.
pub(crate) fn keep_sessions(config: &Config, broker: &Arc<Broker>, replication: &Replication, root: &Shutdown) {
    if config.mqtt.session_expiry_s_max < u32::MAX {
        return;
    }
    let (broker, replication, root) = (Arc::clone(broker), replication.clone(), root.clone());
    telemetry::spawn(TaskKind::Background, "stored-sessions", async move {
        let keeping = async {
            // Nodes of the older release store such sessions until the switch.
            while !replication.read().has(Capability::LastingSessions) {
                sleep(INTERVAL).await;
            }
            let mut left = broker.sessions_of_a_day();
            while !left.is_empty() {
                if replication.leader(types::GroupId::META) == Some(replication.node()) {
                    let mut failed = Vec::new();
                    for queue in left {
                        if !matches!(broker.keep_session(queue).await, Ok(true)) {
                            failed.push(queue);
                        }
                    }
                    left = failed;
                }
                sleep(INTERVAL).await;
            }
        };
        tokio::select! {
            () = keeping => {}
            () = root.triggered() => {}
        }
    });
}

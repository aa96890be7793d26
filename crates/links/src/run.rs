//! The task of one link, from its start to the removal of what it has declared.

mod control;
mod memory;
mod pump;
mod reader;
mod resume;
mod saver;
mod slot;
pub(crate) mod stream_copy;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use broker_core::Broker;
use metadata::Machine;
use routing::Site;
use tokio::time::sleep;
use tracing::{info, warn};
use types::ShortStr;

use self::pump::Pump;
pub(crate) use self::{
    control::{Control, Order},
    memory::Memory,
};
use crate::{
    Config, Environment, LinkId, State,
    end::Pool,
    setup::{self, Backlog},
    spec::{Limit, Spec},
    store::{Definition, Progress, Start, stable_hash},
    tables,
};

const RETRY_DELAY: Duration = Duration::from_secs(2);
const REMOVE_TRIES: u32 = 3;

/// The state that all links of a node share.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) broker: Arc<Broker>,
    pub(crate) config: Config,
    pub(crate) environment: Environment,
    /// The memory of the messages in all their windows.
    pub(crate) memory: Memory,
    pub(crate) pool: Pool,
}

/// A link that has a valid definition and an owner.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) node: Arc<Node>,
    pub(crate) id: LinkId,
    pub(crate) definition: Definition,
    pub(crate) start: Start,
    pub(crate) spec: Arc<Spec>,
    /// The cluster in the name of its own queue, once it has run. So a link that a restore has stopped cannot delete the
    /// queue of the original cluster, which may still be in use.
    pub(crate) first_cluster: Arc<OnceLock<String>>,
}

impl Node {
    /// Returns the cluster's name with the start of its id. Two clusters with the same name must not share a queue.
    pub(crate) fn label(&self) -> String {
        format!("{}-{:.8}", self.config.cluster_name, self.config.cluster_id)
    }

    pub(crate) fn site(&self, vhost: &ShortStr) -> Site {
        let Config { cluster_name, cluster_id, .. } = &self.config;
        Site { cluster_name: cluster_name.clone(), cluster_id: Some(cluster_id.clone()), vhost: vhost.to_string() }
    }
}

impl Link {
    /// Returns a hash of the settings that have to stay the same for the link to continue from its stored progress.
    pub(crate) fn course(&self) -> u64 {
        let mut offset = bytes::BytesMut::new();
        let asked = self.spec.consumer_arguments.get("x-stream-offset");
        message::field_table::encode(&tables::of(asked.map(|asked| ("", asked.clone()))), &mut offset);
        let limit = match self.spec.limit {
            Limit::Never => None,
            Limit::Count(count) => Some(count),
            Limit::QueueLength => Some(u64::MAX),
        };
        stable_hash(&(self.start.incarnation, self.spec.ends().map(|end| (end.uri, end.names)), &offset[..], limit))
    }

    pub(crate) fn stored_progress(&self) -> Progress {
        self.definition.progress(&self.node.broker.read_metadata(), self.course())
    }

    /// Moves messages until it is ordered to end. Returns whether it has reached its limit before.
    async fn forward(&self, control: &Control) -> bool {
        if let Ok(Some(pair)) = stream_copy::Pair::of(&self.spec) {
            pair.run(self, control).await;
            return false;
        }
        Box::pin(Pump::new(self, control).run()).await
    }

    /// Runs until it is ordered to end.
    pub(crate) async fn run(self, control: &Control) {
        let mut backlog = Backlog::Keep;
        if !self.start.is_stopped && control.order() == Order::Run && self.forward(control).await {
            backlog = Backlog::Discard;
            info!(
                vhost = self.id.vhost,
                link = self.id.to_string(),
                "the shovel has moved its messages and deletes itself"
            );
            while control.order() == Order::Run
                && self.is_current(&self.node.broker.read_metadata())
                && self.definition.delete(&self.node.broker).await.is_err()
            {
                control.report(
                    State::Failed,
                    Some("it has moved its messages, and waits for a majority to delete it".to_owned()),
                );
                sleep(RETRY_DELAY).await;
            }
        }
        control.ended().await;
        if control.order() == Order::Remove {
            Box::pin(self.remove(backlog)).await;
        }
    }

    /// Returns whether nobody has stopped, changed or deleted it. The order to end follows such a change with a delay.
    pub(crate) fn is_current(&self, machine: &Machine) -> bool {
        self.definition.start_record(machine).as_ref() == Some(&self.start)
    }

    async fn remove(&self, backlog: Backlog) {
        let is_gone = |vhost: &ShortStr| self.node.broker.read_metadata().vhost(vhost.as_bytes()).is_none();
        for attempt in (1..=REMOVE_TRIES).take_while(|_| !self.spec.from.local_vhost().is_some_and(is_gone)) {
            match setup::remove(self, backlog).await {
                Ok(()) => return,
                Err(_) if attempt < REMOVE_TRIES => sleep(RETRY_DELAY).await,
                Err(error) => {
                    let (queue, error) = (setup::own_queue(self).to_string(), error.to_string());
                    warn!(queue, uri = %self.spec.from.uris[0], error, "cannot delete the queue of a removed link: delete it by hand");
                }
            }
        }
    }
}

//! The second half of starting a node: it opens its groups, then its links to other nodes.

use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, atomic::Ordering},
};

use parking_lot::Mutex;
use replication_core::{
    api::{MetadataObserver, Sessions},
    blocking,
    host::{Host, Setup, spawn_until},
    peers::{Local, PeerAddress},
    raft::group::Context,
};
use storage::{GroupState, LogStore};
use telemetry::{BoxFuture, Shutdown, task::TaskKind};
use tokio::runtime::Handle;
use types::{GroupId, NodeId};

use super::{
    Inner, Joined, Replication, StartError, backup, disks::DiskService, mover::Mover, reconciler::Reconciler,
    recovery::Recoverer, resolver::Resolver, scrub::Scrubber,
};
use crate::cluster::{
    added,
    founding::FoundingError,
    majority::{self, Majorities},
    moves::Moves,
};

/// Key of the mark that all groups which this node founds were created. From then on, a group without data is one of
/// which this node has no replica, or no longer has one.
const BEGUN: &str = "begun";

impl Replication {
    /// Opens all groups of the node and connects to the other nodes.
    ///
    /// `sessions` hears what groups decide for the sessions of this node, `observer` each change of the metadata.
    ///
    /// # Errors
    /// When a group's log or checkpoint cannot be read, or the store fails.
    pub fn start(
        joined: Joined,
        sessions: Arc<dyn Sessions>,
        observer: Arc<dyn MetadataObserver>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let threads = joined.config.environment.threads.clone();
            threads.start_on_first(Box::pin(Self::start_groups(joined, sessions, observer, Handle::current()))).await
        })
    }

    /// Starts to measure whether this node lacks CPU time, and to extend its groups' timeouts while it does.
    pub async fn watch_cpu(&self, shutdown: &Shutdown) {
        let host = &self.0.host;
        host.config.environment.threads.start_on_first(async { host.watch_cpu(shutdown) }).await;
    }

    async fn start_groups(
        joined: Joined,
        sessions: Arc<dyn Sessions>,
        observer: Arc<dyn MetadataObserver>,
        clients: Handle,
    ) -> Result<Self, StartError> {
        let inner = Arc::new(Inner::new(&joined, sessions, observer));
        inner.restore_positions()?;
        let order = inner.recovery.restore()?;
        inner.host.health.set_needs_peers(inner.identity.members.len() > 1);
        drop(joined.peer_service.inner.set(Arc::clone(&inner)));
        let context = inner.host.start(&clients, &joined.shutdown);
        inner.start_health(&context.shutdown);
        let begun = with_store(&context, |store| store.read_node_value(BEGUN)).await?.is_some();
        let is_founder = !inner.identity.founded.placements.is_empty();
        // The groups of a new cluster have no entry that an older format would have to read.
        let is_founding = is_founder && !begun;
        inner.host.health.awaits_format.store(!inner.is_served() && !is_founding, Ordering::Relaxed);
        let founding = |group: GroupId| {
            let placement = inner.identity.founded.placements.get(&group).filter(|_| !begun);
            placement.map(|placement| placement.voters.clone())
        };
        let meta = inner.host.open_meta(&context, founding(GroupId::META)).await;
        let meta = meta.map_err(|source| StartError::Group { group: GroupId::META, source })?;
        let supervisor = inner.host.supervisor::<_, Moves>(&context, meta);
        telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), "metadata supervisor", supervisor.run());
        inner.note_need_of_peers();
        let known = inner.host.shard_count();
        for group in (1..=with_store(&context, move |store| added::shard_count(store, known)).await?).map(GroupId) {
            let founding = founding(group).filter(|voters| voters.contains(&inner.identity.node));
            let is_here = founding.is_some() || inner.host.members.concerns(group);
            let has_data = move |store: &dyn LogStore| store.recover(group).map(|state| state != GroupState::default());
            if is_here || with_store(&context, has_data).await? {
                let opened = inner.open_shard(&context, group, founding).await;
                opened.map_err(|source| StartError::Group { group, source })?;
            }
        }
        if !begun {
            with_store(&context, |store| store.write_node_value(BEGUN, bytes::Bytes::from_static(b"1"))).await?;
        }
        if is_founder && !(begun && inner.host.meta.read().is_bootstrapped()) {
            inner.host.liveness.set_founding();
        }
        inner.start_watches(&context.shutdown);
        // Requests are answered from here on: what peers say once must find somebody.
        *joined.peer_service.local.write() = Some(inner.host.peers.local().clone());
        inner.host.connect(&context.shutdown);
        let reconciler = Reconciler { inner: Arc::clone(&inner), context: context.clone() };
        spawn_until(&context.shutdown, "reconciler of groups", reconciler.run());
        if let Some(survivors) = order {
            let recovering = Arc::clone(&inner.recovery).recover_as_ordered(survivors);
            telemetry::task::spawn(TaskKind::Background, "recovery", async move {
                tokio::select! {
                    () = recovering => {}
                    () = context.shutdown.triggered() => {}
                }
            });
        }
        Ok(Replication(inner))
    }
}

/// Runs work with the store on a thread that may block.
async fn with_store<T: Send + 'static>(
    context: &Context,
    work: impl FnOnce(&dyn LogStore) -> Result<T, storage::Error> + Send + 'static,
) -> Result<T, FoundingError> {
    let store = Arc::clone(&context.store);
    let done = blocking::read(store.is_in_memory(), move || work(&*store)).await;
    // It is interrupted when the node ends.
    done.unwrap_or(Err(storage::Error::Closed)).map_err(FoundingError::from)
}

impl Inner {
    fn new(joined: &Joined, sessions: Arc<dyn Sessions>, observer: Arc<dyn MetadataObserver>) -> Self {
        let identity = joined.identity.clone();
        let node = identity.node;
        let others = identity.members.iter().filter(|(member, _)| **member != node);
        let addresses = others.map(|(node, member)| PeerAddress {
            node: *node,
            name: member.name.clone(),
            address: member.address.clone(),
        });
        let setup = Setup {
            config: joined.config.clone(),
            local: Local {
                cluster_name: joined.config.cluster_name.clone(),
                cluster_id: identity.cluster_id.clone(),
                node,
                boot: joined.boot,
                secrets: joined.config.environment.network.secrets(),
            },
            addresses: addresses.collect(),
            founded: identity.founded.clone(),
            shards: identity.shards,
            store: Arc::clone(&joined.store),
        };
        let host = Host::new(setup, sessions, observer);
        let majorities =
            Majorities::new(node, &host.config.timers, Arc::clone(&host.members), Arc::clone(&host.liveness));
        let scrubber = Arc::new(Scrubber::new(Arc::clone(&host)));
        Inner {
            founding: Arc::clone(&joined.peer_service.founding),
            zone: joined.zone.clone(),
            majorities: Arc::new(majorities),
            backups: backup::Tasks::default(),
            recovery: Arc::new(Recoverer::new(Arc::clone(&host))),
            disks: Arc::new(DiskService { host: Arc::clone(&host), scrubber }),
            marked_format: Mutex::new(joined.store.format()),
            has_caught_up: false.into(),
            metadata_lease: super::metadata_lease::MetadataLease::default(),
            identity,
            host,
        }
    }

    /// Starts the task that reports this node's health, and looks for lost majorities.
    fn start_health(self: &Arc<Self>, shutdown: &Shutdown) {
        let (inner, meta) = (Arc::clone(self), Arc::clone(&self.host.meta));
        let may_have_clients =
            move || inner.host.members.own_state().serves_clients() || inner.host.counts.is_any_here();
        let is_retired = move |group| meta.read().is_retired(group);
        let (peers, majorities) = (Arc::clone(&self.host.peers), Arc::clone(&self.majorities));
        let watch = majority::watch(
            Arc::clone(&self.host.health),
            peers,
            majorities,
            self.host.rounds,
            may_have_clients,
            is_retired,
        );
        spawn_until(shutdown, "health", watch);
    }

    /// Starts the tasks that follow the progress of this node's replicas, of its peers', and of moves.
    fn start_watches(self: &Arc<Self>, shutdown: &Shutdown) {
        spawn_until(shutdown, "first served format", Replication(Arc::clone(self)).reach_served_format());
        spawn_until(shutdown, "scrubber", Arc::clone(&self.disks.scrubber).run());
        spawn_until(shutdown, "resolver", Resolver { host: Arc::clone(&self.host) }.run());
        spawn_until(shutdown, "mover of queues", Mover { host: Arc::clone(&self.host) }.run());
        spawn_until(shutdown, "progress of replicas", Arc::clone(self).watch_progress());
        spawn_until(shutdown, "positions of peers", Arc::clone(self).keep_positions());
    }

    /// Opens this node's replica of a shard group. `founding` has the voters if the cluster is being founded.
    pub(super) async fn open_shard(
        &self,
        context: &Context,
        id: GroupId,
        founding: Option<BTreeSet<NodeId>>,
    ) -> io::Result<()> {
        let founding = founding.or(self.prepare_new_group(id).await?);
        self.host.open_shard(context, id, founding).await
    }
}

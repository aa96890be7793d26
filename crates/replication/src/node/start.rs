//! The second half of starting a node: it opens its groups, then its links to other nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use storage::{GroupState, LogStore};
use telemetry::{BoxFuture, Shutdown, task::TaskKind};
use tokio::runtime::Handle;
use types::{GroupId, NodeId};

use super::{
    Inner, Joined, Replication, StartError, looks::Looks, memories::Memories, reconciler::Reconciler, routes::Routes,
};
use crate::{
    api::{MetadataObserver, Sessions},
    blocking,
    cluster::{
        added,
        founding::{FoundingError, plan},
        majority::{self, Majorities},
    },
    machine::Machine,
    meta::{
        machine::{MetaMachine, MetaState, Others},
        members::Members,
        supervisor::{Duty, Supervisor},
    },
    peers::{
        LinkEvents, Local, PeerAddress, Peers, alarms::Alarms, ask::Asking, counts::Counts, health::Health,
        liveness::Liveness, starvation,
    },
    queues::{
        client,
        deadlines::{Deadlines, Ticker},
        effects::{self, Blobs, EffectQueue, Effects},
        local::{LocalGroup, LocalSupervisor},
        repair::Repairer,
        router::Router,
        shard::ShardMachine,
        spill::LocalBodies,
        trim::{self, Ledger, Replica, Trimmer},
    },
    raft::{
        batcher::{Batcher, Route},
        entry_cache::EntryCache,
        group::{Context, Group},
    },
    rounds::{self, Rounds},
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
        let inner = Arc::clone(&self.0);
        let watching = async move { starvation::watch(&inner.health, &inner.peers, inner.rounds).await };
        let start = async {
            telemetry::task::spawn(TaskKind::Background, "lack of CPU time", until(watching, shutdown.clone()));
        };
        self.0.config.environment.threads.start_on_first(start).await;
    }

    async fn start_groups(
        joined: Joined,
        sessions: Arc<dyn Sessions>,
        observer: Arc<dyn MetadataObserver>,
        clients: Handle,
    ) -> Result<Self, StartError> {
        let inner = Arc::new(Inner::new(&joined, sessions, observer));
        inner.restore_positions()?;
        let order = inner.restore_recovery()?;
        inner.health.set_needs_peers(inner.identity.members.len() > 1);
        drop(joined.peer_service.inner.set(Arc::clone(&inner)));
        let context = Context {
            node: joined.identity.node,
            config: joined.config.clone(),
            store: Arc::clone(&joined.store),
            peers: Arc::clone(&inner.peers),
            asked: Arc::clone(&inner.asked),
            health: Arc::clone(&inner.health),
            rounds: inner.rounds,
            shutdown: joined.shutdown.clone(),
        };
        inner.start_local(&context, &clients);
        let counts = Arc::clone(&inner.counts);
        let telling = until(async move { counts.run().await }, context.shutdown.clone());
        telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), "counts", telling);
        inner.start_health(&context.shutdown);
        let begun = with_store(&context, |store| store.read_node_value(BEGUN)).await?.is_some();
        let founding = |group: GroupId| {
            let placement = inner.identity.founded.placements.get(&group).filter(|_| !begun);
            placement.map(|placement| placement.voters.clone())
        };
        inner
            .open_meta(&context, founding(GroupId::META))
            .await
            .map_err(|source| StartError::Group { group: GroupId::META, source })?;
        inner.note_need_of_peers();
        let known = inner.shard_count();
        for group in (1..=with_store(&context, move |store| added::shard_count(store, known)).await?).map(GroupId) {
            let founding = founding(group).filter(|voters| voters.contains(&inner.identity.node));
            let is_here = founding.is_some() || inner.members.concerns(group);
            let has_data = move |store: &dyn LogStore| store.recover(group).map(|state| state != GroupState::default());
            if is_here || with_store(&context, has_data).await? {
                let opened = inner.open_shard(&context, group, founding).await;
                opened.map_err(|source| StartError::Group { group, source })?;
            }
        }
        if !begun {
            with_store(&context, |store| store.write_node_value(BEGUN, bytes::Bytes::from_static(b"1"))).await?;
        }
        let is_founder = !inner.identity.founded.placements.is_empty();
        if is_founder && !(begun && inner.meta.read().is_bootstrapped()) {
            inner.liveness.set_founding();
        }
        inner.start_watches(&context.shutdown);
        let ticking = until(Arc::clone(&inner).tick_clients(), context.shutdown.clone());
        telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), "ticks of group clients", ticking);
        let answering = until(Arc::clone(&inner).answer_for_memories(), context.shutdown.clone());
        telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), "answers for lost memories", answering);
        let events: Arc<dyn LinkEvents> = inner.clone();
        // Requests are answered from here on: what peers say once must find somebody.
        *joined.peer_service.local.write() = Some(inner.peers.local().clone());
        inner.peers.start(&events);
        let reconciler = Reconciler { inner: Arc::clone(&inner), context: context.clone() };
        let kind = TaskKind::Critical(context.shutdown.clone());
        telemetry::task::spawn(kind, "reconciler of groups", until(reconciler.run(), context.shutdown.clone()));
        if let Some(survivors) = order {
            let recovering = until(Arc::clone(&inner).recover_as_ordered(survivors), context.shutdown.clone());
            telemetry::task::spawn(TaskKind::Background, "recovery", recovering);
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
        let local = Local { cluster_id: identity.cluster_id.clone(), node, boot: joined.boot, hold: joined.hold };
        let addresses = identity.members.iter().filter(|(member, _)| **member != node);
        let addresses = addresses.map(|(node, member)| PeerAddress {
            node: *node,
            name: member.name.clone(),
            address: member.address.clone(),
        });
        let peers = Arc::new(Peers::new(Arc::clone(&joined.config.environment.network), local, addresses.collect()));
        let liveness = Arc::new(Liveness::default());
        let members = Arc::new(Members::new(node, identity.founded.clone()));
        let routes =
            Arc::new(Routes { node, peers: Arc::clone(&peers), batchers: RwLock::default(), local: Arc::default() });
        let route: Arc<dyn Route> = routes.clone();
        let router = Arc::new(Router::new(node, joined.boot, Arc::clone(&route), Arc::clone(&sessions), observer));
        let others =
            Others { peers: Arc::clone(&peers), route, liveness: Arc::clone(&liveness), members: Arc::clone(&members) };
        let meta = MetaState::new(node, joined.boot, router.clone(), others);
        let majorities = Majorities::new(node, &joined.config.timers, Arc::clone(&members), Arc::clone(&liveness));
        let alarms = Alarms::new(node, Arc::clone(&peers), Arc::clone(&liveness), Arc::clone(&sessions));
        Inner {
            store: Arc::clone(&joined.store),
            alarms,
            majorities: Arc::new(majorities),
            counts: Arc::new(Counts::new(node, Arc::clone(&peers), Arc::clone(&liveness))),
            asking: Arc::new(Asking::new(Arc::clone(&peers), Arc::clone(&liveness))),
            config: joined.config.clone(),
            zone: joined.zone.clone(),
            identity,
            members,
            expelled: AtomicBool::new(false),
            boot: joined.boot,
            clock: joined.config.environment.clock.clone(),
            peers,
            asked: Arc::default(),
            health: Arc::new(Health::new(joined.config.environment.clock.clone())),
            liveness,
            routes,
            sessions,
            meta: Arc::new(meta),
            meta_group: OnceLock::new(),
            shards: RwLock::default(),
            router,
            rates: Mutex::default(),
            local_machine: Arc::new(Mutex::new(queue::Machine::new())),
            local_timeouts: Arc::default(),
            local_effects: Arc::default(),
            local_bodies: Arc::new(LocalBodies::new(GroupId::local(node), Arc::clone(&joined.store))),
            leaders: Mutex::default(),
            peer_boots: Mutex::default(),
            memories: Memories::default(),
            forwarded: AtomicU64::new(0),
            looks: Looks::default(),
            backups: super::backup::Tasks::default(),
            recovery: super::recovery::State::default(),
            streams: super::streams::Streams::default(),
            scrubber: super::scrub::Scrubber::default(),
            marked_format: Mutex::default(),
            caches: Arc::default(),
            rounds: Rounds::begin(),
            paced: Mutex::default(),
        }
    }

    /// Starts the task that reports this node's health, and looks for lost majorities.
    fn start_health(self: &Arc<Self>, shutdown: &Shutdown) {
        let (inner, meta) = (Arc::clone(self), Arc::clone(&self.meta));
        let may_have_clients = move || inner.members.own_state().serves_clients() || inner.counts.is_any_here();
        let is_retired = move |group| meta.read().is_retired(group);
        let (peers, majorities) = (Arc::clone(&self.peers), Arc::clone(&self.majorities));
        let watch =
            majority::watch(Arc::clone(&self.health), peers, majorities, self.rounds, may_have_clients, is_retired);
        telemetry::task::spawn(TaskKind::Critical(shutdown.clone()), "health", until(watch, shutdown.clone()));
    }

    /// Starts the tasks that follow the progress of this node's replicas, of its peers', and of moves.
    fn start_watches(self: &Arc<Self>, shutdown: &Shutdown) {
        let kind = || TaskKind::Critical(shutdown.clone());
        telemetry::task::spawn(kind(), "router", until(Arc::clone(&self.router).run(), shutdown.clone()));
        telemetry::task::spawn(kind(), "scrubber", until(Arc::clone(self).scrub(), shutdown.clone()));
        telemetry::task::spawn(kind(), "resolver", until(Arc::clone(self).resolve_transactions(), shutdown.clone()));
        telemetry::task::spawn(kind(), "mover of queues", until(Arc::clone(self).move_queues(), shutdown.clone()));
        telemetry::task::spawn(
            kind(),
            "progress of replicas",
            until(Arc::clone(self).watch_progress(), shutdown.clone()),
        );
        telemetry::task::spawn(
            kind(),
            "positions of peers",
            until(Arc::clone(self).keep_positions(), shutdown.clone()),
        );
    }

    /// Calls [`client::GroupClient::tick`] for all groups, each second. With slow disks ticks are half a sync apart, so that
    /// requests do not time out during an election that is succeeding.
    async fn tick_clients(self: Arc<Self>) {
        let (period, mut waited) = (Duration::from_millis(client::TICK_MS), Duration::ZERO);
        loop {
            self.rounds.next(period).await;
            waited += period;
            if waited >= self.sync_of_cluster() / 2 {
                waited = Duration::ZERO;
                self.router.tick();
            }
            self.look_no_more(None);
            self.sample_rates();
        }
    }

    /// Starts the memory group. Its messages do not pass through Raft, so it runs beside the `clients`.
    fn start_local(&self, context: &Context, clients: &Handle) {
        let _entered = clients.enter();
        let group = GroupId::local(self.identity.node);
        let (bodies, ledger) = (Arc::clone(&self.local_bodies), Arc::<Ledger>::default());
        let effects = Arc::clone(&self.local_effects);
        let kind = || TaskKind::Critical(context.shutdown.clone());
        let local = LocalGroup {
            queue: Arc::clone(&self.routes.local),
            machine: Arc::clone(&self.local_machine),
            timeouts: Arc::clone(&self.local_timeouts),
            bodies: Arc::clone(&bodies),
            ledger: Arc::clone(&ledger),
            effects: Arc::clone(&effects),
            health: Arc::clone(&self.health),
        };
        telemetry::task::spawn(kind(), "memory group", until(local.run(), context.shutdown.clone()));
        telemetry::task::spawn(kind(), "spilling", until(Arc::clone(&bodies).run(), context.shutdown.clone()));
        let supervisor = LocalSupervisor {
            queue: Arc::clone(&self.routes.local),
            machine: Arc::clone(&self.local_machine),
            node: self.identity.node,
            boot: self.boot,
            rounds: self.rounds,
            grace: context.config.timers.peer_grace,
            liveness: Arc::clone(&self.liveness),
            meta: Arc::clone(&self.meta),
            changes: self.meta.changes().of(group),
            bodies: Arc::clone(&bodies),
            effects: Arc::clone(&effects),
            sessions: Arc::clone(&self.sessions),
        };
        let supervising = until(supervisor.run(), context.shutdown.clone());
        telemetry::task::spawn(kind(), "supervisor of the memory group", supervising);
        let replica = Replica::Memory { machine: Arc::clone(&self.local_machine), ledger, bodies: Arc::clone(&bodies) };
        start_trimmer(context, group, replica, Arc::clone(&effects), trim::MEMORY_ROUND);
        let effects = self.effects(group, effects, bodies, self.caches.new_cache());
        telemetry::task::spawn(kind(), "effects of the memory group", until(effects.run(), context.shutdown.clone()));
    }

    fn effects(
        &self,
        group: GroupId,
        queue: Arc<EffectQueue>,
        blobs: Arc<dyn Blobs>,
        cache: Arc<EntryCache>,
    ) -> Effects {
        Effects {
            group,
            node: self.identity.node,
            queue,
            bodies: effects::Bodies::new(group, blobs, cache),
            sessions: Arc::clone(&self.sessions),
            client: self.client(group),
            peers: Arc::clone(&self.peers),
            liveness: Arc::clone(&self.liveness),
            meta: Arc::clone(&self.meta),
            batcher: self.routes.batchers.read().get(&group).cloned(),
            behind: effects::Behind::default(),
            stalled: BTreeMap::new(),
            stalled_letters: BTreeMap::new(),
            term: 0,
        }
    }

    async fn open_meta(
        self: &Arc<Self>,
        context: &Context,
        founding: Option<BTreeSet<NodeId>>,
    ) -> Result<(), io::Error> {
        let batcher = Arc::new(Batcher::default());
        self.routes.batchers.write().insert(GroupId::META, Arc::clone(&batcher));
        let machine = MetaMachine::new(Arc::clone(&self.meta), Arc::clone(&batcher));
        let group = Group::open(context, GroupId::META, machine, batcher, self.caches.new_cache(), founding).await?;
        drop(self.meta_group.set(Arc::clone(&group)));
        let supervisor = self.supervisor(context, group);
        telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), "metadata supervisor", supervisor.run());
        Ok(())
    }

    /// Opens this node's replica of a shard group, on the group's thread.
    pub(super) async fn open_shard(
        self: &Arc<Self>,
        context: &Context,
        id: GroupId,
        founding: Option<BTreeSet<NodeId>>,
    ) -> Result<(), io::Error> {
        let opening = Box::pin(self.open_shard_here(context, id, founding));
        self.config.environment.threads.start_group(id, self.members.nodes().len(), opening).await
    }

    async fn open_shard_here(
        self: &Arc<Self>,
        context: &Context,
        id: GroupId,
        founding: Option<BTreeSet<NodeId>>,
    ) -> Result<(), io::Error> {
        let founding = founding.or(self.prepare_new_group(id).await?);
        let context = &Context { shutdown: context.shutdown.child(), ..context.clone() };
        let batcher = Arc::new(Batcher::default());
        self.routes.batchers.write().insert(id, Arc::clone(&batcher));
        let queue = Arc::new(EffectQueue::default());
        let cache = self.caches.new_cache();
        let deadlines: Arc<Deadlines> = Arc::default();
        let machine = ShardMachine::new(
            id,
            Arc::clone(&batcher),
            Arc::clone(&queue),
            Arc::clone(&deadlines),
            Arc::clone(&context.store),
            Arc::clone(&cache),
        )
        .following_format(Arc::clone(&self.meta.has_latest_group_format));
        let blobs = Arc::clone(machine.body_store());
        let effects = self.effects(id, Arc::clone(&queue), blobs, Arc::clone(&cache));
        let kind = || TaskKind::Critical(context.shutdown.clone());
        let run = until(effects.run(), context.shutdown.clone());
        telemetry::task::spawn(kind(), format!("effects of group {id}"), run);
        let group = Group::open(context, id, machine, batcher, cache, founding).await?;
        self.shards.write().insert(id, Arc::clone(&group));
        let repairer = Repairer {
            group: Arc::clone(&group),
            asking: Arc::clone(&self.asking),
            liveness: Arc::clone(&self.liveness),
            meta: Arc::clone(&self.meta),
            slow_peer: Mutex::default(),
        };
        telemetry::task::spawn(
            kind(),
            format!("repairer of group {id}"),
            until(repairer.run(), context.shutdown.clone()),
        );
        let replica = Replica::Stored { machine: Arc::clone(&group.machine), store: Arc::clone(&context.store) };
        // A node that is set to give back the space of its log sooner does the same with that of its blobs.
        start_trimmer(context, id, replica, queue, trim::DISK_ROUND.min(context.config.checkpoints.age));
        let ticker = until(Ticker { group: Arc::clone(&group), deadlines }.run(), context.shutdown.clone());
        telemetry::task::spawn(kind(), format!("ticker of group {id}"), ticker);
        let supervisor = self.supervisor(context, group);
        telemetry::task::spawn(kind(), format!("supervisor of group {id}"), supervisor.run());
        Ok(())
    }

    fn supervisor<M: Machine, K: Default>(&self, context: &Context, group: Arc<Group<M>>) -> Supervisor<M, K> {
        Supervisor {
            changes: self.meta.changes().of(group.id),
            group,
            node: self.identity.node,
            liveness: Arc::clone(&self.liveness),
            timers: context.config.timers,
            rounds: self.rounds,
            checkpoints: context.config.checkpoints,
            shutdown: context.shutdown.clone(),
            boot: self.boot,
            meta: Arc::clone(&self.meta),
            sessions: Arc::clone(&self.sessions),
            duty: Duty::default(),
            groups_per_node: plan::groups_per_node(&self.config),
            kept: K::default(),
        }
    }
}

fn start_trimmer(context: &Context, group: GroupId, replica: Replica, effects: Arc<EffectQueue>, period: Duration) {
    let trimmer = Trimmer { group, replica, effects, is_inline: context.store.is_in_memory() };
    let run = until(trimmer.run(context.rounds, period.max(rounds::SHORT)), context.shutdown.clone());
    telemetry::task::spawn(TaskKind::Critical(context.shutdown.clone()), format!("trimmer of group {group}"), run);
}

/// Runs a task's loop until the node stops.
async fn until(work: impl Future<Output = ()>, shutdown: Shutdown) {
    tokio::select! {
        () = work => {}
        () = shutdown.triggered() => {}
    }
}

//! Builds a [`Host`], opens its groups and starts their tasks.
//!
//! Futures are boxed or spawned here. An `async fn` is compiled in the crate that awaits it, and `replication` is not optimised
//! for the local cluster.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, OnceLock, atomic::AtomicBool},
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use storage::LogStore;
use telemetry::{BoxFuture, Shutdown, task::TaskKind};
use tokio::runtime::Handle;
use types::{GroupId, NodeId};

use super::{Host, Looks, Memories, Routes, Streams};
use crate::{
    api::{MetadataObserver, Sessions},
    config::Config,
    machine::Machine,
    meta::{
        machine::{MetaMachine, MetaState, Others},
        members::Members,
        supervisor::{Duty, Supervisor},
    },
    peers::{
        LinkEvents, Local, PeerAddress, Peers, alarms::Alarms, ask::Asking, counts::Counts, health::Health,
        liveness::Liveness, room::Allowance, starvation,
    },
    queues::{
        client,
        deadlines::{Deadlines, Ticker},
        effects::{self, Blobs, EffectQueue, Effects},
        local::{LocalGroup, LocalSupervisor},
        reconcile::Reconcile,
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

/// The inputs of [`Host::new`], available once the node has joined its cluster.
#[derive(Debug)]
pub struct Setup {
    /// The node's settings.
    pub config: Config,
    /// Its identity.
    pub local: Local,
    /// The other members that it knew last.
    pub addresses: Vec<PeerAddress>,
    /// The cluster as it was founded.
    pub founded: metadata::Cluster,
    /// The number of shard groups.
    pub shards: u32,
    /// Its store.
    pub store: Arc<dyn LogStore>,
}

impl Host {
    /// Builds a host without groups and links. `sessions` hears what groups decide for the sessions of this node, `observer`
    /// each change of the metadata.
    pub fn new(setup: Setup, sessions: Arc<dyn Sessions>, observer: Arc<dyn MetadataObserver>) -> Arc<Self> {
        let Setup { config, local, addresses, founded, shards, store } = setup;
        let Local { node, boot, .. } = local;
        let (network, threads) = (Arc::clone(&config.environment.network), config.environment.threads.clone());
        let peers = Arc::new(Peers::new(network, threads, local, &addresses));
        let liveness = Arc::new(Liveness::default());
        let members = Arc::new(Members::new(node, founded));
        let routes =
            Arc::new(Routes { node, peers: Arc::clone(&peers), batchers: RwLock::default(), local: Arc::default() });
        let route: Arc<dyn Route> = routes.clone();
        let health = Arc::new(Health::new(config.environment.clock.clone()));
        let allowance = Arc::new(Allowance::new(node, Arc::clone(&health)));
        let router = Arc::new(Router::new(
            node,
            boot,
            Arc::clone(&route),
            Arc::clone(&sessions),
            observer,
            Arc::clone(&allowance),
        ));
        let others =
            Others { peers: Arc::clone(&peers), route, liveness: Arc::clone(&liveness), members: Arc::clone(&members) };
        let meta = MetaState::new(node, boot, router.clone(), others);
        let alarms = Alarms::new(node, Arc::clone(&peers), Arc::clone(&liveness), Arc::clone(&sessions), allowance);
        Arc::new_cyclic(|this| Host {
            store: Arc::clone(&store),
            alarms,
            counts: Arc::new(Counts::new(node, Arc::clone(&peers), Arc::clone(&liveness))),
            asking: Arc::new(Asking::new(Arc::clone(&peers), Arc::clone(&liveness))),
            config: config.clone(),
            node,
            this: this.clone(),
            first_shards: shards,
            members,
            expelled: AtomicBool::new(false),
            boot,
            clock: config.environment.clock.clone(),
            peers,
            asked: Arc::default(),
            health,
            liveness,
            routes,
            sessions,
            meta: Arc::new(meta),
            meta_group: OnceLock::new(),
            shards: RwLock::default(),
            router,
            rates: Mutex::default(),
            local_machine: Arc::new(Mutex::new(queue::Machine::in_format(capabilities::DataFormat::PREVIOUS))),
            local_effects: Arc::default(),
            local_bodies: Arc::new(LocalBodies::new(GroupId::local(node), Arc::clone(&store))),
            peer_boots: Mutex::default(),
            memories: Memories::default(),
            looks: Looks::default(),
            streams: Streams::default(),
            caches: Arc::default(),
            rounds: Rounds::begin(),
            paced: Mutex::default(),
        })
    }

    /// Starts what needs no replica, and returns the context in which replicas are opened. `clients` is the runtime of the
    /// clients' connections.
    pub fn start(&self, clients: &Handle, shutdown: &Shutdown) -> Context {
        let context = Context {
            node: self.node,
            config: self.config.clone(),
            store: Arc::clone(&self.store),
            peers: Arc::clone(&self.peers),
            asked: Arc::clone(&self.asked),
            health: Arc::clone(&self.health),
            rounds: self.rounds,
            lane: 0,
            shutdown: shutdown.clone(),
        };
        self.start_memory_group(&context, clients);
        let counts = Arc::clone(&self.counts);
        spawn_until(shutdown, "counts", async move { counts.run().await });
        context
    }

    /// Starts the tasks that serve sessions, and connects to the other nodes. To be called when the replicas are open.
    pub fn connect(self: &Arc<Self>, shutdown: &Shutdown) {
        spawn_until(shutdown, "router", Arc::clone(&self.router).run());
        spawn_until(shutdown, "ticks of group clients", Arc::clone(self).tick_clients());
        spawn_until(shutdown, "answers for lost memories", Arc::clone(self).answer_for_memories());
        let events: Arc<dyn LinkEvents> = self.clone();
        self.peers.start(&events);
    }

    /// Starts to measure whether the calling thread lacks CPU time, and to extend the groups' timeouts while it does.
    pub fn watch_cpu(&self, shutdown: &Shutdown) {
        let host = self.shared();
        let watching = async move { starvation::watch(&host.health, &host.peers, host.rounds).await };
        spawn_until(shutdown, "lack of CPU time", watching);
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
    fn start_memory_group(&self, context: &Context, clients: &Handle) {
        let _entered = clients.enter();
        let group = GroupId::local(self.node);
        let (bodies, ledger) = (Arc::clone(&self.local_bodies), Arc::<Ledger>::default());
        let effects = Arc::clone(&self.local_effects);
        let local = LocalGroup {
            queue: Arc::clone(&self.routes.local),
            machine: Arc::clone(&self.local_machine),
            bodies: Arc::clone(&bodies),
            ledger: Arc::clone(&ledger),
            effects: Arc::clone(&effects),
            health: Arc::clone(&self.health),
        };
        spawn_until(&context.shutdown, "memory group", local.run());
        spawn_until(&context.shutdown, "spilling", Arc::clone(&bodies).run());
        let supervisor = LocalSupervisor {
            queue: Arc::clone(&self.routes.local),
            machine: Arc::clone(&self.local_machine),
            node: self.node,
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
        spawn_until(&context.shutdown, "supervisor of the memory group", supervisor.run());
        let replica = Replica::Memory { machine: Arc::clone(&self.local_machine), ledger, bodies: Arc::clone(&bodies) };
        start_trimmer(context, group, replica, Arc::clone(&effects), trim::MEMORY_ROUND);
        let effects = self.effects(group, effects, bodies, self.caches.new_cache());
        spawn_until(&context.shutdown, "effects of the memory group", effects.run());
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
            node: self.node,
            queue,
            copies: Arc::clone(&cache.copies),
            bodies: effects::Bodies::new(group, blobs, cache),
            sessions: Arc::clone(&self.sessions),
            client: self.client(group),
            peers: Arc::clone(&self.peers),
            batcher: self.routes.batchers.read().get(&group).cloned(),
            behind: effects::Behind::default(),
            stalled: BTreeMap::new(),
            stalled_letters: BTreeMap::new(),
            term: 0,
        }
    }

    /// Opens this node's replica of the metadata group. `founding` has the voters if the group is to be created.
    pub fn open_meta<'a>(
        &'a self,
        context: &'a Context,
        founding: Option<BTreeSet<NodeId>>,
    ) -> BoxFuture<'a, io::Result<Arc<Group<MetaMachine>>>> {
        Box::pin(async move {
            let batcher = Arc::new(Batcher::default());
            self.routes.batchers.write().insert(GroupId::META, Arc::clone(&batcher));
            let machine = MetaMachine::new(Arc::clone(&self.meta), Arc::clone(&batcher));
            let group =
                Group::open(context, GroupId::META, machine, batcher, self.caches.new_cache(), founding).await?;
            drop(self.meta_group.set(Arc::clone(&group)));
            Ok(group)
        })
    }

    /// Opens this node's replica of a shard group, on the group's thread. `founding` is as for [`Host::open_meta`].
    pub fn open_shard<'a>(
        &'a self,
        context: &'a Context,
        id: GroupId,
        founding: Option<BTreeSet<NodeId>>,
    ) -> BoxFuture<'a, io::Result<()>> {
        let threads = &self.config.environment.threads;
        let lane = threads.lane_of(id, self.members.nodes().len());
        Box::pin(threads.start_on(lane, Box::pin(self.open_shard_here(context, id, lane, founding))))
    }

    /// Closes this node's replica of a shard group, which deletes its data.
    pub async fn close_shard(&self, id: GroupId) {
        self.routes.batchers.write().remove(&id);
        let closing = self.shards.write().remove(&id);
        if let Some(closing) = closing {
            closing.close().await;
        }
    }

    async fn open_shard_here(
        &self,
        context: &Context,
        id: GroupId,
        lane: u8,
        founding: Option<BTreeSet<NodeId>>,
    ) -> io::Result<()> {
        let context = &Context { lane, shutdown: context.shutdown.child(), ..context.clone() };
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
        .following_format(Arc::clone(&self.meta.format));
        let blobs = Arc::clone(machine.body_store());
        let effects = self.effects(id, Arc::clone(&queue), blobs, Arc::clone(&cache));
        spawn_until(&context.shutdown, format!("effects of group {id}"), effects.run());
        let group = Group::open(context, id, machine, batcher, cache, founding).await?;
        self.shards.write().insert(id, Arc::clone(&group));
        let repairer = Repairer {
            group: Arc::clone(&group),
            asking: Arc::clone(&self.asking),
            liveness: Arc::clone(&self.liveness),
            meta: Arc::clone(&self.meta),
            slow_peer: Mutex::default(),
        };
        spawn_until(&context.shutdown, format!("repairer of group {id}"), repairer.run());
        let replica = Replica::Stored { machine: Arc::clone(&group.machine), store: Arc::clone(&context.store) };
        // A node that is set to give back the space of its log sooner does the same with that of its blobs.
        start_trimmer(context, id, replica, queue, trim::DISK_ROUND.min(context.config.checkpoints.age));
        let ticker = Ticker { group: Arc::clone(&group), deadlines };
        spawn_until(&context.shutdown, format!("ticker of group {id}"), ticker.run());
        let supervisor = self.supervisor::<_, Reconcile>(context, group);
        let kind = TaskKind::Critical(context.shutdown.clone());
        telemetry::task::spawn(kind, format!("supervisor of group {id}"), supervisor.run());
        Ok(())
    }

    /// Prepares the supervisor of a group, with `K` for its chores.
    pub fn supervisor<M: Machine, K: Default>(&self, context: &Context, group: Arc<Group<M>>) -> Supervisor<M, K> {
        Supervisor {
            changes: self.meta.changes().of(group.id),
            group,
            node: self.node,
            liveness: Arc::clone(&self.liveness),
            timers: context.config.timers,
            rounds: self.rounds,
            checkpoints: context.config.checkpoints,
            shutdown: context.shutdown.clone(),
            boot: self.boot,
            meta: Arc::clone(&self.meta),
            sessions: Arc::clone(&self.sessions),
            duty: Duty::default(),
            groups_per_node: self.config.groups_per_node(),
            kept: K::default(),
        }
    }
}

fn start_trimmer(context: &Context, group: GroupId, replica: Replica, effects: Arc<EffectQueue>, period: Duration) {
    let trimmer = Trimmer { group, replica, effects, is_inline: context.store.is_in_memory() };
    let trimming = trimmer.run(context.rounds, period.max(rounds::SHORT));
    spawn_until(&context.shutdown, format!("trimmer of group {group}"), trimming);
}

/// Starts a task that runs until the node stops, and that stops the node if it ends sooner.
pub fn spawn_until(
    shutdown: &Shutdown,
    name: impl Into<Cow<'static, str>>,
    work: impl Future<Output = ()> + Send + 'static,
) {
    let stopping = shutdown.clone();
    telemetry::task::spawn(TaskKind::Critical(shutdown.clone()), name, async move {
        tokio::select! {
            () = work => {}
            () = stopping.triggered() => {}
        }
    });
}

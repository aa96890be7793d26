//! Nodes, each in a runtime of its own, so that one can be killed with everything that it runs.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use capabilities::DataFormat;
use metadata::Reply;
use queue::{Command, Enqueue, EnqueueRun, QueueConfig, QueueStats};
use replication::{
    Checkpoints, ClusterError, Config, Environment, Founder, GroupThreads, Groups, Hints, Joined, Metadata, Recovered,
    Replication, StartError, Timers,
};
use storage::{GroupState, LogStore, Options, RocksStore};
use telemetry::Shutdown;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use types::{Blob, BlobBuilder, GroupId, NodeId, QueueId, RecordParts, SessionId};

use crate::{
    gate::Gate,
    recorder::{DEADLINE, Recorder, until},
};

/// Shards of a test's cluster; as many as nodes, so that each node is to lead one.
pub(crate) const SHARDS: u32 = 3;
/// Ids that metadata has not given out, so that no leader takes these queues for deleted ones.
pub(crate) const QUEUE: QueueId = QueueId(1 << 40);

/// Slower than in production: on a busy machine a node that waits for its turn is not dead.
pub(crate) const TIMERS: Timers = Timers {
    heartbeat: Duration::from_millis(150),
    election_min: Duration::from_millis(800),
    election_max: Duration::from_millis(1600),
    peer_grace: Duration::from_secs(60),
    replace_after: Duration::from_secs(1),
    heal_after: Duration::ZERO,
};

/// What a node keeps when it is killed.
enum Disk {
    Memory(Arc<Gate>),
    Folder(TempDir),
}

impl Disk {
    fn memory() -> Self {
        Disk::Memory(Arc::default())
    }

    fn open(&self) -> Arc<dyn LogStore> {
        match self {
            Disk::Memory(store) => {
                store.restart();
                store.clone()
            }
            Disk::Folder(folder) => {
                let mut options = Options::new(Arc::new(|error| panic!("{error}")));
                options.memory_bytes = Options::MEMORY_BYTES_MIN;
                RocksStore::open(folder.path(), options).unwrap()
            }
        }
    }
}

pub(crate) struct Node {
    pub(crate) replication: Replication,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) id: NodeId,
    /// Its incarnation.
    pub(crate) boot: u64,
    first_serial: u64,
    runtime: Runtime,
    group_threads: [Runtime; 2],
    _shutdown: Shutdown,
}

pub(crate) struct Cluster {
    /// All nodes that there ever were; the first of them are founders.
    addresses: Vec<Founder>,
    founding: usize,
    /// Where the founders stand; empty: nobody has said.
    zones: Vec<&'static str>,
    checkpoints: Checkpoints,
    nodes: Vec<Option<Node>>,
    disks: Vec<Disk>,
}

impl Cluster {
    pub(crate) fn in_memory() -> Self {
        Self::in_memory_with(Checkpoints::default())
    }

    /// The same, with other bounds of the groups' logs.
    pub(crate) fn in_memory_with(checkpoints: Checkpoints) -> Self {
        Self::of(3, checkpoints)
    }

    pub(crate) fn on_disk() -> Self {
        Self::found(3, Vec::new(), Checkpoints::default(), || Disk::Folder(tempfile::tempdir().unwrap()))
    }

    /// So many founders, whose logs are kept no longer than that.
    pub(crate) fn of(founding: usize, checkpoints: Checkpoints) -> Self {
        Self::found(founding, Vec::new(), checkpoints, Disk::memory)
    }

    /// One founder in each of these zones.
    pub(crate) fn in_zones(zones: &[&'static str]) -> Self {
        Self::found(zones.len(), zones.to_vec(), Checkpoints::default(), Disk::memory)
    }

    /// Says where a killed node will start again.
    pub(crate) fn stands_in(&mut self, at: usize, zone: &'static str) {
        assert!(self.nodes[at].is_none());
        self.zones[at] = zone;
    }

    /// Founds a cluster and switches it to the latest data format, as a server does before it takes clients.
    fn found(founding: usize, zones: Vec<&'static str>, checkpoints: Checkpoints, disk: impl Fn() -> Disk) -> Self {
        let cluster = Self::boot_founders(founding, zones, checkpoints, disk);
        for node in cluster.nodes() {
            until("the node has the latest format", || {
                node.runtime.block_on(node.replication.adopt(DataFormat::LATEST))
            });
        }
        cluster
    }

    fn boot_founders(
        founding: usize,
        zones: Vec<&'static str>,
        checkpoints: Checkpoints,
        disk: impl Fn() -> Disk,
    ) -> Self {
        let mut cluster =
            Cluster { addresses: Vec::new(), founding, zones, checkpoints, nodes: Vec::new(), disks: Vec::new() };
        for _ in 0..founding {
            cluster.addresses.push(cluster.next_address());
            cluster.nodes.push(None);
            cluster.disks.push(disk());
        }
        // None is founded before all are there.
        let nodes: Vec<Node> = std::thread::scope(|scope| {
            let cluster = &cluster;
            let starting: Vec<_> = (0..founding).map(|at| scope.spawn(move || cluster.boot(at, TIMERS))).collect();
            starting.into_iter().map(|node| node.join().unwrap()).collect()
        });
        cluster.nodes = nodes.into_iter().map(Some).collect();
        cluster
    }

    fn next_address(&self) -> Founder {
        let name = format!("node-{}", self.addresses.len() + 1);
        Founder { name, address: harness::free_address() }
    }

    /// Another node, with an empty disk, that knows the founders; it joins.
    pub(crate) fn add(&mut self) -> usize {
        self.addresses.push(self.next_address());
        let at = self.nodes.len();
        self.disks.push(Disk::memory());
        self.nodes.push(None);
        self.revive(at, TIMERS);
        at
    }

    /// A killed node finds its disk empty when it starts again.
    pub(crate) fn wipe(&mut self, at: usize) {
        assert!(self.nodes[at].is_none());
        self.disks[at] = Disk::memory();
    }

    /// The name of a node.
    pub(crate) fn name(&self, at: usize) -> &str {
        &self.addresses[at].name
    }

    /// The majority is given up in favour of a killed node.
    pub(crate) fn recover(&self, at: usize) -> Recovered {
        assert!(self.nodes[at].is_none());
        replication::recover_lost_majority(&self.disks[at].open()).unwrap()
    }

    /// Other members that run, as a node's data finds them, and how many it has in all.
    pub(crate) fn found_running(&self, at: usize) -> (Vec<String>, usize) {
        let Disk::Memory(store) = &self.disks[at] else { panic!("only for disks in memory") };
        let (network, store) = (Environment::default().network, store.clone());
        let store: Arc<dyn LogStore> = store;
        let asking = replication::members_up_in("", &store, &self.addresses[..self.founding], &*network);
        Builder::new_current_thread().enable_all().build().unwrap().block_on(asking).unwrap()
    }

    /// What a node's disk has of a group.
    pub(crate) fn on_disk_of(&self, at: usize, group: GroupId) -> GroupState {
        match &self.disks[at] {
            Disk::Memory(store) => store.recover(group).unwrap(),
            Disk::Folder(_) => panic!("only for disks in memory"),
        }
    }

    fn boot(&self, at: usize, timers: Timers) -> Node {
        let group_threads =
            [(); 2].map(|()| Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap());
        let threads = GroupThreads::new(group_threads.iter().map(|thread| thread.handle().clone()).collect());
        let network = Arc::new(replication::Tcp::default().on_threads(threads.clone()));
        let config = Config {
            cluster_name: "test".to_owned(),
            name: self.addresses[at].name.clone(),
            founders: self.addresses[..self.founding].to_vec(),
            seeds: Vec::new(),
            address: Some(self.addresses[at].address.clone()),
            shards: SHARDS,
            timers,
            scrub: replication::Scrub::default(),
            checkpoints: self.checkpoints,
            environment: Environment { network, threads, ..Environment::default() },
        };
        let listen: SocketAddr = self.addresses[at].address.parse().unwrap();
        let store = self.disks[at].open();
        let recorder = Arc::new(Recorder::default());
        let shutdown = Shutdown::new();
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let starting = async {
            let start = Instant::now();
            let joined = loop {
                let hints = Hints::default().zone(self.zones.get(at).copied().unwrap_or_default());
                let (config, store, shutdown) = (config.clone(), Arc::clone(&store), shutdown.clone());
                let joined = Joined::join_hinted(hints, config, listen, store, shutdown, &|_| {}).await;
                match joined {
                    // A killed node's listener may not be closed yet.
                    Err(StartError::Listen { .. }) if start.elapsed() < DEADLINE => tokio::task::yield_now().await,
                    joined => break joined.unwrap(),
                }
            };
            let (id, boot, first_serial) = (joined.identity().node, joined.boot(), joined.first_session_serial());
            let (sessions, observer) = (Arc::clone(&recorder), Arc::clone(&recorder));
            let replication = Replication::start(joined, sessions, observer).await.unwrap();
            (replication, id, boot, first_serial)
        };
        let (replication, id, boot, first_serial) = runtime.block_on(starting);
        Node { replication, recorder, id, boot, first_serial, runtime, group_threads, _shutdown: shutdown }
    }

    pub(crate) fn node(&self, at: usize) -> &Node {
        self.nodes[at].as_ref().unwrap()
    }

    /// The disk in memory of a node.
    pub(crate) fn gate(&self, at: usize) -> &Arc<Gate> {
        match &self.disks[at] {
            Disk::Memory(gate) => gate,
            Disk::Folder(_) => panic!("its disk is a folder"),
        }
    }

    pub(crate) fn is_there(&self, at: usize) -> bool {
        self.nodes[at].is_some()
    }

    /// The nodes that are there.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    /// Where the leader of a group is, once one is known that is there.
    pub(crate) fn leader(&self, group: GroupId) -> usize {
        let mut leader = None;
        until("the group has a leader", || {
            leader = self.nodes.iter().position(|node| node.as_ref().is_some_and(|n| n.replication.is_leader(group)));
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Waits until all nodes reach each other and know all leaders.
    pub(crate) fn settle(&self) {
        until("all nodes reach each other", || {
            let pairs = self.nodes().flat_map(|a| self.nodes().map(move |b| (a, b)));
            pairs.filter(|(a, b)| a.id != b.id).all(|(a, b)| a.replication.is_live(b.id))
        });
        until("all leaders are known", || self.nodes().all(|node| node.replication.leaderless().is_empty()));
    }

    /// The node's process is gone, with everything that it had not written.
    pub(crate) fn kill(&mut self, at: usize) {
        let Node { replication, runtime, group_threads, .. } = self.nodes[at].take().unwrap();
        runtime.shutdown_timeout(DEADLINE);
        group_threads.into_iter().for_each(|thread| thread.shutdown_timeout(DEADLINE));
        drop(replication);
    }

    /// A killed node starts again with its disk.
    pub(crate) fn revive(&mut self, at: usize, timers: Timers) {
        assert!(self.nodes[at].is_none());
        self.nodes[at] = Some(self.boot(at, timers));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.nodes.drain(..).flatten() {
            node.runtime.shutdown_background();
            node.group_threads.into_iter().for_each(Runtime::shutdown_background);
        }
    }
}

impl Node {
    /// A session of this incarnation.
    pub(crate) fn session(&self, number: u64) -> SessionId {
        SessionId { node: self.id, serial: self.first_serial + number }
    }

    pub(crate) fn submit(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>) {
        self.replication.submit(group, session, token, commands, Blob::default());
    }

    /// One chunk with these messages for a queue.
    pub(crate) fn publish(&self, group: GroupId, session: SessionId, token: u64, queue: QueueId, bodies: &[String]) {
        let mut blob = BlobBuilder::default();
        for body in bodies {
            let body = [Bytes::from(body.clone())];
            blob.push(&RecordParts { exchange: b"", routing_key: b"q", properties: b"", body: &body });
        }
        let count = blob.slot_count();
        let sizes = (0..count).map(|slot| blob.record_len(slot).unwrap()).collect();
        let enqueue = Enqueue {
            first_slot: 0,
            sizes,
            runs: vec![EnqueueRun { queue, first_slot: 0, count, ..EnqueueRun::default() }],
            source: None,
        };
        self.replication.submit(group, session, token, vec![Command::Enqueue(enqueue)], blob.finish());
    }

    /// Makes a queue, and waits until it is there.
    pub(crate) fn create(&self, group: GroupId, session: SessionId, queue: QueueId) {
        self.submit(group, session, 0, vec![Command::CreateQueue { queue, config: QueueConfig::default() }]);
        self.recorder.answers(session, group, 1);
    }

    pub(crate) fn stats(&self, group: GroupId, queue: QueueId) -> QueueStats {
        self.replication.queue_stats(group, queue).unwrap_or_default()
    }

    /// Gives an order to the cluster; what it answers.
    pub(crate) fn order<'a, T>(&'a self, order: impl FnOnce(&'a Replication) -> T) -> Result<String, ClusterError>
    where
        T: Future<Output = Result<String, ClusterError>>,
    {
        self.runtime.block_on(order(&self.replication))
    }

    pub(crate) fn propose(&self, command: metadata::Command) -> Reply {
        self.runtime.block_on(self.replication.propose(command)).unwrap()
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.runtime
    }
}

//! The nodes of a run, each with a network and a disk of its own where the machine allows that, and all faults that can
//! happen to them.
//!
//! Names are fixed within a [slot](crate::slot), so that whatever an earlier run left behind, however it ended, is found and removed by the next.

mod damage;
pub mod disk;
mod members;
pub mod net;
mod node;
pub(crate) mod peer_tls;
pub mod proxy;
mod restored;
pub mod shim;

use std::{
    fs,
    net::SocketAddr,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use self::{
    disk::{Disk, Freeze},
    net::{End, Fate, Faults},
    node::Node,
    proxy::Delay,
    shim::Shim,
};
use crate::{
    api::Api,
    host::{Host, Need},
};

/// How long a node may take to become ready after a start: RocksDB recovers, groups find leaders.
const READY_TIME_MAX: Duration = Duration::from_secs(60);
/// How long a killed process may take to vanish.
const KILL_TIME_MAX: Duration = Duration::from_secs(20);
/// How long a node may take to stop by itself.
const STOP_TIME_MAX: Duration = Duration::from_secs(40);
/// The size of a node's file system: as small as one may be with default settings. Unit: MiB.
const DISK_MIB: u64 = 1024;

/// Environment variables, as names and values.
pub type Variables = &'static [(&'static str, &'static str)];

/// How many nodes a run has, and what they are like.
#[derive(Clone, Debug)]
pub struct Shape {
    /// How many nodes there are.
    pub nodes: usize,
    /// How many of them are in the cluster, at first as its founders.
    pub members: usize,
    /// What each node has of its own.
    pub need: Need,
    /// Whether links between nodes go through proxies, which can make them slow.
    pub detours: bool,
    /// The protocols for which nodes listen.
    pub listeners: Listeners,
    /// The library that stands between the nodes and their kernels, if any.
    pub shim: Option<PathBuf>,
    /// Settings of the nodes' stores, as TOML.
    pub settings: &'static str,
    /// Further settings of the nodes.
    pub variables: Variables,
    /// The version that nodes have until they are upgraded; `None` if they have the tested one from the start.
    pub old_binary: Option<PathBuf>,
}

/// The protocols for which nodes listen. Nodes that are upgraded also listen for the stream protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listeners {
    /// Both versions of AMQP.
    Amqp,
    /// Those and MQTT.
    AmqpAndMqtt,
    /// All protocols.
    All,
}

/// One of two versions of the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The earlier version.
    Old,
    /// The version that is tested.
    New,
}

/// The nodes of a run, and the faults that they have at the moment.
#[derive(Debug)]
pub struct World {
    shape: Shape,
    nodes: Vec<Node>,
    binary: PathBuf,
    links: Faults,
    detours: Vec<Vec<(usize, u16)>>,
    delay: Delay,
    freezes: Vec<Freeze>,
}

/// Removes what this run, or an earlier one, has left of nodes: processes, networks and file systems. `folder` is the
/// one that [`World::build`] was given.
pub fn sweep(folder: &Path) {
    node::sweep(folder);
    // What waits for a frozen file system cannot be killed: thaw first. (Its processes are gone when it is unmounted
    // again.)
    disk::sweep(folder);
    net::sweep();
    disk::sweep(folder);
}

impl World {
    /// Empties the folder, makes networks and disks for the nodes, and starts the founders.
    ///
    /// # Errors
    /// When the machine does not allow that, or a node does not become ready.
    pub fn build(folder: &Path, binary: &Path, shape: Shape, seed: u64) -> Result<Self> {
        sweep(folder);
        if folder.exists() {
            fs::remove_dir_all(folder).with_context(|| format!("cannot empty {}", folder.display()))?;
        }
        let has_network = shape.need >= Need::Network;
        let first = shape.old_binary.as_deref().unwrap_or(binary);
        let mut nodes = (1..=shape.nodes).map(|number| Node::new(folder, first, number, &shape)).collect::<Vec<_>>();
        if has_network {
            net::create(shape.nodes)?;
        }
        let peers = nodes.iter().map(|node| (node.name(), node.peer.clone())).collect::<Vec<_>>();
        for node in &mut nodes {
            fs::create_dir_all(&node.folder)?;
            if shape.need >= Need::Disks {
                node.disk = Some(Disk::create(&node.folder, DISK_MIB)?);
            }
            if shape.old_binary.is_some() {
                node.listen_for_streams();
            }
            match shape.listeners {
                Listeners::Amqp => {}
                Listeners::AmqpAndMqtt => node.listen_for_mqtt(),
                Listeners::All => node.listen_for_all_protocols(),
            }
            node.write_config(&peers[..shape.members], shape.settings)?;
            node.shim = shape.shim.as_deref().map(|library| Shim::create(library, &node.folder)).transpose()?;
        }
        let detours = vec![Vec::new(); shape.nodes];
        let (links, delay, freezes) = (Faults::new(), Delay::default(), Vec::new());
        let takes_detours = shape.detours;
        let mut world = World { shape, nodes, binary: binary.to_owned(), links, detours, delay, freezes };
        if takes_detours {
            world.make_detours(seed)?;
        }
        let all = world.all();
        world.start(&all)?;
        world.wait_ready(&all, READY_TIME_MAX)?;
        Ok(world)
    }

    fn make_detours(&mut self, seed: u64) -> Result<()> {
        for from in self.all() {
            for to in self.all().into_iter().filter(|to| *to != from) {
                let target = self.node(to).peer.clone();
                let seed = seed ^ u64::try_from(from * 8 + to)?;
                let port = proxy::start(&net::address(net::HOST), target, self.delay.clone(), seed)?;
                self.detours[from - 1].push((to, port));
            }
        }
        self.apply_links()
    }

    /// Returns the numbers of all nodes in the cluster, from 1.
    pub fn all(&self) -> Vec<usize> {
        (1..=self.shape.members).collect()
    }

    /// Returns the numbers of all nodes but these.
    pub fn others(&self, but: &[usize]) -> Vec<usize> {
        self.all().into_iter().filter(|node| !but.contains(node)).collect()
    }

    fn node(&self, number: usize) -> &Node {
        &self.nodes[number - 1]
    }

    /// Returns the address to which a node's clients connect.
    pub fn amqp(&self, number: usize) -> SocketAddr {
        self.node(number).amqp
    }

    /// Returns the address of a node's stream protocol listener, if it has one.
    pub fn stream(&self, number: usize) -> Option<SocketAddr> {
        self.node(number).stream
    }

    /// Returns the address of a node's MQTT listener, if the scenario asks for one.
    pub fn mqtt(&self, number: usize) -> Option<SocketAddr> {
        self.node(number).mqtt
    }

    /// Returns the address of a node's STOMP listener, if it has one.
    pub fn stomp(&self, number: usize) -> Option<SocketAddr> {
        self.node(number).stomp
    }

    /// Returns the address of a node's ZeroMQ listener, if it has one.
    pub fn zeromq(&self, number: usize) -> Option<SocketAddr> {
        self.node(number).zeromq
    }

    /// Returns the id of a node's process while it runs.
    pub fn pid(&self, number: usize) -> Option<u32> {
        self.node(number).pid()
    }

    /// Makes a client for a node's HTTP API.
    pub fn api(&self, number: usize) -> Api {
        Api::new(&self.node(number).http)
    }

    /// Returns the path of a node's data directory.
    pub fn data_dir(&self, number: usize) -> PathBuf {
        self.node(number).data_dir()
    }

    /// Returns a node's file system.
    ///
    /// # Errors
    /// When the node has none of its own.
    pub fn disk(&self, number: usize) -> Result<&Disk> {
        self.node(number).disk.as_ref().context("the node has no disk of its own")
    }

    /// Returns the orders to the library between a node and its kernel.
    ///
    /// # Errors
    /// When the scenario does not ask for that library.
    pub fn shim(&self, number: usize) -> Result<&Shim> {
        self.node(number).shim.as_ref().context("nothing stands between the node and its kernel")
    }

    /// Whether a node's process is there.
    pub fn is_running(&self, number: usize) -> bool {
        self.node(number).pid().is_some()
    }

    /// Starts nodes, without waiting for more than their processes.
    ///
    /// # Errors
    /// When one runs already or cannot be started.
    pub fn start(&mut self, numbers: &[usize]) -> Result<()> {
        numbers.iter().try_for_each(|number| self.nodes[number - 1].start())
    }

    /// Waits until nodes can be used by clients.
    ///
    /// # Errors
    /// When one ends, or is not ready in time; the error has the end of its log.
    pub fn wait_ready(&self, numbers: &[usize], limit: Duration) -> Result<()> {
        numbers.iter().try_for_each(|number| {
            self.node(*number).process()?.until(limit, || {
                ensure!(self.api(*number).is_ready(), "node{number} is not ready");
                Ok(())
            })
        })
    }

    /// Starts nodes and waits until they can be used.
    ///
    /// # Errors
    /// As [`World::start`] and [`World::wait_ready`].
    pub fn restart(&mut self, numbers: &[usize]) -> Result<()> {
        self.start(numbers)?;
        self.wait_ready(numbers, READY_TIME_MAX)
    }

    /// Gives a node a version of the broker, which it has from its next start on.
    ///
    /// # Errors
    /// When there is no earlier version.
    pub fn set_version(&mut self, number: usize, version: Version) -> Result<()> {
        let binary = match version {
            Version::New => &self.binary,
            Version::Old => self.shape.old_binary.as_ref().context("there is no earlier version")?,
        };
        self.nodes[number - 1].binary.clone_from(binary);
        Ok(())
    }

    /// Kills nodes, all at once.
    ///
    /// # Errors
    /// When a node does not run, or does not end in time.
    pub fn kill(&mut self, numbers: &[usize]) -> Result<()> {
        self.signal("KILL", numbers)?;
        self.gone(numbers, KILL_TIME_MAX)
    }

    /// Asks a node to stop, and waits until it has.
    ///
    /// # Errors
    /// When the node does not run, or does not stop in time.
    pub fn stop(&mut self, number: usize) -> Result<()> {
        self.signal("TERM", &[number])?;
        self.gone(&[number], STOP_TIME_MAX)
    }

    /// Pauses the processes of nodes (SIGSTOP).
    ///
    /// # Errors
    /// When a node does not run.
    pub fn pause(&self, numbers: &[usize]) -> Result<()> {
        self.signal("STOP", numbers)
    }

    /// Lets the processes of paused nodes go on.
    ///
    /// # Errors
    /// When a node does not run.
    pub fn resume(&self, numbers: &[usize]) -> Result<()> {
        self.signal("CONT", numbers)
    }

    fn signal(&self, name: &str, numbers: &[usize]) -> Result<()> {
        let pids =
            numbers.iter().map(|number| self.node(*number).pid().with_context(|| format!("node{number} does not run")));
        node::signal_all(name, &pids.collect::<Result<Vec<_>>>()?)
    }

    fn gone(&self, numbers: &[usize], limit: Duration) -> Result<()> {
        numbers.iter().try_for_each(|number| self.node(*number).process()?.wait_ended(limit).map(drop))
    }

    /// Waits until a node has ended by itself.
    ///
    /// # Errors
    /// When the node still runs after `limit`.
    pub fn wait_ended(&self, number: usize, limit: Duration) -> Result<()> {
        self.gone(&[number], limit)
    }

    /// Cuts the power of nodes, all at once: what was not synced is gone. Afterwards their file systems are there
    /// again, and the nodes do not run.
    ///
    /// # Errors
    /// When a node has no disk of its own.
    pub fn power_off(&mut self, numbers: &[usize]) -> Result<()> {
        let disks = numbers.iter().map(|number| self.disk(*number)).collect::<Result<Vec<_>>>()?;
        disk::power_off(&disks)?;
        // One that has seen the error has ended itself.
        let running = numbers.iter().copied().filter(|number| self.is_running(*number)).collect::<Vec<_>>();
        self.signal("KILL", &running).ok();
        self.gone(numbers, KILL_TIME_MAX)?;
        numbers.iter().try_for_each(|number| self.disk(*number)?.power_on())
    }

    /// Makes every write of a node fail from now on, until [`World::power_off`].
    ///
    /// # Errors
    /// When the node has no disk of its own.
    pub fn fail_writes(&self, number: usize) -> Result<()> {
        disk::power_off(&[self.disk(number)?])
    }

    /// Stalls a node's disk until [`World::thaw`], or until `limit` is over.
    ///
    /// # Errors
    /// When the node has no disk of its own.
    pub fn freeze(&mut self, number: usize, limit: Duration) -> Result<()> {
        let freeze = self.disk(number)?.freeze(limit)?;
        self.freezes.push(freeze);
        Ok(())
    }

    /// Lets all stalled disks go on.
    ///
    /// # Errors
    /// When the time limit of a disk was over before.
    pub fn thaw(&mut self) -> Result<()> {
        self.freezes.drain(..).map(Freeze::thaw).collect::<Vec<_>>().into_iter().collect()
    }

    /// Whether each node has a network of its own.
    pub fn has_network(&self) -> bool {
        self.shape.need >= Need::Network
    }

    /// Drops packets that go from one end to the other, all of them or a part.
    ///
    /// # Errors
    /// When the nodes have no networks of their own.
    pub fn break_link(&mut self, from: End, to: End, fate: Fate) -> Result<()> {
        self.links.insert((from, to), fate);
        self.apply_links()
    }

    /// Cuts the links between the nodes of one group and those of another, in both directions.
    ///
    /// # Errors
    /// When the nodes have no networks of their own.
    pub fn partition(&mut self, one: &[usize], other: &[usize]) -> Result<()> {
        for (a, b) in one.iter().flat_map(|a| other.iter().map(move |b| (End::Node(*a), End::Node(*b)))) {
            self.links.insert((a, b), Fate::Cut);
            self.links.insert((b, a), Fate::Cut);
        }
        self.apply_links()
    }

    /// Repairs one direction of a link.
    ///
    /// # Errors
    /// When the rules cannot be changed.
    pub fn repair_link(&mut self, from: End, to: End) -> Result<()> {
        self.links.remove(&(from, to));
        self.apply_links()
    }

    /// Repairs all links between nodes, and between nodes and clients.
    ///
    /// # Errors
    /// When the rules cannot be changed.
    pub fn heal(&mut self) -> Result<()> {
        self.delay.set(Duration::ZERO, Duration::ZERO);
        self.links.clear();
        if self.has_network() { self.apply_links() } else { Ok(()) }
    }

    /// Delays everything that nodes say to each other by `mean`, and by up to `jitter` more or less.
    ///
    /// # Errors
    /// When links do not go through proxies in this world.
    pub fn slow_links(&self, mean: Duration, jitter: Duration) -> Result<()> {
        ensure!(self.shape.detours, "the links of this world take no detours");
        self.delay.set(mean, jitter);
        Ok(())
    }

    fn apply_links(&self) -> Result<()> {
        ensure!(self.has_network(), "the nodes have no networks of their own");
        self.all().into_iter().try_for_each(|node| net::apply(node, &self.links, &self.detours[node - 1]))
    }

    /// Removes all data of a node that does not run.
    ///
    /// # Errors
    /// When the node runs.
    pub fn wipe(&self, number: usize) -> Result<()> {
        ensure!(!self.is_running(number), "node{number} runs");
        fs::remove_dir_all(self.data_dir(number)).context("cannot remove the data")
    }

    /// Copies a node's data, for [`World::put_back`]; returns the path of the copy.
    ///
    /// # Errors
    /// When the node runs.
    pub fn save(&self, number: usize) -> Result<PathBuf> {
        ensure!(!self.is_running(number), "node{number} runs");
        let copy = self.node(number).folder.join("copy");
        fs::remove_dir_all(&copy).ok();
        node::copy(&self.data_dir(number), &copy)?;
        Ok(copy)
    }

    /// Puts back what [`World::save`] has copied.
    ///
    /// # Errors
    /// When the node runs.
    pub fn put_back(&self, number: usize) -> Result<()> {
        self.wipe(number)?;
        node::copy(&self.node(number).folder.join("copy"), &self.data_dir(number))
    }

    /// Returns the path of the largest file of a node's data whose name contains `name`; `None` if there is none.
    ///
    /// # Errors
    /// When the data cannot be read.
    pub fn file(&self, number: usize, name: &str) -> Result<Option<PathBuf>> {
        node::largest(&self.data_dir(number), name)
    }

    /// Writes random bytes behind the records of the largest file of a node's data whose name contains `name`.
    ///
    /// # Errors
    /// When there is no such file, or the node runs.
    pub fn tear(&self, number: usize, name: &str, bytes: usize, seed: u64) -> Result<()> {
        ensure!(!self.is_running(number), "node{number} runs");
        let path = self.file(number, name)?.with_context(|| format!("no file {name}"))?;
        let mut noise = vec![0; bytes];
        StdRng::seed_from_u64(seed).fill(&mut noise);
        let end = without_filler(&fs::read(&path)?).len();
        let file = fs::OpenOptions::new().write(true).open(path)?;
        file.write_all_at(&noise, end.try_into()?).context("cannot write to a node's file")
    }

    /// Gives each of two nodes the other's data.
    ///
    /// # Errors
    /// When one of them runs.
    pub fn exchange(&self, one: usize, other: usize) -> Result<()> {
        ensure!(!self.is_running(one) && !self.is_running(other), "a node runs");
        let (one, other) = (self.data_dir(one), self.data_dir(other));
        let aside = one.with_extension("aside");
        fs::rename(&one, &aside)?;
        fs::rename(&other, &one)?;
        fs::rename(&aside, &other).context("cannot exchange data")
    }

    /// Returns the end of a node's log.
    pub fn log_tail(&self, number: usize) -> String {
        self.node(number).log_tail()
    }
}

/// Returns a write-ahead log without the bytes by which the store has extended it ahead of its records.
pub(crate) fn without_filler(log: &[u8]) -> &[u8] {
    &log[..log.iter().rposition(|byte| *byte != 5).map_or(0, |last| last + 1)]
}

/// Finds out what nodes can have of their own on this machine. File systems are tried in the folder.
pub fn probe(folder: &Path) -> Host {
    sweep(folder);
    Host::probe(folder)
}

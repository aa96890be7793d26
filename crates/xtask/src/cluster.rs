//! A three-node cluster of real processes on loopback, which tasks start, look at, kill nodes of, and stop.
//!
//! The processes outlive the task. Their ids and addresses are in `cluster.json` in the cluster's folder; a [`Cluster`]
//! reads that file anew each time, so that tasks in several terminals agree.

mod certificates;
mod command;
mod file;
mod first_build;
mod spec;

use std::{
    fs,
    io::ErrorKind,
    net::TcpListener,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use harness::log_tail;

pub use self::{
    command::{ClusterCommand, run},
    file::{ClusterFile, NodeEntry},
    spec::{ClusterSpec, NODES},
};
use crate::{process, shell};

/// How long nodes may take until they are ready. Founding takes well below a second; replaying a long log takes longer.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node may take to stop by itself: leaders are handed over and clients told.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a killed process may take to vanish.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// A local cluster, running or not.
#[derive(Clone, Debug)]
pub struct Cluster {
    spec: ClusterSpec,
}

impl Cluster {
    /// Makes a handle for the cluster with a folder and addresses; starts nothing.
    pub fn new(spec: ClusterSpec) -> Self {
        Cluster { spec }
    }

    /// Starts the nodes that do not run, from a copy of `binary`, and waits until all are ready.
    ///
    /// # Errors
    /// When an address is taken, or a node is not ready in time; the error holds the end of its log.
    pub fn up(&self, binary: &Path) -> Result<()> {
        self.take_binary(binary)?;
        self.start_all()
    }

    /// As [`Cluster::up`], with TLS for clients, beside the ports without, and between nodes. The certificates are made
    /// once. Until [`Cluster::down`], nodes that are started again have TLS, too.
    ///
    /// # Errors
    /// As [`Cluster::up`], and when nodes without TLS are running.
    pub fn up_secure(&self, binary: &Path) -> Result<()> {
        self.take_binary(binary)?;
        certificates::make(&self.spec)?;
        if !self.is_secure()? {
            for number in 1..=NODES {
                ensure!(
                    self.pid(number)?.is_none(),
                    "node{number} runs without TLS: stop the cluster first, with cargo xtask cluster down"
                );
            }
            ClusterFile::secure(&self.spec).write(&self.spec)?;
        }
        self.start_all()
    }

    /// Whether the cluster was started with TLS.
    ///
    /// # Errors
    /// When `cluster.json` cannot be read.
    pub fn is_secure(&self) -> Result<bool> {
        Ok(ClusterFile::read(&self.spec)?.is_some_and(|file| file.is_secure()))
    }

    /// Copies the broker. The copy is what `start` runs later, whatever has been built meanwhile; renaming replaces one
    /// that still runs.
    fn take_binary(&self, binary: &Path) -> Result<()> {
        fs::create_dir_all(&self.spec.folder).with_context(|| format!("cannot make {}", self.spec.folder.display()))?;
        let fresh = self.spec.binary().with_extension("new");
        fs::copy(binary, &fresh).with_context(|| format!("cannot copy {}", binary.display()))?;
        fs::rename(&fresh, self.spec.binary()).context("cannot replace the cluster's copy of the broker")
    }

    /// Gives a node a copy of its own of another binary, which it runs from its next start on.
    ///
    /// # Errors
    /// When the binary cannot be copied.
    pub fn give_binary(&self, number: usize, binary: &Path) -> Result<()> {
        let node = self.spec.node(number);
        fs::create_dir_all(&node.folder).with_context(|| format!("cannot make {}", node.folder.display()))?;
        fs::copy(binary, self.spec.own_binary(number)).with_context(|| format!("cannot copy {}", binary.display()))?;
        Ok(())
    }

    /// Starts one node and waits until it is ready.
    ///
    /// # Errors
    /// When the node runs already, its address is taken, or it is not ready in time.
    pub fn start(&self, number: usize) -> Result<()> {
        ensure!(self.pid(number)?.is_none(), "node{number} runs already");
        self.spawn(number, false)?;
        self.wait_ready(&[number])
    }

    /// Starts all nodes that do not run, without waiting between them, then waits until all are ready.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn start_all(&self) -> Result<()> {
        let is_new = self.spec.nodes().iter().all(|node| !node.data_dir().exists());
        for number in 1..=NODES {
            if self.pid(number)?.is_none() {
                self.spawn(number, is_new)?;
            }
        }
        self.wait_ready(&(1..=NODES).collect::<Vec<_>>())
    }

    /// Kills nodes with SIGKILL, all at once.
    ///
    /// # Errors
    /// When one of them does not run.
    pub fn kill(&self, numbers: &[usize]) -> Result<()> {
        let pids = self.running(numbers)?;
        let kills = pids.iter().map(|(_, pid)| process::signal(*pid, "KILL")).collect::<Vec<_>>();
        kills.into_iter().collect::<Result<Vec<()>>>()?;
        self.gone(&pids, KILL_TIMEOUT)
    }

    /// Asks a node to stop (SIGTERM) and waits until it has.
    ///
    /// # Errors
    /// When the node does not run or does not stop in time.
    pub fn stop(&self, number: usize) -> Result<()> {
        let pids = self.running(&[number])?;
        process::signal(pids[0].1, "TERM")?;
        self.gone(&pids, STOP_TIMEOUT)
    }

    /// Stops all nodes that run, and kills those that do not stop in time. The data stays.
    ///
    /// # Errors
    /// When a process cannot be ended.
    pub fn down(&self) -> Result<()> {
        if ClusterFile::read(&self.spec)?.is_none() {
            return Ok(());
        }
        let alive = (1..=NODES).filter(|number| matches!(self.pid(*number), Ok(Some(_)))).collect::<Vec<_>>();
        let pids = self.running(&alive)?;
        for (_, pid) in &pids {
            process::signal(*pid, "TERM").ok();
        }
        if self.gone(&pids, STOP_TIMEOUT).is_err() {
            for (_, pid) in &pids {
                process::signal(*pid, "KILL").ok();
            }
            self.gone(&pids, KILL_TIMEOUT)?;
        }
        fs::remove_file(self.spec.cluster_file()).context("cannot remove cluster.json")
    }

    /// Stops all nodes that run and removes the cluster's folder.
    ///
    /// # Errors
    /// When a process cannot be ended or a file cannot be removed.
    pub fn clean(&self) -> Result<()> {
        self.down()?;
        match fs::remove_dir_all(&self.spec.folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(error).with_context(|| format!("cannot remove {}", self.spec.folder.display()))
            }
            _ => Ok(()),
        }
    }

    /// The cluster's folder and addresses.
    pub fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    /// The process id of a node; `None` if the node does not run.
    ///
    /// # Errors
    /// When `cluster.json` cannot be read, or there is no such node.
    pub fn pid(&self, number: usize) -> Result<Option<u32>> {
        ensure!((1..=NODES).contains(&number), "nodes are numbered 1 to {NODES}");
        let Some(file) = ClusterFile::read(&self.spec)? else { return Ok(None) };
        let Some(node) = file.nodes.get(number - 1).filter(|node| node.started.is_some()) else { return Ok(None) };
        Ok(node.pid.filter(|pid| process::start_time(*pid) == node.started))
    }

    /// Asks a node over HTTP whether it is ready for clients.
    pub fn is_ready(&self, number: usize) -> bool {
        self.spec.node(number).is_ready()
    }

    /// A node of a new cluster first forgets the one that was in this folder before.
    fn spawn(&self, number: usize, is_new: bool) -> Result<()> {
        let node = self.spec.node(number);
        let is_secure = self.is_secure()?;
        let secure = if is_secure { self.spec.secure_addresses(number).to_vec() } else { Vec::new() };
        let optional = self.spec.optional_listeners(number, is_secure);
        for address in [&node.amqp, &node.http, &node.peer].into_iter().chain(&secure).chain(optional.values()) {
            TcpListener::bind(address).with_context(|| format!("{address} is taken: does another broker run here?"))?;
        }
        fs::create_dir_all(&node.folder).with_context(|| format!("cannot make {}", node.folder.display()))?;
        let text = if is_secure { self.spec.secure_config(number) } else { self.spec.config(number) };
        fs::write(node.config_file(), text)?;
        let own = self.spec.own_binary(number);
        let binary = if own.exists() { own } else { self.spec.binary() };
        if is_new && node.state_home.is_none() {
            shell::capture(&mut node.command(&binary, "reset"))?;
        }
        let pid = process::spawn_detached(&mut node.command(&binary, "server"), &node.log_file())?;
        self.record(number, Some(pid))
    }

    fn running(&self, numbers: &[usize]) -> Result<Vec<(usize, u32)>> {
        let pid =
            |number: &usize| Ok((*number, self.pid(*number)?.with_context(|| format!("node{number} does not run"))?));
        numbers.iter().map(pid).collect()
    }

    fn gone(&self, pids: &[(usize, u32)], timeout: Duration) -> Result<()> {
        let deadline = Instant::now() + timeout;
        for (number, pid) in pids {
            let left = deadline.saturating_duration_since(Instant::now());
            process::wait_until_gone(*pid, left).with_context(|| format!("node{number}"))?;
            self.record(*number, None)?;
        }
        Ok(())
    }

    fn record(&self, number: usize, pid: Option<u32>) -> Result<()> {
        let mut file = ClusterFile::read(&self.spec)?.unwrap_or_else(|| ClusterFile::new(&self.spec));
        file.nodes[number - 1].pid = pid;
        file.nodes[number - 1].started = pid.and_then(process::start_time);
        file.write(&self.spec)
    }

    fn wait_ready(&self, numbers: &[usize]) -> Result<()> {
        let begin = Instant::now();
        let tail = |number| log_tail(&self.spec.node(number).log_file());
        for &number in numbers {
            let ready = harness::until(READY_TIMEOUT, || {
                // The others would wait for it.
                if let Some(&ended) = numbers.iter().find(|number| matches!(self.pid(**number), Ok(None))) {
                    return Ok(self.record(ended, None).and(Err(anyhow!("node{ended} ended; {}", tail(ended)))));
                }
                ensure!(self.is_ready(number), "node{number} is not ready; {}", tail(number));
                Ok(Ok(()))
            });
            ready??;
            println!("node{number} is ready after {:.1} s", begin.elapsed().as_secs_f64());
        }
        Ok(())
    }
}

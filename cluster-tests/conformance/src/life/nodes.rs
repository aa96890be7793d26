//! Nodes as child processes of this one. The first founds a cluster, the others know only the addresses of the first
//! ones.

use std::{
    collections::BTreeMap,
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use harness::{Node, Process};
use serde_json::Value;

use crate::{
    DEADLINE, block_on,
    rust_client::{RustClient, bounded, depth},
};

/// The pause between two looks at what is waited for.
pub(super) const POLL: Duration = Duration::from_millis(200);
/// The most nodes that there are.
const NODES: usize = 4;
/// How long a node must be silent before it may be replaced. Unit: milliseconds.
const REPLACE_AFTER_MS: u32 = 2000;
/// The nodes whose addresses newcomers know.
const SEEDS: [usize; 3] = [1, 2, 3];

/// A member of the cluster as `quorate ctl cluster status` shows it.
#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) state: String,
    pub(super) live: bool,
    pub(super) replicas: u64,
}

/// The nodes that run, by number. They are killed when this is dropped.
#[derive(Debug)]
pub(super) struct Nodes {
    all: Vec<Node>,
    broker: PathBuf,
    running: BTreeMap<usize, Process>,
}

impl Nodes {
    pub(super) fn new(folder: &Path, broker: &Path) -> Result<Self> {
        match fs::remove_dir_all(folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error).context("cannot remove old data"),
            _ => {}
        }
        let all = (1..=NODES).map(|number| Node::new(folder, &format!("node{number}"))).collect();
        Ok(Nodes { all, broker: broker.to_owned(), running: BTreeMap::new() })
    }

    fn node(&self, number: usize) -> &Node {
        &self.all[number - 1]
    }

    /// Starts a node and waits until it serves clients.
    pub(super) fn start(&mut self, number: usize) -> Result<()> {
        ensure!(!self.running.contains_key(&number), "node{number} runs already");
        let node = self.node(number);
        // A founder that is to join others later must not found again: its configuration names those instead.
        let cluster = if number == 1 && !node.config_file().exists() {
            Node::founders(&self.all[..1])
        } else {
            let seeds = SEEDS.iter().filter(|seed| **seed != number).map(|seed| &self.node(*seed).peer);
            format!("[cluster]\nseeds = {:?}\n", seeds.collect::<Vec<_>>())
        };
        node.configure(&format!("{cluster}name = \"life\"\nshards = 4\nreplace_after_ms = {REPLACE_AFTER_MS}\n"))?;
        let process = node.spawn(&self.broker)?;
        node.wait_ready(&process)?;
        self.running.insert(number, process);
        Ok(())
    }

    pub(super) fn is_ready(&self, number: usize) -> bool {
        self.node(number).is_ready()
    }

    /// Ends a node with SIGKILL.
    pub(super) fn kill(&mut self, number: usize) -> Result<()> {
        self.take(number).map(drop)
    }

    /// Ends a node with SIGTERM.
    pub(super) fn stop(&mut self, number: usize) -> Result<()> {
        self.take(number)?.stop(DEADLINE).map(drop)
    }

    fn take(&mut self, number: usize) -> Result<Process> {
        self.running.remove(&number).with_context(|| format!("node{number} does not run"))
    }

    /// Empties the disk of a node that does not run.
    pub(super) fn empty(&self, number: usize) -> Result<()> {
        ensure!(!self.running.contains_key(&number), "node{number} runs");
        Ok(fs::remove_dir_all(self.node(number).data_dir())?)
    }

    /// Returns the URIs for clients of all nodes that run.
    pub(super) fn uris(&self) -> Vec<String> {
        self.running.keys().map(|number| format!("amqp://guest:guest@{}/%2F", self.node(*number).amqp)).collect()
    }

    /// Runs `quorate ctl` against a node; returns what it prints.
    pub(super) fn ctl(&self, number: usize, words: &[&str]) -> Result<String> {
        run(self.node(number).ctl(&self.broker).args(words))
    }

    /// Runs `quorate recover-lost-majority` on a node's data; returns what it prints.
    pub(super) fn recover(&self, number: usize, words: &[&str]) -> Result<String> {
        run(self.node(number).command(&self.broker, "recover-lost-majority").args(words))
    }

    /// Returns the members, and the whole status, as a node tells them.
    pub(super) fn status(&self, number: usize) -> Result<(Vec<Member>, Value)> {
        let status: Value = serde_json::from_str(&self.ctl(number, &["cluster", "status", "--format", "json"])?)?;
        let member = |node: &Value| Member {
            id: node["id"].as_u64().unwrap_or(0),
            name: node["name"].as_str().unwrap_or_default().to_owned(),
            state: node["state"].as_str().unwrap_or_default().to_owned(),
            live: node["live"] == true,
            replicas: node["replicas"].as_u64().unwrap_or(0),
        };
        let members = status["nodes"].as_array().into_iter().flatten().map(member).collect();
        Ok((members, status))
    }

    /// Looks at the status again and again until `is_so` accepts it.
    pub(super) fn until(
        &self,
        number: usize,
        limit: Duration,
        is_so: impl Fn(&[Member], &Value) -> bool,
    ) -> Result<()> {
        harness::until(limit, || {
            let (members, status) = self.status(number)?;
            ensure!(is_so(&members, &status), "the status is {status}");
            Ok(())
        })
    }

    /// Returns how many messages of a queue are ready, asked of one node.
    pub(super) fn depth(&self, number: usize, queue: &str) -> Result<u32> {
        let uri = format!("amqp://guest:guest@{}/%2F", self.node(number).amqp);
        block_on(bounded(async {
            let (connection, channel) = RustClient::new(&[uri]).open(1).await?;
            let count = depth(&channel, queue).await?;
            connection.close(200, "".into()).await?;
            Ok(count)
        }))
    }
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().context("cannot run the command line")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8(output.stdout)?)
}

//! The folder, addresses and commands of one node.

use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use crate::{Process, free_address, http};

/// The variable that names the parent of a node's state directory. Unlike `node.state_dir`, earlier releases ignore it.
pub const STATE_HOME: &str = "XDG_STATE_HOME";

/// How long a node may take until it is ready, on a machine that is busy with other tests.
const READY_TIMEOUT: Duration = Duration::from_secs(120);

/// One node's name, files and addresses (`host:port`).
#[derive(Clone, Debug)]
pub struct Node {
    /// The node's name.
    pub name: String,
    /// The folder that holds the node's configuration, log and data.
    pub folder: PathBuf,
    /// The parent of its state directory, which has the cluster's secret; `None` for the user's own.
    pub state_home: Option<PathBuf>,
    /// The address for AMQP clients.
    pub amqp: String,
    /// The address of the HTTP API, with health and metrics.
    pub http: String,
    /// The address for the other nodes.
    pub peer: String,
}

impl Node {
    /// Places a node on free ports, and in a folder of its name below `parent`. Nodes with the same parent share their secret.
    pub fn new(parent: &Path, name: &str) -> Self {
        let [amqp, http, peer] = [(); 3].map(|()| free_address());
        Node {
            name: name.to_owned(),
            folder: parent.join(name),
            state_home: Some(parent.join("state")),
            amqp,
            http,
            peer,
        }
    }

    /// Returns the data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Returns the path of the configuration file.
    pub fn config_file(&self) -> PathBuf {
        self.folder.join("quorate.toml")
    }

    /// Returns the path of the file with the node's standard output and error.
    pub fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Returns a configuration with further lines of `[node]`. `more` continues `[listen]`, and may begin other sections.
    pub fn config(&self, node_lines: &str, more: &str) -> String {
        let Node { name, amqp, http, peer, .. } = self;
        format!(
            "[node]\nname = {name:?}\ndata_dir = {:?}\n{node_lines}\n[listen]\namqp = {amqp:?}\nhttp = {http:?}\npeer = {peer:?}\n{more}",
            self.data_dir().to_string_lossy()
        )
    }

    /// Makes the folder, and writes the configuration with `more` as in [`Node::config`].
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn configure(&self, more: &str) -> Result<()> {
        let written =
            fs::create_dir_all(&self.folder).and_then(|()| fs::write(self.config_file(), self.config("", more)));
        written.with_context(|| format!("cannot write {}", self.config_file().display()))
    }

    /// Returns the section `[cluster]` with which these nodes found a cluster. Further keys may follow it.
    pub fn founders(nodes: &[Node]) -> String {
        let line = |node: &Node| format!("  {{ name = {:?}, peer = {:?} }},\n", node.name, node.peer);
        format!("\n[cluster]\nnodes = [\n{}]\n", nodes.iter().map(line).collect::<String>())
    }

    /// Prepares a subcommand that reads the node's configuration, such as `server`.
    pub fn command(&self, binary: impl AsRef<OsStr>, subcommand: &str) -> Command {
        self.wrapped(Command::new(binary), subcommand)
    }

    /// Does the same as [`Node::command`] for a command that ends with the broker's path, such as one that enters a namespace.
    pub fn wrapped(&self, mut command: Command, subcommand: &str) -> Command {
        command.args([subcommand, "--config"]).arg(self.config_file());
        command.envs(self.state_home.iter().map(|home| (STATE_HOME, home)));
        command
    }

    /// Prepares `quorate ctl` with the token of this node.
    pub fn ctl(&self, binary: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(binary);
        command.args(["ctl", "--node", &format!("http://{}", self.http), "--data-dir"]).arg(self.data_dir());
        command
    }

    /// Starts the node, and does not wait for it.
    ///
    /// # Errors
    /// As [`Process::spawn`].
    pub fn spawn(&self, binary: impl AsRef<OsStr>) -> Result<Process> {
        Process::spawn(&mut self.command(binary, "server"), &self.log_file())
    }

    /// Asks the node whether it is ready for clients.
    pub fn is_ready(&self) -> bool {
        http::get(&self.http, "/health/ready").is_ok_and(|(status, _)| status == 200)
    }

    /// Waits until the node is ready for clients.
    ///
    /// # Errors
    /// When its process ends, or is not ready in time.
    pub fn wait_ready(&self, process: &Process) -> Result<()> {
        process.until(READY_TIMEOUT, || {
            ensure!(self.is_ready(), "{} is not ready", self.name);
            Ok(())
        })
    }
}

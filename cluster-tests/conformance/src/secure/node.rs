//! A node that serves clients over TLS only.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use harness::{Process, free_address};
use xtask::shell;

use crate::DEADLINE;

/// A node, which is a cluster of its own. It is killed when this is dropped.
#[derive(Debug)]
pub(super) struct Node {
    spec: harness::Node,
    broker: PathBuf,
    amqps: String,
    https: String,
    process: Process,
}

impl Node {
    /// Starts a node without data.
    pub(super) fn spawn(parent: &Path, name: &str, broker: &Path, settings: &str) -> Result<Self> {
        let spec = harness::Node::new(parent, name);
        match fs::remove_dir_all(&spec.folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error).context("cannot remove old data"),
            _ => {}
        }
        let (amqps, https) = (free_address(), free_address());
        spec.configure(&format!("amqps = {amqps:?}\nhttps = {https:?}\n\n{settings}"))?;
        let process = spec.spawn(broker)?;
        Ok(Node { spec, broker: broker.to_owned(), amqps, https, process })
    }

    /// Waits until the node serves clients.
    pub(super) fn wait(&self) -> Result<()> {
        self.spec.wait_ready(&self.process)
    }

    /// Makes a user without a password who may do everything in the default virtual host.
    pub(super) fn add_user(&self, name: &str) -> Result<()> {
        self.ctl(&["users", "add", name, "--without-password"])?;
        self.ctl(&["permissions", "set", name, ".*", ".*", ".*"])
    }

    fn ctl(&self, words: &[&str]) -> Result<()> {
        shell::quiet(self.spec.ctl(&self.broker).args(words))
    }

    /// The port for AMQP over TLS.
    pub(super) fn port(&self) -> &str {
        self.amqps.rsplit(':').next().unwrap_or_default()
    }

    /// The addresses (host:port) of the HTTP API without TLS and with it.
    pub(super) fn http(&self) -> [&str; 2] {
        [&self.spec.http, &self.https]
    }

    /// Makes the node read its certificates at once, and waits until it says that it has new ones.
    pub(super) fn reload(&self) -> Result<()> {
        let before = self.log().len();
        self.process.hang_up()?;
        self.says(before, "new certificates are in use").map(drop)
    }

    /// The log so far.
    pub(super) fn log(&self) -> String {
        self.process.log()
    }

    /// Waits until the log has a line with this text, behind so many bytes.
    pub(super) fn says(&self, behind: usize, text: &str) -> Result<String> {
        self.process.until(DEADLINE, || {
            let log = self.log();
            let line = log.get(behind..).unwrap_or_default().lines().find(|line| line.contains(text));
            line.map(str::to_owned).with_context(|| format!("the log does not say '{text}'"))
        })
    }
}

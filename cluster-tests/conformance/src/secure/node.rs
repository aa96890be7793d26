//! A node that serves clients over TLS only.

use std::{
    fs::{self, File},
    io::ErrorKind,
    path::{Path, PathBuf},
    process::{Child, Command},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use xtask::{
    cluster::{ClusterSpec, NodeSpec},
    http, process, shell,
};

use crate::DEADLINE;

/// The pause between two looks at what is waited for.
const POLL: Duration = Duration::from_millis(20);
/// The addresses for TLS are those of the node whose number is larger by this.
const SECURE: usize = 3;

/// A node, which is a cluster of its own. It is killed when this is dropped.
#[derive(Debug)]
pub(super) struct Node {
    spec: NodeSpec,
    broker: PathBuf,
    amqps: String,
    https: String,
    child: Child,
}

impl Node {
    /// Starts a node without data.
    pub(super) fn spawn(cluster: &ClusterSpec, number: usize, broker: &Path, settings: &str) -> Result<Self> {
        let (spec, secure) = (cluster.node(number), cluster.node(number + SECURE));
        match fs::remove_dir_all(&spec.folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error).context("cannot remove old data"),
            _ => fs::create_dir_all(&spec.folder)?,
        }
        let listen = format!(
            "[node]\nname = {:?}\ndata_dir = {:?}\n\n[listen]\namqp = {:?}\namqps = {:?}\nhttp = {:?}\nhttps = {:?}\npeer = {:?}\n\n",
            spec.name,
            spec.data_dir().to_string_lossy(),
            spec.amqp,
            secure.amqp,
            spec.http,
            secure.http,
            spec.peer
        );
        fs::write(spec.config_file(), listen + settings)?;
        let log = File::create(spec.log_file())?;
        let mut command = Command::new(broker);
        command.args(["server", "--config"]).arg(spec.config_file()).stdout(log.try_clone()?).stderr(log);
        command.env(xtask::cluster::STATE_HOME, spec.folder.join("state"));
        let child = command.spawn().with_context(|| format!("cannot start {}", broker.display()))?;
        Ok(Node { spec, broker: broker.to_owned(), amqps: secure.amqp, https: secure.http, child })
    }

    /// Waits until the node serves clients.
    pub(super) fn wait(&mut self) -> Result<()> {
        let begin = Instant::now();
        while !http::get(&self.spec.http, "/health/ready").is_ok_and(|(status, _)| status == 200) {
            if let Some(status) = self.child.try_wait()? {
                bail!("{} ended with {status}:\n{}", self.spec.name, self.log());
            }
            ensure!(begin.elapsed() < DEADLINE, "{} is not ready:\n{}", self.spec.name, self.log());
            thread::sleep(POLL);
        }
        Ok(())
    }

    /// Makes a user without a password who may do everything in the default virtual host.
    pub(super) fn add_user(&self, name: &str) -> Result<()> {
        self.ctl(&["users", "add", name, "--without-password"])?;
        self.ctl(&["permissions", "set", name, ".*", ".*", ".*"])
    }

    fn ctl(&self, words: &[&str]) -> Result<()> {
        let mut command = Command::new(&self.broker);
        command.args(["ctl", "--node", &format!("http://{}", self.spec.http), "--data-dir"]).arg(self.spec.data_dir());
        shell::quiet(command.args(words))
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
        process::signal(self.child.id(), "HUP")?;
        self.says(before, "new certificates are in use").map(drop)
    }

    /// The log so far.
    pub(super) fn log(&self) -> String {
        let log = fs::read(self.spec.log_file()).unwrap_or_default();
        String::from_utf8_lossy(&log).into_owned()
    }

    /// Waits until the log has a line with this text, behind so many bytes.
    pub(super) fn says(&self, behind: usize, text: &str) -> Result<String> {
        let begin = Instant::now();
        loop {
            let log = self.log();
            let new = log.get(behind..).unwrap_or_default();
            if let Some(line) = new.lines().find(|line| line.contains(text)) {
                return Ok(line.to_owned());
            }
            ensure!(begin.elapsed() < DEADLINE, "the log does not say '{text}', but: {new}");
            thread::sleep(POLL);
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

//! Three nodes of RabbitMQ on loopback, from Debian's package.
//!
//! The package is unpacked, not installed: that would start a service at the usual ports. Only Erlang is installed.

use std::{
    fs::{self, File},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::Broker;
use crate::{cluster::NODES, install, paths, shell};

const PACKAGE: &str = "rabbitmq-server";
/// The parts of Erlang that the package depends on.
const ERLANG: &str =
    "base crypto eldap inets mnesia os-mon parsetools public-key runtime-tools ssl syntax-tools tools xmerl";
/// Node N listens for clients at this port plus N.
const AMQP_PORT: usize = 8771;
/// Node N listens for the others at this port plus N. Erlang's port mapper has the port itself.
const PEER_PORT: usize = 28771;
/// How long a node may take to start.
const PATIENCE: Duration = Duration::from_secs(120);
/// The pause between two looks at a node that starts.
const POLL: Duration = Duration::from_millis(200);

/// A running cluster. Dropping it kills its processes and deletes its data.
pub(super) struct RabbitMq {
    /// The folder of the unpacked release, whose name ends with its version.
    release: PathBuf,
    folder: PathBuf,
    mapper: Child,
    nodes: Vec<Child>,
}

impl RabbitMq {
    /// Starts the nodes with their data in `folder`, one after the other, so that they form one cluster.
    pub(super) fn start(folder: PathBuf) -> Result<Self> {
        let release = unpack()?;
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        let mapper = Command::new("epmd").args(["-address", "127.0.0.1", "-port", &PEER_PORT.to_string()]).spawn();
        let mapper = mapper.context("cannot start epmd, Erlang's port mapper")?;
        let mut cluster = RabbitMq { release, folder, mapper, nodes: Vec::new() };
        (1..=NODES).try_for_each(|number| cluster.start_node(number))?;
        // Queues of a node that is alone would have one replica, and be faster for it.
        let mut count = cluster.command("rabbitmqctl", 1);
        let count = shell::capture(count.args(["eval", "length(mnesia:system_info(running_db_nodes))."]))?;
        ensure!(count.trim() == NODES.to_string(), "RabbitMQ's cluster has {} nodes, not {NODES}", count.trim());
        Ok(cluster)
    }

    /// Returns the cluster as a broker on which loads run.
    pub(super) fn broker(&self) -> Broker {
        let uris: Vec<_> = (1..=NODES).map(|n| format!("amqp://guest:guest@127.0.0.1:{}", AMQP_PORT + n)).collect();
        let release = self.release.to_string_lossy();
        let name = format!("RabbitMQ {}", release.rsplit('-').next().unwrap_or_default());
        Broker::other(&name, uris.join(","), self.nodes.iter().map(Child::id).collect())
    }

    fn start_node(&mut self, number: usize) -> Result<()> {
        let address = format!("127.0.0.1:{}", AMQP_PORT + number);
        // Three nodes share the machine's memory.
        let config = format!(
            "listeners.tcp.1 = {address}\nvm_memory_high_watermark.relative = 0.2\nlog.console.level = warning\n\
             cluster_formation.peer_discovery_backend = classic_config\n\
             cluster_formation.classic_config.nodes.1 = bench1@localhost\n"
        );
        fs::write(self.folder.join(format!("{number}.conf")), config)?;
        let path = self.folder.join(format!("{number}.out"));
        let log = File::create(&path)?;
        let mut server = self.command("rabbitmq-server", number);
        self.nodes.push(server.stdin(Stdio::null()).stderr(log.try_clone()?).stdout(log).spawn()?);
        let since = Instant::now();
        while TcpStream::connect(&address).is_err() {
            let is_starting = self.nodes[number - 1].try_wait()?.is_none() && since.elapsed() < PATIENCE;
            ensure!(is_starting, "node {number} of RabbitMQ has not started:\n{}", fs::read_to_string(&path)?);
            thread::sleep(POLL);
        }
        Ok(())
    }

    fn command(&self, program: &str, number: usize) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", "ulimit -n \"$(ulimit -Hn)\"; exec \"$@\"", "sh"])
            .arg(self.release.join("sbin").join(program));
        let files = [
            ("HOME", String::new()),
            ("RABBITMQ_CONF_ENV_FILE", "none".to_owned()),
            ("RABBITMQ_CONFIG_FILE", format!("{number}.conf")),
            ("RABBITMQ_ENABLED_PLUGINS_FILE", "plugins".to_owned()),
            ("RABBITMQ_MNESIA_BASE", "data".to_owned()),
            ("RABBITMQ_LOG_BASE", "log".to_owned()),
        ];
        command.envs(files.map(|(name, file)| (name, self.folder.join(file)))).current_dir(&self.folder);
        command.env("RABBITMQ_NODENAME", format!("bench{number}@localhost"));
        command.env("RABBITMQ_DIST_PORT", (PEER_PORT + number).to_string()).env("ERL_EPMD_PORT", PEER_PORT.to_string());
        command.env("ERL_EPMD_ADDRESS", "127.0.0.1").env("ERL_FLAGS", "-kernel inet_dist_use_interface {127,0,0,1}");
        // With this the script becomes the node, so that the process id is the node's.
        command.env("RUNNING_UNDER_SYSTEMD", "true");
        command
    }
}

impl Drop for RabbitMq {
    fn drop(&mut self) {
        for process in self.nodes.iter_mut().chain([&mut self.mapper]) {
            // One that has ended needs nothing more.
            process.kill().ok();
            process.wait().ok();
        }
        // The next start deletes what is left.
        fs::remove_dir_all(&self.folder).ok();
    }
}

/// Returns the folder of the release in the user's cache; fetches it when it is not there.
fn unpack() -> Result<PathBuf> {
    let cache = paths::cache()?.join("rabbitmq");
    let releases = cache.join("usr/lib/rabbitmq/lib");
    if !releases.exists() || shell::which("epmd").is_none() {
        let erlang: Vec<String> = ERLANG.split(' ').map(|part| format!("erlang-{part}")).collect();
        install::install(&erlang.iter().map(String::as_str).collect::<Vec<_>>())?;
        fs::create_dir_all(&cache)?;
        shell::quiet(Command::new("apt-get").args(["download", PACKAGE]).current_dir(&cache))?;
        shell::quiet(Command::new("dpkg-deb").arg("--extract").arg(named(&cache, PACKAGE)?).arg(&cache))?;
    }
    named(&releases, "rabbitmq_server-")
}

/// Returns the entry of a folder whose name begins so.
fn named(folder: &Path, begin: &str) -> Result<PathBuf> {
    let mut entries = fs::read_dir(folder)?.flatten();
    let found = entries.find(|entry| entry.file_name().to_string_lossy().starts_with(begin));
    found
        .map(|entry| entry.path())
        .with_context(|| format!("{} has no {begin}: delete it and try again", folder.display()))
}

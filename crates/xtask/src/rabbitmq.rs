//! Three nodes of RabbitMQ on loopback, for benchmarks and as the reference in conformance tests.
//!
//! They run from the installation that `RABBITMQ_HOME` names. Without one, RabbitMQ 4 is installed from conda-forge into
//! the cache folder, or Debian's older package is unpacked there if micromamba is missing.

use std::{
    env,
    fs::{self, File},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::{cluster::NODES, install, paths, shell};

const PACKAGE: &str = "rabbitmq-server";
/// The version that is installed from conda-forge.
const VERSION: &str = "4.2.5";
const PLUGINS: &str = "[rabbitmq_management,rabbitmq_prometheus,rabbitmq_stream,rabbitmq_shovel_management,rabbitmq_federation_management].";
/// The parts of Erlang that the package depends on.
const ERLANG: &str =
    "base crypto eldap inets mnesia os-mon parsetools public-key runtime-tools ssl syntax-tools tools xmerl";
/// Node N listens for clients at this port plus N.
const AMQP_PORT: usize = 8771;
/// Node N serves the management API, if it is enabled, at this port plus N.
const HTTP_PORT: usize = 18771;
/// Node N serves Prometheus metrics, if they are enabled, at this port plus N.
const METRICS_PORT: usize = 18781;
/// Node N serves the stream protocol, if it is enabled, at this port plus N.
const STREAM_PORT: usize = 8751;
/// Node N serves MQTT, if it is enabled, at this port plus N.
const MQTT_PORT: usize = 8761;
/// Node N listens for the others at this port plus N. Erlang's port mapper has the port itself.
const PEER_PORT: usize = 28771;
/// How long a node may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause between two looks at a node that starts.
const POLL: Duration = Duration::from_millis(200);

/// The plugins that a cluster runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Plugins {
    None,
    /// Those of [`PLUGINS`].
    Usual,
    Mqtt {
        prefetch: u16,
    },
}

/// A running cluster. Dropping it kills its processes and deletes its data.
#[derive(Debug)]
pub struct RabbitMq {
    /// The installation, with the folders `sbin` and `plugins`.
    release: PathBuf,
    plugins: Plugins,
    folder: PathBuf,
    mapper: Child,
    nodes: Vec<Child>,
}

impl RabbitMq {
    /// Starts the nodes with their data in `folder`, one after the other, so that they form one cluster. `has_plugins` enables
    /// the management API, metrics, streams, shovels and federation. The first costs CPU time for each message, so benchmarks leave it out.
    ///
    /// # Errors
    /// When RabbitMQ cannot be installed, or the cluster does not form.
    pub fn start(folder: PathBuf, has_plugins: bool) -> Result<Self> {
        Self::start_with(folder, if has_plugins { Plugins::Usual } else { Plugins::None })
    }

    /// As [`RabbitMq::start`], with only the MQTT plugin, which keeps persistent sessions in quorum queues.
    pub(crate) fn start_mqtt(folder: PathBuf, prefetch: u16) -> Result<Self> {
        Self::start_with(folder, Plugins::Mqtt { prefetch })
    }

    /// Returns the address (`host:port`) at which a node of such a cluster serves MQTT.
    pub(crate) fn mqtt_address(number: usize) -> String {
        format!("127.0.0.1:{}", MQTT_PORT + number)
    }

    fn start_with(folder: PathBuf, plugins: Plugins) -> Result<Self> {
        let release = installation()?;
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        let enabled = match plugins {
            Plugins::None => "[].",
            Plugins::Usual => PLUGINS,
            Plugins::Mqtt { .. } => "[rabbitmq_mqtt].",
        };
        fs::write(folder.join("plugins"), enabled)?;
        let mut mapper = Command::new("epmd");
        mapper.args(["-address", "127.0.0.1", "-port", &PEER_PORT.to_string()]).env("PATH", search_path(&release));
        let mapper = mapper.spawn().context("cannot start epmd, Erlang's port mapper")?;
        let mut cluster = RabbitMq { release, plugins, folder, mapper, nodes: Vec::new() };
        (1..=NODES).try_for_each(|number| cluster.start_node(number))?;
        // Queues of a node that is alone would have one replica, and be faster for it.
        let mut wait = cluster.command("rabbitmqctl", 1);
        shell::quiet(wait.args(["await_online_nodes", &NODES.to_string(), "--timeout", "60"]))?;
        Ok(cluster)
    }

    /// Returns the product's name and version.
    ///
    /// # Errors
    /// When `rabbitmqctl` fails.
    pub fn name(&self) -> Result<String> {
        Ok(format!("RabbitMQ {}", shell::capture(self.command("rabbitmqctl", 1).arg("version"))?.trim()))
    }

    /// Returns the nodes' URIs for the default user and vhost.
    pub fn uris(&self) -> Vec<String> {
        (1..=NODES).map(|number| format!("amqp://guest:guest@127.0.0.1:{}/%2F", AMQP_PORT + number)).collect()
    }

    /// Returns the addresses (`host:port`) of the management API, if the cluster was started with it.
    pub fn http_addresses(&self) -> Vec<String> {
        (1..=NODES)
            .filter(|_| self.plugins == Plugins::Usual)
            .map(|number| format!("127.0.0.1:{}", HTTP_PORT + number))
            .collect()
    }

    /// Returns the first node's address (`host:port`) for stream clients, if the cluster was started with its plugins.
    pub fn stream_address(&self) -> Option<String> {
        (self.plugins == Plugins::Usual).then(|| format!("127.0.0.1:{}", STREAM_PORT + 1))
    }

    /// Returns the nodes' process ids.
    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(Child::id).collect()
    }

    fn start_node(&mut self, number: usize) -> Result<()> {
        let address = format!("127.0.0.1:{}", AMQP_PORT + number);
        // Three nodes share the machine's memory.
        let mut config = format!(
            "listeners.tcp.1 = {address}\nvm_memory_high_watermark.relative = 0.2\nlog.console.level = warning\n\
             cluster_formation.peer_discovery_backend = classic_config\n\
             cluster_formation.classic_config.nodes.1 = bench1@localhost\n"
        );
        if self.plugins == Plugins::Usual {
            config += &format!("management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {}\n", HTTP_PORT + number);
            config += &format!("prometheus.tcp.ip = 127.0.0.1\nprometheus.tcp.port = {}\n", METRICS_PORT + number);
            config += &format!("stream.listeners.tcp.1 = 127.0.0.1:{}\n", STREAM_PORT + number);
        }
        if let Plugins::Mqtt { prefetch } = self.plugins {
            // With the default backlog of 128, devices that reconnect at once would wait for TCP's retransmissions.
            config += &format!(
                "mqtt.listeners.tcp.1 = {}\nmqtt.durable_queue_type = quorum\nmqtt.prefetch = {prefetch}\n\
                 mqtt.tcp_listen_options.backlog = 4096\nmqtt.tcp_listen_options.nodelay = true\n",
                Self::mqtt_address(number)
            );
        }
        fs::write(self.folder.join(format!("{number}.conf")), config)?;
        let path = self.folder.join(format!("{number}.out"));
        let log = File::create(&path)?;
        let mut server = self.command("rabbitmq-server", number);
        self.nodes.push(server.stdin(Stdio::null()).stderr(log.try_clone()?).stdout(log).spawn()?);
        let since = Instant::now();
        while TcpStream::connect(&address).is_err() {
            let is_starting = self.nodes[number - 1].try_wait()?.is_none() && since.elapsed() < START_TIMEOUT;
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
        command.env("PATH", search_path(&self.release)).env("LANG", "C.UTF-8");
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

/// Returns the folder of the installation, which is fetched if necessary.
///
/// # Errors
/// When it cannot be installed.
pub fn installation() -> Result<PathBuf> {
    if let Some(home) = env::var_os("RABBITMQ_HOME").map(PathBuf::from) {
        ensure!(
            home.join("sbin/rabbitmq-server").is_file(),
            "RABBITMQ_HOME={} has no sbin/rabbitmq-server",
            home.display()
        );
        return Ok(std::path::absolute(home)?);
    }
    if shell::which("micromamba").is_none() {
        println!("micromamba is missing, so Debian's RabbitMQ is used; set RABBITMQ_HOME to use RabbitMQ 4");
        return unpack();
    }
    let prefix = paths::cache()?.join(format!("rabbitmq-{VERSION}"));
    let release = prefix.join("lib/rabbitmq");
    if !release.exists() {
        println!("installing RabbitMQ {VERSION}, once on this machine");
        let mut create = Command::new("micromamba");
        create.args(["create", "--yes", "--channel", "conda-forge", &format!("{PACKAGE}={VERSION}"), "--prefix"]);
        shell::quiet(create.arg(&prefix))?;
    }
    Ok(release)
}

/// Returns `PATH` with the folder in front in which a conda environment has the installation's Erlang.
fn search_path(release: &Path) -> String {
    format!("{}:{}", release.join("../../bin").display(), env::var("PATH").unwrap_or_default())
}

/// Unpacks Debian's package and installs only Erlang: installing the package would start a service at the usual ports.
///
/// # Errors
/// When a package cannot be downloaded or installed.
pub fn unpack() -> Result<PathBuf> {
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

//! One node: its files and its process.

use std::{
    fs::{self, File},
    net::SocketAddr,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Mutex, PoisonError},
};

use anyhow::{Context, Result, ensure};
use xtask::{cluster::STATE_HOME, process, shell};

use crate::{host::Need, secure};

use super::{
    Shape, Variables,
    disk::Disk,
    net,
    shim::{self, Shim},
};

/// The ports before the first node's, for AMQP, HTTP and peers, when nodes share this machine's own network: the node's
/// number is added to each.
const LOOPBACK: [u16; 3] = [10_671, 20_671, 30_671];
/// The same for the stream protocol.
const STREAM_PORT: u16 = 10_551;
/// The same for MQTT.
const MQTT_PORT: u16 = 10_561;
/// The same for STOMP.
const STOMP_PORT: u16 = 10_571;
/// The same for ZeroMQ.
const ZEROMQ_PORT: u16 = 10_581;
/// The secret of a cluster that the tested version founds.
const SECRET: &str = "the secret of the fault tests";
/// The number of lines that are shown of a log.
const LOG_TAIL_LINES: usize = 20;

#[derive(Debug)]
pub(super) struct Node {
    number: usize,
    pub folder: PathBuf,
    pub binary: PathBuf,
    has_network: bool,
    pub amqp: SocketAddr,
    pub stream: Option<SocketAddr>,
    pub mqtt: Option<SocketAddr>,
    pub stomp: Option<SocketAddr>,
    pub zeromq: Option<SocketAddr>,
    pub http: String,
    pub peer: String,
    pub disk: Option<Disk>,
    pub shim: Option<Shim>,
    pub variables: Variables,
    /// Nodes of a release have none: they agree on one when they are upgraded.
    pub secret: Option<String>,
    /// The node's process. It is behind a lock since even asking whether it runs may change it: that reaps a process
    /// that has ended.
    process: Mutex<Option<Child>>,
}

impl Node {
    pub(super) fn new(world: &Path, binary: &Path, number: usize, shape: &Shape) -> Self {
        let has_network = shape.need >= Need::Network;
        let [amqp, http, peer] = if has_network {
            [net::AMQP_PORT, 15672, net::PEER_PORT].map(|port| format!("{}:{port}", net::address(number)))
        } else {
            let last = u16::try_from(number).expect("there are few nodes");
            LOOPBACK.map(|port| format!("127.0.0.1:{}", port + shape.port_offset + last))
        };
        Node {
            number,
            folder: world.join(format!("node{number}")),
            binary: binary.to_owned(),
            has_network,
            amqp: amqp.parse().expect("it is an address and a port"),
            stream: None,
            mqtt: None,
            stomp: None,
            zeromq: None,
            http,
            peer,
            disk: None,
            shim: None,
            variables: shape.variables,
            secret: shape.old_binary.is_none().then(|| SECRET.to_owned()),
            process: Mutex::new(None),
        }
    }

    pub(super) fn listen_for_streams(&mut self) {
        self.stream = Some(self.address(STREAM_PORT));
    }

    pub(super) fn listen_for_mqtt(&mut self) {
        self.mqtt = Some(self.address(MQTT_PORT));
    }

    pub(super) fn listen_for_all_protocols(&mut self) {
        self.listen_for_streams();
        self.listen_for_mqtt();
        self.stomp = Some(self.address(STOMP_PORT));
        self.zeromq = Some(self.address(ZEROMQ_PORT));
    }

    fn address(&self, base_port: u16) -> SocketAddr {
        SocketAddr::new(self.amqp.ip(), base_port + u16::try_from(self.number).expect("there are few nodes"))
    }

    pub(super) fn name(&self) -> String {
        format!("node{}", self.number)
    }

    pub(super) fn data_dir(&self) -> PathBuf {
        self.disk.as_ref().map_or(&*self.folder, Disk::mount_point).join("data")
    }

    pub(super) fn config_file(&self) -> PathBuf {
        self.folder.join("quorate.toml")
    }

    pub(super) fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Writes the node's configuration: all settings are the defaults but those of the store that are given. A node
    /// that is not among the founders joins through them.
    pub(super) fn write_config(&self, founders: &[(String, String)], storage: &str) -> Result<()> {
        let peers = if self.number <= founders.len() {
            let nodes = founders.iter().map(|(name, peer)| format!("  {{ name = {name:?}, peer = {peer:?} }},\n"));
            format!("nodes = [\n{}]", nodes.collect::<String>())
        } else {
            format!("seeds = {:?}", founders.iter().map(|(_, peer)| peer).collect::<Vec<_>>())
        };
        let (listen, tls) = secure::settings(&self.name(), self.amqp, &self.http);
        let text = format!(
            "[node]\nname = {:?}\ndata_dir = {:?}\n[listen]\n{listen}peer = {:?}\n[cluster]\n\
             name = \"faults\"\n{peers}\n[defaults]\nloopback_users = []\n{tls}[storage]\n{storage}",
            self.name(),
            self.data_dir().to_string_lossy(),
            self.peer,
        );
        fs::write(self.config_file(), text).context("cannot write a configuration")
    }

    pub(super) fn start(&mut self) -> Result<()> {
        ensure!(self.pid().is_none(), "node{} runs already", self.number);
        let log = File::options().create(true).append(true).open(self.log_file())?;
        let mut line = if self.has_network { net::enter(self.number) } else { Vec::new() };
        line.push(self.binary.to_str().context("the broker's path is not UTF-8")?.to_owned());
        let (program, args) = line.split_first().context("a program")?;
        let mut command = Command::new(program);
        command.args(args).args(["server", "--config"]).arg(self.config_file());
        if let Some(shim) = &self.shim {
            command.env("LD_PRELOAD", &shim.library).env(shim::VARIABLE, &shim.orders);
        }
        command.envs(self.variables.iter().copied());
        // As on machines of their own, the nodes share no state directory.
        command.env(STATE_HOME, &self.folder);
        command.envs(self.secret.iter().map(|secret| ("QUORATE_CLUSTER_SECRET", secret)));
        command.envs(self.stream.map(|address| ("QUORATE_LISTEN_STREAM", address.to_string())));
        let mqtt = if secure::folder().is_some() { "QUORATE_LISTEN_MQTTS" } else { "QUORATE_LISTEN_MQTT" };
        command.envs(self.mqtt.map(|address| (mqtt, address.to_string())));
        command.envs(self.stomp.map(|address| ("QUORATE_LISTEN_STOMP", address.to_string())));
        command.envs(self.zeromq.map(|address| ("QUORATE_LISTEN_ZEROMQ", address.to_string())));
        // A group of its own: Ctrl-C is for this program, which ends the nodes.
        command.stdin(Stdio::null()).stderr(log.try_clone()?).stdout(log).process_group(0);
        let child = command.spawn().with_context(|| format!("cannot start node{}", self.number))?;
        *self.process.lock().unwrap_or_else(PoisonError::into_inner) = Some(child);
        Ok(())
    }

    /// Returns the id of the node's process while it runs.
    pub(super) fn pid(&self) -> Option<u32> {
        let mut process = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        let child = process.as_mut()?;
        matches!(child.try_wait(), Ok(None)).then(|| child.id())
    }

    /// Returns the status with which the node's last process has ended; `None` while it runs.
    pub(super) fn exit_status(&self) -> Option<ExitStatus> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner).as_mut()?.try_wait().ok()?
    }

    /// Returns the node's whole log.
    pub(super) fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.log_file()).unwrap_or_default()).into_owned()
    }

    pub(super) fn log_tail(&self) -> String {
        let log = self.log();
        let lines = log.lines().collect::<Vec<_>>();
        let tail = &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..];
        format!("; the end of {}:\n{}", self.log_file().display(), tail.join("\n"))
    }
}

/// Sends one signal to several processes, with nothing between.
pub(super) fn signal_all(name: &str, pids: &[u32]) -> Result<()> {
    let pids = pids.iter().map(u32::to_string);
    shell::quiet(Command::new("sh").args(["-c", "s=$1; shift; kill -s \"$s\" \"$@\"", "sh", name]).args(pids))
}

/// Kills processes of an earlier run whose configuration lies in the folder.
pub(super) fn sweep(folder: &Path) {
    let marker = folder.to_string_lossy();
    let Ok(processes) = fs::read_dir("/proc") else { return };
    for entry in processes.flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else { continue };
        let Ok(line) = fs::read(entry.path().join("cmdline")) else { continue };
        let line = String::from_utf8_lossy(&line).into_owned();
        if line.contains("--config\0") && line.contains(&*marker) {
            process::signal(pid, "KILL").ok();
        }
    }
}

/// Copies a folder with what is in it.
pub(super) fn copy(from: &Path, to: &Path) -> Result<()> {
    shell::quiet(Command::new("cp").args(["-a", "--"]).arg(from).arg(to))
}

/// Returns the largest file below a folder whose name contains `ending`.
pub(super) fn largest(folder: &Path, ending: &str) -> Result<Option<PathBuf>> {
    let mut found: Option<(u64, PathBuf)> = None;
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (metadata, path) = (entry.metadata()?, entry.path());
            if metadata.is_dir() {
                folders.push(path);
            } else if entry.file_name().to_string_lossy().contains(ending)
                && found.as_ref().is_none_or(|(size, _)| *size < metadata.len())
            {
                found = Some((metadata.len(), path));
            }
        }
    }
    Ok(found.map(|(_, path)| path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_file_is_found_however_deep() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("a")).unwrap();
        fs::write(folder.path().join("1.sst"), "1").unwrap();
        fs::write(folder.path().join("a/2.sst"), "22").unwrap();
        fs::write(folder.path().join("3.log"), "333").unwrap();
        assert_eq!(largest(folder.path(), ".sst").unwrap(), Some(folder.path().join("a/2.sst")));
        assert_eq!(largest(folder.path(), "MANIFEST").unwrap(), None);
    }
}

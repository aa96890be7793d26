//! One node: its files and its process.

use std::{
    fs,
    net::SocketAddr,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
};

use anyhow::{Context, Result, ensure};
use harness::{Process, STATE_HOME};
use xtask::{process, shell};

use crate::{host::Need, secure};

use super::{
    Shape, Variables,
    disk::Disk,
    net,
    shim::{self, Shim},
};

/// The secret of a cluster that the tested version founds.
const SECRET: &str = "the secret of the fault tests";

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
    /// The last process, which may have ended.
    process: Option<Process>,
}

impl Node {
    pub(super) fn new(world: &Path, binary: &Path, number: usize, shape: &Shape) -> Self {
        let has_network = shape.need >= Need::Network;
        let [amqp, http, peer] = if has_network {
            [net::AMQP_PORT, 15672, net::PEER_PORT].map(|port| format!("{}:{port}", net::address(number)))
        } else {
            [(); 3].map(|()| harness::free_address())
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
            process: None,
        }
    }

    pub(super) fn listen_for_streams(&mut self) {
        self.stream = Some(self.free_address());
    }

    pub(super) fn listen_for_mqtt(&mut self) {
        self.mqtt = Some(self.free_address());
    }

    pub(super) fn listen_for_all_protocols(&mut self) {
        self.listen_for_streams();
        self.listen_for_mqtt();
        self.stomp = Some(self.free_address());
        self.zeromq = Some(self.free_address());
    }

    fn free_address(&self) -> SocketAddr {
        SocketAddr::new(self.amqp.ip(), harness::free_port())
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
        self.process = Some(Process::spawn(command.process_group(0), &self.log_file())?);
        Ok(())
    }

    /// Returns the node's last process.
    pub(super) fn process(&self) -> Result<&Process> {
        self.process.as_ref().with_context(|| format!("node{} was never started", self.number))
    }

    /// Returns the id of the node's process while it runs.
    pub(super) fn pid(&self) -> Option<u32> {
        self.process.as_ref()?.pid()
    }

    /// Returns the status with which the node's last process has ended; `None` while it runs.
    pub(super) fn exit_status(&self) -> Option<ExitStatus> {
        self.process.as_ref()?.exit_status()
    }

    /// Returns the node's whole log.
    pub(super) fn log(&self) -> String {
        self.process.as_ref().map(Process::log).unwrap_or_default()
    }

    pub(super) fn log_tail(&self) -> String {
        format!("; {}", harness::log_tail(&self.log_file()))
    }
}

/// Sends one signal to several processes, with nothing between.
pub(super) fn signal_all(name: &str, pids: &[u32]) -> Result<()> {
    let pids = pids.iter().map(u32::to_string);
    shell::quiet(Command::new("sh").args(["-c", "s=$1; shift; kill -s \"$s\" \"$@\"", "sh", name]).args(pids))
}

/// Kills processes of an earlier run whose configuration lies in the folder.
pub(super) fn sweep(folder: &Path) {
    // With the slash, since the folder of another run may begin with the same name.
    let marker = format!("{}/", folder.display());
    let Ok(processes) = fs::read_dir("/proc") else { return };
    for entry in processes.flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else { continue };
        let Ok(line) = fs::read(entry.path().join("cmdline")) else { continue };
        let line = String::from_utf8_lossy(&line).into_owned();
        if line.contains("--config\0") && line.contains(&marker) {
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

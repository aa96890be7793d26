//! A folder with a Debian in it, and at most one node that runs there without systemd.

use std::{
    fs,
    net::SocketAddr,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use harness::{Node, Process};
use xtask::shell;

/// How long a node may take to stop.
const STOP: Duration = Duration::from_secs(60);
/// Starts the node with the processes of this machine in sight, as on any other; they vanish with it.
const ENTER: &str = r#"mount -t proc proc "$0/proc" && exec chroot --userspec=quorate:quorate "$0" "$@""#;
const SETTINGS: &str = "etc/quorate/quorate.toml";

/// The folder, and the node in it.
pub(super) struct Machine {
    root: PathBuf,
    node: Option<Process>,
}

impl Machine {
    /// Fills the folder with the Debian that this machine has.
    pub(super) fn new(root: &Path) -> Result<Self> {
        fs::remove_dir_all(root).ok();
        let release = fs::read_to_string("/etc/os-release").context("cannot read /etc/os-release")?;
        let suite = release.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME=")).unwrap_or("stable");
        let mut make = Command::new("mmdebstrap");
        make.args(["--quiet", "--variant=apt", "--include=adduser,procps,systemd", suite]).arg(root);
        shell::quiet(&mut make)?;
        Ok(Machine { root: root.to_owned(), node: None })
    }

    /// The folder.
    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Whether there is something at a path, given without a slash in front.
    pub(super) fn has(&self, path: &str) -> bool {
        self.root.join(path).exists()
    }

    /// The number of the user who owns what is at a path.
    pub(super) fn owner(&self, path: &str) -> Result<u32> {
        Ok(fs::metadata(self.root.join(path)).with_context(|| format!("there is no /{path}"))?.uid())
    }

    /// Installs the package, or upgrades to it.
    pub(super) fn install(&self, package: &Path) -> Result<()> {
        fs::copy(package, self.root.join("tmp/quorate.deb")).context("cannot copy the package")?;
        self.apt(&["install", "/tmp/quorate.deb"])
    }

    /// Calls apt-get on the machine.
    pub(super) fn apt(&self, args: &[&str]) -> Result<()> {
        let mut apt = Command::new("chroot");
        apt.arg(&self.root).args(["apt-get", "--yes"]).args(args).env("DEBIAN_FRONTEND", "noninteractive");
        shell::quiet(&mut apt)
    }

    /// The settings of the node.
    pub(super) fn settings(&self) -> Result<String> {
        fs::read_to_string(self.root.join(SETTINGS)).context("there are no settings")
    }

    /// Adds a text to the settings.
    pub(super) fn change_settings(&self, text: &str) -> Result<()> {
        fs::write(self.root.join(SETTINGS), self.settings()? + text).context("cannot write the settings")
    }

    /// Starts the node as its unit does, but for the ports; returns that for clients.
    pub(super) fn start(&mut self) -> Result<u16> {
        let place = Node::new(&self.root, "node");
        let mut node = Command::new("unshare");
        node.args(["--mount", "sh", "-c", ENTER]).arg(&self.root);
        node.args(["/usr/bin/quorate", "server", "--config", "/etc/quorate/quorate.toml"]);
        node.args(["--amqp", &place.amqp, "--http", &place.http, "--peer", &place.peer]);
        place.wait_ready(self.node.insert(Process::spawn(&mut node, &self.root.with_extension("log"))?))?;
        Ok(place.amqp.parse::<SocketAddr>()?.port())
    }

    /// Stops the node as systemd does.
    pub(super) fn stop(&mut self) -> Result<()> {
        let Some(node) = self.node.take() else { return Ok(()) };
        let status = node.stop(STOP)?;
        ensure!(status.success(), "the node ended with {status}");
        Ok(())
    }

    /// Deletes the folder.
    pub(super) fn delete(&self) -> Result<()> {
        fs::remove_dir_all(&self.root).with_context(|| format!("cannot delete {}", self.root.display()))
    }
}

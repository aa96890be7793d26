//! A network of its own with one node in it, which listens at the ports that everybody knows.
//!
//! Tools and their tests often name `localhost:5672` and `localhost:15672` in their sources. Here they run as they are,
//! side by side, and whatever else listens on this machine is out of their reach.

use std::{
    ffi::OsStr,
    fs,
    io::{BufRead, BufReader, ErrorKind},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, bail};
use harness::{Node, Process};
use xtask::{install, shell};

use crate::DEADLINE;

/// A Python program that fails unless the node has samples of its queues' lengths.
const HAS_SAMPLES: &str = r#"
import http.client, json
node = http.client.HTTPConnection("127.0.0.1", 15672, timeout=10)
node.request("GET", "/api/overview?lengths_age=5&lengths_incr=5", headers={"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})
assert json.load(node.getresponse())["queue_totals"]["messages_details"]["samples"]
"#;

/// The node's name.
pub(super) const NODE: &str = "node1";

/// A network with a node. Both end when this is dropped.
#[derive(Debug)]
pub(super) struct Site {
    /// Keeps the network: it is gone with its last process.
    keeper: Child,
    node: Process,
    folder: PathBuf,
    broker: PathBuf,
    /// The command that runs another one inside the network namespace.
    enter: Vec<String>,
}

impl Site {
    /// Makes a network, starts a node without data in it, and waits until that serves clients.
    pub(super) fn start(folder: &Path, broker: &Path) -> Result<Self> {
        match fs::remove_dir_all(folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error).context("cannot remove old data"),
            _ => fs::create_dir_all(folder)?,
        }
        let (keeper, enter) = network()?;
        let [amqp, http, peer] = [5672, 15672, 25672].map(|port| format!("127.0.0.1:{port}"));
        let (folder, state_home) = (folder.to_owned(), Some(folder.to_owned()));
        let place = Node { name: NODE.to_owned(), folder, state_home, amqp, http, peer };
        place.configure("")?;
        let node = Process::spawn(&mut place.wrapped(within(&enter, broker), "server"), &place.log_file())?;
        let site = Site { keeper, node, folder: place.folder, broker: broker.to_owned(), enter };
        site.node.until(DEADLINE, || shell::quiet(site.command(broker).arg("healthcheck")))?;
        Ok(site)
    }

    /// A command that runs a program in the network.
    pub(super) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        within(&self.enter, program)
    }

    /// The folder of the site, which programs may write to.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn broker(&self) -> &Path {
        &self.broker
    }

    /// Waits for the node's first sample of its statistics, which takes up to five seconds. Needs `python3`.
    pub(super) fn wait_for_statistics(&self) -> Result<()> {
        self.node.until(DEADLINE, || shell::quiet(self.command("python3").args(["-c", HAS_SAMPLES])))
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.keeper.kill().ok();
        self.keeper.wait().ok();
    }
}

/// Makes a network that has nothing but a loopback device; returns the process that keeps it, and what enters it.
/// Without root that takes a namespace of users, which some systems forbid.
fn network() -> Result<(Child, Vec<String>)> {
    if shell::which("ip").is_none() {
        install::install(&["iproute2"])?;
    }
    let mut reasons = Vec::new();
    let ways: [(&[&str], &[&str]); 2] =
        [(&[], &[]), (&["--user", "--map-root-user"], &["--user", "--preserve-credentials"])];
    for (make, enter) in ways {
        let mut command = Command::new("unshare");
        // It ends with its input, so also when this program is killed.
        command.args(make).args(["--net", "sh", "-c", "ip link set lo up && echo up && exec cat >/dev/null"]);
        let mut keeper = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut said = String::new();
        BufReader::new(keeper.stdout.take().context("it has no output")?).read_line(&mut said)?;
        if said.trim() == "up" {
            let target = keeper.id().to_string();
            let enter =
                ["nsenter", "--target", &target, "--net"].iter().chain(enter).map(ToString::to_string).collect();
            return Ok((keeper, enter));
        }
        let output = keeper.wait_with_output()?;
        reasons.push(String::from_utf8_lossy(&output.stderr).trim().to_owned());
    }
    bail!("this machine allows no network namespaces: {}", reasons.join("; "))
}

fn within(enter: &[String], program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(&enter[0]);
    command.args(&enter[1..]).arg(program);
    command
}

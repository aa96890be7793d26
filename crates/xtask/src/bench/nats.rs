//! Measures NATS JetStream with three replicas and a sync for each write. The load generator is `cluster-tests/nats`.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};

use super::{activity::Activity, outcome::Outcome};
use crate::{cluster::NODES, lints::NATS_LOAD, paths, process::KillOnDrop, shell};

/// The server's version. Debian 12's cannot sync each write.
pub(super) const VERSION: &str = "2.15.4";
/// Node N listens for clients at this port plus N.
const CLIENT_PORT: usize = 8781;
/// Node N listens for the others at this port plus N.
const PEER_PORT: usize = 28781;

/// The server and the load generator.
pub(super) struct Nats {
    programs: PathBuf,
}

impl Nats {
    /// Builds both from Go modules.
    pub(super) fn install() -> Result<Self> {
        let (programs, sources) = (paths::cache()?.join("nats"), paths::root()?.join(NATS_LOAD));
        for package in [&format!("github.com/nats-io/nats-server/v2@v{VERSION}"), "."] {
            shell::quiet(Command::new("go").args(["install", package]).env("GOBIN", &programs).current_dir(&sources))?;
        }
        Ok(Nats { programs })
    }

    /// Starts a new cluster in the empty `folder`, and runs a publisher with `window` unconfirmed messages.
    pub(super) fn measure(&self, folder: &Path, window: u32, seconds: u32) -> Result<Outcome> {
        let nodes = (1..=NODES).map(|number| self.start_node(folder, number)).collect::<Result<Vec<_>>>()?;
        let pids: Vec<u32> = nodes.iter().map(|node| node.0.id()).collect();
        let warmup = if seconds > 2 { 2 } else { 0 };
        let mut load = Command::new(self.programs.join("natsload"));
        load.arg(format!("-publish=127.0.0.1:{}", CLIENT_PORT + 1));
        load.arg(format!("-consume=127.0.0.1:{}", CLIENT_PORT + 2));
        load.args([
            format!("-window={window}"),
            format!("-warmup={warmup}s"),
            format!("-duration={}s", seconds - warmup),
        ]);
        let mut load = KillOnDrop(load.stdout(Stdio::piped()).spawn()?);
        let mut lines = BufReader::new(load.0.stdout.take().context("natsload has no output")?).lines();
        ensure!(lines.next().is_some(), "natsload ended before its measurement");
        let before = Activity::of(&pids)?;
        let report = lines.next().context("natsload ended without a result")??;
        let cores = Activity::of(&pids)?.since(&before).cores;
        Ok(Outcome::of_pass(report.as_bytes(), "")?.with_cores(cores))
    }

    fn start_node(&self, folder: &Path, number: usize) -> Result<KillOnDrop> {
        let routes: Vec<_> = (1..=NODES).map(|other| format!("\"nats://127.0.0.1:{}\"", PEER_PORT + other)).collect();
        let config = format!(
            "server_name: node{number}\nlisten: \"127.0.0.1:{}\"\n\
             jetstream {{ store_dir: node{number}, sync_interval: always }}\n\
             cluster {{ name: bench, listen: \"127.0.0.1:{}\", routes: [{}] }}\n",
            CLIENT_PORT + number,
            PEER_PORT + number,
            routes.join(", ")
        );
        let path = folder.join(format!("{number}.conf"));
        fs::write(&path, config)?;
        let log = File::create(path.with_extension("log"))?;
        let mut server = Command::new(self.programs.join("nats-server"));
        Ok(KillOnDrop(server.arg("--config").arg(path).current_dir(folder).stderr(log).spawn()?))
    }
}

//! `quorate ctl migrate`: moves a running RabbitMQ to this cluster, or back (ADR 0059).
//!
//! A migration is one shovel for each queue and stream. All its state is in this cluster, so every command
//! can be interrupted and repeated, on any machine.

mod copied;
mod definitions;
mod expiry;
mod old;
mod plan;
mod shovels;
mod status;
mod streams;

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, bail, ensure};
use clap::Subcommand;

use self::{
    old::{Old, Options},
    shovels::{Direction, Phase},
    status::Status,
};
use crate::{client::Client, output::Format, terminal};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time for which a migration has to look complete. RabbitMQ's statistics and the shovels' view of their queues are
/// each about 5 s old.
const SETTLE_TIME: Duration = Duration::from_secs(12);

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Migrate {
    /// Lists what would be moved and what would not; changes nothing
    Plan(Options),
    /// Copies definitions and streams, and moves a queue's messages whenever it has a consumer here; may be repeated
    Start(Options),
    /// Shows the progress, and who is still connected to the cluster that is being left
    Status(Options),
    /// Moves all remaining messages, waits until all clients have left, and removes the migration's shovels
    Finish {
        #[command(flatten)]
        options: Options,
        /// Seconds after which the command gives up waiting; the shovels go on
        #[arg(long, default_value_t = 3600, value_name = "SECONDS")]
        wait: u64,
        /// Finish although clients are still connected; what they publish later stays behind
        #[arg(long)]
        ignore_clients: bool,
    },
    /// Turns the migration around: moves the messages of this cluster to RabbitMQ, until `finish`
    Back(Options),
}

/// The two clusters, and the virtual host to which a command is limited.
struct Migration<'a> {
    new: &'a Client,
    old: Old,
    vhost: Option<&'a str>,
}

pub(super) fn act(client: &Client, command: &Migrate, format: Format) -> Result<String> {
    let (Migrate::Plan(options)
    | Migrate::Start(options)
    | Migrate::Status(options)
    | Migrate::Back(options)
    | Migrate::Finish { options, .. }) = command;
    let migration = Migration { new: client, old: Old::connect(options)?, vhost: options.vhost.as_deref() };
    migration.check_clusters()?;
    match command {
        Migrate::Plan(_) => migration.plan(format),
        Migrate::Status(_) => Ok(migration.status()?.show(format)),
        Migrate::Start(_) => {
            migration.begin(Phase::OnDemand, "Move the consumers to this cluster, then the publishers")
        }
        Migrate::Back(_) => migration.begin(Phase::Back, "Move the consumers to RabbitMQ, then the publishers"),
        Migrate::Finish { wait, ignore_clients, .. } => migration.finish(Duration::from_secs(*wait), *ignore_clients),
    }
}

impl Migration<'_> {
    fn includes(&self, vhost: &serde_json::Value) -> bool {
        self.vhost.is_none_or(|only| vhost == only)
    }

    /// Returns the definitions of the old cluster and of the new one.
    fn definitions(&self) -> Result<(serde_json::Value, serde_json::Value)> {
        Ok((self.old.get("definitions")?, self.new.clone().without_warnings().get("definitions")?))
    }

    fn check_clusters(&self) -> Result<()> {
        // A node of an older version does not know this path, and would store the shovels without running them.
        self.new.get("quorate/links?columns=name")?;
        let other = self.old.get(shovels::CLUSTER_ID).ok();
        ensure!(other != Some(self.new.get(shovels::CLUSTER_ID)?), "--from names this cluster itself");
        self.vhost.map(|vhost| self.old.get(&format!("vhosts/{}", crate::client::part(vhost)))).transpose()?;
        Ok(())
    }

    fn begin(&self, phase: Phase, advice: &str) -> Result<String> {
        let synced = self.sync(phase)?;
        // Clients go on declaring queues while this command runs. Those are left to the next `start`, or to `finish`.
        let current = || self.status_of(phase.direction()).map(|status| status.restricted_to(&synced.queues));
        let (mut status, begin) = (current()?, Instant::now());
        // A shovel shows the error of an earlier command until it has tried again.
        while (status.is_starting() && begin.elapsed() < 5 * SETTLE_TIME)
            || (status.trouble().is_some() && begin.elapsed() < SETTLE_TIME)
        {
            thread::sleep(POLL_INTERVAL / 4);
            status = current()?;
        }
        if let Some(trouble) = status.trouble() {
            bail!("{trouble}. Fix that, and run the command again; `migrate status` lists all queues");
        }
        Ok(format!(
            "Queues and streams being moved: {}. {advice}, and run `quorate ctl migrate finish`.\n",
            synced.queues.len()
        ))
    }

    fn finish(&self, wait: Duration, ignores_clients: bool) -> Result<String> {
        let direction = self.direction()?;
        let phase = if direction == Direction::Back { Phase::Back } else { Phase::Drain };
        self.sync(phase)?;
        let (begin, mut busy_at, mut synced_at, mut shown) =
            (Instant::now(), Instant::now(), Instant::now(), String::new());
        loop {
            let status: Status = self.status_of(direction)?;
            let obstacle = status.obstacle(ignores_clients);
            if let Some(obstacle) = &obstacle {
                ensure!(
                    begin.elapsed() < wait,
                    "the migration is not finished: {obstacle}. The shovels go on; run `migrate finish` again"
                );
                busy_at = Instant::now();
            }
            let line =
                format!("{}: {}", status.total(), obstacle.as_deref().unwrap_or("checking that nothing more comes"));
            if line != shown {
                terminal::complain(&line);
                shown = line;
            }
            // Queues may have been declared or deleted meanwhile.
            let is_settled = busy_at.elapsed() >= SETTLE_TIME;
            if is_settled || (status.trouble().is_some() && synced_at.elapsed() >= SETTLE_TIME) {
                if !self.sync(phase)?.has_changed && is_settled {
                    self.remove_shovels()?;
                    return Ok(
                        "All queues and streams of the plan are moved. The migration's shovels and their password are deleted.\n".to_owned()
                    );
                }
                (busy_at, synced_at) = (Instant::now(), Instant::now());
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}

//! `quorate ctl migrate`: moves a running RabbitMQ to this cluster, or back (ADRs 0059, 0072).
//!
//! A migration is one shovel for each queue and stream. All its state is in this cluster, so every command
//! can be interrupted and repeated, on any machine.

mod applicability;
mod copied;
mod copy;
mod count;
mod definitions;
mod delays;
mod differences;
mod documents;
mod expiry;
mod fifo;
mod finish;
mod header_bindings;
mod holds;
mod item;
mod old;
mod parameter;
mod plan;
mod policies;
mod scope;
mod shovels;
mod skipped;
mod status;
mod streams;

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use clap::Subcommand;
use patterns::Expression;

use self::{
    documents::{Definitions, Link, Queue, read, read_definitions},
    old::{Old, Options},
    shovels::{Clients, Phase},
    skipped::Skipped,
};
use crate::{client::Client, output::Format};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time for which a migration has to look complete. RabbitMQ's statistics and the shovels' view of their queues are
/// each about 5 s old.
const SETTLE_TIME: Duration = Duration::from_secs(12);
/// The number of requests in flight when there is one for each queue.
const PARALLEL_REQUESTS: usize = 16;

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Migrate {
    /// Lists what would be moved and what would not; changes nothing
    Plan(Options),
    /// Copies definitions and streams, and moves a queue's messages whenever it has a consumer here; may be repeated
    Start(Options),
    /// Shows the progress, and who is still connected to the cluster that is being left
    Status(Options),
    /// Moves all remaining messages, waits until all clients have left, counts both sides, and removes the migration's shovels
    Finish {
        #[command(flatten)]
        options: Options,
        /// Time after which the command gives up waiting, in seconds or such as 2h; the shovels go on
        #[arg(long, default_value_t = 3600, value_name = "SECONDS", value_parser = crate::units::seconds::<u64>)]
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
    skipped: Skipped,
    /// The queues that the operator has named as delay queues.
    delay_pattern: Option<Expression>,
}

pub(super) fn act(client: &Client, command: &Migrate, format: Format) -> Result<String> {
    let (Migrate::Plan(options)
    | Migrate::Start(options)
    | Migrate::Status(options)
    | Migrate::Back(options)
    | Migrate::Finish { options, .. }) = command;
    if matches!(command, Migrate::Finish { .. }) && options.vhost.is_none() {
        let vhosts = scope::begun_singly(client)?;
        if !vhosts.is_empty() {
            return vhosts.iter().map(|vhost| act_on(client, command, options, Some(vhost), format)).collect();
        }
    }
    act_on(client, command, options, options.vhost.as_deref(), format)
}

fn act_on(
    client: &Client,
    command: &Migrate,
    options: &Options,
    vhost: Option<&str>,
    format: Format,
) -> Result<String> {
    let delay_pattern = options.delay_queues.as_deref().map(Expression::new).transpose();
    let migration = Migration {
        new: client,
        old: Old::connect(options)?,
        vhost,
        skipped: Skipped::load(client, vhost, &options.skip)?,
        delay_pattern: delay_pattern.context("--delay-queues is not a valid pattern")?,
    };
    migration.check_clusters()?;
    match command {
        Migrate::Plan(_) => migration.plan(format),
        Migrate::Status(_) => Ok(migration.status()?.show(format)),
        Migrate::Start(_) => {
            migration.begin(Phase::OnDemand, "Move the consumers to this cluster, then the publishers")
        }
        Migrate::Back(_) => migration.begin(Phase::Back, "Move the consumers to RabbitMQ, then the publishers"),
        Migrate::Finish { wait, ignore_clients, .. } => {
            migration.finish(Duration::from_secs(*wait), *ignore_clients, format)
        }
    }
}

impl Migration<'_> {
    fn includes(&self, vhost: &str) -> bool {
        self.vhost.is_none_or(|only| vhost == only)
    }

    /// Returns whether a queue's messages are moved.
    fn moves(&self, queue: &Queue) -> bool {
        self.includes(&queue.vhost) && definitions::why_left(queue, &self.skipped).is_none()
    }

    /// Returns the definitions of the old cluster and of the new one.
    fn definitions(&self) -> Result<(Definitions, Definitions)> {
        Ok((self.old.definitions()?, self.new_definitions()?))
    }

    fn new_definitions(&self) -> Result<Definitions> {
        read_definitions(&self.new.clone().without_warnings().get("definitions")?)
    }

    fn links(&self) -> Result<Vec<Link>> {
        read("list of links", &self.new.get("quorate/links")?)
    }

    fn check_clusters(&self) -> Result<()> {
        let other = self.old.get(shovels::CLUSTER_ID).ok();
        ensure!(other != Some(self.new.get(shovels::CLUSTER_ID)?), "--from names this cluster itself");
        self.vhost.map(|vhost| self.old.get(&format!("vhosts/{}", crate::client::part(vhost)))).transpose()?;
        Ok(())
    }

    fn begin(&self, phase: Phase, advice: &str) -> Result<String> {
        scope::record(self.new, self.vhost)?;
        let synced = self.sync(phase, Clients::Remain)?;
        // Clients go on declaring queues while this command runs. Those are left to the next `start`, or to `finish`.
        let current =
            || self.status_of(phase.direction(), &synced.delays).map(|status| status.restricted_to(&synced.queues));
        let (mut status, begin) = (current()?, Instant::now());
        // A shovel shows the error of an earlier command until it has tried again.
        while (status.is_starting() && begin.elapsed() < 5 * SETTLE_TIME)
            || (status.trouble().is_some() && begin.elapsed() < SETTLE_TIME)
        {
            thread::sleep(POLL_INTERVAL / 4);
            status = current()?;
        }
        if let Some(trouble) = status.trouble() {
            bail!(
                "{trouble}. The other queues are being moved. Fix that and run the command again, or leave the queue \
                 out with --skip; `migrate status` lists all queues"
            );
        }
        Ok(format!(
            "Queues and streams being moved: {}. {advice}, and run `quorate ctl migrate finish`.\n",
            synced.queues.len()
        ))
    }
}

/// Makes a request for each item, several at a time.
fn in_parallel<T: Sync>(items: &[T], request: impl Fn(&T) -> Result<()> + Sync) -> Result<()> {
    let shares = items.chunks(items.len().div_ceil(PARALLEL_REQUESTS).max(1));
    thread::scope(|scope| {
        let workers: Vec<_> = shares.map(|share| scope.spawn(|| share.iter().try_for_each(&request))).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a request does not panic"))
    })
}

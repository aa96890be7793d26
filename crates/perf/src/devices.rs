//! `quorate perf devices`: many MQTT clients, each with a persistent session and one subscription. They connect, resume
//! their sessions when their node fails, and then each must receive a message.

mod device;

use std::{collections::BTreeSet, path::PathBuf, process::ExitCode, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use mqtt_codec::Packet;
use serde::Serialize;
use tokio::{
    sync::{Semaphore, watch},
    task::JoinSet,
    time::{Instant, timeout},
};

use crate::{
    check::check_files,
    mqtt::{self, Session},
    progress::tell,
    report_file::ReportFile,
    topology,
    units::{count, grouped, index, parse_length, parse_number, parse_seconds},
    uri::UriList,
};

/// The most unacknowledged messages to the devices.
const WINDOW: u32 = 500;

/// `quorate perf devices`.
#[derive(Clone, Debug, clap::Args, Serialize)]
pub(crate) struct DevicesArgs {
    /// Comma-separated broker addresses, assigned to devices round-robin.
    #[arg(long, default_value = "mqtt://guest:guest@127.0.0.1:1883", value_name = "URI[,URI...]")]
    uri: UriList,
    /// Broker addresses for devices that lose their connection. The default is the next address of --uri.
    #[arg(long, value_name = "URI[,URI...]")]
    failover_uri: Option<UriList>,
    /// Number of devices; suffixes k and M are decimal.
    #[arg(long, default_value = "1000", value_parser = parse_number, value_name = "N")]
    count: u64,
    /// How many sessions are created at the same time. Devices reconnect all at once.
    #[arg(long, default_value_t = 64, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    concurrency: u16,
    /// Log each device in as its own user: device 7 appends -7 to the user and to the password of the URI.
    #[arg(long)]
    user_per_device: bool,
    /// Only connect, without persistent sessions, subscriptions and messages.
    #[arg(long, conflicts_with = "keep")]
    clean: bool,
    /// How long the devices stay idle. It ends early when all have lost their connection.
    #[arg(long, default_value = "0", value_parser = parse_seconds, value_name = "S")]
    hold: f64,
    /// Time limit of each step: connecting, reconnecting, delivering, and discarding the sessions.
    #[arg(long, default_value = "60", value_parser = parse_length, value_name = "S")]
    timeout: f64,
    /// Keep alive; a connection that is silent for two intervals counts as lost. 0: none.
    #[arg(long, default_value_t = 60, value_name = "S")]
    heartbeat: u16,
    /// Do not discard the sessions at the end. They expire after an hour.
    #[arg(long)]
    keep: bool,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

/// What the devices share.
#[derive(Debug)]
struct Fleet {
    args: DevicesArgs,
    began: Instant,
    /// Limits the sessions that are created or discarded at the same time.
    permits: Semaphore,
    tally: watch::Sender<Tally>,
}

/// The numbers of the devices, by what has happened to them.
#[derive(Debug, Default)]
struct Tally {
    opened: BTreeSet<usize>,
    not_opened: usize,
    disconnected: BTreeSet<usize>,
    /// Disconnected devices that have a connection now.
    reconnected: BTreeSet<usize>,
    sessions_lost: BTreeSet<usize>,
    received: BTreeSet<usize>,
    /// The times of the first lost connection and of the last reconnection.
    outage: Option<(Instant, Instant)>,
    /// The first error that kept a device from opening or from getting its message.
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct Report<'a> {
    config: &'a DevicesArgs,
    opened: usize,
    open_seconds: f64,
    disconnected: usize,
    reconnected: usize,
    reconnect_seconds: Option<f64>,
    sessions_lost: usize,
    received: usize,
    error: Option<String>,
}

/// Runs the devices, and prints a line after each step. The exit code is zero if all devices completed all steps.
///
/// # Errors
/// When no device can connect.
pub(crate) async fn run(args: DevicesArgs) -> Result<ExitCode> {
    args.failover_uri.iter().chain([&args.uri]).try_for_each(|uris| uris.check_scheme(true))?;
    check_files(args.count.saturating_add(1))?;
    let file = ReportFile::open(args.json.as_deref())?;
    let (all, permits) = (index(args.count), Semaphore::new(args.concurrency.into()));
    let fleet = Arc::new(Fleet { args, began: Instant::now(), permits, tally: watch::Sender::default() });
    let mut devices: JoinSet<()> = (0..all).map(|number| device::run(Arc::clone(&fleet), number)).collect();
    let report = fleet.measure().await?;
    devices.shutdown().await;
    if !fleet.args.keep && !fleet.args.clean {
        let opened = fleet.tally.borrow().opened.clone();
        let discards: JoinSet<Result<()>> =
            opened.into_iter().map(|number| device::discard(Arc::clone(&fleet), number)).collect();
        if !timeout(fleet.time_max(), discards.join_all()).await.is_ok_and(|done| done.iter().all(Result::is_ok)) {
            tell("sessions were left behind; they expire after an hour");
        }
    }
    report.error.iter().for_each(|error| tell(&format!("error: {error}")));
    file.map(|file| file.write(&report)).transpose()?;
    let is_complete = report.error.is_none() && report.reconnected == report.disconnected && report.sessions_lost == 0;
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Fleet {
    async fn measure(&self) -> Result<Report<'_>> {
        let of = |part: usize, all: usize| format!("{} of {} devices", grouped(count(part)), grouped(count(all)));
        let all = index(self.args.count);
        self.wait(|tally| tally.opened.len() + tally.not_opened == all).await;
        let (opened, open_seconds) = (self.tally.borrow().opened.len(), self.began.elapsed().as_secs_f64());
        ensure!(opened > 0, "{}", self.tally.borrow().error.clone().unwrap_or_default());
        println!("opened {} in {open_seconds:.2} s", of(opened, all));

        let hold = Duration::from_secs_f64(self.args.hold);
        timeout(hold, self.wait(|tally| tally.disconnected.len() == opened)).await.ok();
        timeout(self.time_max(), self.wait(|tally| tally.reconnected.len() == tally.disconnected.len())).await.ok();
        let (disconnected, reconnected, reconnect_seconds) = {
            let Tally { disconnected, reconnected, outage, .. } = &*self.tally.borrow();
            (disconnected.len(), reconnected.len(), outage.map(|(from, to)| (to - from).as_secs_f64()))
        };
        if let Some(seconds) = reconnect_seconds {
            println!("reconnected {} in {seconds:.2} s", of(reconnected, disconnected));
        }

        if !self.args.clean {
            let delivered = timeout(self.time_max(), self.deliver()).await;
            if let Err(error) = delivered.context("not all messages arrived within --timeout").and_then(|done| done) {
                self.fail(&error);
            }
            let Tally { received, sessions_lost, .. } = &*self.tally.borrow();
            println!("delivered to {}; {} lost their session", of(received.len(), opened), sessions_lost.len());
        }
        let tally = self.tally.borrow();
        Ok(Report {
            config: &self.args,
            opened,
            open_seconds,
            disconnected,
            reconnected,
            reconnect_seconds,
            sessions_lost: tally.sessions_lost.len(),
            received: tally.received.len(),
            error: tally.error.clone(),
        })
    }

    /// Publishes one message to each device, and waits until all have arrived.
    async fn deliver(&self) -> Result<()> {
        let mut client = topology::connect_mqtt(self.failover_uris(), &Session::default()).await?;
        let (mqtt, link) = client.as_mqtt();
        let topics: Vec<String> = self.tally.borrow().opened.iter().copied().map(device::name).collect();
        for batch in topics.chunks(index(mqtt.window_max.min(WINDOW).into())) {
            (1..).zip(batch).for_each(|(id, topic)| mqtt::push(link, &mqtt::publish(topic, id, topic.as_bytes())));
            for _ in batch {
                if let Packet::Ack(ack) = mqtt.receive(link).await? {
                    ensure!(
                        !ack.reason.is_failure(),
                        "the broker refused a message: reason code {:#04x}",
                        ack.reason.0
                    );
                }
            }
        }
        client.close().await;
        self.wait(|tally| tally.received.len() == topics.len()).await;
        Ok(())
    }

    async fn wait(&self, is_done: impl FnMut(&Tally) -> bool) {
        self.tally.subscribe().wait_for(is_done).await.expect("the fleet has the sender");
    }

    fn fail(&self, error: &anyhow::Error) {
        self.tally.send_modify(|tally| {
            tally.error.get_or_insert_with(|| format!("{error:#}"));
        });
    }

    fn failover_uris(&self) -> &UriList {
        self.args.failover_uri.as_ref().unwrap_or(&self.args.uri)
    }

    fn time_max(&self) -> Duration {
        Duration::from_secs_f64(self.args.timeout)
    }
}

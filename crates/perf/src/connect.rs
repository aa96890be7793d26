//! `quorate perf connect`: measures how fast connections are opened, and shows that many can be held.

use std::{
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, anyhow};
use serde::Serialize;
use tokio::{sync::watch, task::JoinSet, time::timeout};

use crate::{
    args::{ConnectArgs, Protocol},
    client::{CONNECT_TIME_MAX, Client, ConnectOptions},
    clock::Clock,
    context::{Phase, PhaseWatch},
    idle,
    progress::tell,
    report_file::ReportFile,
    stats::{Latencies, LatencySummary},
    subscribe::Queues,
    units::{grouped, human_rate, human_us, index, ns_to_seconds, rate},
};

#[derive(Debug, Serialize)]
struct Report {
    config: ConnectArgs,
    connections: u64,
    seconds: f64,
    per_second: f64,
    latency: Option<LatencySummary>,
    /// Connections that were held and that the broker ended.
    lost: u64,
}

/// Opens connections and reports how fast that went; closes each at once, or holds all for a while. With `queues`, each
/// connection also subscribes to one.
///
/// # Errors
/// When a broker cannot be reached or refuses.
pub(crate) async fn run(args: ConnectArgs, queues: Option<Queues>) -> Result<ExitCode> {
    args.check()?;
    let file = ReportFile::open(args.json.as_deref())?;
    let clock = Clock::new();
    let next = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    let start = clock.now_ns();
    for _ in 0..args.concurrency {
        tasks.spawn(open(args.clone(), queues.clone(), clock, Arc::clone(&next)));
    }
    let mut latencies = Latencies::new();
    let mut held = Vec::new();
    while let Some(ended) = tasks.join_next().await {
        let (mut theirs, clients) = ended.map_err(|panic| anyhow!("a worker failed: {panic}"))??;
        latencies.add(&mut theirs);
        held.extend(clients);
    }
    let seconds = ns_to_seconds(clock.now_ns() - start);
    let mut report = Report {
        connections: args.count,
        seconds,
        per_second: rate(args.count, seconds),
        latency: LatencySummary::of(&mut latencies),
        lost: 0,
        config: args,
    };
    println!("{}", report.text());
    if let Some(hold_seconds) = report.config.hold {
        report.lost = hold(held, hold_seconds).await;
        println!("held for {hold_seconds} s; {} were lost", grouped(report.lost));
    }
    if let Some(file) = file {
        file.write(&report)?;
    }
    Ok(if report.lost == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Report {
    fn text(&self) -> String {
        let mut text = format!(
            "opened {} connections in {:.2} s: {} per second",
            grouped(self.connections),
            self.seconds,
            human_rate(self.per_second)
        );
        if let Some(latency) = &self.latency {
            let [p50, p99, max] = [latency.p50_us, latency.p99_us, latency.max_us].map(human_us);
            text += &format!(" (p50 {p50}, p99 {p99}, max {max})");
        }
        text
    }
}

async fn open(
    args: ConnectArgs,
    queues: Option<Queues>,
    clock: Clock,
    next: Arc<AtomicU64>,
) -> Result<(Latencies, Vec<Client>)> {
    let options =
        ConnectOptions { protocol: Protocol::Amqp091, heartbeat_s: args.heartbeat, time_max: CONNECT_TIME_MAX };
    let mut latencies = Latencies::new();
    let mut held = Vec::new();
    loop {
        let number = next.fetch_add(1, Ordering::Relaxed);
        if number >= args.count {
            return Ok((latencies, held));
        }
        let start = clock.now_ns();
        let broker = args.uri.broker(index(number));
        let mut client = Client::connect(broker, &format!("perf connection {number}"), options).await?;
        if args.channel || queues.is_some() {
            client.open_channel().await?;
        }
        if let Some(queues) = &queues {
            queues.subscribe(&mut client, number).await?;
        }
        latencies.record(start, clock.now_ns());
        if args.hold.is_some() {
            held.push(client);
        } else {
            client.close().await;
        }
    }
}

/// Holds the connections and answers heartbeats; returns how many were lost.
async fn hold(clients: Vec<Client>, seconds: f64) -> u64 {
    let (phase, watch) = watch::channel(Phase::Publish);
    let mut tasks = JoinSet::new();
    for client in clients {
        tasks.spawn(idle::hold(client, PhaseWatch::new(watch.clone())));
    }
    let mut lost = 0;
    let mut count = |ended: Result<Result<()>, tokio::task::JoinError>| {
        if let Err(error) = ended.map_err(Into::into).and_then(|held| held) {
            if lost == 0 {
                tell(&format!("the first connection was lost: {error:#}"));
            }
            lost += 1;
        }
    };
    let early = async {
        while let Some(ended) = tasks.join_next().await {
            count(ended);
        }
        // All are lost: nothing is left to wait for.
    };
    timeout(Duration::from_secs_f64(seconds), early).await.ok();
    phase.send_replace(Phase::End);
    while let Some(ended) = tasks.join_next().await {
        count(ended);
    }
    lost
}

//! `quorate perf rpc`: a caller and a server exchange requests and replies through two durable queues, one call at a time.
//!
//! As in oslo.messaging and Celery, each side publishes on one connection and consumes on another, every message is confirmed, and
//! every delivery is acknowledged by itself.

mod route;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Context as _, Result, ensure};
use serde::Serialize;
use tokio::time::timeout;

use self::route::Route;
use crate::{
    args::{QueueType, URI_DEFAULT},
    check::{check_pids, check_size, check_uris},
    clock::Clock,
    cpu::{CpuReport, cpu_seconds_of},
    identity::{Identity, STAMP_BYTES, Stamp, run_number},
    progress::tell,
    report_file::ReportFile,
    stats::{Latencies, LatencySummary},
    topology,
    units::{
        grouped, human_rate, human_us, ns_to_seconds, parse_length, parse_number, parse_seconds, parse_size, rate,
        seconds_to_ns,
    },
    uri::UriList,
};

/// `quorate perf rpc`.
#[derive(Clone, Debug, clap::Args, Serialize)]
pub(crate) struct RpcArgs {
    /// Comma-separated broker addresses. The caller uses the first, and the server the second if there is one.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    uri: UriList,
    /// Type of the two queues, which are durable.
    #[arg(long, value_enum, default_value_t = QueueType::Quorum)]
    queue_type: QueueType,
    /// Body size of requests and replies in bytes, at least 16; suffixes k and M are binary.
    #[arg(long, default_value = "1024", value_parser = parse_size, value_name = "BYTES")]
    size: usize,
    /// How long to call, including the warm-up.
    #[arg(long, default_value = "10", value_parser = parse_length, value_name = "S")]
    seconds: f64,
    /// Warm-up in seconds, excluded from the results; at most half of --seconds.
    #[arg(long, default_value = "2", value_parser = parse_seconds, value_name = "S")]
    warmup: f64,
    /// Make this many calls, without a warm-up, however long they take; suffixes k and M are decimal.
    #[arg(long, value_parser = parse_number, value_name = "N", conflicts_with_all = ["seconds", "warmup"])]
    calls: Option<u64>,
    /// Fail if one call takes longer than this many seconds.
    #[arg(long, default_value = "30", value_parser = parse_length, value_name = "S")]
    timeout: f64,
    /// IDs of broker processes on this host; the report includes their CPU time per call.
    #[arg(long, value_delimiter = ',', value_name = "PID[,PID...]")]
    broker_pids: Vec<u32>,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

/// The results, in the shape of the JSON file.
#[derive(Debug, Serialize)]
struct Report<'a> {
    config: &'a RpcArgs,
    /// The calls after the warm-up.
    calls: u64,
    seconds: f64,
    per_second: f64,
    /// From the request until its reply has arrived and both are confirmed.
    latency: Option<LatencySummary>,
    /// CPU time of the brokers for each call, which is two messages. Unit: microseconds.
    cpu_us: Option<f64>,
    /// Cores that the brokers kept busy.
    cores: Option<f64>,
}

/// The caller and the server. With one call outstanding they take turns, so one task runs both.
struct Calls<'a> {
    args: &'a RpcArgs,
    requests: Route,
    replies: Route,
    clock: Clock,
    next: Identity,
}

/// Measures on two queues of its own, and deletes them at the end.
///
/// # Errors
/// When a broker cannot be reached, or refuses, loses or repeats a message.
pub(crate) async fn run(args: RpcArgs) -> Result<ExitCode> {
    ensure!(
        args.size >= STAMP_BYTES,
        "--size must be at least {STAMP_BYTES}: each body carries the number of its call"
    );
    check_size(args.size)?;
    check_uris(&args.uri)?;
    check_pids(&args.broker_pids)?;
    let file = ReportFile::open(args.json.as_deref())?;
    let queues = ["requests", "replies"].map(|name| format!("perf-rpc-{}-{name}", std::process::id()));
    let mut control = topology::connect(&args.uri).await?;
    // Both branches may be dropped: the connections end with them, and the queues are deleted below.
    let report = tokio::select! {
        report = measure(&args, &queues) => report,
        Ok(()) = tokio::signal::ctrl_c() => Err(anyhow::anyhow!("interrupted")),
    };
    for queue in &queues {
        if let Err(error) = topology::delete(&mut control, queue).await {
            tell(&format!("queues were left behind: {error:#}"));
            break;
        }
    }
    control.close().await;
    let report = report?;
    println!("{}", report.text());
    file.map(|file| file.write(&report)).transpose()?;
    Ok(ExitCode::SUCCESS)
}

async fn measure<'a>(args: &'a RpcArgs, [requests, replies]: &[String; 2]) -> Result<Report<'a>> {
    let (caller, server) = (args.uri.only(0), args.uri.only(1));
    let mut calls = Calls {
        args,
        requests: Route::open(args, requests, &caller, &server).await?,
        replies: Route::open(args, replies, &server, &caller).await?,
        clock: Clock::new(),
        next: Identity { run: run_number(), publisher: 0, sequence: 0 },
    };
    let report = match args.calls {
        Some(wanted) => calls.repeat(|made, _| made < wanted).await?,
        None => {
            let warmup = args.warmup.min(args.seconds / 2.0);
            calls.repeat(|_, passed_ns| passed_ns < seconds_to_ns(warmup)).await?;
            calls.repeat(|_, passed_ns| passed_ns < seconds_to_ns(args.seconds - warmup)).await?
        }
    };
    calls.requests.close().await;
    calls.replies.close().await;
    Ok(report)
}

impl<'a> Calls<'a> {
    /// Makes calls for as long as `goes_on` accepts their number and the nanoseconds that they have taken.
    async fn repeat(&mut self, goes_on: impl Fn(u64, u64) -> bool) -> Result<Report<'a>> {
        let RpcArgs { broker_pids: pids, timeout: seconds_max, .. } = self.args;
        let (began_ns, cpu_before) = (self.clock.now_ns(), cpu_seconds_of(pids));
        let (mut calls, mut now_ns, mut latencies) = (0, began_ns, Latencies::new());
        while goes_on(calls, now_ns - began_ns) {
            let (start_ns, number) = (now_ns, self.next.sequence + 1);
            timeout(Duration::from_secs_f64(*seconds_max), self.call(start_ns))
                .await
                .with_context(|| format!("call {number} has not ended within {seconds_max} s"))?
                .with_context(|| format!("call {number} has failed"))?;
            now_ns = self.clock.now_ns();
            latencies.record(start_ns, now_ns);
            calls += 1;
        }
        let seconds = ns_to_seconds(now_ns - began_ns);
        let used = (!pids.is_empty()).then(|| CpuReport::new(cpu_seconds_of(pids) - cpu_before, seconds, calls, pids));
        Ok(Report {
            config: self.args,
            calls,
            seconds,
            per_second: rate(calls, seconds),
            latency: LatencySummary::of(&mut latencies),
            cpu_us: used.map(|used| used.us_per_message),
            cores: used.map(|used| used.cores),
        })
    }

    /// Makes one call. The server replies when it has the request, without waiting for the caller's confirm.
    async fn call(&mut self, start_ns: u64) -> Result<()> {
        let Calls { requests, replies, next, .. } = self;
        let stamp = Stamp { start_ns, identity: Some(*next) };
        next.sequence += 1;
        let serve = async {
            requests.receiver.receive(stamp).await?;
            tokio::try_join!(replies.sender.send(stamp), replies.receiver.receive(stamp))
        };
        tokio::try_join!(requests.sender.send(stamp), serve).map(drop)
    }
}

impl Report<'_> {
    fn text(&self) -> String {
        let (calls, per_second) = (grouped(self.calls), human_rate(self.per_second));
        let mut text = format!("made {calls} calls in {:.2} s: {per_second} per second", self.seconds);
        if let Some(latency) = &self.latency {
            let [p50, p99, max] = [latency.p50_us, latency.p99_us, latency.max_us].map(human_us);
            text += &format!(" (p50 {p50}, p99 {p99}, max {max})");
        }
        if let Some((cpu_us, cores)) = self.cpu_us.zip(self.cores) {
            text += &format!("\nbrokers: {cpu_us:.1} us per call, {cores:.2} cores");
        }
        text
    }
}

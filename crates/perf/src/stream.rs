//! `quorate perf stream`: one publisher fills a new stream, and every reader reads all of it.

mod amqp;
mod connection;
mod native;
mod quota;
mod turns;

use std::{
    cell::Cell,
    future::pending,
    process::ExitCode,
    time::{Duration, Instant},
};

use amqp_codec::{Method, methods::queue};
use anyhow::Result;
use tokio::task::JoinSet;
use types::{FieldValue, ShortStr};

use self::{
    connection::Connection,
    quota::Quota,
    turns::{Phases, Tally},
};
use crate::{
    args::{QueueType, URI_DEFAULT},
    client::{CHANNEL, Client, unexpected},
    cpu,
    report_file::ReportFile,
    topology::{self, table},
    uri::UriList,
};

/// The prefetch of `perf run`.
const PREFETCH: u16 = 500;

/// `quorate perf stream`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct StreamArgs {
    /// Comma-separated broker addresses, assigned to readers round-robin.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    uri: UriList,
    /// Publish and read with the stream protocol on these ports, one per URI or one for all. AMQP is then used only to declare.
    #[arg(long, value_delimiter = ',', value_name = "PORT[,PORT...]", conflicts_with = "prefetch")]
    stream_ports: Vec<u16>,
    /// Number of readers, each with its own connection.
    #[arg(long, default_value_t = 1, value_name = "N")]
    readers: usize,
    /// Messages that each reader reads.
    #[arg(long, default_value_t = 100_000, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    messages: u32,
    /// Body size in bytes.
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    size: u16,
    /// Maximum number of unacknowledged messages per reader.
    #[arg(long, default_value_t = PREFETCH, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    prefetch: u16,
    /// Publish the messages first, then replay them while the publisher continues.
    #[arg(long)]
    replay: bool,
    /// Repeat the replay once for each of these publish rates, in messages per second.
    #[arg(long, value_delimiter = ',', value_name = "N[,N...]", requires = "replay")]
    beside: Vec<u32>,
    /// Alternate between reading and pausing for this long; the report compares the publisher's rate in the two phases.
    #[arg(long, value_name = "SECONDS", requires = "replay", value_parser = clap::value_parser!(u16).range(1..))]
    turns: Option<u16>,
    /// Use this stream and keep it. Only missing messages are published before the replay.
    #[arg(long, value_name = "NAME", requires = "replay")]
    stream: Option<String>,
    /// Maximum publish rate during the first replay, in messages per second. [default: no limit]
    #[arg(long, value_name = "N", requires = "replay")]
    rate: Option<u32>,
    /// During a replay, publish to a second stream that retains this many bytes, so that a long run does not fill the disk.
    #[arg(long, value_name = "BYTES", requires = "replay", value_parser = clap::value_parser!(i64).range(1..))]
    second_stream: Option<i64>,
    /// IDs of broker processes on this host; the report includes their CPU time per message.
    #[arg(long, value_delimiter = ',', value_name = "PID[,PID...]")]
    broker_pids: Vec<u32>,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<std::path::PathBuf>,
}

/// Measures on a stream of its own, which it deletes at the end, unless the user has named one.
pub(crate) async fn run(args: StreamArgs) -> Result<ExitCode> {
    let file = ReportFile::open(args.json.as_deref())?;
    let name = args.stream.clone().unwrap_or_else(|| format!("perf-stream-{}", std::process::id()));
    let mut control = topology::connect(&args.uri).await?;
    let there = declare(&mut control, &name, None).await?;
    if let Some(bytes) = args.second_stream {
        declare(&mut control, &second(), Some(bytes)).await?;
    }
    let report = measure(&args, &name, there).await;
    let mut deleted = Ok(());
    for own in [args.stream.is_none().then_some(name), args.second_stream.map(|_| second())].into_iter().flatten() {
        deleted = deleted.and(topology::delete(&mut control, &own).await);
    }
    let report = report?;
    file.map(|file| file.write(&report)).transpose()?;
    deleted.map(|()| ExitCode::SUCCESS)
}

fn second() -> String {
    format!("perf-stream-{}-second", std::process::id())
}

/// Returns the number of messages in the stream.
async fn declare(control: &mut Client, name: &str, bytes_max: Option<i64>) -> Result<u32> {
    let mut arguments = table("x-queue-type", "stream");
    if let Some(bytes) = bytes_max {
        arguments.push(ShortStr::from_static("x-max-length-bytes"), FieldValue::I64(bytes));
    }
    match control.call(CHANNEL, &queue::Declare { arguments, ..topology::durable(name, QueueType::None)? }).await? {
        Method::QueueDeclareOk(declared) => Ok(declared.message_count),
        other => Err(unexpected(&other)),
    }
}

async fn measure(args: &StreamArgs, name: &str, there: u32) -> Result<serde_json::Value> {
    if args.replay && there < args.messages {
        let (begin, lacking) = (Instant::now(), args.messages - there);
        publish(args, name, lacking, None, &Cell::new(0)).await?;
        println!("publisher alone: {:.0} messages a second", f64::from(lacking) / begin.elapsed().as_secs_f64());
    }
    let report = read_all(args, name, args.rate).await?;
    for rate in &args.beside {
        read_all(args, name, Some(*rate)).await?;
    }
    Ok(report)
}

/// Lets all readers read, beside a publisher of that rate or one that sends as fast as it can.
async fn read_all(args: &StreamArgs, name: &str, rate: Option<u32>) -> Result<serde_json::Value> {
    let (messages, confirmed, mut tally) = (f64::from(args.messages), Cell::new(0), Tally::default());
    let mut clients = Vec::new();
    for number in 0..args.readers {
        clients.push(connect(args, &args.uri.only(number), number).await?);
    }
    let (begin, cpu_before) = (Instant::now(), cpu::cpu_seconds_of(&args.broker_pids));
    let turns = args.turns.filter(|_| rate != Some(0)).map(|s| Phases::from_now(Duration::from_secs(s.into())));
    let (mut readers, count) = (JoinSet::new(), args.messages.into());
    for client in clients {
        match client {
            Either::Amqp(client) => {
                readers.spawn(amqp::read(client, ShortStr::truncated(name), count, args.prefetch, turns))
            }
            Either::Native(connection) => readers.spawn(native::read(connection, name.to_owned(), count, turns)),
        };
    }
    let all_read = async {
        while let Some(reader) = readers.join_next().await {
            reader??;
        }
        anyhow::Ok(())
    };
    if args.replay {
        let target = if args.second_stream.is_some() { second() } else { name.to_owned() };
        let tallying = async {
            match turns {
                Some(turns) => turns.tally(&confirmed, &mut tally).await,
                None => pending().await,
            }
        };
        tokio::select! {
            done = all_read => done?,
            failed = publish(args, &target, u32::MAX, rate, &confirmed) => failed?,
            () = tallying => {}
        }
    } else {
        tokio::try_join!(all_read, publish(args, name, args.messages, rate, &confirmed))?;
    }
    let (elapsed, cpu) = (begin.elapsed(), cpu::cpu_seconds_of(&args.broker_pids) - cpu_before);
    let published = f64::from(confirmed.get()) / elapsed.as_secs_f64();
    let per_second = messages / turns.map_or(elapsed, |turns| turns.time_read(elapsed)).as_secs_f64();
    println!("publisher: {published:.0} messages a second; each of {} readers: {per_second:.0}", args.readers);
    let cpu_us = (!args.broker_pids.is_empty()).then_some(cpu * 1e6 / messages);
    cpu_us.inspect(|cpu_us| println!("brokers: {cpu_us:.1} us per message"));
    let mut report = serde_json::json!({"per_second": per_second, "published_per_second": published, "cpu_us": cpu_us});
    if let Some(turns) = turns {
        let compared = turns.compare(&tally);
        match &compared {
            Some(compared) => println!("{compared}"),
            None => println!("too few phases to compare the publisher's rates; use more messages or a lower --turns"),
        }
        report["turns"] = serde_json::to_value(compared)?;
    }
    Ok(report)
}

async fn publish(args: &StreamArgs, name: &str, count: u32, rate: Option<u32>, confirmed: &Cell<u32>) -> Result<()> {
    let quota = || Quota::from_now(count, rate, confirmed);
    match connect(args, &args.uri, 0).await? {
        Either::Amqp(client) => amqp::publish(client, name, args.size, quota()).await,
        Either::Native(connection) => native::publish(connection, name, args.size, quota()).await,
    }
}

/// A connection of one of the two protocols.
enum Either {
    Amqp(Client),
    Native(Connection),
}

/// Connects to one of these brokers. `number` chooses the port of the stream protocol.
async fn connect(args: &StreamArgs, uris: &UriList, number: usize) -> Result<Either> {
    Ok(match args.stream_ports.iter().cycle().nth(number) {
        Some(port) => Either::Native(Connection::connect(uris.broker(0), *port).await?),
        None => Either::Amqp(topology::connect(uris).await?),
    })
}

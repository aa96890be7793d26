//! `quorate perf`: a load generator for AMQP 0-9-1, AMQP 1.0 and MQTT brokers, with a client built for measuring.
//!
//! A run has publishers and consumers (`publisher`, `consumer`: each is a task that polls its own socket, which
//! `worker` opens, and opens again). A `crew` puts them on threads of its own, and a `stage` leads them through their
//! phases. They add counts and times to `stats`, and note every single message in the books (`ledger`), from which
//! `report` draws its conclusions.
//!
//! The generator often shares two cores with three brokers, so a message may cost it well below a microsecond:
//! publishes are encoded once and stamped in place (`burst`), confirms and deliveries are read in the receive buffer
//! (the client's `scan`), and clocks, locks and system calls are used once per batch. Over AMQP 1.0 (`amqp10`) a message is also
//! copied once in each direction, and over MQTT (`mqtt`) once when it is delivered.
//!
//! Architecture invariant: the generator knows the broker only through public protocols. Nothing here depends on how
//! Quorate is built, so that other brokers can be measured in the same way.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool: it prints its report and its progress"
)]

mod agents;
mod amqp10;
mod args;
mod broker;
mod burst;
mod check;
mod cipher;
mod client;
mod clock;
mod connect;
mod consumer;
mod context;
mod cpu;
mod crew;
mod declare;
mod devices;
mod gap;
mod heartbeat;
mod identity;
mod idle;
mod ledger;
mod link;
mod mqtt;
mod pacer;
mod poisson;
mod progress;
mod publisher;
mod report;
mod report_file;
mod rpc;
mod run;
mod schedule;
mod secure;
mod seq_set;
mod stage;
mod stats;
mod stream;
mod subscribe;
mod topology;
mod units;
mod uri;
mod window;
mod worker;

use std::{pin::Pin, process::ExitCode};

pub use args::{Command, ConnectArgs, DeclareArgs, Protocol, QueueType, RunArgs};
pub use uri::{Uri, UriError, UriList};

/// The command line of `quorate perf`.
#[derive(Clone, Debug, clap::Args)]
pub struct CommandLine {
    #[command(subcommand)]
    measurement: Measurement,
}

/// Programs match [`Command`] whole, so further commands are added here.
#[derive(Clone, Debug, clap::Subcommand)]
enum Measurement {
    #[command(flatten)]
    Basic(Command),
    /// Open connections that each declare a queue, bind it and consume from it, as services do when they start.
    Subscribe(subscribe::SubscribeArgs),
    /// Publish to a new stream that every reader reads in full; report rates, and check the offsets.
    Stream(stream::StreamArgs),
    /// Connect many OpenStack agents at once, with their queues and fanouts; report the time until all have received a message.
    Agents(agents::AgentsArgs),
    /// Connect many MQTT devices with persistent sessions; report how fast they reconnect, and whether each gets a message.
    Devices(devices::DevicesArgs),
    /// Make one call at a time through a request queue and a reply queue; report the rate and the latency of calls.
    Rpc(rpc::RpcArgs),
}

impl CommandLine {
    /// Returns whether the measurement listens for SIGINT, in order to clean up before it ends.
    pub fn handles_interrupt(&self) -> bool {
        matches!(self.measurement, Measurement::Basic(Command::Run(_)) | Measurement::Rpc(_))
    }

    /// Runs the measurement that the command line asks for.
    ///
    /// # Errors
    /// As [`run()`].
    pub fn run(self) -> Pin<Box<dyn Future<Output = anyhow::Result<ExitCode>>>> {
        // Boxed, so that it is compiled here and not in the less optimised crate that awaits it.
        Box::pin(self.measure())
    }

    async fn measure(self) -> anyhow::Result<ExitCode> {
        match self.measurement {
            Measurement::Basic(command) => run(Args { command }).await,
            Measurement::Agents(args) => agents::run(args).await,
            Measurement::Devices(args) => devices::run(args).await,
            Measurement::Rpc(args) => rpc::run(args).await,
            Measurement::Stream(args) => stream::run(args).await,
            Measurement::Subscribe(args) => connect::run(args.connect, Some(args.queues)).await,
        }
    }
}

/// The measurements that other programs can put together and [run()].
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// What to measure.
    #[command(subcommand)]
    pub command: Command,
}

/// Runs the measurement that the command line asks for. The exit code is not zero if messages were lost or refused.
///
/// # Errors
/// When the arguments cannot work, a broker cannot be reached or refuses, or a connection is lost.
pub async fn run(args: Args) -> anyhow::Result<ExitCode> {
    match args.command {
        Command::Run(args) => run::run(*args).await,
        Command::Declare(args) => declare::run(args).await,
        Command::Connect(args) => connect::run(args, None).await,
    }
}

//! The binary `quorate` as a library: a node of the cluster, and the tools that come with it.
//!
//! Architecture invariant: this crate wires the others and holds no logic of its own; nothing but its binary depends on it.

mod addresses;
mod backup;
mod belonging;
mod bootstrap;
mod certificates;
mod cluster_secret;
mod command_line;
mod config;
mod data_dir;
mod first_process;
mod front;
mod keys;
mod last_contact;
mod logging;
mod manual;
mod memory;
mod metrics;
mod open_files;
mod predecessor;
mod recover;
mod recovery;
#[cfg(test)]
mod reference;
mod rejoin;
mod release;
mod reset;
mod scraping;
mod senders;
mod server;
mod serving;
mod set_aside;
mod stall;
mod state_dir;
mod supervisor;
mod threads;
mod token;
mod upgrade;
mod version;

use std::{env, ffi::OsString, process::ExitCode};

use clap::{
    CommandFactory, FromArgMatches, Parser, Subcommand,
    error::{ContextKind, ContextValue},
};

use self::first_process::Kind;

#[derive(Debug, Parser)]
#[command(name = "quorate", version = version::text(), about = "A clustered AMQP broker with Raft-replicated queues")]
#[command(
    after_help = "RabbitMQ's tools are built in: run `quorate rabbitmqctl help`, `quorate rabbitmq-diagnostics help`, and so on."
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs a node; without options, a single node for local clients with its data in ./data
    Server(keys::Flags),
    /// Turns one remaining node into a new cluster after a majority of nodes is permanently lost. DATA THAT ONLY THE LOST NODES HAVE IS LOST
    RecoverLostMajority(recover::Args),
    /// Administers a cluster: users, queues, policies, definitions and more
    Ctl(Box<ctl::Args>),
    /// Checks a backup, restores one of its queues, or salvages a store; `quorate ctl backup create` takes one
    #[command(subcommand)]
    Backup(backup::Command),
    /// Restores a backup into an empty data directory, as the first node of a new cluster
    Restore(backup::Restore),
    /// Moves a damaged store aside, so that the node starts with an empty one and copies its data from the other nodes
    SetAside(set_aside::Args),
    /// Lets a stopped node start anew: it forgets its cluster, and any data that it has is moved aside
    Reset(keys::Flags),
    /// Converts RabbitMQ's configuration
    #[command(subcommand)]
    Config(config::Command),
    /// Creates a CA, and certificates for nodes and clients
    Certs(certs::Args),
    /// Generates load and measures throughput and latency
    Perf(perf::CommandLine),
    /// Checks the health of the local node, for exec probes
    Healthcheck(kubernetes::Healthcheck),
    /// Waits until this node can stop without the cluster losing quorum; used as a pod's preStop hook
    Prestop(kubernetes::Prestop),
    /// Removes the surplus nodes from the cluster before a StatefulSet is scaled down
    ScaleDown(kubernetes::ScaleDown),
    /// Generates the Helm chart's password and certificates in Kubernetes, and keeps those that exist
    CreateSecrets(kubernetes::CreateSecrets),
    /// Publishes and consumes test messages, and checks that permissions are enforced
    HelmTest(kubernetes::HelmTest),
    /// Prints a shell completion script
    Completions(manual::Completions),
    /// Writes manual pages into a directory
    Man(manual::Man),
}

/// Reads the command line, does what it says, and returns the exit code.
pub fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        logging::report(&error);
        ExitCode::FAILURE
    })
}

fn run() -> anyhow::Result<ExitCode> {
    // Scripts call the binary by links of these names, and clap should not see their arguments.
    if let Some((program, arguments)) = ctl::compat::called_as(env::args_os()) {
        first_process::exit_on_signals(Kind::Job)?;
        return Ok(ctl::compat::run(program, &arguments));
    }
    let command = parse(env::args_os().collect()).unwrap_or_else(|error| error.exit()).command;
    first_process::exit_on_signals(match &command {
        Command::Server(_) => Kind::Service,
        Command::Ctl(args) if args.is_service() => Kind::Service,
        Command::Perf(args) if args.handles_interrupt() => Kind::InterruptibleJob,
        _ => Kind::Job,
    })?;
    if !matches!(command, Command::Server(_) | Command::Ctl(_)) {
        // They open stores, or thousands of connections. A node shares out what it gets.
        open_files::raise();
    }
    if matches!(
        command,
        Command::Server(_) | Command::SetAside(_) | Command::RecoverLostMajority(_) | Command::Restore(_)
    ) {
        data_dir::create_files_private();
    }
    match command {
        Command::Server(flags) => server::main(&flags),
        Command::SetAside(args) => logging::start("info", false).and_then(|()| set_aside::main(&args)),
        Command::Reset(flags) => reset::main(&flags),
        Command::RecoverLostMajority(args) => recover::main(&args),
        Command::Ctl(args) => Ok(ctl::run(&args)),
        Command::Backup(command) => command.run(),
        Command::Restore(args) => args.run(),
        Command::Config(command) => command.run(),
        Command::Certs(args) => certs::run(&args),
        Command::Perf(args) => runtime().and_then(|runtime| runtime.block_on(args.run())),
        Command::Healthcheck(args) => args.run(),
        Command::Prestop(args) => args.run(),
        Command::ScaleDown(args) => args.run(),
        Command::CreateSecrets(args) => args.run(),
        Command::HelmTest(args) => runtime().and_then(|runtime| runtime.block_on(args.run())),
        Command::Completions(args) => Ok(args.run(self::command())),
        Command::Man(args) => args.run(self::command()),
    }
}

fn command() -> clap::Command {
    command_line::with_backup_commands(Cli::command())
}

fn parse(words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let command = command();
    let words = command_line::forwarded(&command, words);
    let parsed = command.try_get_matches_from(&words).and_then(|matches| Cli::from_arg_matches(&matches));
    parsed.map_err(|error| without_secrets(command_line::with_hint(error, &words)))
}

/// Removes passwords from the URLs that a usage error quotes, since such errors end up in logs.
fn without_secrets(mut error: clap::Error) -> clap::Error {
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        if let Some(ContextValue::String(text)) = error.get(kind)
            && text.contains(':')
            && text.contains(['@', '?'])
        {
            error.insert(kind, ContextValue::String(auth::url::redacted(text)));
        }
    }
    error
}

fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread().enable_all().build()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_usage_error_does_not_quote_the_password_of_a_url() {
        for line in [
            "ctl --node amqp://user:secret@host queues list",
            "ctl --node user:secret@host queues list",
            "perf run --uri amqp://user:secret@host:port",
            "perf run --uri user:secret@host",
            "prestop http://user:secret@host",
        ] {
            let error = Cli::try_parse_from(["quorate"].into_iter().chain(line.split(' '))).unwrap_err();
            let shown = without_secrets(error).to_string();
            assert!(shown.contains("host") && !shown.contains("secret"), "{shown}");
        }
    }
}

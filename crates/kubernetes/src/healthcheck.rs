//! `quorate healthcheck`: asks the node on this machine how it is, for probes that run a command.

use std::{process::ExitCode, time::Duration};

use clap::ValueEnum;
use ctl::{Client, Target};

/// How long the node may take to answer. Probes have a limit of their own.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct Healthcheck {
    /// The check to run
    #[arg(value_enum, default_value_t = Question::Ready)]
    question: Question,
    #[command(flatten)]
    target: Target,
}

/// What can be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Question {
    /// Whether the node has found its cluster and opened its data
    Startup,
    /// Checks that the node can serve clients
    Ready,
    /// Checks that the process responds, regardless of the cluster's state
    Live,
}

impl Healthcheck {
    /// Asks, and fails with the reason when the answer is no.
    ///
    /// # Errors
    /// When the address of the node cannot be used.
    pub fn run(&self) -> anyhow::Result<ExitCode> {
        let client = Client::direct(&self.target, TIMEOUT)?;
        let question = match self.question {
            Question::Startup => "startup",
            Question::Ready => "ready",
            Question::Live => "live",
        };
        match client.health(question) {
            Ok(()) => Ok(ExitCode::SUCCESS),
            Err(error) => {
                eprintln!("not {question}: {error}");
                Ok(ExitCode::FAILURE)
            }
        }
    }
}

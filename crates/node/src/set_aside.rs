//! `quorate set-aside`: moves a damaged store aside.

use std::{path::PathBuf, process::ExitCode};

use storage::damage;

use crate::predecessor::{self, Held};

/// What the command takes.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node's data directory
    #[arg(long, default_value = "data")]
    data_dir: PathBuf,
    /// Move the store even if it shows no damage
    #[arg(long)]
    anyway: bool,
}

/// Moves the store aside, so that the node starts as one with an empty disk.
pub(crate) fn main(args: &Args) -> anyhow::Result<ExitCode> {
    crate::data_dir::act_as_owner(&args.data_dir)?;
    predecessor::wait(&[Held::Store(args.data_dir.clone())], drop)?;
    let kept = damage::set_aside(&args.data_dir, args.anyway)?;
    tracing::warn!(kept = %kept.display(), "the store was moved aside, the node will start with an empty one");
    Ok(ExitCode::SUCCESS)
}

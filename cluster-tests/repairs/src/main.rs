//! The repair sweep: fails the first file operation of a repair, then its second, and so on to the last, and checks each time
//! that nothing confirmed is lost.
//!
//! A `sweep` runs one subject on a `disk` that fails. The subjects of `starts` are a node's examination, rebuild and replacement
//! of its store, which run in this process. Those of `backups` run the broker's commands, on data that a real `node` has written.
#![expect(clippy::print_stdout, reason = "a command line tool")]

mod backups;
mod disk;
mod files;
mod node;
mod starts;
mod sweep;

use std::{
    env,
    path::{self, Path, PathBuf},
    process::{Command, ExitCode},
};

use anyhow::{Result, ensure};
use clap::Parser;

use self::{
    backups::{Restore, Salvage},
    disk::{Disk, Scope},
    node::Broker,
    starts::{Harm, Start},
    sweep::{Choice, Subject},
};

/// Fails each file operation of a repair, a salvage or a restore
#[derive(Debug, Parser)]
struct Args {
    /// Binary of the broker
    #[arg(long)]
    broker: PathBuf,
    /// Library of `cluster-tests/shim`
    #[arg(long)]
    shim: PathBuf,
    /// Only the subjects whose names begin so, such as rebuild
    #[arg(long, value_name = "NAME", default_value = "")]
    only: String,
    /// Only each fourth operation, and of the lasting faults only that of its kind
    #[arg(long)]
    quick: bool,
    /// Where the files go; a file system in memory is fastest
    #[arg(long, default_value = "/dev/shm")]
    folder: PathBuf,
}

const FULL: Choice = Choice { step: 1, lasting: &Scope::LASTING };
/// Reading the write-ahead log takes four operations in a row, so this meets each such read.
const QUICK: Choice = Choice { step: 4, lasting: &[Scope::Kind] };
const STARTS: [(&str, Harm); 5] = [
    ("examination", Harm::Passed),
    ("rebuild-block", Harm::BlockOfBodies),
    ("rebuild-table", Harm::TableOfBodies),
    ("replacement", Harm::TableOfLog),
    ("refusal", Harm::WriteAheadLog),
];
const BACKUPS: [&str; 3] = ["salvage-whole", "salvage-damaged", "restore"];

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let is_right = match env::var_os(disk::VARIABLE) {
        Some(orders) => sweep_all(&args, &Disk::open(orders.as_ref())?)?,
        None => run_with_shim(&args)?,
    };
    Ok(if is_right { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs this program again with the library that makes file operations fail. The broker's commands inherit it.
fn run_with_shim(args: &Args) -> Result<bool> {
    let folder = tempfile::Builder::new().prefix("quorate-repairs-").tempdir_in(args.folder.canonicalize()?)?;
    let mut again = Command::new(env::current_exe()?);
    again.args(env::args_os().skip(1)).env("LD_PRELOAD", path::absolute(&args.shim)?);
    let status = again.env(disk::VARIABLE, Disk::create(folder.path())?).status()?;
    ensure!(status.code().is_some(), "the sweep ends with {status}");
    Ok(status.success())
}

fn sweep_all(args: &Args, disk: &Disk) -> Result<bool> {
    let names = STARTS.map(|(name, _)| name).into_iter().chain(BACKUPS);
    let names: Vec<&str> = names.filter(|name| name.starts_with(&args.only)).collect();
    ensure!(!names.is_empty(), "no subject begins with '{}'", args.only);
    let choice = if args.quick { QUICK } else { FULL };
    let broker = Broker::new(&args.broker);
    let (mut cells, mut wrong) = (0, 0);
    for name in names {
        let tally = sweep::run(name, &*subject(name, &broker, disk.folder())?, disk, choice)?;
        (cells, wrong) = (cells + tally.cells, wrong + tally.wrong);
    }
    println!("{} of {cells} cells hold", cells - wrong);
    Ok(wrong == 0)
}

/// Prepares a subject, and leaves its files in the folder.
fn subject<'a>(name: &str, broker: &'a Broker, folder: &Path) -> Result<Box<dyn Subject + 'a>> {
    files::Files::default().write(folder)?;
    Ok(match STARTS.iter().find(|(known, _)| *known == name) {
        Some((_, harm)) => Box::new(Start::prepare(*harm, folder)?),
        None if name == "restore" => Box::new(Restore::prepare(broker, folder)?),
        None => Box::new(Salvage::prepare(broker, folder, name == "salvage-damaged")?),
    })
}

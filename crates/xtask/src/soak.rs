//! `cargo xtask soak` ages a cluster of three nodes, and `cargo xtask size` makes one large. Their loads are in `cluster-tests/links`.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{cargo, faults, paths, python, shell};

/// The default length of a soak.
pub(crate) const MINUTES: u32 = 120;

/// The length and the subject of a soak.
#[derive(Clone, Debug, clap::Args)]
pub struct SoakArgs {
    /// Its length; two hours are more than 30 days for the nodes
    #[arg(long, default_value_t = MINUTES)]
    minutes: u32,
    /// A dynamically linked broker to test, instead of building one
    #[arg(long)]
    broker: Option<PathBuf>,
}

impl Default for SoakArgs {
    fn default() -> Self {
        SoakArgs { minutes: MINUTES, broker: None }
    }
}

/// The subject of the size test.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SizeArgs {
    /// A broker to test, instead of building one
    #[arg(long)]
    broker: Option<PathBuf>,
}

/// Runs the soak, and prints its samples and verdicts.
///
/// # Errors
/// When something cannot be built or installed, or a figure grows.
pub fn run(args: &SoakArgs) -> Result<()> {
    let root = paths::root()?;
    let mut soak = load(&root, "soak", args.broker.as_deref())?;
    let shim = root.join("target/soak/shim.so");
    cargo::copy_executable(&faults::build_shim(&root)?, &shim)?;
    shell::run(soak.args(["--minutes", &args.minutes.to_string()]).arg("--shim").arg(shim))
}

/// Runs the size test, and prints a verdict for each operation.
///
/// # Errors
/// When something cannot be built or installed, or an operation holds up a Raft thread.
pub fn run_size(args: &SizeArgs) -> Result<()> {
    shell::run(&mut load(&paths::root()?, "size", args.broker.as_deref())?)
}

fn load(root: &Path, name: &str, broker: Option<&Path>) -> Result<Command> {
    let broker = match broker {
        Some(broker) => broker.to_owned(),
        None => cargo::build_broker(root)?,
    };
    let folder = root.join("target").join(name);
    // Other builds may replace the file while the nodes are restarted.
    let own_broker = folder.join(cargo::BROKER);
    cargo::copy_executable(&broker, &own_broker)?;
    let mut load = Command::new(python::environment(&paths::cache()?.join("soak"), &["pika==1.5.2"])?);
    load.arg("-B").arg(root.join(format!("cluster-tests/links/{name}.py"))).arg("--folder").arg(folder.join("nodes"));
    load.env("QUORATE_BINARY", own_broker);
    Ok(load)
}

//! `cargo xtask soak`: ages a cluster of three nodes, and fails if anything grows. The load is `cluster-tests/links/soak.py`.

use std::{path::PathBuf, process::Command};

use anyhow::Result;

use crate::{cargo, faults, paths, python, shell};

/// The offset of the nodes' ports from those of the other tests in that folder.
const PORT_OFFSET: &str = "3400";

/// The length and the subject of a soak.
#[derive(Clone, Debug, clap::Args)]
pub struct SoakArgs {
    /// Its length; two hours are more than 30 days for the nodes
    #[arg(long, default_value_t = 120)]
    minutes: u32,
    /// A dynamically linked broker to test, instead of building one
    #[arg(long)]
    broker: Option<PathBuf>,
}

/// Runs the soak, and prints its samples and verdicts.
///
/// # Errors
/// When something cannot be built or installed, or a figure grows.
pub fn run(args: &SoakArgs) -> Result<()> {
    let root = paths::root()?;
    let broker = match &args.broker {
        Some(broker) => broker.clone(),
        None => cargo::build_broker(&root)?,
    };
    let folder = root.join("target/soak");
    // Other builds may replace these files while the nodes are restarted.
    let (own_broker, shim) = (folder.join(cargo::BROKER), folder.join("shim.so"));
    cargo::copy_executable(&broker, &own_broker)?;
    cargo::copy_executable(&faults::build_shim(&root)?, &shim)?;
    let mut soak = Command::new(python::environment(&paths::cache()?.join("soak"), &["pika==1.3.2"])?);
    soak.arg("-B").arg(root.join("cluster-tests/links/soak.py")).args(["--minutes", &args.minutes.to_string()]);
    soak.arg("--folder").arg(folder.join("nodes")).arg("--shim").arg(shim);
    shell::run(soak.env("QUORATE_BINARY", own_broker).env("PORT_OFFSET", PORT_OFFSET))
}

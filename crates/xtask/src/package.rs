//! `cargo xtask package`: packages with a static binary, for any distribution. What they have in them is decided in
//! `crates/packaging`.

use std::{env, fs, path::PathBuf};

use anyhow::{Context, Result};

use crate::{
    cargo,
    image::{self, Optimisation},
    paths,
    pgo::PgoArgs,
    shell, tools,
};

/// What to make.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct PackageArgs {
    /// The packages' version, if it is not that of the workspace
    #[arg(long, value_name = "VERSION")]
    as_version: Option<String>,
    /// Tries the .deb on a Debian in a folder of its own: install, run, upgrade, remove. Needs root
    #[arg(long = "try")]
    is_trial: bool,
    #[command(flatten)]
    pgo: PgoArgs,
    /// Where to write the packages; by default target/package
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
}

/// Builds the static binary and makes the packages of it.
///
/// # Errors
/// When a build fails, or the folder cannot be written to.
pub fn run(args: &PackageArgs) -> Result<()> {
    make(args, args.pgo.optimisation())
}

/// Does as [`run`], with this much optimisation.
pub(crate) fn make(args: &PackageArgs, optimisation: Optimisation) -> Result<()> {
    let root = paths::root()?;
    let folder = args.to.clone().unwrap_or_else(|| root.join("target/package"));
    let cargo_deb = tools::DEB.program(&root)?;
    let binary = image::static_binary(&root, env::consts::ARCH, optimisation)?;
    let what = if args.is_trial { "try" } else { "package" };
    let mut command = image::packaging(&root, what, &binary, &folder)?;
    command.args(["--arch", env::consts::ARCH, "--cargo-deb"]).arg(cargo_deb);
    if let Some(version) = &args.as_version {
        command.args(["--version", version]);
    }
    shell::run(&mut command)?;
    if !args.is_trial {
        let symbols = image::symbols(&folder.join(cargo::BROKER));
        fs::copy(image::symbols(&binary), &symbols).with_context(|| format!("cannot write {}", symbols.display()))?;
        println!("{}", symbols.display());
    }
    Ok(())
}

//! `cargo xtask chart`: tests the Helm chart. The tests are in `cluster-tests/chart`.

use std::{env, path::Path, process::Command};

use anyhow::Result;

use crate::{
    cargo, image, paths,
    released::{self, Build},
    shell,
};

/// The name of the tests' binary.
const TESTS: &str = "chart";

/// What to run.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ChartArgs {
    /// Installs the chart into a real control plane instead
    #[arg(long)]
    control_plane: bool,
    /// Follows the guide on a real kubelet and containerd instead, with the image
    #[arg(long, conflicts_with = "control_plane")]
    kubelet: bool,
}

/// Builds the broker and the tests; renders the chart with many values, then runs its pods.
///
/// # Errors
/// When a test fails, or Helm cannot be had.
pub fn run(args: &ChartArgs) -> Result<()> {
    let root = paths::root()?;
    if args.kubelet {
        cargo::build(&root, &[TESTS])?;
        return on_kubelet(&root, &image::static_binary(&root, env::consts::ARCH, image::Optimisation::Guided)?);
    }
    cargo::build(&root, &[cargo::BROKER, TESTS])?;
    if args.control_plane {
        return shell::run(&mut tests(&root, &["control-plane"])?);
    }
    shell::run(&mut tests(&root, &["render"])?)?;
    shell::run(&mut tests(&root, &["pods"])?)
}

/// Makes the image of a static broker, and upgrades the last release to it on a real kubelet.
pub(crate) fn on_kubelet(root: &Path, broker: &Path) -> Result<()> {
    let Some(old) = released::broker(root, released::LAST, Build::Unoptimised)? else { return Ok(()) };
    let (folder, arch) = (paths::target()?.join("chart-image"), env::consts::ARCH);
    shell::quiet(image::packaging(root, "image", broker, &folder)?.args(["--arch", arch]))?;
    let image = folder.join(format!("quorate-{}-{arch}.tar", env!("CARGO_PKG_VERSION")));
    let mut command = tests(root, &["control-plane", "--kubelet", "--old-commit", released::LAST])?;
    shell::run(command.arg("--old-binary").arg(old).arg("--image").arg(image))
}

/// Runs the tests' binary with these arguments, or reports a skip if Helm cannot be installed.
pub(crate) fn with_helm(root: &Path, arguments: &[&str]) -> Result<()> {
    if let Err(error) = shell::quiet(&mut tests(root, &["helm"])?) {
        println!("skipped: {}", reason(&format!("{error:#}")));
        return Ok(());
    }
    shell::run(&mut tests(root, arguments)?)
}

fn tests(root: &Path, arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(cargo::binary(TESTS)?);
    command.current_dir(root).args(arguments);
    Ok(command)
}

/// The last line of what a program wrote, which says why it ended.
fn reason(output: &str) -> &str {
    output.trim_end().lines().last().unwrap_or_default().trim_start_matches("error: ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_without_helm_is_told_why_in_one_line() {
        let output = "`chart helm` failed (exit status: 1):\ninstalling helm\nerror: please install helm\n";
        assert_eq!(reason(output), "please install helm");
        assert_eq!(reason(""), "");
    }
}

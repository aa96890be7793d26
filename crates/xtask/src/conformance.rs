//! Runs parts of `cluster-tests/conformance`, whose program must be built.

use std::{path::Path, process::Command};

use anyhow::Result;

use crate::{cargo, shell};

/// The name of the program.
pub(crate) const PROGRAM: &str = "conformance";
/// The parts in the first level of the tests. They need Python, and `stock` uses the other languages that are installed.
pub(crate) const FIRST_LEVEL: [&str; 5] = ["minority", "edges", "bad-input", "behaviours", "stock"];

/// Runs one part on a broker. `is_quick` leaves out its slow tests.
pub(crate) fn run(root: &Path, broker: &Path, part: &str, is_quick: bool) -> Result<()> {
    shell::run(command(root, broker, part)?.args(is_quick.then_some("--quick")))
}

/// Runs each slow test of `links` once.
pub(crate) fn sample_of_links(root: &Path, broker: &Path) -> Result<()> {
    shell::run(command(root, broker, "links")?.arg("--sample"))
}

/// Runs the parts that a binary for users must pass, without a skip.
pub(crate) fn of_shipped(root: &Path, broker: &Path) -> Result<()> {
    shell::run(command(root, broker, &format!("{},power-loss", FIRST_LEVEL.join(",")))?.arg("--strict"))
}

fn command(root: &Path, broker: &Path, parts: &str) -> Result<Command> {
    let mut command = Command::new(cargo::binary(PROGRAM)?);
    command.current_dir(root).arg("--broker").arg(broker).args(["--only", parts]);
    Ok(command)
}

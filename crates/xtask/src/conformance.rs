//! Runs parts of `cluster-tests/conformance`, whose program must be built.

use std::{path::Path, process::Command};

use anyhow::Result;

use crate::{cargo, shell};

/// The name of the program.
pub(crate) const PROGRAM: &str = "conformance";
/// The parts in the first level of the tests. They need Python, and `stock` uses the other languages that are installed.
pub(crate) const FIRST_LEVEL: [&str; 5] = ["minority", "edges", "bad-input", "behaviours", "stock"];

/// Runs these parts on a broker. `is_quick` leaves out their slow tests.
pub(crate) fn run(root: &Path, broker: &Path, parts: &[&str], is_quick: bool) -> Result<()> {
    let mut command = Command::new(cargo::binary(PROGRAM)?);
    command.current_dir(root).arg("--broker").arg(broker).args(["--only", &parts.join(",")]);
    shell::run(command.args(is_quick.then_some("--quick")))
}

/// Runs the parts that a binary for users must pass.
pub(crate) fn of_shipped(root: &Path, broker: &Path) -> Result<()> {
    run(root, broker, &[&FIRST_LEVEL[..], &["power-loss"]].concat(), false)
}

//! `cargo xtask test`: runs everything that a change must pass, the cheapest steps first, and stops at the first that
//! fails.

use std::{path::Path, process::Command, thread, time::Instant};

use anyhow::{Context, Result};

use crate::{cargo, chart, faults, fuzz, lints, page, paths, rocksdb, shell, sim, tidy};

/// Runs all steps.
///
/// # Errors
/// When a step fails.
pub fn run() -> Result<()> {
    let root = paths::root()?;
    let begin = Instant::now();
    step("format", || lints::check_format(&root))?;
    step("tidy", || tidy::check(&root))?;
    step("RocksDB", || rocksdb::ensure(&root))?;
    step("lints", || lints::check(&root))?;
    step("management page", || page::check(&root))?;
    step("unit and property tests", || cargo::run(&root, &["test", "--release", "--workspace"]))?;
    step("simulation and fuzzing, beside senders, logins and oslo.messaging", || side_by_side(&root))?;
    step("faults", || faults::test_shim(&root).and_then(|()| faults::bounded()))?;
    step("Helm chart", || chart::bounded(&root))?;
    step("management page in a browser", || page::browser(&root))?;
    step("stock clients, bad input and power loss against three nodes", || {
        shell::run(conformance(&root)?.arg("--except=senders"))
    })?;
    println!("\nall steps passed in {:.0} s", begin.elapsed().as_secs_f64());
    Ok(())
}

/// Runs `work` under a heading and says how long it took.
///
/// # Errors
/// When `work` fails.
pub fn step(name: &str, work: impl FnOnce() -> Result<()>) -> Result<()> {
    println!("\n== {name}");
    let begin = Instant::now();
    work().with_context(|| format!("the step \"{name}\" failed"))?;
    println!("== {name}: passed in {:.1} s", begin.elapsed().as_secs_f64());
    Ok(())
}

/// The tests of senders wait for most of their time. Work that needs no real clock takes the processors meanwhile.
fn side_by_side(root: &Path) -> Result<()> {
    let mut senders = conformance(root)?;
    thread::scope(|scope| {
        let computing = scope.spawn(|| {
            // On Linux this holds for the thread and the programs that it starts, elsewhere for the whole process.
            if cfg!(target_os = "linux") {
                rustix::process::nice(19)?;
            }
            step("simulation", || sim::bounded(root))?;
            step("fuzzing", || fuzz::bounded(root))
        });
        let waiting = shell::run(senders.arg("--only=senders"));
        computing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).and(waiting)
    })
}

/// Builds the conformance tests, which start a cluster of their own and end with the line `N passed, N failed`.
fn conformance(root: &Path) -> Result<Command> {
    cargo::build(root, &[cargo::BROKER, "conformance"])?;
    let broker = cargo::binary(cargo::BROKER)?;
    let mut command = Command::new(cargo::binary("conformance")?);
    command.current_dir(root).arg("--broker").arg(broker);
    Ok(command)
}

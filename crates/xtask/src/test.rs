//! `cargo xtask test`: runs everything that a change must pass, and ends with a table of the steps.
//!
//! `plan` lists the steps. Each runs in a process of its own (`runner`), whose output is logged and counted (`tally`).

mod plan;
mod runner;
mod summary;
mod tally;

use std::{env, time::Instant};

use anyhow::{Context, Result, ensure};

use self::runner::Runner;
use crate::paths;

/// Which tests to run.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct TestArgs {
    /// Also run the slow tests that a release must pass, which takes hours
    #[arg(long)]
    full: bool,
    /// Build, then run only the steps whose name contains this; may be given several times
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Run this step in this process, without building first
    #[arg(long, hide = true)]
    step: Option<String>,
}

/// Runs all steps that a change must pass.
///
/// # Errors
/// As [`run_with`].
pub fn run() -> Result<()> {
    run_with(&TestArgs::default())
}

/// Runs the steps that the command line chooses. The run stops after a stage in which a step failed. A full
/// run, which takes hours, goes on after the builds, so that it finds all failures at once.
///
/// # Errors
/// When a step fails, or with `CI=true` when a test is skipped because the machine lacks something.
pub fn run_with(args: &TestArgs) -> Result<()> {
    let root = paths::root()?;
    let stages = plan::stages(args.full);
    if let Some(name) = &args.step {
        let step = stages.into_iter().flatten().flatten().find(|step| step.name == *name);
        return step.with_context(|| format!("there is no step \"{name}\""))?.run(&root);
    }
    let stages = plan::select(stages, &args.only)?;
    let runner = Runner::new(root.join("target/test-logs"), args.full)?;
    let (begin, mut outcomes) = (Instant::now(), Vec::new());
    let planned = stages.iter().flatten().flatten().count();
    for (at, stage) in stages.iter().enumerate() {
        outcomes.extend(runner.run_stage(stage));
        let goes_on = args.full && !stages[at..].iter().flatten().flatten().any(|step| step.is_build);
        if !goes_on && outcomes.iter().any(|outcome| outcome.error.is_some()) {
            break;
        }
    }
    println!("{}", summary::render(&outcomes, planned, begin.elapsed()));
    let failed: Vec<_> = outcomes.iter().filter(|outcome| outcome.error.is_some()).map(|one| &*one.name).collect();
    ensure!(failed.is_empty(), "these steps failed: {}", failed.join("; "));
    let is_complete = outcomes.iter().all(|outcome| outcome.tally.missing.is_empty());
    let is_ci = env::var_os("CI").is_some_and(|value| value == "true");
    ensure!(is_complete || !is_ci, "with CI=true no test may be skipped for lack of a tool or permission; see above");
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

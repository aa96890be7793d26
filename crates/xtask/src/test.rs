//! `cargo xtask test`: runs one level of the tests, and ends with a table of the steps.
//!
//! `plan` lists the steps, and `changed` finds those that an edit can affect. Each runs in a process of its own (`runner`),
//! which is measured (`cpu`) and whose output is logged and counted (`tally`). `passed` knows which need not run again.

mod changed;
mod cpu;
mod passed;
mod plan;
mod runner;
mod summary;
mod tally;

use std::{env, ffi::OsString, path::Path, time::Instant};

use anyhow::{Context, Result, ensure};

use self::{
    changed::Affected,
    passed::Passed,
    plan::{Stage, Step},
    runner::{Outcome, Runner},
};
use crate::{paths, shared_target};

/// Which tests to run.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct TestArgs {
    /// Run the second level instead: the other steps that CI runs
    #[arg(long, conflicts_with_all = ["full", "only", "changed"])]
    extended: bool,
    /// Run both levels and the slow tests that a release must pass; steps that have passed for this tree are not run again
    #[arg(long)]
    full: bool,
    /// Also run the steps that have passed for the same files
    #[arg(long)]
    fresh: bool,
    /// Run only the steps of both levels whose name contains this, and the builds that they need; may be given several times
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Run only what the differences from this commit can affect; without one, the uncommitted changes
    #[arg(long, value_name = "REV", num_args = 0..=1, default_missing_value = "HEAD", conflicts_with_all = ["full", "only"])]
    changed: Option<String>,
    /// Print the steps that would run, and run nothing
    #[arg(long)]
    list: bool,
    /// Run this step in this process, without building first
    #[arg(long, hide = true)]
    step: Option<String>,
    /// With --step, run only the unit tests of this crate; may be given several times
    #[arg(long, hide = true, requires = "step")]
    package: Vec<String>,
    /// Run this command line, and print its CPU seconds
    #[arg(long, hide = true, num_args = 1.., allow_hyphen_values = true)]
    measure: Vec<OsString>,
}

/// Runs the first level.
///
/// # Errors
/// As [`run_with`].
pub fn run() -> Result<()> {
    run_with(&TestArgs::default())
}

/// Runs the steps that the command line chooses. The run stops after a stage in which a step failed. A full
/// run goes on after the builds, so that it finds all failures at once.
///
/// # Errors
/// When a step fails, or with `CI=true` when a test is skipped because the machine lacks something.
pub fn run_with(args: &TestArgs) -> Result<()> {
    if let Some((program, arguments)) = args.measure.split_first() {
        return cpu::measure(program, arguments);
    }
    let root = paths::root()?;
    if let Some(name) = &args.step {
        let step =
            plan::stages(args.full, &args.package).into_iter().flatten().flatten().find(|step| step.name == *name);
        return step.with_context(|| format!("there is no step \"{name}\""))?.run(&root);
    }
    let affected = args.changed.as_ref().map(|revision| Affected::since(&root, revision)).transpose()?;
    let passed = Passed::open(&root, args.full)?;
    // A step that is asked for by name runs even if it has passed, except in a full run, which resumes.
    let is_named = !args.only.is_empty() && !args.full;
    let resumed = if args.fresh || is_named { None } else { passed.as_ref() };
    let (stages, earlier) = choose(args, affected.as_ref(), resumed)?;
    if args.list {
        let names: String = stages.iter().flatten().flatten().map(|step| format!("{}\n", step.name)).collect();
        print!("{names}");
        for done in &earlier {
            println!("left out, since it has passed for the same files: {}", done.name);
        }
        return Ok(());
    }
    let mut arguments = Vec::from_iter(args.full.then(|| "--full".to_owned()));
    arguments.extend(affected.iter().flat_map(Affected::packages).map(|name| format!("--package={name}")));
    let runner = Runner::new(root.join("target/test-logs"), arguments, passed)?;
    run_stages(&root, &runner, &stages, earlier, args.full)
}

/// Returns the stages to run, and the outcomes of the chosen steps that need not run again.
fn choose(args: &TestArgs, affected: Option<&Affected>, passed: Option<&Passed>) -> Result<(Vec<Stage>, Vec<Outcome>)> {
    let stages = plan::stages(args.full, &[]);
    for text in &args.only {
        let is_known = stages.iter().flatten().flatten().any(|step| step.name.contains(text));
        ensure!(is_known, "no step has \"{text}\" in its name; --full --fresh --list prints them");
    }
    let is_chosen = |step: &Step| match affected {
        Some(affected) => affected.includes(&step.name),
        None if !args.only.is_empty() => args.only.iter().any(|text| step.name.contains(text)),
        None if args.extended => !step.is_quick,
        None => args.full || step.is_quick,
    };
    let mut earlier = Vec::new();
    if let Some(passed) = passed {
        for step in stages.iter().flatten().flatten().filter(|step| is_chosen(step)) {
            earlier.extend(passed.get(step)?);
        }
    }
    let stages = plan::select(stages, |step| is_chosen(step) && earlier.iter().all(|done| done.name != step.name));
    // A build runs again if a step needs it, since another checkout may have replaced its output.
    earlier.retain(|done| stages.iter().flatten().flatten().all(|step| step.name != done.name));
    Ok((stages, earlier))
}

/// Runs the stages, and prints their outcomes after those of earlier runs.
fn run_stages(root: &Path, runner: &Runner, stages: &[Stage], mut outcomes: Vec<Outcome>, is_full: bool) -> Result<()> {
    if stages.iter().flatten().flatten().any(|step| step.is_build) {
        // For the whole run, so that no other checkout replaces a binary between two steps.
        shared_target::claim(root)?;
    }
    let begin = Instant::now();
    let planned = outcomes.len() + stages.iter().flatten().flatten().count();
    for (at, stage) in stages.iter().enumerate() {
        outcomes.extend(runner.run_stage(stage));
        let goes_on = is_full && !stages[at..].iter().flatten().flatten().any(|step| step.is_build);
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn tests(args: &TestArgs) -> BTreeSet<String> {
        let (stages, _) = choose(args, None, None).unwrap();
        stages.into_iter().flatten().flatten().filter(|step| !step.is_build).map(|step| step.name).collect()
    }

    #[test]
    fn each_step_is_in_one_of_the_two_levels() {
        let first = tests(&TestArgs::default());
        let second = tests(&TestArgs { extended: true, ..TestArgs::default() });
        assert!(first.is_disjoint(&second));
        assert_eq!(&first | &second, tests(&TestArgs { only: vec![String::new()], ..TestArgs::default() }));
    }
}

//! `cargo xtask test`: runs one level of the tests, and ends with a table of the steps.
//!
//! `plan` lists each `step`, and `changed` finds those that an edit can affect. The `schedule` starts them by their dependencies
//! and recorded `costs`. Each runs in a process of its own (`runner`), which is measured (`cpu`) and whose output is logged and
//! counted (`tally`). `passed` knows which need not run again. `long` has the steps that the release gate has no room for.

mod changed;
mod costs;
mod cpu;
pub mod long;
mod passed;
mod plan;
mod runner;
mod schedule;
mod step;
mod summary;
mod tally;

use std::{env, ffi::OsString, path::Path, time::Instant};

use anyhow::{Context, Result, ensure};

use self::{
    changed::Affected,
    costs::Costs,
    passed::Passed,
    runner::{Outcome, Runner},
    step::{Kind, Step},
};
use crate::{paths, shared_target};

/// Which tests to run.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct TestArgs {
    /// Run the second level instead: the other steps that CI runs
    #[arg(long, conflicts_with_all = ["full", "only", "changed"])]
    extended: bool,
    /// Run both levels and the slow tests that a release must pass; steps that have passed for the same files are not run again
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
    /// Print the steps that would run with their recorded costs, and run nothing
    #[arg(long)]
    list: bool,
    /// Write the costs of the chosen steps that pass to cluster-tests/costs.tsv; start from empty caches
    #[arg(long, conflicts_with = "changed")]
    record_costs: bool,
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

/// Runs the steps that the command line chooses. No step starts after a failure, except in a full run, which goes on with those
/// that do not depend on it.
///
/// # Errors
/// When a step fails. With `--full` or `CI=true`, also when a test is skipped because the machine lacks something.
pub fn run(args: &TestArgs) -> Result<()> {
    if let Some((program, arguments)) = args.measure.split_first() {
        return cpu::measure(program, arguments);
    }
    let root = paths::root()?;
    if let Some(name) = &args.step {
        let mut steps =
            [false, true].into_iter().flat_map(|is_full| plan::steps(is_full, &args.package)).chain(long::steps());
        return steps
            .find(|step| step.name == *name)
            .with_context(|| format!("there is no step \"{name}\""))?
            .run(&root);
    }
    let affected = args.changed.as_ref().map(|revision| Affected::since(&root, revision)).transpose()?;
    let (passed, costs) = (Passed::open(&root)?, Costs::read(&root)?);
    let Choice { steps, chosen, earlier } = choose(args, affected.as_ref(), passed.as_ref())?;
    if args.list {
        println!("{}", summary::list(&steps, &costs));
        earlier.iter().for_each(|done| println!("left out, since it has passed for the same files: {}", done.name));
        return Ok(());
    }
    if steps.iter().any(|step| step.kind == Kind::Build) {
        // For the whole run, so that no other checkout replaces a binary between two steps.
        shared_target::claim(&root)?;
    }
    let arguments: Vec<_> =
        affected.iter().flat_map(Affected::packages).map(|name| format!("--package={name}")).collect();
    // Unit tests of some crates say nothing about the others.
    let passed = passed.filter(|_| arguments.is_empty());
    let runner = Runner::new(root.join("target/test-logs"), arguments, passed)?;
    // A build that only runs for another step's sake has mostly been done before.
    let record = |outcome: &Outcome| match outcome.cost() {
        Some(cost) if args.record_costs && chosen.contains(&outcome.name) => Costs::record(&root, &outcome.name, cost),
        _ => Ok(()),
    };
    let (begin, planned) = (Instant::now(), earlier.len() + steps.len());
    let mut outcomes = earlier;
    outcomes.extend(runner.run(&steps, &costs, args.full, record));
    conclude(&outcomes, planned, begin, args.full || env::var_os("CI").is_some_and(|value| value == "true"))
}

/// What a command line asks for.
struct Choice {
    /// The steps that run.
    steps: Vec<Step>,
    /// The names of those, without the builds that only they need.
    chosen: Vec<String>,
    /// The outcomes of the steps that need not run again.
    earlier: Vec<Outcome>,
}

fn choose(args: &TestArgs, affected: Option<&Affected>, passed: Option<&Passed>) -> Result<Choice> {
    let steps = plan::steps(args.full, &[]);
    for text in &args.only {
        let is_known = steps.iter().any(|step| step.name.contains(text));
        ensure!(is_known, "no step has \"{text}\" in its name; --full --fresh --list prints them");
    }
    let is_chosen = |step: &&Step| match affected {
        Some(affected) => affected.includes(&step.name),
        None if !args.only.is_empty() => args.only.iter().any(|text| step.name.contains(text)),
        None if args.extended => !step.is_quick,
        None => args.full || step.is_quick,
    };
    // Outside the gate, a step runs again if it is asked for by name or if it depends on all code.
    let may_skip = |step: &Step| !args.fresh && (args.full || (args.only.is_empty() && !step.inputs.code.is_empty()));
    let (mut chosen, mut earlier) = (Vec::new(), Vec::new());
    for step in steps.iter().filter(is_chosen) {
        match passed.filter(|_| may_skip(step)).map(|passed| passed.get(step)).transpose()?.flatten() {
            Some(outcome) => earlier.push(outcome),
            None => chosen.push(step.name.clone()),
        }
    }
    let steps = step::select(steps, |step| chosen.contains(&step.name));
    // A build runs again if a step needs it, since another checkout may have replaced its output.
    earlier.retain(|done| steps.iter().all(|step| step.name != done.name));
    Ok(Choice { steps, chosen, earlier })
}

/// Prints the summary of a run. `is_strict` makes it fail if a test was skipped for lack of something.
fn conclude(outcomes: &[Outcome], planned: usize, begin: Instant, is_strict: bool) -> Result<()> {
    println!("{}", summary::render(outcomes, planned, begin.elapsed()));
    let failed: Vec<_> = outcomes.iter().filter(|outcome| outcome.error.is_some()).map(|one| &*one.name).collect();
    ensure!(failed.is_empty(), "these steps failed: {}", failed.join("; "));
    let is_complete = outcomes.iter().all(Outcome::is_complete);
    ensure!(is_complete || !is_strict, "this run may skip no test for lack of a tool or permission; see above");
    Ok(())
}

/// Returns what is wrong with the recorded costs of the release gate.
pub(crate) fn check_costs(root: &Path) -> Result<Vec<String>> {
    Ok(Costs::read(root)?.findings(&plan::steps(true, &[]), &plan::steps(false, &[])))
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
        let steps = choose(args, None, None).unwrap().steps;
        steps.into_iter().filter(|step| step.kind != Kind::Build).map(|step| step.name).collect()
    }

    #[test]
    fn a_strict_run_fails_for_a_missing_tool_but_not_for_a_test_that_is_always_left_out() {
        let passes = |line, is_strict| {
            let mut outcome = Outcome::default();
            outcome.tally.add(line);
            conclude(&[outcome], 1, Instant::now(), is_strict).is_ok()
        };
        assert!(passes("skipped: no helm", false) && passes("skipped - smol: same as tokio", true));
        assert!(!passes("skipped: no helm", true));
    }

    #[test]
    fn each_step_is_in_one_of_the_two_levels() {
        let first = tests(&TestArgs::default());
        let second = tests(&TestArgs { extended: true, ..TestArgs::default() });
        assert!(first.is_disjoint(&second));
        assert_eq!(&first | &second, tests(&TestArgs { only: vec![String::new()], ..TestArgs::default() }));
    }
}

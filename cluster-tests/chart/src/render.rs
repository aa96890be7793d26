//! Renders the chart with many values and checks what comes out: first what every rendering must hold (`properties`),
//! then what Kubernetes says (`schemas`), what has changed (`golden`), and the values themselves.

mod cases;
mod checks;
mod config;
mod effects;
mod golden;
mod lookup;
mod properties;
mod refusals;
mod schemas;
mod upgrades;
mod values;

use std::{
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use anyhow::{Result, bail};
use xtask::paths;

use self::{
    cases::{Case, Rendering},
    checks::Checks,
    properties::Reference,
};
use crate::helm::{Helm, output};

/// The folder of this crate in the checkout, which has the values, the schemas and the snapshots.
const FOLDER: &str = "cluster-tests/chart";

/// What the command takes.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Args {
    /// Writes the snapshots in `golden` anew
    #[arg(long)]
    write: bool,
}

/// Runs all of it.
///
/// # Errors
/// When something is not as it should be.
pub fn run(args: &Args) -> Result<()> {
    let root = paths::root()?;
    let folder = root.join(FOLDER);
    let helm = Helm::new()?;
    let reference = Reference::read(&root)?;
    let cases = cases::read(&folder.join("values"))?;
    let mut checks = Checks::default();
    // Python is made ready while Helm works.
    let (python, rendered) = thread::scope(|scope| {
        let python = scope.spawn(schemas::python);
        let rendered = cases::render(&helm, &cases);
        (python.join().expect("it does not panic"), rendered)
    });
    let python = python?;
    let renderings = sorted(rendered, &mut checks);
    checks.add(lint(&helm, &cases));
    for rendering in &renderings {
        properties::check(rendering, &reference, &mut checks);
    }
    thread::scope(|scope| {
        let validated = scope.spawn(|| schemas::check(&python, &folder.join("schemas"), &renderings));
        checks.add(refusals::check(&helm, &folder)?);
        checks.add(upgrades::check(&helm, &reference, &renderings)?);
        checks.add(golden::check(&folder.join("golden"), &renderings, args.write)?);
        let chart = root.join("helm/quorate");
        checks.add(config::check(&chart, &reference, &renderings)?);
        let (found, values) = values::check(&chart)?;
        checks.add(found);
        checks.add(effects::check(&helm, &values, &renderings));
        checks.add(validated.join().expect("it does not panic")?);
        anyhow::Ok(())
    })?;
    report(renderings.len(), &checks)
}

/// What Helm itself finds wrong with the chart.
fn lint(helm: &Helm, cases: &[Case]) -> Checks {
    let mut checks = Checks::default();
    for case in cases.iter().filter(|case| ["default", "everything"].contains(&&*case.name)) {
        let mut command = helm.command(&["lint", "--strict", "--quiet", "--values", "-"]);
        let answer = output(&mut command, &case.values.to_string());
        checks.expect(&case.name, answer.is_ok(), || {
            format!("helm lint: {}", one_line(&answer.unwrap_or_else(|error| error.to_string())))
        });
    }
    checks
}

/// The renderings that Helm has made; that it refused the others is told.
fn sorted(rendered: Vec<Result<Rendering>>, checks: &mut Checks) -> Vec<Rendering> {
    let mut renderings = Vec::new();
    for result in rendered {
        match result {
            Ok(rendering) => renderings.push(rendering),
            Err(error) => checks.expect("helm", false, || one_line(&format!("{error:#}"))),
        }
    }
    renderings
}

fn report(renderings: usize, checks: &Checks) -> Result<()> {
    for line in checks.lines() {
        println!("not ok - {line}");
    }
    let failed = checks.failed();
    println!("in all: {} passed, {failed} failed, in {renderings} renderings", checks.count() - failed);
    if failed > 0 {
        bail!("the chart does not render what it should");
    }
    Ok(())
}

/// What a program wrote over several lines, as one.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Does the work for all items, as many at a time as there are cores, and keeps their order.
fn side_by_side<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let done = Mutex::new(Vec::with_capacity(items.len()));
    let cores = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(at) else { break };
                    let result = work(item);
                    done.lock().expect("no thread panics while it holds the lock").push((at, result));
                }
            });
        }
    });
    let mut done = done.into_inner().expect("no thread panics while it holds the lock");
    done.sort_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_that_is_shared_out_keeps_its_order() {
        let items: Vec<usize> = (0..100).collect();
        assert_eq!(side_by_side(&items, |item| item * 2), items.iter().map(|item| item * 2).collect::<Vec<_>>());
    }

    #[test]
    fn a_refusal_by_helm_is_one_line_and_a_failure() {
        let mut checks = Checks::default();
        assert!(sorted(vec![Err(anyhow::anyhow!("no\n  such value"))], &mut checks).is_empty());
        assert_eq!(checks.lines(), ["helm: no such value"]);
        assert!(report(0, &checks).is_err());
        assert!(report(0, &Checks::default()).is_ok());
    }
}

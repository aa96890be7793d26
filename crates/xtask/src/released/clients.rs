//! Runs the client tests of each release, as they are in its commit, against today's broker.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};

use super::{Build, FIRST, FOURTH, LAST, SECOND, THIRD, compile, folder, sources};
use crate::{cargo, paths};

/// The tests that fail because their old result was wrong.
const CORRECTED: &str = "cluster-tests/compatibility/corrected.txt";
/// A second name for a release's `conformance`, so that its build does not replace today's.
const RUNNER: &str = "released-conformance";
const PORT_OFFSET: &str = "1300";
/// The parts of each release's runner in which clients check what the broker answers.
const PARTS: [(&str, &str); 5] = [
    (FIRST, "stock,bad-input,edges,behaviours"),
    (SECOND, "stock,bad-input,edges,behaviours"),
    (THIRD, "stock,bad-input,edges,behaviours,conversions,amqp10,mqtt,stomp,zeromq"),
    (FOURTH, "stock,bad-input,edges,behaviours,conversions,amqp10,mqtt,stomp,zeromq"),
    (LAST, "stock,bad-input,edges,behaviours,conversions,amqp10,mqtt,stomp,zeromq"),
];

/// Compiles the runner of each release, once on this machine.
pub(crate) fn build(root: &Path) -> Result<()> {
    for (commit, _) in PARTS {
        let runner = folder(commit)?.join(RUNNER);
        if !runner.is_file()
            && let Some(sources) = sources(root, commit)?
        {
            let manifest = sources.join("cluster-tests/conformance/Cargo.toml");
            let program = format!("\n[[bin]]\nname = \"{RUNNER}\"\npath = \"src/main.rs\"\n");
            fs::write(&manifest, fs::read_to_string(&manifest)? + &program)?;
            compile(root, &sources, RUNNER, Build::Unoptimised)?;
            cargo::copy_executable(&paths::target()?.join("debug").join(RUNNER), &runner)?;
        }
    }
    Ok(())
}

/// Fails unless exactly the tests in [`CORRECTED`] fail.
pub(crate) fn run(root: &Path, broker: &Path) -> Result<()> {
    build(root)?;
    let corrected = fs::read_to_string(root.join(CORRECTED)).with_context(|| format!("cannot read {CORRECTED}"))?;
    let mut problems = Vec::new();
    for (commit, parts) in PARTS {
        let Some(sources) = sources(root, commit)? else { continue };
        let mut runner = Command::new(folder(commit)?.join(RUNNER));
        runner.current_dir(sources).arg("--broker").arg(broker).args(["--only", parts, "--port-offset", PORT_OFFSET]);
        runner.args([THIRD, FOURTH, LAST].contains(&commit).then_some("--quick"));
        // Each release installs its own versions of the clients.
        let output = runner.env("XDG_CACHE_HOME", folder(commit)?.join("cache")).output()?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let total = printed.lines().last().filter(|line| line.ends_with(" failed"));
        let errors = String::from_utf8_lossy(&output.stderr);
        println!("{commit}: {}", total.with_context(|| format!("the tests of {commit} did not end: {errors}"))?);
        problems.extend(unexpected(commit, &printed, &corrected));
    }
    ensure!(problems.is_empty(), "fix the broker, or give the reason in {CORRECTED}:\n{}", problems.join("\n"));
    Ok(())
}

/// Returns the failures that are not listed, and the listed tests that have not failed.
fn unexpected(commit: &str, printed: &str, corrected: &str) -> Vec<String> {
    let rows = corrected.lines().filter_map(|line| line.split_once(" | "));
    let rows = rows.filter(|(commits, _)| commits.split(' ').any(|listed| listed == commit));
    let listed: BTreeSet<&str> = rows.filter_map(|(_, rest)| Some(rest.split_once(" | ")?.0)).collect();
    let failed: Vec<&str> = printed.lines().filter_map(|line| line.trim_start().strip_prefix("not ok - ")).collect();
    let new = failed.iter().filter(|line| !listed.iter().any(|test| line.contains(test)));
    let stale = listed.iter().filter(|test| !failed.iter().any(|line| line.contains(**test)));
    let new = new.map(|line| format!("{commit}: {line}"));
    new.chain(stale.map(|test| format!("{commit}: '{test}' is listed, but passes"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_needs_a_reason_and_a_reason_needs_a_failure() {
        let corrected = "a b | known | why\nb | cured | why\nb | no reason";
        let printed = "   ok - cured\n   not ok - known: 1\n   not ok - no reason: 2";
        assert_eq!(unexpected("a", printed, corrected), ["a: no reason: 2"]);
        assert_eq!(unexpected("b", printed, corrected), ["b: no reason: 2", "b: 'cured' is listed, but passes"]);
    }
}

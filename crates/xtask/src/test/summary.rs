//! The end of a test run's output: what was skipped, what failed, and the table of steps. Also the table of `--list`.

use std::time::Duration;

use comfy_table::{CellAlignment, Table, presets::ASCII_MARKDOWN};

use super::{costs::Costs, runner::Outcome, step::Step};

/// Number of failed tests that are named for one step.
const FAILURES_SHOWN: usize = 20;
/// Marks the steps that did not run again.
const EARLIER: &str = "*";

/// Returns the summary of a run of `planned` steps, of which `outcomes` ran.
pub(super) fn render(outcomes: &[Outcome], planned: usize, elapsed: Duration) -> String {
    let mut lines = Vec::new();
    let mut list = |heading: &str, tests: fn(&Outcome) -> &[String]| {
        let named = outcomes.iter().flat_map(|one| tests(one).iter().map(|line| format!("  {}: {line}", one.name)));
        let named: Vec<_> = named.collect();
        if !named.is_empty() {
            lines.push(format!("\n{heading}\n{}", named.join("\n")));
        }
    };
    list("Skipped on every machine:", |outcome| &outcome.tally.excluded);
    list("Skipped because this machine lacks something:", |outcome| &outcome.tally.missing);
    for outcome in outcomes {
        let Some(error) = &outcome.error else { continue };
        lines.push(format!("\n{} failed: {error}. The end of {}:", outcome.name, outcome.log.display()));
        let failures = outcome.tally.failed.iter().filter(|line| !outcome.tail.iter().any(|last| last.trim() == *line));
        let failures = failures.take(FAILURES_SHOWN).chain(outcome.panics.iter().take(FAILURES_SHOWN));
        lines.extend(failures.chain(&outcome.tail).map(|line| format!("  {line}")));
    }
    lines.push(format!("\n{}\n", table(outcomes)));
    let earlier = outcomes.iter().filter(|outcome| outcome.is_from_earlier_run).count();
    if earlier > 0 {
        lines
            .push(format!("{EARLIER} passed for the same files in an earlier run: {earlier}; --fresh runs them again"));
    }
    let now = outcomes.iter().filter(|outcome| !outcome.is_from_earlier_run);
    let cpu_seconds = now.filter_map(|outcome| outcome.tally.cpu_seconds).reduce(|sum, seconds| sum + seconds);
    let cpu = cpu_seconds.map(|seconds| format!(", with {seconds:.0} CPU seconds")).unwrap_or_default();
    lines.push(format!("{} in {:.0} s{cpu}", verdict(outcomes, planned), elapsed.as_secs_f64()));
    lines.join("\n")
}

/// Returns the steps of a run that has not begun, with their recorded costs.
pub(super) fn list(steps: &[Step], costs: &Costs) -> String {
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN).set_header(["step", "seconds", "CPU seconds"]);
    for step in steps {
        let figures = costs.of(step).map(|cost| [cost.seconds, cost.cpu_seconds].map(|figure| figure.to_string()));
        let [seconds, cpu_seconds] = figures.unwrap_or_default();
        table.add_row([step.name.clone(), seconds, cpu_seconds]);
    }
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    format!("{table}\n\n{}", costs.plan(steps))
}

fn table(outcomes: &[Outcome]) -> Table {
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN).set_header(["step", "passed", "failed", "skipped", "seconds", "CPU seconds"]);
    for Outcome { name, tally, elapsed, error, is_from_earlier_run, .. } in outcomes {
        let name = if *is_from_earlier_run { format!("{name} {EARLIER}") } else { name.clone() };
        let failed = tally.failed.len().max(error.is_some().into());
        let skipped = tally.excluded.len() + tally.missing.len();
        // A step that counts no tests, such as a build, is one test.
        let passed = tally.passed.max((failed + skipped == 0).into());
        let seconds = format!("{:.0}", elapsed.as_secs_f64());
        let cpu = tally.cpu_seconds.map(|seconds| format!("{seconds:.0}")).unwrap_or_default();
        table.add_row([name, passed.to_string(), failed.to_string(), skipped.to_string(), seconds, cpu]);
    }
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    table
}

fn verdict(outcomes: &[Outcome], planned: usize) -> String {
    let failed = outcomes.iter().filter(|outcome| outcome.error.is_some()).count();
    let incomplete = outcomes.iter().filter(|outcome| !outcome.tally.missing.is_empty()).count();
    if failed > 0 {
        format!("{failed} of {planned} steps failed and {} did not run,", planned - outcomes.len())
    } else if incomplete > 0 {
        format!("no step failed, but {incomplete} of {planned} skipped tests for which this machine lacks something,")
    } else {
        format!("all {planned} steps passed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(name: &str, output: &[&str], error: Option<&str>) -> Outcome {
        let mut outcome = Outcome { name: name.to_owned(), error: error.map(str::to_owned), ..Outcome::default() };
        output.iter().for_each(|line| outcome.tally.add(line));
        outcome
    }

    #[test]
    fn a_skip_is_named_and_is_not_a_pass() {
        let text =
            render(&[outcome("format", &[], None), outcome("chart", &["skipped: no helm"], None)], 2, Duration::ZERO);
        assert!(text.contains("  chart: skipped: no helm\n"), "{text}");
        assert!(text.contains("| format |      1 |      0 |       0 |       0 |"), "{text}");
        assert!(text.contains("| chart  |      0 |      0 |       1 |       0 |"), "{text}");
        assert!(!text.contains("steps passed"), "{text}");
    }

    #[test]
    fn the_cpu_seconds_of_each_step_are_shown_and_those_of_this_run_are_added_up() {
        let earlier = Outcome { is_from_earlier_run: true, ..outcome("a", &["CPU seconds: 100.0"], None) };
        let outcomes = [earlier, outcome("b", &["CPU seconds: 2.4"], None), outcome("c", &["CPU seconds: 1.4"], None)];
        let text = render(&outcomes, 3, Duration::ZERO);
        assert!(text.contains("| a *  |      1 |      0 |       0 |       0 |         100 |"), "{text}");
        assert!(text.ends_with("all 3 steps passed in 0 s, with 4 CPU seconds"), "{text}");
    }

    #[test]
    fn a_failure_is_repeated_at_the_end_with_the_steps_that_did_not_run() {
        let text = render(&[outcome("edges", &["ok - a", "not ok - b: no"], Some("exit 1"))], 3, Duration::ZERO);
        assert!(text.contains("  not ok - b: no\n"), "{text}");
        assert!(text.ends_with("1 of 3 steps failed and 2 did not run, in 0 s"), "{text}");
    }
}

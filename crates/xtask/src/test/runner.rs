//! Runs steps as child processes, and logs and counts their output.

use std::{
    collections::VecDeque,
    env,
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Command, Stdio},
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::{
    costs::{Cost, Costs},
    passed::Passed,
    schedule::Schedule,
    step::Step,
    tally::Tally,
};
use crate::{cargo, shell};

/// Number of last lines of a failed step that the summary repeats.
const TAIL_LINES: usize = 40;
/// The pause between two reads of a log that has no new line.
const POLL: Duration = Duration::from_millis(100);

/// The result of one step.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) name: String,
    pub(super) tally: Tally,
    pub(super) elapsed: Duration,
    pub(super) log: PathBuf,
    /// The last lines of output, without those of passed tests.
    pub(super) tail: VecDeque<String>,
    /// The place and the first line of each panic. With many test programs, these are far from the end.
    pub(super) panics: Vec<String>,
    pub(super) error: Option<String>,
    /// Set if the step did not run, because it had passed for the same files.
    pub(super) is_from_earlier_run: bool,
}

/// Starts steps, each as this program with `--step`, below one with `--measure`.
#[derive(Debug)]
pub(super) struct Runner {
    logs: PathBuf,
    /// A copy of this program, which a build may replace meanwhile.
    program: PathBuf,
    /// Further arguments for each step.
    arguments: Vec<String>,
    passed: Option<Passed>,
}

impl Runner {
    /// Creates the folder for the logs. Those of steps that do not run again stay in it.
    pub(super) fn new(logs: PathBuf, arguments: Vec<String>, passed: Option<Passed>) -> Result<Self> {
        let program = logs.join(".xtask");
        cargo::copy_executable(&env::current_exe()?, &program)?;
        Ok(Runner { logs, program, arguments, passed })
    }

    /// Runs the steps, and passes each outcome to `ended`. Unless the run `goes_on`, no step starts after a failure. The output of a
    /// step is shown while no other runs, and is always logged.
    pub(super) fn run(
        &self,
        steps: &[Step],
        costs: &Costs,
        goes_on: bool,
        ended: impl Fn(&Outcome) -> Result<()>,
    ) -> Vec<Outcome> {
        let mut schedule = Schedule::new(steps, costs, thread::available_parallelism().map_or(1, usize::from));
        let (is_alone, mut outcomes) = (&AtomicBool::new(false), Vec::new());
        let (sender, results) = mpsc::channel();
        thread::scope(|scope| {
            loop {
                let started: Vec<&Step> = std::iter::from_fn(|| schedule.start()).collect();
                is_alone.store(schedule.running() == 1, Ordering::Relaxed);
                for step in started {
                    let sender = sender.clone();
                    scope.spawn(move || sender.send((step, self.run_step(step, is_alone))).is_ok());
                }
                if schedule.running() == 0 {
                    break;
                }
                let (step, mut outcome) = results.recv().expect("this thread has a sender");
                if let Err(error) = ended(&outcome) {
                    outcome.error.get_or_insert_with(|| format!("{error:#}"));
                }
                schedule.end(step, outcome.error.is_none());
                if outcome.error.is_some() && !goes_on {
                    schedule.stop();
                }
                outcomes.push(outcome);
            }
        });
        outcomes.sort_by_key(|outcome| steps.iter().position(|step| step.name == outcome.name));
        outcomes
    }

    fn run_step(&self, step: &Step, is_shown: &AtomicBool) -> Outcome {
        let name = &*step.name;
        let log = self.logs.join(step.file_name("log"));
        let mut outcome = Outcome { name: name.to_owned(), log, ..Outcome::default() };
        println!("== {name}: started");
        let begin = Instant::now();
        let mut command =
            if step.is_background() { shell::low_priority(&self.program) } else { Command::new(&self.program) };
        command.args(["test", "--measure"]).arg(&self.program).args(["test", "--step", name]).args(&self.arguments);
        // Colours would hide the results from the tally.
        command.env("NO_COLOR", "1");
        // The nodes of tests must neither read nor fill the user's state directory.
        let mut run = || {
            let state = tempfile::tempdir()?;
            follow(command.env(harness::STATE_HOME, state.path()), &mut outcome, is_shown)
        };
        outcome.error = run().err().map(|error| format!("{error:#}"));
        outcome.elapsed = begin.elapsed();
        if let Some(passed) = &self.passed
            && let Err(error) = passed.set(step, &outcome)
        {
            outcome.error.get_or_insert_with(|| format!("its result cannot be recorded: {error:#}"));
        }
        let verdict = if outcome.error.is_some() { "FAILED" } else { "finished" };
        println!("== {name}: {verdict} after {:.0} s", outcome.elapsed.as_secs_f64());
        outcome
    }
}

/// Runs a program with its output in the outcome's log, and reads that as it grows. A pipe would stay open as long as
/// any process that the program leaves behind.
fn follow(command: &mut Command, outcome: &mut Outcome, is_shown: &AtomicBool) -> Result<()> {
    let log = fs::write(&outcome.log, "").and_then(|()| File::options().append(true).open(&outcome.log));
    let log = log.with_context(|| format!("cannot write {}", outcome.log.display()))?;
    let mut reader = BufReader::new(File::open(&outcome.log)?);
    let mut child = command.stdin(Stdio::null()).stderr(log.try_clone()?).stdout(log).spawn()?;
    let mut line = Vec::new();
    let status = loop {
        let status = child.try_wait()?;
        while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            if is_shown.load(Ordering::Relaxed) {
                std::io::stdout().write_all(&line)?;
            }
            outcome.add(String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }
        if let Some(status) = status {
            break status;
        }
        thread::sleep(POLL);
    };
    outcome.add(&String::from_utf8_lossy(&line));
    ensure!(status.success(), "it ended with {status}");
    ensure!(outcome.tally.failed.is_empty(), "it reported failures");
    Ok(())
}

impl Outcome {
    /// Returns whether the step has passed without skipping a test for lack of something.
    pub(super) fn is_complete(&self) -> bool {
        self.error.is_none() && self.tally.missing.is_empty()
    }

    /// Returns the cost of a complete step, rounded up to seconds.
    pub(super) fn cost(&self) -> Option<Cost> {
        let cpu = Duration::try_from_secs_f64(self.tally.cpu_seconds.filter(|_| self.is_complete())?).ok()?;
        Some(Cost { cpu_seconds: cpu.as_secs() + 1, seconds: self.elapsed.as_secs() + 1 })
    }

    fn add(&mut self, line: &str) {
        self.tally.add(line);
        if let Some(place) = self.tail.back().filter(|last| last.contains(" panicked at ") && last.ends_with(':')) {
            self.panics.push(format!("{place} {line}"));
        }
        if !(line.is_empty() || line.trim_start().starts_with("ok - ") || line.ends_with("... ok")) {
            if self.tail.len() == TAIL_LINES {
                self.tail.pop_front();
            }
            self.tail.push_back(line.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(script: &str) -> (Outcome, Result<()>) {
        let folder = tempfile::tempdir().unwrap();
        let mut outcome = Outcome { log: folder.path().join("log"), ..Outcome::default() };
        let result = follow(Command::new("sh").args(["-c", script]), &mut outcome, &AtomicBool::new(false));
        (outcome, result)
    }

    #[test]
    fn both_outputs_are_counted_to_the_last_unfinished_line() {
        let (outcome, result) = run("echo 'ok - a'; echo 'ok - b' >&2; printf 'skipped: no go'");
        result.unwrap();
        assert_eq!(outcome.tally.passed, 2);
        assert_eq!(outcome.tally.missing, ["skipped: no go"]);
    }

    #[test]
    fn a_panic_is_kept_however_much_follows() {
        let (outcome, _) = run(r#"echo "thread 'a' panicked at b.rs:1:2:"; echo 'no node'; seq 100"#);
        assert_eq!(outcome.panics, ["thread 'a' panicked at b.rs:1:2: no node"]);
    }

    #[test]
    fn a_step_fails_by_its_status_or_by_a_failed_test() {
        assert!(run("echo 'ok - a'; exit 3").1.is_err());
        assert!(run("echo 'not ok - a: no'").1.is_err());
    }
}

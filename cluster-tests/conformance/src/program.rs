//! Runs programs that print a line per behaviour, one alone or several side by side.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{RecvTimeoutError, sync_channel},
    thread::{self, ScopedJoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, bail, ensure};

use crate::report::Report;

/// The most lines that wait for their reader: a program that prints more goes on as they are read.
const LINES_WAITING_MAX: usize = 64;

/// A program that tests behaviours.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) title: String,
    pub(crate) command: Command,
    /// How long the program may run before it is ended.
    pub(crate) limit: Duration,
}

/// Returns the command for a pytest suite that starts its own nodes, with their files in `target/SUITE`.
pub(crate) fn pytest(interpreter: &Path, root: &Path, suite: &str, broker: &Path) -> Result<Command> {
    let (suites, mut command) = (root.join("cluster-tests/conformance/suites"), Command::new(interpreter));
    fs::create_dir_all(root.join("target"))?;
    command.args("-B -m pytest -p pytest_lines -p no:terminal -p no:cacheprovider --capture=sys".split(' '));
    command.arg("--basetemp").arg(root.join("target").join(suite));
    command.env("QUORATE_BINARY", fs::canonicalize(broker)?);
    command.env("PYTHONPATH", &suites).env("SUITE", suite).env("SKIPPED", suites.join("skipped.txt"));
    Ok(command)
}

/// Runs a program and hands on its lines as they come. A behaviour that failed is no error here: it is in the lines.
pub(crate) fn follow(command: &mut Command, limit: Duration, mut line: impl FnMut(&str)) -> Result<()> {
    let deadline = Instant::now() + limit;
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().context("cannot start it")?;
    let output = child.stdout.take().context("it has no output")?;
    let (sender, lines) = sync_channel(LINES_WAITING_MAX);
    // Ends when the program's output does, or nobody listens any more.
    thread::spawn(move || BufReader::new(output).lines().map_while(Result::ok).all(|text| sender.send(text).is_ok()));
    let mut failed = false;
    loop {
        match lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(text) => {
                failed |= text.starts_with("not ok - ");
                line(&text);
            }
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                end(&mut child)?;
                bail!("it did not end within {} s", limit.as_secs());
            }
        }
    }
    let status = child.wait()?;
    ensure!(status.success() || failed, "it ended with {status}");
    Ok(())
}

fn end(child: &mut Child) -> Result<()> {
    child.kill().context("cannot end it")?;
    child.wait().map(drop).context("cannot end it")
}

/// Runs programs side by side, and reports the lines of each under its title when it has ended.
pub(crate) fn run_all(programs: Vec<Result<Program>>, report: &mut Report) {
    thread::scope(|scope| {
        let running = programs
            .into_iter()
            .map(|program| scope.spawn(move || program.map(|program| (program.title.clone(), lines_of(program)))))
            .collect::<Vec<_>>();
        for program in running {
            match program.join().unwrap_or_else(|_| Err(anyhow!("the runner failed"))) {
                Ok((title, (lines, result))) => {
                    report.heading(&title);
                    let before = report.count();
                    lines.iter().for_each(|line| report.line(line));
                    let nothing = report.count() == before;
                    if result.is_err() || nothing {
                        let outcome = result.and(Err(anyhow!("it looked at nothing")));
                        report.record(&format!("{title} runs to its end"), outcome);
                    }
                }
                Err(error) => report.record("what a suite needs can be had", Err(error)),
            }
        }
    });
}

/// Waits for a thread that runs a program, and reports the lines that it returns.
pub(crate) fn report_lines(thread: ScopedJoinHandle<'_, Result<Vec<String>>>, report: &mut Report) {
    let before = report.count();
    let lines = thread.join().unwrap_or_else(|_| Err(anyhow!("the runner failed")));
    let result = lines.map(|lines| lines.iter().for_each(|line| report.line(line)));
    if result.is_err() || report.count() == before {
        report.record("the program runs to its end", result.and(Err(anyhow!("it looked at nothing"))));
    }
}

fn lines_of(mut program: Program) -> (Vec<String>, Result<()>) {
    let mut lines = Vec::new();
    let result = follow(&mut program.command, program.limit, |line| lines.push(line.to_owned()));
    (lines, result)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn a_program_that_hangs_is_ended() {
        let error = follow(&mut shell("exec sleep 3600"), Duration::ZERO, |_| ()).unwrap_err();
        assert_eq!(error.to_string(), "it did not end within 0 s");
    }

    #[test]
    fn a_program_that_fails_without_saying_what_is_a_failure_itself() {
        let limit = Duration::from_hours(1);
        assert!(follow(&mut shell("echo 'ok - a'; exit 3"), limit, |_| ()).is_err());
        assert!(follow(&mut shell("echo 'not ok - a: no'; exit 1"), limit, |_| ()).is_ok());
        let mut report = Report::default();
        let program = |script| Ok(Program { title: "it".to_owned(), command: shell(script), limit });
        run_all(vec![program("true"), program("echo 'ok - a'")], &mut report);
        assert_eq!(report.count(), 2);
        assert!(report.finish().is_err());
    }
}

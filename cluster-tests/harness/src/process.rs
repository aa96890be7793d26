//! The process of a node, and its log.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::{Context, Result, anyhow};
use rustix::process::{Pid, Signal, kill_process};

use crate::wait;

/// The number of lines that an error shows of a log.
const LOG_TAIL_LINES: usize = 25;

/// A program whose output goes to a log. It is killed when this is dropped.
#[derive(Debug)]
pub struct Process {
    /// Behind a lock, since asking whether it runs reaps it if it has ended.
    child: Mutex<Child>,
    log: PathBuf,
}

impl Process {
    /// Starts a program, and appends its output to a file.
    ///
    /// # Errors
    /// When the file cannot be opened or the program cannot be started.
    pub fn spawn(command: &mut Command, log: &Path) -> Result<Self> {
        let output = File::options().create(true).append(true).open(log);
        let output = output.with_context(|| format!("cannot open {}", log.display()))?;
        command.stdin(Stdio::null()).stderr(output.try_clone()?).stdout(output);
        let child = command.spawn().with_context(|| format!("cannot start {}", command.get_program().display()))?;
        Ok(Process { child: Mutex::new(child), log: log.to_owned() })
    }

    /// Lets the program outlive this one, and returns its process id.
    pub fn detach(self) -> u32 {
        let pid = self.child().id();
        std::mem::forget(self);
        pid
    }

    /// Returns the process id while the program runs.
    pub fn pid(&self) -> Option<u32> {
        self.exit_status().is_none().then(|| self.child().id())
    }

    /// Returns the status with which the program has ended; `None` while it runs.
    pub fn exit_status(&self) -> Option<ExitStatus> {
        self.child().try_wait().expect("it is a child of this process")
    }

    /// Sends SIGHUP.
    ///
    /// # Errors
    /// When the program has ended.
    pub fn hang_up(&self) -> Result<()> {
        self.signal(Signal::HUP)
    }

    /// Sends SIGTERM, and waits until the program has ended.
    ///
    /// # Errors
    /// When it had ended before, or still runs after `limit`.
    pub fn stop(&self, limit: Duration) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.wait_ended(limit)
    }

    /// Waits until the program has ended.
    ///
    /// # Errors
    /// When it still runs after `limit`.
    pub fn wait_ended(&self, limit: Duration) -> Result<ExitStatus> {
        wait::until(limit, || self.exit_status().context("it still runs")).with_context(|| log_tail(&self.log))
    }

    /// Repeats an attempt as [`until`](crate::until) does, for as long as the program runs.
    ///
    /// # Errors
    /// When the program ends, or `limit` is over. The error has the end of the log.
    pub fn until<T>(&self, limit: Duration, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
        let result = wait::until(limit, || match self.exit_status() {
            Some(status) => Ok(Err(anyhow!("it ended with {status}"))),
            None => attempt().map(Ok),
        });
        result.flatten().with_context(|| log_tail(&self.log))
    }

    /// Returns the log so far.
    pub fn log(&self) -> String {
        read(&self.log)
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        // The id of a process that was reaped may be another's by now.
        self.pid().with_context(|| format!("it has ended; {}", log_tail(&self.log)))?;
        Ok(kill_process(Pid::from_child(&self.child()), signal)?)
    }

    fn child(&self) -> MutexGuard<'_, Child> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let mut child = self.child();
        // It may have ended by itself.
        child.kill().ok();
        child.wait().ok();
    }
}

/// Returns the path and the last lines of a log, for an error.
pub fn log_tail(file: &Path) -> String {
    let log = read(file);
    let lines: Vec<&str> = log.lines().collect();
    format!("the end of {}:\n{}\n", file.display(), lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n"))
}

fn read(log: &Path) -> String {
    String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_hours(1);

    #[test]
    fn a_wait_ends_with_the_program_and_shows_its_log() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        let process = Process::spawn(command.args(["-c", "echo no disk >&2; exit 3"]), &folder.path().join("log"));
        let error = format!("{:#}", process.unwrap().until(LONG, || None::<()>.context("not ready")).unwrap_err());
        assert!(error.contains("no disk") && error.ends_with("it ended with exit status: 3"), "{error}");
    }

    #[test]
    fn a_program_ends_when_it_is_stopped_or_dropped() {
        let sleep = || Process::spawn(Command::new("sleep").arg("3600"), Path::new("/dev/null")).unwrap();
        let stopped = sleep();
        assert!(!stopped.stop(LONG).unwrap().success());
        assert!(stopped.pid().is_none() && stopped.hang_up().is_err());
        let pid = Pid::from_child(&sleep().child());
        assert!(rustix::process::test_kill_process(pid).is_err());
    }
}

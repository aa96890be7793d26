//! Processes that run in the background, also beyond the task that starts them.

use std::{
    fs,
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, Command},
    time::Duration,
};

use anyhow::{Result, ensure};
use harness::Process;

use crate::shell;

/// A child process that is killed when this is dropped.
pub(crate) struct KillOnDrop(pub(crate) Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may have ended by itself.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Starts a program in a process group of its own, with its output appended to a file; returns its process id.
///
/// # Errors
/// When the file cannot be opened or the program cannot be started.
pub fn spawn_detached(command: &mut Command, log: &Path) -> Result<u32> {
    Ok(Process::spawn(command.process_group(0), log)?.detach())
}

/// Returns when a process started, as the system writes it; `None` once it has ended. The time tells it from a later process
/// with the same id. The command line cannot: it is wrong or cut short while a process becomes another program.
pub fn start_time(pid: u32) -> Option<String> {
    if Path::new("/proc/self").exists() {
        return start_time_in(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?).map(str::to_owned);
    }
    let line = shell::capture(Command::new("ps").args(["-o", "stat=,lstart=", "-p", &pid.to_string()])).ok()?;
    let (state, time) = line.trim().split_once(' ')?;
    (!state.starts_with('Z')).then(|| time.trim().to_owned())
}

/// Sends a signal, named as `kill -s` names it.
///
/// # Errors
/// When there is no such process, or the user may not send it signals.
pub fn signal(pid: u32, name: &str) -> Result<()> {
    shell::quiet(Command::new("sh").args(["-c", "kill -s \"$1\" \"$2\"", "sh", name, &pid.to_string()]))
}

/// Waits until the process is gone.
///
/// # Errors
/// When the process is still there after `timeout`.
pub fn wait_until_gone(pid: u32, timeout: Duration) -> Result<()> {
    harness::until(timeout, || {
        ensure!(start_time(pid).is_none(), "process {pid} is still there");
        Ok(())
    })
}

/// Reads the start time from a line of `/proc/<pid>/stat` (the program's name in it may hold anything), if any thread runs.
/// The first thread of a killed process is a zombie while others still end, for example in an fsync; until the last has
/// ended, the process's sockets stay open.
fn start_time_in(stat: &str) -> Option<&str> {
    /// Where the number of threads and the start time stand, counted from the state.
    const THREADS: usize = 17;
    const START_TIME: usize = 19;
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
    let has_ended = fields[0] == "Z" && fields.get(THREADS)?.parse::<u32>().ok()? <= 1;
    if has_ended { None } else { fields.get(START_TIME).copied() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_known_while_it_becomes_other_programs_and_until_it_is_killed() {
        let folder = tempfile::tempdir().unwrap();
        let (mut script, log) = (Command::new("sh"), folder.path().join("log"));
        let pid = spawn_detached(script.args(["-c", "exec env sh -c 'echo; exec sleep 3600'"]), &log).unwrap();
        let started = start_time(pid).unwrap();
        while fs::read(&log).unwrap().is_empty() {
            assert_eq!(start_time(pid).unwrap(), started);
        }
        assert_eq!(start_time(pid).unwrap(), started);
        signal(pid, "KILL").unwrap();
        wait_until_gone(pid, Duration::from_hours(1)).unwrap();
    }

    #[test]
    fn a_killed_process_is_gone_when_its_last_thread_is() {
        let stat = |state, threads| {
            format!("12 (a) b) {state} 1 12 12 0 -1 4227084 2938 0 19 2 1 3 3 1 20 0 {threads} 0 1109546 0 0")
        };
        assert_eq!(start_time_in(&stat("S", 1)), Some("1109546"));
        assert_eq!(start_time_in(&stat("Z", 2)), Some("1109546"));
        assert_eq!(start_time_in(&stat("Z", 1)), None);
        assert_eq!(start_time_in("12"), None);
    }
}

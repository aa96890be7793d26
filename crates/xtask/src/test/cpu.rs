//! Measures the CPU time of a program and of all that it starts.
//!
//! The kernel adds a process's time to the parent that waits for it. Nodes outlive the programs that start them, so the
//! measuring process adopts orphans and waits for them. It must have no other children, and is therefore a process of
//! its own.

use std::{
    ffi::OsString,
    fs,
    process::{self, Command},
};

use anyhow::{Context, Result};
use rustix::{
    io::Errno,
    process::{Pid, WaitOptions, wait},
};

/// The start of the line that reports the time.
pub(super) const REPORT: &str = "CPU seconds: ";
/// The unit of times in `/proc`, which is the same on all platforms that we run on.
const TICKS_PER_SECOND: f64 = 100.0;
/// The places of `cutime` and `cstime` in `/proc/PID/stat`, counted from the field after the program's name.
const CHILDREN_TIMES: [usize; 2] = [13, 14];

/// Runs a program, prints its CPU seconds where the system reports them, and exits with its status.
pub(super) fn measure(program: &OsString, arguments: &[OsString]) -> Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_child_subreaper(Some(rustix::process::getpid())).context("cannot adopt orphaned processes")?;
    let child = Command::new(program).args(arguments).spawn().with_context(|| format!("cannot start {program:?}"))?;
    let status = loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == Pid::from_child(&child) => break status,
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error).with_context(|| format!("cannot wait for {program:?}")),
        }
    };
    // These had ended, and the program had not waited for them.
    while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
    if let Some(seconds) = seconds_of_children() {
        println!("\n{REPORT}{seconds:.1}");
    }
    match status.exit_status() {
        Some(code) => process::exit(code),
        None => anyhow::bail!("{program:?} was killed by signal {}", status.terminating_signal().unwrap_or_default()),
    }
}

fn seconds_of_children() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
    let mut ticks = 0.0;
    for place in CHILDREN_TIMES {
        ticks += fields.get(place)?.parse::<f64>().ok()?;
    }
    Some(ticks / TICKS_PER_SECOND)
}

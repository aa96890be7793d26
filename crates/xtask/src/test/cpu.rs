//! Measures the CPU time of a program and of all that it starts.
//!
//! The kernel adds a process's time to the parent that waits for it. Nodes outlive the programs that start them, so the
//! measuring process adopts orphans and waits for them. It must have no other children, and is therefore a process of
//! its own.

use std::{
    ffi::OsString,
    process::{self, Command},
};

use anyhow::{Context, Result};
use rustix::{
    io::Errno,
    process::{Pid, WaitOptions, wait},
};

use crate::cpu_time;

/// The start of the line that reports the time.
pub(super) const REPORT: &str = "CPU seconds: ";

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
    if let Some(seconds) = cpu_time::of_children() {
        println!("\n{REPORT}{seconds:.1}");
    }
    match status.exit_status() {
        Some(code) => process::exit(code),
        None => anyhow::bail!("{program:?} was killed by signal {}", status.terminating_signal().unwrap_or_default()),
    }
}

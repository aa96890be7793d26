//! The resident memory of nodes, as the kernel reports it.

use std::{
    fs,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};

use super::KIB;
use crate::world::World;

/// The pause between two samples.
const PAUSE: Duration = Duration::from_millis(10);

/// A thread that records the peak of each node.
pub(super) struct Watch {
    /// Dropped to stop the thread.
    running: Sender<()>,
    thread: JoinHandle<Vec<usize>>,
}

impl Watch {
    pub(super) fn start(world: &World) -> Self {
        let pids: Vec<_> = world.all().into_iter().map(|node| world.pid(node)).collect();
        let (running, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut peaks = vec![0; pids.len()];
            loop {
                for (peak, pid) in peaks.iter_mut().zip(&pids) {
                    *peak = pid.and_then(resident_mib).unwrap_or(0).max(*peak);
                }
                if stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout) {
                    return peaks;
                }
            }
        });
        Watch { running, thread }
    }

    /// Returns the peak of each node. Unit: MiB.
    pub(super) fn finish(self) -> Result<Vec<usize>> {
        drop(self.running);
        let peaks = self.thread.join().map_err(|_| anyhow!("the memory watch panicked"))?;
        ensure!(!peaks.contains(&0), "cannot read the memory of a node");
        Ok(peaks)
    }
}

/// Returns the resident memory of a process; `None` if it has ended.
pub(super) fn resident_mib(pid: u32) -> Option<usize> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.strip_suffix("kB"))?;
    Some(kib.trim().parse::<usize>().ok()? / KIB)
}

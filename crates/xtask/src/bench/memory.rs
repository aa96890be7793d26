//! The resident memory of processes, as Linux shows it under `/proc`.

use std::{
    fs,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

/// Allocators keep freed memory for seconds, so no peak falls between two readings.
const INTERVAL: Duration = Duration::from_millis(50);

/// Returns the resident memory of a process; `None` if it has ended.
pub(super) fn resident_kib(pid: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?.split_whitespace().next()?.parse().ok()
}

/// Runs `work`, and returns its result with the most memory that these processes had together meanwhile, in MiB.
pub(super) fn with_peak_mib<T>(pids: &[u32], work: impl FnOnce() -> T) -> (T, Option<f64>) {
    let total_kib = || pids.iter().copied().filter_map(resident_kib).sum::<f64>();
    let mut peak_kib = total_kib();
    let result = thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        let peak_kib = &mut peak_kib;
        scope.spawn(move || {
            while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                *peak_kib = peak_kib.max(total_kib());
            }
        });
        work()
    });
    (result, (!pids.is_empty()).then(|| peak_kib.max(total_kib()) / 1024.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_peak_includes_what_the_work_has_taken() {
        let (taken, peak) = with_peak_mib(&[std::process::id(), u32::MAX], || vec![1_u8; 64 << 20]);
        assert!(peak.unwrap() >= 64.0, "{peak:?} MiB with {} bytes", taken.len());
        assert_eq!(with_peak_mib(&[], || 1), (1, None));
    }
}

//! How much memory the process uses and may use, as the operating system counts it, and the return of freed memory.

mod control_groups;

use std::{fs, path::Path};

/// The unit of /proc.
const KIB: u64 = 1024;

/// Resident memory of this process. `None` where the system does not tell. Unit: bytes.
pub(crate) fn resident_bytes() -> Option<u64> {
    field_kib(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:").map(|kib| kib * KIB)
}

/// Memory that the process may use: that of the machine, or of a control group that it is in when that is less. `None` where the
/// system does not tell. Unit: bytes.
pub(crate) fn limit_bytes() -> Option<u64> {
    let machine = field_kib(&fs::read_to_string("/proc/meminfo").ok()?, "MemTotal:").map(|kib| kib * KIB);
    machine.into_iter().chain(control_groups::limit(Path::new("/"))).min()
}

/// Has a thread of the allocator return freed memory to the operating system, within about ten seconds. Without it, a
/// thread returns memory only while it allocates more: a node that an alarm has made idle would stay above its limit.
pub(crate) fn return_freed_memory() {
    let started = tikv_jemalloc_ctl::max_background_threads::write(1)
        .and_then(|()| tikv_jemalloc_ctl::background_thread::write(true));
    if let Err(error) = started {
        tracing::warn!(%error, "cannot start the allocator's background thread, an idle node may keep freed memory");
    }
}

/// The value of a line such as `VmRSS:     1234 kB`.
fn field_kib(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_uses_memory_and_less_than_there_is() {
        let (resident, limit) = (resident_bytes().unwrap(), limit_bytes().unwrap());
        assert!(resident > 0 && resident < limit, "{resident} of {limit}");
    }
}

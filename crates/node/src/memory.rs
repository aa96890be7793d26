//! How much memory the process uses and may use, as the operating system counts it, and the return of freed memory.

mod control_groups;

use std::path::Path;

use replication::{ResourceLimits, Resources};
use telemetry::procfs::machine_memory_bytes;
pub(crate) use telemetry::procfs::resident_bytes;

/// Memory that the process may use: that of the machine, or of a control group that it is in when that is less. `None` where the
/// system does not tell. Unit: bytes.
pub(crate) fn limit_bytes() -> Option<u64> {
    machine_memory_bytes().into_iter().chain(control_groups::limit(Path::new("/"))).min()
}

/// Returns the resources of this process, with these limits.
pub(crate) fn resources(limits: ResourceLimits) -> Resources {
    Resources::new(limits, limit_bytes(), resident_bytes).with_purge(purge)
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

/// Returns all freed memory to the operating system at once.
fn purge() {
    use tikv_jemalloc_ctl::{Access, AsName, arenas};
    for arena in 0..arenas::narenas::read().unwrap_or(0) {
        let key = format!("arena.{arena}.dirty_decay_ms\0");
        // An arena that no thread has used has no such setting.
        let Ok(delay_ms): Result<usize, _> = key.name().read() else { continue };
        if let Err(error) = key.name().write(0_usize).and_then(|()| key.name().write(delay_ms)) {
            tracing::warn!(%error, arena, "cannot return freed memory to the operating system");
        }
    }
}

#[cfg(test)]
mod tests {
    use tikv_jemalloc_ctl::{Access, AsName};

    use super::*;

    #[test]
    fn the_allocator_keeps_large_blocks_for_reuse() {
        let threshold: usize = b"opt.oversize_threshold\0".name().read().unwrap();
        assert_eq!(threshold, 0);
    }

    #[test]
    fn the_process_uses_memory_and_less_than_there_is() {
        let (resident, limit) = (resident_bytes().unwrap(), limit_bytes().unwrap());
        assert!(resident > 0 && resident < limit, "{resident} of {limit}");
    }
}

//! Keeps the runs on one machine apart. Each has a slot, whose number is in the names of its networks and folders.
//!
//! A run removes what an earlier one has left in its slot, however that ended.

use std::{
    env,
    fs::{File, TryLockError},
    sync::OnceLock,
};

use anyhow::{Context, Result, bail};

const SLOTS: u8 = 32;

/// This run's number, and the lock that keeps it.
static SLOT: OnceLock<(u8, File)> = OnceLock::new();

/// Takes the first free slot for this process.
///
/// # Errors
/// When other runs have all slots, or a lock file cannot be made.
pub fn claim() -> Result<()> {
    for number in 0..SLOTS {
        let path = env::temp_dir().join(format!("quorate-faults-{number}.lock"));
        let lock = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        match lock.try_lock() {
            Ok(()) => {
                SLOT.get_or_init(|| (number, lock));
                return Ok(());
            }
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(error).context("cannot lock a slot"),
        }
    }
    bail!("{SLOTS} other runs are under way on this machine")
}

/// Returns the number of this run's slot.
pub(crate) fn number() -> u8 {
    SLOT.get().map_or(0, |(number, _)| *number)
}

/// Returns the name of a folder of this run. That of the first slot has no number.
pub fn folder(name: &str) -> String {
    if number() == 0 { name.to_owned() } else { format!("{name}-{}", number()) }
}

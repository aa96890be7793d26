//! How much memory and disk this node uses, and the limits at which it blocks publishers on all nodes.

#[cfg(feature = "rocks")]
mod caches;
#[cfg(feature = "rocks")]
mod sizes;
#[cfg(feature = "rocks")]
mod watch;

use parking_lot::Mutex;

/// An amount of memory or disk.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Amount {
    /// A number of bytes.
    Bytes(u64),
    /// A fraction, or a multiple, of the memory that the node may use.
    OfMemory(f64),
}

/// The limits at which a node blocks publishers. As an order, `None` leaves a limit as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ResourceLimits {
    /// Most memory that the node may use.
    pub memory: Option<Amount>,
    /// Least free space on the disk, beside what the store needs.
    pub disk_free: Option<Amount>,
}

/// Limits in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LimitBytes {
    /// Most memory; `None` when it depends on the machine's memory, and that is not known.
    pub memory: Option<u64>,
    /// Least free space on the disk.
    pub disk_free: u64,
}

/// The memory and the disk of this node, and the limits that are in force: those of the configuration until operators
/// set others.
#[derive(Debug)]
pub struct Resources {
    limits: Mutex<ResourceLimits>,
    /// What the machine or the control group has.
    memory_available: Option<u64>,
    memory_used: fn() -> Option<u64>,
    /// Returns freed memory to the system. Locked while it runs.
    purge: Mutex<fn()>,
    /// Free space when the disk was looked at last.
    disk_free: Mutex<Option<u64>>,
    /// What the store needed then.
    disk_needed: Mutex<u64>,
}

impl Resources {
    /// Takes the configured limits, the memory that the process may use, and how to find out what it uses. Unit: bytes;
    /// `None` means that the system does not tell.
    pub fn new(limits: ResourceLimits, memory_available: Option<u64>, memory_used: fn() -> Option<u64>) -> Self {
        Resources {
            limits: Mutex::new(limits),
            memory_available,
            memory_used,
            purge: Mutex::new(|| {}),
            disk_free: Mutex::default(),
            disk_needed: Mutex::default(),
        }
    }

    /// Sets the function that returns freed memory to the system at once.
    #[must_use]
    pub fn with_purge(self, purge: fn()) -> Self {
        Resources { purge: Mutex::new(purge), ..self }
    }

    /// Sets the limits that are given.
    pub fn set_limits(&self, new: ResourceLimits) {
        let mut limits = self.limits.lock();
        limits.memory = new.memory.or(limits.memory);
        limits.disk_free = new.disk_free.or(limits.disk_free);
    }

    /// Returns the limits that are in force.
    pub fn limits(&self) -> LimitBytes {
        let limits = *self.limits.lock();
        let in_bytes = |amount: Option<Amount>| bytes(amount?, self.memory_available);
        LimitBytes { memory: in_bytes(limits.memory), disk_free: in_bytes(limits.disk_free).unwrap_or(0) }
    }

    /// Returns the resident memory of the process. Near the limit, freed memory is returned first, so that it neither raises
    /// an alarm nor gets a client disconnected. Unit: bytes.
    pub fn memory_used(&self) -> Option<u64> {
        let used = (self.memory_used)()?;
        if !self.is_near_limit(used) {
            return Some(used);
        }
        let purge = self.purge.lock();
        purge();
        (self.memory_used)()
    }

    fn is_near_limit(&self, used: u64) -> bool {
        self.limits().memory.is_some_and(|limit| used > limit / 4 * 3)
    }

    /// Returns the free disk space when it was looked at last. Asks nothing of the disk, which may hang. Unit: bytes.
    pub fn disk_free(&self) -> Option<u64> {
        *self.disk_free.lock()
    }

    /// Returns the free disk space below which the alarm stands: the limit, and what the store needs. Unit: bytes.
    pub fn disk_alarm_below(&self) -> u64 {
        self.limits().disk_free.saturating_add(*self.disk_needed.lock())
    }
}

/// Unit: bytes. `None` when it depends on the machine's memory, and that is not known.
fn bytes(amount: Amount, available: Option<u64>) -> Option<u64> {
    match amount {
        Amount::Bytes(bytes) => Some(bytes),
        #[expect(
            clippy::as_conversions,
            clippy::cast_possible_truncation,
            clippy::cast_precision_loss,
            clippy::cast_sign_loss,
            reason = "a part of a size, to the nearest kilobyte or so"
        )]
        Amount::OfMemory(part) => available.map(|available| (available as f64 * part) as u64),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relative_limit_is_a_part_of_what_there_is() {
        assert_eq!(bytes(Amount::OfMemory(0.5), Some(1000)), Some(500));
        assert_eq!(bytes(Amount::OfMemory(0.5), None), None);
        assert_eq!(bytes(Amount::Bytes(7), None), Some(7));
    }

    #[test]
    fn what_operators_do_not_set_stays_as_it_is() {
        let configured = ResourceLimits { disk_free: Some(Amount::Bytes(5)), memory: Some(Amount::OfMemory(0.5)) };
        let resources = Resources::new(configured, Some(1000), || None);
        assert_eq!(resources.limits(), LimitBytes { memory: Some(500), disk_free: 5 });
        resources.set_limits(ResourceLimits { memory: Some(Amount::Bytes(1)), disk_free: None });
        assert_eq!(resources.limits(), LimitBytes { memory: Some(1), disk_free: 5 });
        resources.set_limits(ResourceLimits { memory: None, disk_free: Some(Amount::OfMemory(2.0)) });
        assert_eq!(resources.limits(), LimitBytes { memory: Some(1), disk_free: 2000 });
    }
}

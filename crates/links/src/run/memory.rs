//! Bounds the memory of the messages that a node's links hold. Blocked links cannot take another virtual host's share.

use parking_lot::Mutex;
use types::fair::FairBudget;

/// The size of the messages at which one link stops receiving. Unit: bytes.
const WINDOW_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The size of the messages of all links at which each virtual host is limited to its share. Unit: bytes.
const NODE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The memory of all links of a node, by virtual host.
#[derive(Debug)]
pub(crate) struct Memory(Mutex<FairBudget<String>>);

/// The memory of one link or shared connection, which is released on drop.
pub(crate) struct Account<'a> {
    memory: &'a Memory,
    vhost: String,
    bytes: usize,
}

impl Memory {
    pub(crate) fn new() -> Self {
        Memory(Mutex::new(FairBudget::new(NODE_BYTES_MAX)))
    }

    pub(crate) fn account(&self, vhost: &str) -> Account<'_> {
        Account { memory: self, vhost: vhost.to_owned(), bytes: 0 }
    }
}

impl Account<'_> {
    /// Records what the link holds, and returns whether it may receive more. A link that holds nothing always may.
    pub(crate) fn update(&mut self, bytes: usize) -> bool {
        let mut budget = self.memory.0.lock();
        budget.add(&self.vhost, bytes);
        budget.release(&self.vhost, self.bytes);
        self.bytes = bytes;
        bytes == 0 || (bytes < WINDOW_BYTES_MAX && budget.has_room(&self.vhost, 0))
    }
}

impl Drop for Account<'_> {
    fn drop(&mut self) {
        self.update(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocked_links_slow_down_only_their_own_virtual_host() {
        let memory = Memory::new();
        let mut blocked: Vec<_> = (0..NODE_BYTES_MAX / WINDOW_BYTES_MAX).map(|_| memory.account("a")).collect();
        assert!(blocked.iter_mut().all(|link| !link.update(WINDOW_BYTES_MAX)));
        assert!(memory.account("a").update(0));
        assert!(!memory.account("a").update(1));
        assert!(memory.account("b").update(WINDOW_BYTES_MAX - 1));
        drop(blocked);
        assert!(memory.account("a").update(1));
    }
}

//! A stored offset that was read back is not lost.
//!
//! `StoreOffset` has no response, and one from a broken connection may take effect late or never. A query may therefore
//! return any value that was sent, except one that is known to have been replaced before the query began.

/// The writes to one name.
#[derive(Debug)]
pub(super) struct StoredOffset(Vec<Write>);

#[derive(Debug)]
struct Write {
    value: Option<u64>,
    /// The time at which a query first returned it.
    seen_at: Option<u64>,
    /// The time at which a later query returned another value.
    replaced_at: Option<u64>,
}

impl Default for StoredOffset {
    fn default() -> Self {
        StoredOffset(vec![Write { value: None, seen_at: Some(0), replaced_at: None }])
    }
}

impl StoredOffset {
    pub(super) fn store(&mut self, offset: u64) {
        self.0.push(Write { value: Some(offset), seen_at: None, replaced_at: None });
    }

    /// Returns whether a query that took from `begin` to `now` may return `found`.
    pub(super) fn read(&mut self, begin: u64, now: u64, found: Option<u64>) -> bool {
        let is_match = |write: &&mut Write| write.value == found && write.replaced_at.is_none_or(|at| at > begin);
        // Writes of one value are seen in the order in which they were sent, so this prefers one that was seen.
        let Some(write) = self.0.iter_mut().find(is_match) else { return false };
        write.seen_at.get_or_insert(now);
        for write in &mut self.0 {
            if write.value != found && write.seen_at.is_some_and(|at| at < begin) {
                write.replaced_at.get_or_insert(now);
            }
        }
        true
    }
}

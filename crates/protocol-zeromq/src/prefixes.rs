//! The subscriptions of a SUB socket.

use std::{collections::BTreeMap, ops::Bound};

use crate::end::{Cause, End};

const PREFIXES_MAX: usize = 4096;
const PREFIX_BYTES_MAX: usize = 255;

/// Each prefix with the number of its subscriptions.
#[derive(Debug, Default)]
pub(crate) struct Prefixes(BTreeMap<Box<[u8]>, u64>);

impl Prefixes {
    pub(crate) fn add(&mut self, prefix: &[u8]) -> Result<(), End> {
        if prefix.len() > PREFIX_BYTES_MAX || (self.0.len() == PREFIXES_MAX && !self.0.contains_key(prefix)) {
            return Err(Cause::Invalid
                .with(format!("a socket may have {PREFIXES_MAX} prefixes of up to {PREFIX_BYTES_MAX} bytes")));
        }
        *self.0.entry(prefix.into()).or_default() += 1;
        Ok(())
    }

    pub(crate) fn remove(&mut self, prefix: &[u8]) {
        match self.0.get_mut(prefix) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.0.remove(prefix)),
        }
    }

    /// Returns the most memory that they can take. Unit: bytes.
    pub(crate) fn bytes_max(&self) -> usize {
        self.0.len() * PREFIX_BYTES_MAX
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn matches(&self, mut topic: &[u8]) -> bool {
        // Any prefix of the topic is also one of the entry that is sorted right before the topic.
        while let Some((before, _)) = self.0.range::<[u8], _>((Bound::Unbounded, Bound::Included(topic))).next_back() {
            let common = before.iter().zip(topic).take_while(|(one, other)| one == other).count();
            if common == before.len() {
                return true;
            }
            topic = &topic[..common];
        }
        false
    }
}

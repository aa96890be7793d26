//! Large collections that an entry has dropped. Freeing one can take a tenth of a second, so the host may do that on another thread.

use std::fmt;

/// A smaller collection is freed at once.
const OBJECTS_MIN: u64 = 100_000;

/// Memory that is no part of a machine's state any more. Dropping it frees it.
#[derive(Default)]
pub struct Garbage(Vec<Box<dyn Send + Sync>>);

impl Garbage {
    /// Takes a value that has about that many objects.
    pub(crate) fn add(&mut self, objects: u64, value: impl Send + Sync + 'static) {
        if objects >= OBJECTS_MIN {
            self.0.push(Box::new(value));
        }
    }

    /// Takes all that was added; `None` if that is nothing.
    pub(crate) fn take(&mut self) -> Option<Garbage> {
        (!self.0.is_empty()).then(|| std::mem::take(self))
    }
}

/// A clone of a machine has none.
impl Clone for Garbage {
    fn clone(&self) -> Self {
        Garbage::default()
    }
}

impl fmt::Debug for Garbage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Garbage").field(&self.0.len()).finish()
    }
}

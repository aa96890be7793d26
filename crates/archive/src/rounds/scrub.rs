//! Compares a stored file with its checksum, a part at a time.

use std::{fmt, io::Read};

use super::{
    Error, Folder,
    index::{Check, open},
};
use crate::runs::length_of;

const BUFFER_BYTES: usize = 128 * 1024;

pub(super) struct Scrub {
    name: String,
    file: Box<dyn Read>,
    wanted: Check,
    found: Check,
}

impl Scrub {
    pub(super) fn open(folder: &dyn Folder, name: String, wanted: Check) -> Result<Self, Error> {
        Ok(Scrub { file: open(folder, &name)?, name, wanted, found: Check::default() })
    }

    /// Reads until the budget of bytes is used up. Returns whether the file has ended, and is whole.
    pub(super) fn advance(&mut self, budget: &mut u64) -> Result<bool, Error> {
        let mut buffer = vec![0; BUFFER_BYTES];
        while *budget > 0 {
            // Each read costs as much as a full one, which bounds the number of small files too.
            *budget = budget.saturating_sub(length_of(&buffer));
            match self.file.read(&mut buffer) {
                Ok(0) if self.found == self.wanted => return Ok(true),
                Ok(count @ 1..) if self.found.bytes < self.wanted.bytes => self.found.add(&buffer[..count]),
                Ok(_) => return Err(Error::Damaged(self.name.clone())),
                Err(error) => return Err(Error::Unreadable(self.name.clone(), error)),
            }
        }
        Ok(false)
    }
}

impl fmt::Debug for Scrub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Scrub").field(&self.name).finish()
    }
}

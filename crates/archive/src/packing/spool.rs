//! Keeps the content of a pipe, so that it can be read twice.

use std::{
    fs::File,
    io::{self, Read, Seek},
    slice,
};

use super::{
    decryption::Decrypted,
    keys::{self, Identity},
};

/// A temporary file without a name, encrypted with a key that is only in memory.
#[derive(Debug)]
pub struct Spool {
    file: File,
    identity: Identity,
}

impl Spool {
    /// Copies all of `source` into the directory for temporary files.
    ///
    /// # Errors
    /// When the source or the disk fails.
    pub fn fill(source: &mut dyn Read) -> io::Result<Self> {
        let (recipient, identity) = keys::generate();
        let encryptor = keys::encryptor(&[recipient]).map_err(io::Error::other)?;
        let mut writer = encryptor.wrap_output(tempfile::tempfile()?)?;
        io::copy(source, &mut writer)?;
        Ok(Spool { file: writer.finish()?, identity })
    }

    /// Returns the content from its start.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn read(&mut self) -> io::Result<Box<dyn Read + '_>> {
        self.file.rewind()?;
        Ok(Box::new(Decrypted::open(&self.file, slice::from_ref(&self.identity))?))
    }
}

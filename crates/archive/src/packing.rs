//! The optional layers around an archive: first zstd, then age (ADR 0069). The stock tools open both.

mod compression;
mod decryption;
mod error;
mod keys;
mod spool;

use std::{
    fmt,
    io::{self, BufReader, Cursor, Read, Write},
};

use age::{Encryptor, stream::StreamWriter};

use self::{
    compression::{Compressor, Decompressor},
    decryption::Decrypted,
};
pub use self::{
    error::{KeyError, UnpackError},
    keys::{Identity, Recipient},
    spool::Spool,
};

/// The suffix of a file's name, for each combination of layers.
pub const SUFFIXES: [&str; 4] = ["", ".zst", ".age", ".zst.age"];
/// The number of bytes by which a layer is recognised.
const START_BYTES: u64 = 32;
const BUFFER_BYTES: usize = 128 * 1024;

/// The layers of one file that is about to be written.
pub struct Layers {
    is_compressed: bool,
    encryptor: Option<Encryptor>,
}

/// Writes an archive through its layers. Without [`Packer::finish`], a file that has any is incomplete.
pub struct Packer<'a> {
    compressor: Option<Compressor>,
    sink: Sink<'a>,
}

enum Sink<'a> {
    Plain(&'a mut dyn Write),
    Encrypted(StreamWriter<&'a mut dyn Write>),
}

impl Layers {
    /// Chooses the layers. Without recipients the file is not encrypted.
    ///
    /// # Errors
    /// When the recipients are too many, or cannot be combined.
    pub fn new(is_compressed: bool, recipients: &[Recipient]) -> Result<Self, KeyError> {
        let encryptor = if recipients.is_empty() { None } else { Some(keys::encryptor(recipients)?) };
        Ok(Layers { is_compressed, encryptor })
    }

    /// Returns the suffix that the stock tools would add to the file's name.
    pub fn suffix(&self) -> &'static str {
        let [plain, compressed, encrypted, both] = SUFFIXES;
        match (self.is_compressed, &self.encryptor) {
            (false, None) => plain,
            (true, None) => compressed,
            (false, Some(_)) => encrypted,
            (true, Some(_)) => both,
        }
    }

    /// Begins the file.
    ///
    /// # Errors
    /// When `out` fails.
    pub fn write_to(self, out: &mut dyn Write) -> io::Result<Packer<'_>> {
        let sink = match self.encryptor {
            Some(encryptor) => Sink::Encrypted(encryptor.wrap_output(out)?),
            None => Sink::Plain(out),
        };
        Ok(Packer { compressor: self.is_compressed.then(Compressor::new).transpose()?, sink })
    }
}

impl Packer<'_> {
    /// Appends a part of the archive.
    ///
    /// # Errors
    /// When the output fails.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        match &mut self.compressor {
            Some(compressor) => compressor.write(bytes, self.sink.writer()),
            None => self.sink.writer().write_all(bytes),
        }
    }

    /// Writes the end of each layer.
    ///
    /// # Errors
    /// When the output fails.
    pub fn finish(mut self) -> io::Result<()> {
        if let Some(compressor) = &mut self.compressor {
            compressor.end_frame(self.sink.writer())?;
        }
        match self.sink {
            Sink::Plain(out) => out.flush(),
            Sink::Encrypted(writer) => writer.finish()?.flush(),
        }
    }
}

impl Sink<'_> {
    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Sink::Plain(out) => out,
            Sink::Encrypted(writer) => writer,
        }
    }
}

/// Returns the archive in a file, whose layers are recognised by their first bytes. The file is known to be whole only
/// when the result has been read to its end.
///
/// # Errors
/// An [`UnpackError`] or an error of the file, here or from a later read. With identities, a file that is not encrypted
/// is refused, so that it cannot stand in for an encrypted one.
pub fn unpack<'a>(file: Box<dyn Read + 'a>, identities: &[Identity]) -> io::Result<Box<dyn Read + 'a>> {
    let (start, file) = peek(file)?;
    let (start, file) = match (decryption::is_encrypted(&start), identities) {
        (true, _) => peek(Box::new(Decrypted::open(file, identities)?))?,
        (false, []) => (start, file),
        (false, _) => return Err(UnpackError::NotEncrypted.into()),
    };
    let archive = if compression::is_compressed(&start) { Box::new(Decompressor::new(file)?) } else { file };
    Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, archive)))
}

/// Returns the first bytes of a source, and the whole source.
fn peek<'a>(mut source: Box<dyn Read + 'a>) -> io::Result<(Vec<u8>, Box<dyn Read + 'a>)> {
    let mut start = Vec::new();
    source.by_ref().take(START_BYTES).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(source))))
}

impl fmt::Debug for Layers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Layers").field(&self.suffix()).finish()
    }
}

impl fmt::Debug for Packer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Packer").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;

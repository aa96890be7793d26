//! Reads a file in the age format. No byte is returned before it is authenticated.

use std::io::{self, BufRead, BufReader, Chain, Cursor, Read};

use age::{DecryptError, Decryptor, stream::StreamReader};

use super::{error::UnpackError, keys::Identity};

const MAGIC: &[u8] = b"age-encryption.org/";
/// The library has no limits for a header, and parses it again after each line.
const HEADER_BYTES_MAX: u64 = 128 * 1024;
const HEADER_LINES_MAX: usize = 512;

/// The content of an encrypted file.
pub(super) struct Decrypted<R>(StreamReader<Chain<Cursor<Vec<u8>>, BufReader<R>>>);

pub(super) fn is_encrypted(start: &[u8]) -> bool {
    start.starts_with(MAGIC)
}

impl<R: Read> Decrypted<R> {
    pub(super) fn open(file: R, identities: &[Identity]) -> io::Result<Self> {
        let mut file = BufReader::new(file);
        let header = read_header(&mut file)?;
        let decryptor = Decryptor::new_buffered(Cursor::new(header).chain(file)).map_err(explain)?;
        if decryptor.is_scrypt() {
            return Err(UnpackError::Passphrase.into());
        }
        if identities.is_empty() {
            return Err(UnpackError::Encrypted.into());
        }
        decryptor.decrypt(identities.iter().map(|identity| &*identity.0)).map(Decrypted).map_err(explain)
    }
}

impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| UnpackError::Altered.in_place_of(error))
    }
}

/// Reads up to the end of the line with the header's MAC.
fn read_header(file: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let (mut header, mut limited) = (Vec::new(), file.take(HEADER_BYTES_MAX));
    for _ in 0..HEADER_LINES_MAX {
        let start = header.len();
        limited.read_until(b'\n', &mut header)?;
        match header[start..] {
            [b'-', b'-', b'-', .., b'\n'] => return Ok(header),
            [.., b'\n'] => {}
            _ => break,
        }
    }
    Err(UnpackError::Altered.into())
}

fn explain(error: DecryptError) -> io::Error {
    match error {
        DecryptError::NoMatchingKeys => UnpackError::OtherKey.into(),
        DecryptError::Io(error) => UnpackError::Altered.in_place_of(error),
        _ => UnpackError::Altered.into(),
    }
}

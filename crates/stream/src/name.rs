//! The names that clients give to stored offsets, publishers and consumer groups.

use std::{fmt, sync::Arc};

use crate::NameHash;

/// A name that a client has chosen: any bytes, up to [`Name::BYTES_MAX`]. Clones share them.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(Arc<[u8]>);

/// A name is longer than [`Name::BYTES_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the name is longer than 256 bytes")]
pub struct NameTooLong;

/// Identifies an entry or a consumer group within its stream. All names sort before all hashes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// The name is known.
    Name(Name),
    /// Data format 2 has stored only a hash of the name.
    Hash(NameHash),
}

impl Name {
    /// The longest name, as in RabbitMQ. Unit: bytes.
    pub const BYTES_MAX: usize = 256;

    /// Copies a name.
    ///
    /// # Errors
    /// When it is too long.
    pub fn new(bytes: &[u8]) -> Result<Self, NameTooLong> {
        if bytes.len() > Self::BYTES_MAX { Err(NameTooLong) } else { Ok(Name(bytes.into())) }
    }

    /// Returns the name's bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0))
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0.escape_ascii())
    }
}

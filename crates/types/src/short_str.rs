//! AMQP's short string: at most 255 bytes, cheap to clone, not necessarily UTF-8.

use std::{
    borrow::Borrow,
    fmt,
    hash::{Hash, Hasher},
};

use bytes::Bytes;

/// A short string (AMQP 0-9-1 §4.2.5.3). Holds any bytes: RabbitMQ does not ask for UTF-8 in routing keys.
///
/// A value cut from a receive buffer keeps that whole buffer alive; [`ShortStr::compact`] makes one that does not.
#[derive(Clone, Default, Eq, PartialOrd, Ord)]
pub struct ShortStr(Bytes);

/// Says that a text is too long for a short string. Holds its length in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a short string holds at most 255 bytes, not {0}")]
pub struct ShortStrTooLong(pub usize);

impl ShortStr {
    /// The empty string.
    pub const EMPTY: ShortStr = ShortStr(Bytes::new());

    /// Makes a short string of these bytes, without a copy.
    ///
    /// # Errors
    /// When there are more than 255 bytes.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, ShortStrTooLong> {
        if bytes.len() > crate::limits::NAME_BYTES_MAX {
            return Err(ShortStrTooLong(bytes.len()));
        }
        Ok(ShortStr(bytes))
    }

    /// Makes a short string of a text in the program.
    ///
    /// # Panics
    /// When the text is longer than 255 bytes.
    pub const fn from_static(text: &'static str) -> Self {
        assert!(text.len() <= crate::limits::NAME_BYTES_MAX, "a short string holds at most 255 bytes");
        ShortStr(Bytes::from_static(text.as_bytes()))
    }

    /// Copies the text into a new short string.
    ///
    /// # Errors
    /// When the text is longer than 255 bytes.
    pub fn copy_from(text: &str) -> Result<Self, ShortStrTooLong> {
        Self::from_bytes(Bytes::copy_from_slice(text.as_bytes()))
    }

    /// Copies as much of the text as fits into 255 bytes, without cutting a character in two.
    pub fn truncated(text: &str) -> Self {
        let mut end = text.len().min(crate::limits::NAME_BYTES_MAX);
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        ShortStr(Bytes::copy_from_slice(&text.as_bytes()[..end]))
    }

    /// Copies the string into memory of its own, for values that outlive the buffer they were read from.
    #[must_use]
    pub fn compact(&self) -> Self {
        ShortStr(Bytes::copy_from_slice(&self.0))
    }

    /// The bytes of the string.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The bytes of the string as [`Bytes`], without a copy.
    pub fn bytes(&self) -> Bytes {
        self.0.clone()
    }

    /// The string as text, or `None` when it is not UTF-8.
    pub fn as_str(&self) -> Option<&str> {
        std::str::from_utf8(&self.0).ok()
    }

    /// The string as text, in which bytes that are not UTF-8 are replaced.
    pub fn to_string_lossy(&self) -> String {
        String::from_utf8_lossy(&self.0).into_owned()
    }

    /// Length of the string. Unit: bytes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the string has no bytes.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Borrow<[u8]> for ShortStr {
    fn borrow(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for ShortStr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0))
    }
}

impl fmt::Debug for ShortStr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", String::from_utf8_lossy(&self.0))
    }
}

impl PartialEq for ShortStr {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        // Each publish compares the name of the default exchange. An empty slice can point to an unmapped page, and
        // glibc's `memcmp` for AVX-512 is very slow for such an address.
        if self.0.is_empty() { other.0.is_empty() } else { self.0 == other.0 }
    }
}

impl Hash for ShortStr {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl PartialEq<str> for ShortStr {
    fn eq(&self, other: &str) -> bool {
        self.0 == other.as_bytes()
    }
}

impl PartialEq<&str> for ShortStr {
    fn eq(&self, other: &&str) -> bool {
        self.0 == other.as_bytes()
    }
}

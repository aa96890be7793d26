//! The reasons why a filter is refused. They never quote the filter, so their size is bounded and they are safe to log.

use message::amqp10::DecodeError;

use crate::limits::{ENTRIES_MAX, NESTING_MAX, WILDCARD_SEGMENT_CHARS_MAX};

/// The reason why a text is not a JMS selector or a SQL filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind} at character {position}")]
pub struct ExpressionError {
    /// The mistake.
    pub kind: ExpressionErrorKind,
    /// The start of the token or operand that has it. Unit: characters, counted from 1.
    pub position: usize,
}

/// A mistake in an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExpressionErrorKind {
    /// The text is not UTF-8.
    #[error("invalid UTF-8")]
    NotUtf8,
    /// The text has more characters than this limit.
    #[error("limit of {0} characters is exceeded")]
    TooLong(usize),
    /// The text has more tokens than this limit.
    #[error("limit of {0} tokens is exceeded")]
    TooManyTokens(usize),
    /// The nesting is deeper than [`NESTING_MAX`].
    #[error("limit of {NESTING_MAX} levels of nesting is exceeded")]
    TooDeep,
    /// No token begins with this character, or a delimited identifier may not contain it.
    #[error("unexpected character {0:?}")]
    UnexpectedCharacter(char),
    /// A string or an identifier lacks its closing quote or bracket.
    #[error("unterminated string or identifier")]
    Unterminated,
    /// A number or a binary constant has none of the dialect's forms.
    #[error("malformed number or binary constant")]
    MalformedNumber,
    /// A number does not fit its type.
    #[error("number out of range")]
    NumberOutOfRange,
    /// A SQL filter has a keyword that is not in upper case, or a word that is reserved for an unsupported feature.
    #[error("reserved word (write keywords in upper case, and names in brackets)")]
    ReservedWord,
    /// An identifier names a section, field or header that filters cannot refer to.
    #[error("unknown or unsupported field")]
    UnsupportedField,
    /// The dialect lacks the feature that is named.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// The grammar requires the token or the type of operand that is named.
    #[error("expected {0}")]
    Expected(&'static str),
    /// A pattern ends with its escape character.
    #[error("escape character at the end of the pattern")]
    DanglingEscape,
    /// A pattern exceeds [`WILDCARD_SEGMENT_CHARS_MAX`].
    #[error("'_' among more than {WILDCARD_SEGMENT_CHARS_MAX} characters between two '%' in the pattern")]
    SegmentTooLong,
}

/// The reason why a value is not a property filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PropertyFilterError {
    /// The value is not a map.
    #[error("filter is not a map")]
    NotAMap,
    /// The map has no entries.
    #[error("filter has no entries")]
    Empty,
    /// The map has more than [`ENTRIES_MAX`] entries.
    #[error("filter has more than {ENTRIES_MAX} entries")]
    TooManyEntries,
    /// An entry is invalid.
    #[error("{kind} in entry {position}")]
    Entry {
        /// The mistake.
        kind: EntryErrorKind,
        /// The number of the entry, counted from 1.
        position: usize,
    },
}

/// A mistake in an entry of a property filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryErrorKind {
    /// The entry cannot be decoded.
    #[error(transparent)]
    Malformed(DecodeError),
    /// The key does not have the type that is named.
    #[error("key is not {0}")]
    KeyType(&'static str),
    /// The key is not the name of a field of the properties section.
    #[error("unknown field")]
    UnknownField,
    /// The value does not have the type that is named.
    #[error("value is not {0}")]
    ValueType(&'static str),
    /// A string begins with `&`, but not with a modifier.
    #[error("modifier is not '&p:', '&s:' or '&&'")]
    UnknownModifier,
}

impl ExpressionError {
    /// Returns the error for a mistake at the byte `offset` of `text`, which must be UTF-8 up to there.
    pub(crate) fn new(kind: ExpressionErrorKind, text: &[u8], offset: usize) -> Self {
        let is_continuation = |byte: u8| byte & 0xc0 == 0x80;
        let chars_before = text.iter().take(offset).filter(|byte| !is_continuation(**byte)).count();
        ExpressionError { kind, position: chars_before + 1 }
    }
}

//! Patterns of policies: regular expressions that are matched anywhere in a name, as RabbitMQ does.
//!
//! The crate `patterns` decides what an expression may contain, and matches all of them in linear time, so that no
//! pattern can stall a replica.
//!
//! Whether an expression is valid is checked before a policy is proposed. The machine accepts any text, so that
//! replicas with different versions of that crate agree (decision 0029): a text that it cannot compile matches nothing.

use std::fmt;

use patterns::Expression;

/// Longest text of a pattern. Unit: bytes. Far longer than any name that it could tell apart.
const TEXT_BYTES_MAX: usize = 4096;

/// The reason why a text is not a valid pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PatternError(String);

/// A regular expression for names of exchanges and queues. Two patterns with the same text are equal.
#[derive(Clone)]
pub struct Pattern {
    text: Box<str>,
    /// The compiled expression; `None` when the text could not be compiled.
    expression: Option<Expression>,
    /// What all names begin with that it matches.
    prefix: Box<[u8]>,
}

impl Pattern {
    /// Makes a pattern of any text. The empty pattern matches every name; a text that is not a regular expression, or
    /// too large a one, matches none.
    pub fn new(text: &str) -> Self {
        Self::of(text, Self::compile(text).ok())
    }

    /// Makes a pattern of a text that this version can compile.
    ///
    /// # Errors
    /// When the text is not a regular expression, or too large a one.
    pub fn checked(text: &str) -> Result<Self, PatternError> {
        Ok(Self::of(text, Some(Self::compile(text)?)))
    }

    fn of(text: &str, expression: Option<Expression>) -> Self {
        let prefix = if expression.is_some() { patterns::literal_prefix(text) } else { Vec::new() };
        Pattern { text: text.into(), expression, prefix: prefix.into() }
    }

    fn compile(text: &str) -> Result<Expression, PatternError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(PatternError(format!("longer than {TEXT_BYTES_MAX} bytes")));
        }
        Expression::new(text).map_err(|error| PatternError(error.to_string()))
    }

    /// Returns the text of the regular expression.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the bytes that all names begin with which the pattern matches; often none.
    pub(crate) fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// Returns whether the expression matches anywhere in the name.
    pub fn matches(&self, name: &[u8]) -> bool {
        self.expression.as_ref().is_some_and(|expression| expression.matches(name))
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Pattern {}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Pattern").field(&self.text).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_anywhere_in_a_name_of_any_bytes() {
        let matches = |pattern: &str, name: &[u8]| Pattern::new(pattern).matches(name);
        assert!(matches("tasks", b"my-tasks-1") && !matches("^tasks", b"my-tasks-1"));
        assert!(matches("", b"anything") && matches(".*", b""));
        assert!(matches("^q.$", b"q\xff"));
        assert!(matches(r"^(?!amq\.).*", b"q") && !matches(r"^(?!amq\.).*", b"amq.gen-1"));
    }

    #[test]
    fn what_is_no_expression_or_too_large_is_an_error_and_matches_nothing() {
        assert_eq!(Pattern::checked("(").unwrap_err(), PatternError("unclosed group".to_owned()));
        for text in ["[a", "a{1000000000}", r"(back)\1", "((a{100}){100}){100}"] {
            assert!(Pattern::checked(text).is_err(), "{text}");
            assert!(!Pattern::new(text).matches(text.as_bytes()) && !Pattern::new(text).matches(b""), "{text}");
        }
        assert!(Pattern::checked(&"a".repeat(TEXT_BYTES_MAX)).is_ok());
        assert!(Pattern::checked(&"a".repeat(TEXT_BYTES_MAX + 1)).is_err());
    }

    #[test]
    fn patterns_are_equal_by_their_texts() {
        assert_eq!(Pattern::new("a"), Pattern::new("a"));
        assert_ne!(Pattern::new("a"), Pattern::new("(a)"));
    }
}

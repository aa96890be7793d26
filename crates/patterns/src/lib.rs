//! Matches names with the regular expressions that users of RabbitMQ write into policies and permissions.
//!
//! [`Expression::new`] compiles an expression. Expressions without look-around are matched by the crate `regex`. It
//! refuses look-around, such as `^(?!amq\.)`, so expressions with it are matched by an automaton of our own,
//! [`LookAround`].
//!
//! Architecture invariant: matching takes time linear in the length of the name, whatever the expression. Nothing
//! backtracks, so no user can stall a node with a pattern, and no match is given up after too many steps.

mod limits;
mod look_around;
mod prefix;

use regex::bytes::{Regex, RegexBuilder};

pub use look_around::LookAround;
pub use prefix::literal_prefix;

/// Largest compiled expression that the crate `regex` may make. Unit: bytes. An expression on names is short.
const COMPILED_BYTES_MAX: usize = 256 * 1024;

/// Why a text cannot be used as an expression, in words. The text itself is not repeated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ExpressionError(String);

/// A compiled regular expression. It works on bytes: names need not be text, and classes such as `\w` are those of
/// ASCII.
#[derive(Clone, Debug)]
pub enum Expression {
    /// An expression without look-around.
    Plain(Regex),
    /// An expression with look-around.
    LookAround(LookAround),
}

impl Expression {
    /// Compiles an expression.
    ///
    /// # Errors
    /// When the text is no regular expression, is too large, or needs backtracking, as back-references do.
    pub fn new(text: &str) -> Result<Self, ExpressionError> {
        limits::check(text)?;
        let plain = RegexBuilder::new(text)
            .unicode(false)
            .size_limit(COMPILED_BYTES_MAX)
            .dfa_size_limit(COMPILED_BYTES_MAX)
            .build();
        match plain {
            Ok(regex) => Ok(Expression::Plain(regex)),
            Err(regex::Error::Syntax(_)) if has_look_around(text) => LookAround::new(text).map(Expression::LookAround),
            Err(error) => Err(ExpressionError(last_line(&error.to_string()))),
        }
    }

    /// Whether the expression matches anywhere in the name.
    pub fn matches(&self, name: &[u8]) -> bool {
        match self {
            Expression::Plain(regex) => regex.is_match(name),
            Expression::LookAround(automaton) => automaton.matches(name),
        }
    }
}

/// Whether a text seems to have look-around. The text is not parsed, so an escaped parenthesis counts too.
pub fn has_look_around(text: &str) -> bool {
    ["(?=", "(?!", "(?<=", "(?<!"].iter().any(|opening| text.contains(opening))
}

/// Returns the last line of an error's text, which says what is wrong. The lines above it may show the expression.
fn last_line(error: &str) -> String {
    let last = error.lines().last().unwrap_or_default();
    last.strip_prefix("error: ").unwrap_or(last).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(text: &str, name: &str) -> bool {
        Expression::new(text).unwrap().matches(name.as_bytes())
    }

    #[test]
    fn expressions_match_anywhere_in_a_name_of_any_bytes() {
        assert!(matches("tasks", "my-tasks-1") && !matches("^tasks", "my-tasks-1"));
        assert!(Expression::new("^q.$").unwrap().matches(b"q\xff"));
        assert!(Expression::new("^(?!a)q.$").unwrap().matches(b"q\xff"));
    }

    #[test]
    fn the_usual_patterns_of_mirrored_queues_spare_those_of_the_broker() {
        for text in [r"^(?!amq\.).*", r"^(?!amq\.)", r"^(?!(amq\.|celery)).*$", r"^(?!amq\.)(.*)$"] {
            assert!(matches(text, "orders") && matches(text, "my.amq.queue") && matches(text, "amq"), "{text}");
            assert!(!matches(text, "amq.gen-Xa3"), "{text}");
        }
        assert!(matches(r"^((?!dead).)*$", "letters") && !matches(r"^((?!dead).)*$", "my-dead-letters"));
        assert!(matches(r"(?<!-dlq)$", "orders") && !matches(r"(?<!-dlq)$", "orders-dlq"));
        assert!(matches(r"(?<=^eu\.).+", "eu.orders") && !matches(r"(?<=^eu\.).+", "us.eu.orders"));
        assert!(matches(r"^(?=.*a)(?=.*b)", "cba") && !matches(r"^(?=.*a)(?=.*b)", "ca"));
        assert!(matches(r"(?i)^(?!AMQ\.)", "x") && !matches(r"(?i)^(?!AMQ\.)", "amq.x"));
    }

    #[test]
    fn what_is_no_expression_is_refused_with_the_reason_alone() {
        let refused = |text: &str| Expression::new(text).unwrap_err().to_string();
        assert_eq!(refused("("), "unclosed group");
        assert_eq!(refused("(?!a"), "unclosed group");
        assert_eq!(refused("(?!a)[b"), "unclosed character class");
        assert_eq!(refused(r"(a)\1"), "backreferences are not supported");
        assert_eq!(refused(r"(?=(a))\1"), "backreferences are not supported");
        assert!(refused("((a{100}){100}){100}").contains("size limit"));
    }
}

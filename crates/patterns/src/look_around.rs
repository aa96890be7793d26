//! Matches expressions with look-around, in linear time.
//!
//! Whether a look-around holds at a position of the name does not depend on what was matched before. So each
//! look-around is evaluated first, at all positions in one pass, the inner ones before the outer ones: a look-behind
//! from left to right, a look-ahead backwards from right to left. Then the whole expression is matched in one more
//! pass, which looks up in a table where each look-around holds.

mod automaton;
mod parse;

use automaton::Automaton;

use crate::{ExpressionError, limits};

/// A compiled expression with look-around.
#[derive(Clone, Debug)]
pub struct LookAround(Automaton);

impl LookAround {
    /// Compiles an expression, with or without look-around.
    ///
    /// # Errors
    /// When the text is no regular expression or too large, or has something that is not supported together with
    /// look-around, such as classes of characters beyond ASCII.
    pub fn new(text: &str) -> Result<Self, ExpressionError> {
        limits::check(text)?;
        let (tree, groups) = parse::parse(text)?;
        Automaton::new(&tree, &groups).map(LookAround)
    }

    /// Whether the expression matches anywhere in the name.
    pub fn matches(&self, name: &[u8]) -> bool {
        self.0.matches(name)
    }
}

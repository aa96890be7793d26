//! The tokens of both dialects, and their keywords.

use crate::{
    dialect::Dialect,
    name::Name,
    number::Operator,
    scalar::{Comparison, Literal},
};

/// A token.
#[derive(Debug, PartialEq)]
pub(crate) enum Token {
    /// A boolean, a number or a binary constant.
    Literal(Literal),
    /// A string literal. Unlike a binary constant, it can be a pattern.
    String(String),
    Name(Name),
    Keyword(Keyword),
    Comparison(Comparison),
    Operator(Operator),
    Open,
    Close,
    Comma,
}

/// A word that cannot be an identifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keyword {
    And,
    Or,
    Not,
    Between,
    In,
    Like,
    Escape,
    Is,
    Null,
    Utc,
}

impl Token {
    /// Returns the keyword or boolean that a word stands for, in any case.
    pub(super) fn of_word(word: &str, dialect: Dialect) -> Option<Self> {
        Some(Token::Keyword(match (word.to_ascii_uppercase().as_str(), dialect) {
            ("TRUE", _) => return Some(Token::Literal(Literal::Bool(true))),
            ("FALSE", _) => return Some(Token::Literal(Literal::Bool(false))),
            ("AND", _) => Keyword::And,
            ("OR", _) => Keyword::Or,
            ("NOT", _) => Keyword::Not,
            ("BETWEEN", Dialect::Jms) => Keyword::Between,
            ("IN", _) => Keyword::In,
            ("LIKE", _) => Keyword::Like,
            ("ESCAPE", _) => Keyword::Escape,
            ("IS", _) => Keyword::Is,
            ("NULL", _) => Keyword::Null,
            ("UTC", Dialect::Sql) => Keyword::Utc,
            _ => return None,
        }))
    }
}

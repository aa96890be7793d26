//! The tree that every filter is compiled to. `parser` and `property` build it, and `evaluate` walks it.
//!
//! A chain of operators of one precedence is one node. The depth of a tree therefore depends only on its nesting, which the
//! parser limits, and evaluating or dropping it cannot overflow the stack.

use std::collections::BTreeSet;

use crate::{
    dialect::Dialect,
    like::Pattern,
    name::Name,
    number::Operator,
    scalar::{Comparison, Literal},
};

/// One compiled selector, SQL filter or property filter.
#[derive(Debug)]
pub(crate) struct Condition {
    pub(crate) dialect: Dialect,
    /// Set for a JMS selector that reads text as numbers and booleans.
    pub(crate) is_text: bool,
    pub(crate) root: Expression,
    /// Every name that occurs in the tree.
    pub(crate) names: BTreeSet<Name>,
}

/// A node of the tree.
#[derive(Debug)]
pub(crate) enum Expression {
    Literal(Literal),
    Name(Name),
    /// `UTC()`
    Now,
    /// Unary `+`, which is unknown for other types than numbers.
    Plus(Box<Expression>),
    /// Unary `-`.
    Minus(Box<Expression>),
    /// The first operand, and the operations that are applied to it from left to right.
    Arithmetic(Box<Expression>, Vec<(Operator, Expression)>),
    Compare(Comparison, Box<[Expression; 2]>),
    /// The value, the lower bound and the upper bound.
    Between(Box<[Expression; 3]>),
    /// This differs from the negation of `Between` for NaN and for other types than numbers, where both are false.
    NotBetween(Box<[Expression; 3]>),
    /// `IN` with string literals only.
    InStrings(Box<Expression>, BTreeSet<Box<[u8]>>),
    In(Box<Expression>, Vec<Expression>),
    Like(Box<Expression>, Box<Pattern>),
    IsNull(Name),
    /// The message has this application property, even if its value is null.
    HasKey(Box<[u8]>),
    StartsWith(Name, Box<[u8]>),
    EndsWith(Name, Box<[u8]>),
    Not(Box<Expression>),
    And(Vec<Expression>),
    Or(Vec<Expression>),
}

/// The type of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Boolean,
    Number,
    String,
}

impl Condition {
    /// Returns whether it is a conjunction of no terms, which is true for every message.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(&self.root, Expression::And(terms) if terms.is_empty())
    }
}

impl Expression {
    /// Returns its type, unless that depends on the message.
    pub(crate) fn static_type(&self) -> Option<Type> {
        match self {
            Expression::Name(_) => None,
            Expression::Literal(Literal::Bytes(_)) => Some(Type::String),
            Expression::Literal(Literal::Number(_))
            | Expression::Now
            | Expression::Plus(_)
            | Expression::Minus(_)
            | Expression::Arithmetic(..) => Some(Type::Number),
            Expression::Literal(Literal::Bool(_))
            | Expression::Compare(..)
            | Expression::Between(_)
            | Expression::NotBetween(_)
            | Expression::InStrings(..)
            | Expression::In(..)
            | Expression::Like(..)
            | Expression::IsNull(_)
            | Expression::HasKey(_)
            | Expression::StartsWith(..)
            | Expression::EndsWith(..)
            | Expression::Not(_)
            | Expression::And(_)
            | Expression::Or(_) => Some(Type::Boolean),
        }
    }
}

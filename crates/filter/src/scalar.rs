//! The values that expressions have, and their comparison.

use std::cmp::Ordering;

use message::amqp10::Value;

use crate::{dialect::Dialect, number::Number};

/// The value of an expression. It borrows from the message or from the filter.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Scalar<'a> {
    /// Null, which is also the truth value unknown.
    Null,
    Bool(bool),
    Number(Number),
    /// A string, which need not be UTF-8.
    Bytes(&'a [u8]),
    /// A value of a type that the dialect lacks.
    Opaque,
}

/// A constant of a filter.
#[derive(Debug, PartialEq)]
pub(crate) enum Literal {
    Bool(bool),
    Number(Number),
    Bytes(Box<[u8]>),
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl<'a> Scalar<'a> {
    pub(crate) fn of(value: &'a Value<'_>, dialect: Dialect) -> Self {
        match (value, dialect) {
            (Value::Null, _) => Scalar::Null,
            (Value::Bool(truth), _) => Scalar::Bool(*truth),
            (Value::String(bytes) | Value::Symbol(bytes), _) | (Value::Binary(bytes), Dialect::Sql) => {
                Scalar::Bytes(bytes)
            }
            (Value::Uuid(bytes), Dialect::Sql) => Scalar::Bytes(bytes),
            (Value::Float(number), Dialect::Jms) => Scalar::Number(Number::Float(*number)),
            (Value::Float(number), Dialect::Sql) => Scalar::Number(Number::Double(f64::from(*number))),
            (Value::Double(number), _) => Scalar::Number(Number::Double(*number)),
            (Value::Timestamp(ms), _) => Scalar::integer(*ms),
            (Value::Char(code_point), _) => Scalar::integer(*code_point),
            _ => value.as_integer::<i128>().map_or(Scalar::Opaque, Scalar::integer),
        }
    }

    pub(crate) fn integer(number: impl Into<i128>) -> Self {
        Scalar::Number(Number::Integer(number.into()))
    }

    /// Applies a predicate to a string. The result is unknown for null, and false for other types.
    pub(crate) fn test(self, predicate: impl FnOnce(&[u8]) -> bool) -> Option<bool> {
        match self {
            Scalar::Null => None,
            Scalar::Bytes(bytes) => Some(predicate(bytes)),
            Scalar::Bool(_) | Scalar::Number(_) | Scalar::Opaque => Some(false),
        }
    }

    /// Returns the truth of a comparison, or `None` if it is unknown.
    pub(crate) fn compare(self, comparison: Comparison, right: Scalar<'_>, dialect: Dialect) -> Option<bool> {
        let is_sql = dialect == Dialect::Sql;
        Some(match (self, right) {
            (Scalar::Null, _) | (_, Scalar::Null) => return None,
            (Scalar::Number(left), Scalar::Number(right)) => comparison.holds(left.order(right)),
            (Scalar::Bytes(left), Scalar::Bytes(right)) if is_sql || comparison.is_equality() => {
                comparison.holds(Some(left.cmp(right)))
            }
            (Scalar::Bool(left), Scalar::Bool(right)) if comparison.is_equality() => {
                comparison.holds(Some(left.cmp(&right)))
            }
            // JMS makes every comparison of different types false. For RabbitMQ such values are unequal.
            _ => is_sql && comparison == Comparison::NotEqual,
        })
    }
}

impl From<Option<bool>> for Scalar<'_> {
    fn from(truth: Option<bool>) -> Self {
        truth.map_or(Scalar::Null, Scalar::Bool)
    }
}

impl From<Option<Number>> for Scalar<'_> {
    fn from(number: Option<Number>) -> Self {
        number.map_or(Scalar::Null, Scalar::Number)
    }
}

impl Literal {
    pub(crate) fn as_scalar(&self) -> Scalar<'_> {
        match self {
            Literal::Bool(truth) => Scalar::Bool(*truth),
            Literal::Number(number) => Scalar::Number(*number),
            Literal::Bytes(bytes) => Scalar::Bytes(bytes),
        }
    }
}

impl Comparison {
    /// Returns whether it is `=` or `<>`, which need no order.
    pub(crate) fn is_equality(self) -> bool {
        matches!(self, Comparison::Equal | Comparison::NotEqual)
    }

    /// `ordering` is `None` if an operand is NaN.
    fn holds(self, ordering: Option<Ordering>) -> bool {
        match self {
            Comparison::Equal => ordering.is_some_and(Ordering::is_eq),
            Comparison::NotEqual => ordering.is_none_or(Ordering::is_ne),
            Comparison::Less => ordering.is_some_and(Ordering::is_lt),
            Comparison::LessOrEqual => ordering.is_some_and(Ordering::is_le),
            Comparison::Greater => ordering.is_some_and(Ordering::is_gt),
            Comparison::GreaterOrEqual => ordering.is_some_and(Ordering::is_ge),
        }
    }
}

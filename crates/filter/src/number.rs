//! Numbers and their arithmetic, with the binary numeric promotion of Java (language specification, section 5.6).

use std::{
    cmp::Ordering,
    ops::{Add, Div, Mul, Sub},
};

use crate::dialect::Dialect;

/// A number. One integer type holds all of AMQP's, from `long` to `ulong`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Number {
    Integer(i128),
    Float(f32),
    Double(f64),
}

/// A binary arithmetic operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// Two operands that were converted to the wider of their types.
enum Promoted {
    Integers(i128, i128),
    Floats(f32, f32),
    Doubles(f64, f64),
}

impl Number {
    /// Returns the order of two numbers, or `None` if one is NaN.
    pub(crate) fn order(self, right: Number) -> Option<Ordering> {
        match self.promote(right) {
            Promoted::Integers(left, right) => Some(left.cmp(&right)),
            Promoted::Floats(left, right) => left.partial_cmp(&right),
            Promoted::Doubles(left, right) => left.partial_cmp(&right),
        }
    }

    /// Returns the result of an operation, or `None` if it overflows or is undefined.
    pub(crate) fn apply(self, operator: Operator, right: Number, dialect: Dialect) -> Option<Number> {
        if (operator, dialect) == (Operator::Divide, Dialect::Sql) {
            let divisor = right.to_double();
            return (divisor != 0.0).then(|| Number::Double(self.to_double() / divisor));
        }
        match self.promote(right) {
            Promoted::Integers(left, right) => operator.on_integers(left, right).map(Number::Integer),
            Promoted::Floats(left, right) => operator.on_floats(left, right).map(Number::Float),
            Promoted::Doubles(left, right) => operator.on_floats(left, right).map(Number::Double),
        }
    }

    /// Returns the number with the opposite sign, or `None` if that overflows.
    pub(crate) fn negate(self) -> Option<Number> {
        match self {
            Number::Integer(number) => number.checked_neg().map(Number::Integer),
            Number::Float(number) => Some(Number::Float(-number)),
            Number::Double(number) => Some(Number::Double(-number)),
        }
    }

    pub(crate) fn to_double(self) -> f64 {
        match self {
            Number::Integer(number) => nearest_double(number),
            Number::Float(number) => f64::from(number),
            Number::Double(number) => number,
        }
    }

    fn promote(self, right: Number) -> Promoted {
        match (self, right) {
            (Number::Integer(left), Number::Integer(right)) => Promoted::Integers(left, right),
            (Number::Integer(left), Number::Float(right)) => Promoted::Floats(nearest_float(left), right),
            (Number::Float(left), Number::Integer(right)) => Promoted::Floats(left, nearest_float(right)),
            (Number::Float(left), Number::Float(right)) => Promoted::Floats(left, right),
            (Number::Double(_), _) | (_, Number::Double(_)) => Promoted::Doubles(self.to_double(), right.to_double()),
        }
    }
}

impl Operator {
    fn on_integers(self, left: i128, right: i128) -> Option<i128> {
        match self {
            Operator::Add => left.checked_add(right),
            Operator::Subtract => left.checked_sub(right),
            Operator::Multiply => left.checked_mul(right),
            Operator::Divide => left.checked_div(right),
            Operator::Remainder => left.checked_rem(right),
        }
    }

    fn on_floats<F>(self, left: F, right: F) -> Option<F>
    where
        F: Add<Output = F> + Sub<Output = F> + Mul<Output = F> + Div<Output = F>,
    {
        match self {
            Operator::Add => Some(left + right),
            Operator::Subtract => Some(left - right),
            Operator::Multiply => Some(left * right),
            Operator::Divide => Some(left / right),
            Operator::Remainder => None,
        }
    }
}

pub(crate) fn nearest_float(number: i128) -> f32 {
    i16::try_from(number).map_or_else(|_| nearest(number, f32::MANTISSA_DIGITS), f32::from)
}

pub(crate) fn nearest_double(number: i128) -> f64 {
    i32::try_from(number).map_or_else(|_| nearest(number, f64::MANTISSA_DIGITS), f64::from)
}

/// Converts an integer to a floating-point type with `precision` significant bits. Ties are rounded to even.
fn nearest<F: From<i16> + Add<Output = F> + Mul<Output = F>>(number: i128, precision: u32) -> F {
    let mut magnitude = number.unsigned_abs();
    let excess_bits = (u128::BITS - magnitude.leading_zeros()).saturating_sub(precision);
    if excess_bits > 0 {
        let (half, odd) = (1 << (excess_bits - 1), (magnitude >> excess_bits) & 1);
        magnitude = (magnitude + half - 1 + odd) >> excess_bits << excess_bits;
    }
    // The magnitude now fits the type, so no step of the sum is rounded again.
    let bytes = magnitude.to_be_bytes().into_iter();
    let sum = bytes.fold(F::from(0), |sum, byte| sum * F::from(256) + F::from(i16::from(byte)));
    sum * F::from(if number < 0 { -1 } else { 1 })
}

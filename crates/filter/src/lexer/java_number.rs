//! Reads the numbers of a JMS selector, which are Java's literals (language specification, sections 3.10.1 and 3.10.2).

use super::Lexer;
use crate::{
    ExpressionErrorKind::{self, MalformedNumber, NumberOutOfRange},
    number::{Number, nearest_double, nearest_float},
};

/// The digits of a literal, without underscores.
struct Parts {
    radix: u32,
    whole: String,
    /// The digits after the point, if there is a point.
    fraction: Option<String>,
    /// The exponent with its sign.
    exponent: Option<String>,
}

/// Takes a literal. The parser checks the range of a decimal integer, because that depends on its sign.
pub(super) fn take(lexer: &mut Lexer<'_>) -> Result<Number, ExpressionErrorKind> {
    if lexer.take_prefix("0b") || lexer.take_prefix("0B") {
        let digits = digits(lexer, 2)?;
        take_long_suffix(lexer);
        return twos_complement(&digits, 2);
    }
    let parts = Parts::take(lexer)?;
    let suffix = lexer.take_char(&['f', 'F', 'd', 'D']);
    if parts.fraction.is_none() && parts.exponent.is_none() && suffix.is_none() {
        take_long_suffix(lexer);
        return parts.integer();
    }
    let is_float = matches!(suffix, Some('f' | 'F'));
    let number =
        if parts.radix == 16 { parts.hexadecimal_floating(is_float) } else { parts.decimal_floating(is_float) }?;
    // Java refuses a literal that is rounded to infinity or to zero.
    let is_zero = parts.significand().bytes().all(|digit| digit == b'0');
    let rounded = number.to_double();
    if rounded.is_finite() && (rounded == 0.0) == is_zero { Ok(number) } else { Err(NumberOutOfRange) }
}

impl Parts {
    fn take(lexer: &mut Lexer<'_>) -> Result<Self, ExpressionErrorKind> {
        let is_hexadecimal = lexer.take_prefix("0x") || lexer.take_prefix("0X");
        let (radix, exponent_letters) = if is_hexadecimal { (16, ['p', 'P']) } else { (10, ['e', 'E']) };
        let whole = digits(lexer, radix)?;
        let fraction = lexer.take_prefix(".").then(|| digits(lexer, radix)).transpose()?;
        let exponent = lexer.take_char(&exponent_letters).map(|_| exponent(lexer)).transpose()?;
        let parts = Parts { radix, whole, fraction, exponent };
        if parts.significand().is_empty() { Err(MalformedNumber) } else { Ok(parts) }
    }

    /// Returns the digits before and after the point.
    fn significand(&self) -> String {
        [&self.whole, self.fraction.as_deref().unwrap_or_default()].concat()
    }

    fn integer(&self) -> Result<Number, ExpressionErrorKind> {
        match self.radix {
            10 if self.whole.starts_with('0') => twos_complement(&self.whole, 8),
            10 => self.whole.parse().map(Number::Integer).map_err(|_| NumberOutOfRange),
            radix => twos_complement(&self.whole, radix),
        }
    }

    fn decimal_floating(&self, is_float: bool) -> Result<Number, ExpressionErrorKind> {
        let (fraction, exponent) = (self.fraction.as_deref().unwrap_or("0"), self.exponent.as_deref().unwrap_or("0"));
        let text = format!("{}.{fraction}e{exponent}", self.whole);
        let number = if is_float { text.parse().map(Number::Float) } else { text.parse().map(Number::Double) };
        number.map_err(|_| MalformedNumber)
    }

    fn hexadecimal_floating(&self, is_float: bool) -> Result<Number, ExpressionErrorKind> {
        let exponent: i16 = self.exponent.as_ref().ok_or(MalformedNumber)?.parse().map_err(|_| NumberOutOfRange)?;
        let significand = i128::from_str_radix(&self.significand(), 16).map_err(|_| NumberOutOfRange)?;
        let places = i16::try_from(self.fraction.as_ref().map_or(0, String::len)).map_err(|_| NumberOutOfRange)?;
        let exponent = i32::from(exponent) - 4 * i32::from(places);
        // The power of two can be out of range although the product is not, so it is applied in two halves.
        let (first, second) = (exponent / 2, exponent - exponent / 2);
        Ok(if is_float {
            Number::Float(nearest_float(significand) * 2_f32.powi(first) * 2_f32.powi(second))
        } else {
            Number::Double(nearest_double(significand) * 2_f64.powi(first) * 2_f64.powi(second))
        })
    }
}

/// Takes any number of digits, which may have underscores between them.
fn digits(lexer: &mut Lexer<'_>, radix: u32) -> Result<String, ExpressionErrorKind> {
    let digits = lexer.take_while(|char| char.is_digit(radix) || char == '_');
    if digits.starts_with('_') || digits.ends_with('_') { Err(MalformedNumber) } else { Ok(digits.replace('_', "")) }
}

fn exponent(lexer: &mut Lexer<'_>) -> Result<String, ExpressionErrorKind> {
    let sign = lexer.take_char(&['+', '-']).unwrap_or('+');
    let digits = digits(lexer, 10)?;
    if digits.is_empty() { Err(MalformedNumber) } else { Ok(format!("{sign}{digits}")) }
}

/// Takes the suffix `L`. It has no effect, since every integer literal is a `long`.
fn take_long_suffix(lexer: &mut Lexer<'_>) {
    lexer.take_char(&['l', 'L']);
}

/// Returns the `long` whose 64 bits are given in binary, octal or hexadecimal.
fn twos_complement(digits: &str, radix: u32) -> Result<Number, ExpressionErrorKind> {
    if digits.is_empty() || !digits.chars().all(|char| char.is_digit(radix)) {
        return Err(MalformedNumber);
    }
    let bits = u64::from_str_radix(digits, radix).map_err(|_| NumberOutOfRange)?;
    Ok(Number::Integer(bits.cast_signed().into()))
}

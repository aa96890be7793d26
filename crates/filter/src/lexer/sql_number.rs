//! Reads the numbers and binary constants of a SQL filter: `57`, `5.7`, `5.7E-3` and `0x0AFF`.

use super::Lexer;
use crate::{
    ExpressionErrorKind::{self, MalformedNumber, NumberOutOfRange},
    number::Number,
    scalar::Literal,
};

pub(super) fn take(lexer: &mut Lexer<'_>) -> Result<Literal, ExpressionErrorKind> {
    if lexer.take_prefix("0x") {
        return binary(lexer.take_while(|char| matches!(char, '0'..='9' | 'A'..='F')));
    }
    let whole = digits(lexer)?;
    if !lexer.take_prefix(".") {
        return whole.parse().map(|number| Literal::Number(Number::Integer(number))).map_err(|_| NumberOutOfRange);
    }
    let mut text = format!("{whole}.{}", digits(lexer)?);
    if lexer.take_prefix("E") {
        text.push('E');
        text.extend(lexer.take_char(&['+', '-']));
        text.push_str(digits(lexer)?);
    }
    let number = text.parse().ok().filter(|number: &f64| number.is_finite()).ok_or(NumberOutOfRange)?;
    Ok(Literal::Number(Number::Double(number)))
}

fn digits<'a>(lexer: &mut Lexer<'a>) -> Result<&'a str, ExpressionErrorKind> {
    let digits = lexer.take_while(|char| char.is_ascii_digit());
    if digits.is_empty() { Err(MalformedNumber) } else { Ok(digits) }
}

fn binary(digits: &str) -> Result<Literal, ExpressionErrorKind> {
    let byte_at = |offset| u8::from_str_radix(digits.get(offset..offset + 2)?, 16).ok();
    let bytes: Option<Box<[u8]>> = (0..digits.len()).step_by(2).map(byte_at).collect();
    bytes.filter(|bytes| !bytes.is_empty()).map(Literal::Bytes).ok_or(MalformedNumber)
}

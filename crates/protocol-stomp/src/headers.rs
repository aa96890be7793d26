//! Reads the values of headers.

use std::str::FromStr;

use bytes::Bytes;
use stomp_codec::Frame;
use types::{FieldTable, FieldValue, ShortStr};

use crate::error::Error;

/// A header that becomes an argument: its name, the rule for its value, and the function that reads the value.
pub(crate) type Argument = (&'static str, Syntax);
pub(crate) type Syntax = (&'static str, fn(&str) -> Option<FieldValue>);

pub(crate) const TEXT: Syntax =
    ("be a text of at most 255 bytes", |text| Some(FieldValue::LongStr(ShortStr::copy_from(text).ok()?.bytes())));
pub(crate) const INTEGER: Syntax = ("be an integer", |text| text.parse().ok().map(FieldValue::I64));
pub(crate) const FLAG: Syntax =
    ("be true or false", |text| text.to_ascii_lowercase().parse().ok().map(FieldValue::Bool));

pub(crate) fn missing(frame: &Frame, name: &str) -> Error {
    Error::new("Missing header", format!("this {} needs the header '{name}'", frame.command.as_str()))
}

pub(crate) fn required<'a>(frame: &'a Frame, name: &str) -> Result<&'a Bytes, Error> {
    frame.header(name).ok_or_else(|| missing(frame, name))
}

/// Returns a copy, which does not keep the receive buffer alive.
pub(crate) fn short(frame: &Frame, name: &str) -> Result<Option<ShortStr>, Error> {
    let value = frame.header(name).map(|value| ShortStr::from_bytes(Bytes::copy_from_slice(value)));
    value.transpose().map_err(|_| Error::header(name, "have at most 255 bytes"))
}

pub(crate) fn parsed<T>(
    frame: &Frame,
    name: &str,
    rule: &str,
    parse: fn(&str) -> Option<T>,
) -> Result<Option<T>, Error> {
    let Some(value) = frame.header(name) else { return Ok(None) };
    str::from_utf8(value.trim_ascii()).ok().and_then(parse).map(Some).ok_or_else(|| Error::header(name, rule))
}

pub(crate) fn flag(frame: &Frame, name: &str) -> Result<Option<bool>, Error> {
    Ok(parsed(frame, name, FLAG.0, FLAG.1)?.map(|value| value == FieldValue::Bool(true)))
}

pub(crate) fn number<T: FromStr>(text: &str) -> Option<T> {
    text.trim().parse().ok()
}

pub(crate) fn arguments(frame: &Frame, known: &[Argument]) -> Result<FieldTable, Error> {
    let mut table = FieldTable::default();
    for &(name, (rule, parse)) in known {
        table.0.extend(parsed(frame, name, rule, parse)?.map(|value| (ShortStr::from_static(name), value)));
    }
    Ok(table)
}

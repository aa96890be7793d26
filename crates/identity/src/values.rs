//! Reads single values of the settings, for `deserialize_with`. No error quotes the value, which may be a secret.

use std::path::PathBuf;

use serde::{Deserialize, Deserializer, de::Error};
use toml::Value;

/// Reads a number of seconds, with or without quotes.
pub(crate) fn seconds<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    let seconds = match Value::deserialize(from)? {
        Value::Integer(number) => u32::try_from(number).ok(),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    };
    seconds.ok_or_else(|| D::Error::custom("the value must be a whole number of seconds, such as 30"))
}

/// Reads `true` or `false`, with or without quotes.
pub(crate) fn switch<'de, D: Deserializer<'de>, T: From<bool>>(from: D) -> Result<T, D::Error> {
    let is_on: Option<bool> = match Value::deserialize(from)? {
        Value::Boolean(is_on) => Some(is_on),
        Value::String(text) => text.trim().to_ascii_lowercase().parse().ok(),
        _ => None,
    };
    is_on.map(T::from).ok_or_else(|| D::Error::custom("the value must be true or false"))
}

/// Reads a string that must not be empty, such as a name.
pub(crate) fn text<'de, D: Deserializer<'de>, T: From<String>>(from: D) -> Result<T, D::Error> {
    not_empty(Value::deserialize(from)?).map(T::from).map_err(D::Error::custom)
}

/// Reads the name of a file.
pub(crate) fn path<'de, D: Deserializer<'de>>(from: D) -> Result<Option<PathBuf>, D::Error> {
    text::<D, PathBuf>(from).map(Some)
}

/// Reads a list of strings that must not be empty. A single one needs no brackets.
pub(crate) fn texts<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let items = match Value::deserialize(from)? {
        Value::Array(items) => items,
        item => vec![item],
    };
    items.into_iter().map(|item| not_empty(item).map_err(D::Error::custom)).collect()
}

fn not_empty(value: Value) -> Result<String, &'static str> {
    match value {
        Value::String(text) if text.trim().is_empty() => Err("the value is empty: fill it in, or remove it"),
        Value::String(text) => Ok(text),
        _ => Err("the value must be a string: put it in quotes"),
    }
}

//! Which of the headers that a binding asks for a message has.

use types::{FieldTable, FieldValue, ShortStr};

use super::quoted;
use crate::{headers::HeaderConditions, same::header_matches};

/// Most headers that are told of one binding.
const TOLD_MAX: usize = 5;

pub(super) fn distance(headers: &FieldTable, arguments: &FieldTable) -> usize {
    let HeaderConditions { all, headers: wanted } = HeaderConditions::of(arguments);
    let missing = wanted.iter().filter(|wanted| !has(headers, wanted)).count();
    match all {
        true => missing,
        false if missing < wanted.len() => 0,
        false => 1,
    }
}

pub(super) fn reason(headers: &FieldTable, arguments: &FieldTable) -> String {
    let HeaderConditions { all, headers: wanted } = HeaderConditions::of(arguments);
    let (there, missing): (Vec<_>, Vec<_>) = wanted.iter().partition(|wanted| has(headers, wanted));
    match (all, there.is_empty(), missing.is_empty()) {
        (true, true, true) => "the binding requires no headers".to_owned(),
        (false, true, true) => "the binding requires any one of its headers, but lists none".to_owned(),
        (true, _, true) => {
            format!("all headers that the binding names match: {}", list(&there, |(name, _)| quoted(name.as_bytes())))
        }
        (false, false, _) => {
            format!("a header that the binding names matches: {}", list(&there, |(name, _)| quoted(name.as_bytes())))
        }
        (true, _, false) | (false, true, false) => list(&missing, |wanted| difference(headers, wanted)),
    }
}

fn list(all: &[&(ShortStr, FieldValue)], shown: impl Fn(&(ShortStr, FieldValue)) -> String) -> String {
    let more = (all.len() > TOLD_MAX).then(|| "and more".to_owned());
    all.iter().take(TOLD_MAX).map(|one| shown(one)).chain(more).collect::<Vec<_>>().join(", ")
}

/// Of headers with the same name the last counts.
fn find<'a>(headers: &'a FieldTable, name: &ShortStr) -> Option<&'a FieldValue> {
    headers.0.iter().rev().find(|(there, _)| there == name).map(|(_, value)| value)
}

fn has(headers: &FieldTable, (name, wanted): &(ShortStr, FieldValue)) -> bool {
    find(headers, name).is_some_and(|value| *wanted == FieldValue::Void || header_matches(wanted, value))
}

fn difference(headers: &FieldTable, (name, wanted): &(ShortStr, FieldValue)) -> String {
    match find(headers, name) {
        None => format!("the header {} is missing", quoted(name.as_bytes())),
        Some(value) => format!("the header {} is {}, not {}", quoted(name.as_bytes()), shown(value), shown(wanted)),
    }
}

/// A value with its kind where a text and a number would look the same.
fn shown(value: &FieldValue) -> String {
    match value {
        FieldValue::LongStr(text) | FieldValue::Bytes(text) => format!("the text {}", quoted(text)),
        FieldValue::Bool(value) => value.to_string(),
        FieldValue::F32(value) => format!("the float {value}"),
        FieldValue::F64(value) => format!("the float {value}"),
        FieldValue::Timestamp(seconds) => format!("the number {seconds}"),
        FieldValue::Array(_) => "a list".to_owned(),
        FieldValue::Table(_) => "a table".to_owned(),
        FieldValue::Void => "nothing".to_owned(),
        other => other.as_i64().map_or_else(|| "another value".to_owned(), |number| format!("the number {number}")),
    }
}

//! The conditions of `--filter`, such as `ready>=100`. One that cannot be decided is refused, since an empty list is an answer.

use std::cmp::Ordering::{self, Equal, Greater, Less};

use serde_json::Value;

use crate::{
    output::{look_up, text},
    units,
};

/// Each sign, with the results of a comparison that meet it. `None` is that of texts that differ, and of an empty cell.
const SIGNS: [(&str, &[Option<Ordering>]); 7] = [
    ("=", &[Some(Equal)]),
    ("==", &[Some(Equal)]),
    ("!=", &[Some(Less), Some(Greater), None]),
    (">", &[Some(Greater)]),
    (">=", &[Some(Greater), Some(Equal)]),
    ("<", &[Some(Less)]),
    ("<=", &[Some(Less), Some(Equal)]),
];
/// The column whose numbers are seconds.
const AGE: &str = "head_message_age";

/// A comparison of one column with a value.
pub(super) struct Condition<'a> {
    path: &'a str,
    accepted: &'static [Option<Ordering>],
    text: &'a str,
    number: Option<f64>,
}

/// Returns the column's name, the sign and the value, if a filter has that form. The name of a connection, with its `->`, has not.
pub(super) fn split(filter: &str) -> Option<(&str, &str, &str)> {
    const IN_SIGNS: [char; 5] = ['=', '!', '<', '>', '~'];
    let (name, rest) = filter.split_at(filter.find(IN_SIGNS)?);
    let value = rest.trim_start_matches(IN_SIGNS);
    let name = name.trim();
    let is_name = name.starts_with(char::is_alphabetic)
        && name.chars().all(|letter| letter.is_alphanumeric() || matches!(letter, '_' | '-' | '.'));
    is_name.then_some((name, rest.strip_suffix(value)?, value.trim()))
}

impl<'a> Condition<'a> {
    /// Fails if the sign is unknown, or the value cannot be compared with what the items have in that column.
    pub(super) fn new(path: &'a str, sign: &str, value: &'a str, items: &[Value]) -> Result<Self, String> {
        let known = SIGNS.iter().find(|(known, _)| *known == sign);
        let (_, accepted) = known.ok_or_else(|| format!("{sign} is no comparison; use =, !=, >, >=, < or <="))?;
        let (scaled, example) = if path == AGE {
            (units::milliseconds(value).and_then(|ms| Some(Value::from(ms).as_f64()? / 1000.0)), "a time such as 1h")
        } else {
            (units::size(value).and_then(|bytes| Value::from(bytes).as_f64()), "a size such as 10MB")
        };
        let number = value.parse().ok().or(scaled);
        let cells = || items.iter().map(|item| look_up(item, path));
        let has_numbers = cells().any(Value::is_number);
        let has_others = cells().any(|cell| !cell.is_number() && !cell.is_null());
        let is_order = sign.contains(['<', '>']);
        if is_order && has_others && !has_numbers {
            return Err("that column has no numbers; use = or !=".to_owned());
        }
        if number.is_none() && (is_order || (has_numbers && !has_others && !value.is_empty())) {
            return Err(format!("the value must be a number, or {example}"));
        }
        Ok(Condition { path, accepted, text: value, number })
    }

    pub(super) fn holds_for(&self, row: &Value) -> bool {
        let cell = look_up(row, self.path);
        let result = match cell.as_f64().zip(self.number) {
            Some((cell, number)) => cell.partial_cmp(&number),
            None => (text(cell) == self.text).then_some(Equal),
        };
        self.accepted.contains(&result)
    }
}

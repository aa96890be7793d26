//! A document of definitions as text, from which one item at a time is parsed.
//!
//! The tree of a whole document can take 90 times the memory of its text, so it is never built.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};

use crate::json;

/// Largest item. Any item that the other routes can create is smaller. Unit: bytes.
const ITEM_BYTES_MAX: usize = 1024 * 1024;

/// The text of one valid JSON value, without whitespace around it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Text<'a>(&'a [u8]);

/// The values in a list, or the keys and values in an object in turn.
#[derive(Clone, Debug, Default)]
pub(super) struct Elements<'a> {
    /// Begins with the opening bracket, a separator, or the closing bracket.
    rest: &'a [u8],
}

impl<'a> Text<'a> {
    /// Checks that the bytes are JSON.
    pub(crate) fn new(bytes: &'a [u8]) -> Result<Self, json::Error> {
        json::measure(bytes)?;
        Ok(Text(bytes.trim_ascii()))
    }

    /// Unit: bytes.
    pub(super) fn size(self) -> usize {
        self.0.len()
    }

    pub(super) fn is_null(self) -> bool {
        self.0 == b"null"
    }

    pub(super) fn is_object(self) -> bool {
        self.0.starts_with(b"{")
    }

    /// Returns the items, if this is a list.
    pub(super) fn items(self) -> Option<Elements<'a>> {
        self.0.starts_with(b"[").then_some(Elements { rest: self.0 })
    }

    /// Returns the fields whose keys are wanted, if this is an object. Of a repeated key the last value counts.
    pub(super) fn fields(self, mut is_wanted: impl FnMut(&str) -> bool) -> Option<BTreeMap<String, Text<'a>>> {
        let mut elements = self.is_object().then_some(Elements { rest: self.0 })?;
        let mut fields = BTreeMap::new();
        while let Some((key, value)) = elements.next().zip(elements.next()) {
            if let Some(key) = key.string().filter(|key| is_wanted(key)) {
                fields.insert(key, value);
            }
        }
        Some(fields)
    }

    /// Returns the content, if this is a string no larger than an item.
    pub(super) fn string(self) -> Option<String> {
        (self.0.len() <= ITEM_BYTES_MAX).then(|| serde_json::from_slice(self.0).ok())?
    }

    /// Parses an item.
    ///
    /// # Errors
    /// Which limit it exceeds.
    pub(super) fn parse(self) -> Result<Value, String> {
        if self.0.len() > ITEM_BYTES_MAX {
            return Err(format!("it is larger than {ITEM_BYTES_MAX} bytes"));
        }
        json::parse(self.0).map_err(|error| error.to_string())
    }

    /// Returns the bytes of the text.
    pub(super) fn as_bytes(self) -> &'a [u8] {
        self.0
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Text<'a>;

    fn next(&mut self) -> Option<Text<'a>> {
        let rest = self.rest.trim_ascii_start().get(1..)?;
        let mut values = Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
        // The text is valid, so this fails only at the closing bracket.
        values.next()?.ok()?;
        let (value, rest) = rest.split_at(values.byte_offset());
        self.rest = rest;
        Some(Text(value.trim_ascii_start()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_are_found_however_the_list_is_formatted() {
        let list = json!([1, -2.5, "a,]\"", null, true, [], {"k": [1, {"}": ":"}]}, 0]);
        for (text, expected) in
            [(format!("{list}"), &list), (format!("{list:#}\n"), &list), ("[ ]".to_owned(), &json!([]))]
        {
            let items = Text::new(text.as_bytes()).unwrap().items().unwrap();
            assert_eq!(items.map(|item| item.parse().unwrap()).collect::<Value>(), *expected, "{text}");
        }
    }

    #[test]
    fn only_wanted_fields_are_kept_and_the_last_of_a_key_counts() {
        let text = Text::new(br#" { "a" : 1 , "b":{"a":2},"\u0061":3}"#).unwrap();
        let fields = text.fields(|key| key == "a").unwrap();
        assert_eq!((fields.len(), fields["a"].parse()), (1, Ok(json!(3))));
        assert!(text.items().is_none() && Text::new(b"[]").unwrap().fields(|_| true).is_none());
    }
}

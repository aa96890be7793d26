//! Parses JSON from outside with a bound on the memory that its tree takes, and merges objects.
//!
//! A [`Value`] can be 90 times as large as its text, since every object takes at least 600 bytes. So the text is
//! measured first, which builds nothing.
//!
//! Nesting is limited to 127 levels by `serde_json`. That holds only while no crate of the build enables its feature
//! `raw_value`, with which the text under a certain key is parsed as a document of its own, to any depth.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

/// Most values in a request's body or an item of definitions, counting those in lists and objects.
const VALUES_MAX: usize = 65_536;
/// Most of those values that may be objects.
const OBJECTS_MAX: usize = 8192;
/// Deepest nesting of lists and objects. This is the limit of `serde_json`, which cannot be set.
const LEVELS_MAX: usize = 127;

/// Most memory that a tree within the limits takes besides its strings. Unit: bytes.
pub(crate) const TREE_BYTES_MAX: usize = 12 * 1024 * 1024;
/// Most memory that a tree takes for each byte of its text. Unit: bytes.
pub(crate) const TREE_BYTES_PER_BYTE: usize = 128;

/// The reason why a text is not parsed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Syntax(serde_json::Error),
    #[error("the JSON has more than {VALUES_MAX} values or more than {OBJECTS_MAX} objects")]
    TooLarge,
    #[error("the JSON is nested more than {LEVELS_MAX} levels deep")]
    TooDeep,
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        // Only the message distinguishes this error from a syntax error.
        if error.to_string().starts_with("recursion limit exceeded") { Error::TooDeep } else { Error::Syntax(error) }
    }
}

/// The size of the tree that a text describes.
#[derive(Debug, Default)]
pub(crate) struct Size {
    values: usize,
    objects: usize,
}

/// Parses a text that is within the limits.
pub(crate) fn parse(text: &[u8]) -> Result<Value, Error> {
    check(text)?;
    Ok(serde_json::from_slice(text)?)
}

/// Checks that a text is JSON within the limits.
pub(crate) fn check(text: &[u8]) -> Result<(), Error> {
    let Size { values, objects } = measure(text)?;
    if values > VALUES_MAX || objects > OBJECTS_MAX { Err(Error::TooLarge) } else { Ok(()) }
}

/// Checks that a text is JSON, and returns its size. Fails exactly where parsing it into a [`Value`] would.
pub(crate) fn measure(text: &[u8]) -> Result<Size, Error> {
    let (mut size, mut deserializer) = (Size::default(), serde_json::Deserializer::from_slice(text));
    (&mut size).deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(size)
}

/// Adds the fields of `more` to `object`, replacing those of the same name. Does nothing unless both are objects.
pub(crate) fn merge(object: &mut Value, more: Value) {
    if let (Value::Object(object), Value::Object(more)) = (object, more) {
        object.extend(more);
    }
}

impl<'de> DeserializeSeed<'de> for &mut Size {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        self.values += 1;
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Size {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        self.objects += 1;
        while fields.next_key::<IgnoredAny>()?.is_some() {
            fields.next_value_seed(&mut *self)?;
        }
        Ok(())
    }
}

/// A figure as a floating-point number, exact up to 2^53.
#[expect(clippy::as_conversions, reason = "there is no other way, and beyond 2^53 nobody misses the last digits")]
pub(crate) fn float(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use test_support::Cost;

    use super::*;

    fn list(item: &str, count: usize) -> String {
        format!("[{}]", vec![item; count].join(","))
    }

    #[test]
    fn no_key_makes_the_parser_read_a_string_as_a_document() {
        let value: Value = serde_json::from_str(r#"{"$serde_json::private::RawValue": "[[1]]"}"#).unwrap();
        assert!(value.is_object(), "a dependency enables the feature raw_value of serde_json");
    }

    #[test]
    fn deep_nesting_is_refused() {
        for open in ["[", r#"{"a":"#] {
            let error = parse(open.repeat(100_000).as_bytes()).unwrap_err();
            assert!(matches!(error, Error::TooDeep), "{error}");
        }
        let nested = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
        assert!(parse(nested(LEVELS_MAX).as_bytes()).is_ok());
        assert!(matches!(parse(nested(LEVELS_MAX + 1).as_bytes()), Err(Error::TooDeep)));
    }

    #[test]
    fn the_largest_trees_stay_within_the_stated_memory() {
        let objects = list(r#"{"":0}"#, OBJECTS_MAX);
        let rest = VALUES_MAX - 2 * OBJECTS_MAX - 3;
        let nested = format!("{}0{}", r#"{"":"#.repeat(100), "}".repeat(100));
        for text in [format!("[{objects},{}]", list("[0]", rest / 2)), list("0", VALUES_MAX - 1), nested] {
            let (parsed, cost) = Cost::of(|| parse(text.as_bytes()).map(drop));
            parsed.unwrap();
            let bound = TREE_BYTES_MAX.min(TREE_BYTES_PER_BYTE * text.len());
            assert!(cost.peak_bytes <= u64::try_from(bound).unwrap(), "{cost:?}");
        }
    }

    #[test]
    fn a_larger_tree_is_refused_before_it_is_built() {
        for text in [list("{}", OBJECTS_MAX + 1), list("0", VALUES_MAX)] {
            let (parsed, cost) = Cost::of(|| parse(text.as_bytes()));
            assert!(matches!(parsed, Err(Error::TooLarge)));
            assert_eq!(cost.allocations, 0);
        }
    }
}

//! Reads the fields of one item of a document.

use std::cell::Cell;

use serde_json::{Map, Value};
use types::{FieldTable, ShortStr};

use super::Refused;
use crate::{
    definitions::{bounds, lenient},
    fields,
};

pub(super) type Result<T> = std::result::Result<T, Refused>;

/// What holds for all items of a document.
#[derive(Debug)]
pub(super) struct Frame<'a> {
    /// The vhost that everything goes into, whatever the items say; `None`: the vhosts that the items name.
    pub(super) only: Option<&'a ShortStr>,
    /// The vhost of items that name none, as in exports of a single vhost and in documents that people write.
    pub(super) home: ShortStr,
    /// Number of items that named no vhost.
    pub(super) without_vhost: Cell<usize>,
    /// Whether password hashes that name no algorithm are MD5.
    pub(super) is_md5: bool,
}

/// One item of a list.
#[derive(Debug)]
pub(super) struct Item<'a> {
    /// Where the item stands in the document: `queues[3]`.
    pub(super) what: String,
    pub(super) fields: &'a Map<String, Value>,
    pub(super) frame: &'a Frame<'a>,
}

impl Item<'_> {
    pub(super) fn error(&self, why: impl Into<String>) -> Refused {
        Refused { item: self.what.clone(), reason: why.into() }
    }

    pub(super) fn text(&self, key: &str) -> Result<Option<&str>> {
        match self.fields.get(key) {
            Some(Value::String(text)) => Ok(Some(text)),
            Some(Value::Null) | None => Ok(None),
            Some(_) => Err(self.error(format!("'{key}' has to be text"))),
        }
    }

    pub(super) fn needed(&self, key: &str) -> Result<&str> {
        self.text(key)?.ok_or_else(|| self.error(format!("'{key}' is missing")))
    }

    /// Returns a name. An empty one is most likely an unset variable in a template, and no route could address it.
    pub(super) fn name(&self, key: &str) -> Result<ShortStr> {
        let name = self.name_or_empty(key)?;
        if name.is_empty() { Err(self.error(format!("'{key}' is empty"))) } else { Ok(name) }
    }

    /// Returns the name of an exchange, which is empty for the default exchange.
    pub(super) fn name_or_empty(&self, key: &str) -> Result<ShortStr> {
        self.short(key, self.needed(key)?)
    }

    pub(super) fn short(&self, key: &str, text: &str) -> Result<ShortStr> {
        ShortStr::copy_from(text).map_err(|_| self.error(format!("'{key}' is longer than 255 bytes")))
    }

    pub(super) fn vhost(&self) -> Result<ShortStr> {
        match (self.frame.only, self.text("vhost")?) {
            (Some(vhost), _) => Ok(vhost.clone()),
            (None, Some(_)) => self.name("vhost"),
            (None, None) => {
                self.frame.without_vhost.set(self.frame.without_vhost.get() + 1);
                Ok(self.frame.home.clone())
            }
        }
    }

    /// Returns a truth value. It may also be text, since scripts write it so.
    pub(super) fn flag(&self, key: &str) -> Result<Option<bool>> {
        let flag = match self.fields.get(key) {
            Some(Value::Null) | None => return Ok(None),
            Some(Value::String(text)) => lenient::flag(text),
            Some(other) => other.as_bool(),
        };
        flag.map(Some).ok_or_else(|| self.error(format!("'{key}' has to be true or false")))
    }

    pub(super) fn table(&self, key: &str) -> Result<FieldTable> {
        fields::from_json(self.fields.get(key).unwrap_or(&Value::Null))
            .map_err(|why| self.error(format!("'{key}': {why}")))
    }

    /// Returns the tags: a list or, in older exports, one text with commas.
    pub(super) fn tags(&self, fields: &Map<String, Value>) -> Result<Option<Vec<ShortStr>>> {
        fields.get("tags").map_or(Ok(()), bounds::check_tags).map_err(|why| self.error(why))?;
        let words: Vec<&str> = match fields.get("tags") {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => text.split(',').map(str::trim).filter(|word| !word.is_empty()).collect(),
            Some(Value::Array(items)) => {
                let words = items.iter().map(|item| item.as_str().ok_or_else(|| self.error("'tags' have to be text")));
                words.collect::<Result<_>>()?
            }
            Some(_) => return Err(self.error("'tags' have to be a list")),
        };
        words.into_iter().map(|word| self.short("tags", word)).collect::<Result<_>>().map(Some)
    }

    /// Returns the limits: an object, or a list of objects with name and value, or of pairs.
    pub(super) fn limits(&self, key: &str) -> Result<Vec<(&str, i64)>> {
        match self.fields.get(key) {
            Some(Value::Object(limits)) => limits.iter().map(|(name, value)| self.limit(name, Some(value))).collect(),
            Some(Value::Array(limits)) => {
                let limits = limits.iter().map(|limit| {
                    let name = limit.get("name").or_else(|| limit.get(0)).and_then(Value::as_str);
                    let name = name.ok_or_else(|| self.error(format!("a limit in '{key}' has no name")))?;
                    self.limit(name, limit.get("value").or_else(|| limit.get(1)))
                });
                limits.collect()
            }
            None | Some(Value::Null) => Ok(Vec::new()),
            Some(_) => Err(self.error(format!("'{key}' has to be an object with limits"))),
        }
    }

    fn limit<'a>(&self, name: &'a str, value: Option<&Value>) -> Result<(&'a str, i64)> {
        let value = value.and_then(lenient::integer);
        value.map(|value| (name, value)).ok_or_else(|| self.error(format!("'{name}' has to be a number")))
    }

    pub(super) fn json(&self) -> Result<String> {
        self.fields.get("value").map(Value::to_string).ok_or_else(|| self.error("'value' is missing"))
    }
}

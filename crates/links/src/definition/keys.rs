//! Reads the keys of a JSON object by their types, and finds those that nobody has read.

use std::fmt::Display;

use serde_json::{Map, Value};
use types::{FieldTable, ShortStr};

use super::Checked;
use crate::{
    spec::{Endpoint, Protocol},
    tables,
    uri::Uri,
};

/// The most URIs of one end.
const URIS_MAX: usize = 64;
const PREFETCH_DEFAULT: u16 = 1000;

pub(super) type Read<T> = Result<T, String>;

pub(super) struct Keys<'a> {
    name: &'a str,
    fields: &'a Map<String, Value>,
    read: Vec<&'static str>,
    checked: Checked,
}

impl<'a> Keys<'a> {
    pub(super) fn new(name: &'a str, value: &'a Value) -> Read<Self> {
        let fields = value.as_object().ok_or_else(|| format!("the value of {name} has to be an object"))?;
        Ok(Keys { name, fields, read: Vec::new(), checked: Checked::default() })
    }

    /// Returns a value, unless it is empty: clients write the fields that nobody has set in that way.
    pub(super) fn get(&mut self, key: &'static str) -> Option<&'a Value> {
        self.read.push(key);
        self.fields.get(key).filter(|value| !is_empty(value))
    }

    /// Returns a key, or its older form without `src-` or `dest-` if only that is set.
    pub(super) fn or_older(&mut self, key: &'static str) -> &'static str {
        let older = key.split_once('-').map_or(key, |(_, older)| older);
        if matches!((self.get(key), self.get(older)), (None, Some(_))) { older } else { key }
    }

    pub(super) fn missing(&self, key: &str) -> String {
        format!("Key \"{key}\" not found in {}", self.name)
    }

    fn typed<T>(
        &mut self,
        key: &'static str,
        kind: impl Display,
        read: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Read<Option<T>> {
        self.get(key).map(|value| read(value).ok_or_else(|| format!("{key} has to be {kind}"))).transpose()
    }

    pub(super) fn required_text(&mut self, key: &'static str) -> Read<String> {
        self.typed(key, "a text", Value::as_str)?.map(str::to_owned).ok_or_else(|| self.missing(key))
    }

    pub(super) fn name(&mut self, key: &'static str) -> Read<Option<ShortStr>> {
        self.typed(key, "a text of at most 255 bytes", |value| ShortStr::copy_from(value.as_str()?).ok())
    }

    /// Reads a name for which the empty text has a meaning.
    pub(super) fn name_or_empty(&mut self, key: &'static str) -> Read<Option<ShortStr>> {
        Ok(self.name(key)?.or_else(|| self.fields.get(key)?.as_str().map(|_| ShortStr::EMPTY)))
    }

    pub(super) fn flag(&mut self, key: &'static str) -> Read<bool> {
        Ok(self.typed(key, "true or false", Value::as_bool)?.unwrap_or(false))
    }

    /// Reads a number up to `max`, which is the greatest of its type.
    pub(super) fn number<T: TryFrom<u64> + Display>(&mut self, key: &'static str, max: T) -> Read<Option<T>> {
        let read = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok())?.try_into().ok();
        self.typed(key, format_args!("a whole number from 0 to {max}"), read)
    }

    pub(super) fn table(&mut self, key: &'static str) -> Read<FieldTable> {
        tables::from_json(self.get(key).unwrap_or(&Value::Null)).map_err(|error| format!("{key}: {error}"))
    }

    /// Reads one of several words, of which the first is the default.
    pub(super) fn choice<T: Copy>(&mut self, key: &'static str, choices: &[(&str, T)]) -> Read<T> {
        let words = choices.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(", ");
        let chosen =
            self.typed(key, format_args!("one of {words}"), |value| choices.iter().find(|(word, _)| value == word))?;
        Ok(chosen.unwrap_or(&choices[0]).1)
    }

    /// Zero, which in RabbitMQ means no limit, stands for the default.
    pub(super) fn prefetch(&mut self, key: &'static str) -> Read<u16> {
        Ok(self.number(key, u16::MAX)?.filter(|count| *count > 0).unwrap_or(PREFETCH_DEFAULT))
    }

    /// Returns whether `ack-mode` is `on-confirm`.
    pub(super) fn is_on_confirm(&mut self) -> Read<bool> {
        let is_on_confirm =
            self.choice("ack-mode", &[("on-confirm", true), ("on-publish", false), ("no-ack", false)])?;
        if !is_on_confirm {
            let warning =
                "links always wait for confirms; this ack-mode only makes them drop messages that no queue takes";
            self.checked.warnings.push(warning.to_owned());
        }
        Ok(is_on_confirm)
    }

    pub(super) fn endpoint(&mut self, key: &'static str, protocol: Protocol) -> Read<Endpoint> {
        let value = self.get(key).ok_or_else(|| self.missing(key))?;
        let texts = value.as_array().map_or_else(|| std::slice::from_ref(value), Vec::as_slice);
        if texts.len() > URIS_MAX {
            return Err(format!("{key} has more than {URIS_MAX} URIs"));
        }
        let uris: Result<Vec<_>, _> = texts.iter().map(|text| Uri::parse(text.as_str().unwrap_or_default())).collect();
        let uris = uris.map_err(|why| format!("{key} is not a valid URI: {why}"))?;
        if protocol == Protocol::Amqp10 && uris.iter().any(Uri::is_local) {
            return Err(format!("{key} needs a host for amqp10; for this cluster, use the protocol local"));
        }
        if uris.iter().any(Uri::is_local) && !uris.iter().all(|uri| uri.is_local() && uri.vhost == uris[0].vhost) {
            return Err(format!("{key} mixes a virtual host of this cluster with other places"));
        }
        let ignored = uris.iter().flat_map(|uri| &uri.options.ignored).take(URIS_MAX);
        self.checked.warnings.extend(ignored.map(|name| format!("'{name:.40}' in {key} has no effect")));
        let endpoint = match protocol {
            Protocol::Local => Endpoint::local(&uris[0].vhost),
            Protocol::Amqp091 | Protocol::Amqp10 | Protocol::Stream => Endpoint { uris: uris.into(), protocol },
        };
        self.checked.local_vhosts.extend(endpoint.local_vhost().cloned());
        Ok(endpoint)
    }

    /// Ends the reading. A key that was not read causes a warning if it is among `known`, and else an error.
    pub(super) fn finish(mut self, known: &[&str]) -> Read<Checked> {
        for (key, value) in self.fields.iter().filter(|(key, value)| !self.read.contains(&&***key) && !is_empty(value))
        {
            if !known.contains(&&**key) {
                return Err(format!("Unrecognised terms \"{key:.80}\" in {}", self.name));
            }
            self.checked.warnings.extend((*value != false).then(|| format!("{key} has no effect")));
        }
        Ok(self.checked)
    }
}

pub(super) fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value == ""
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(Map::is_empty)
}

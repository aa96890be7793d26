//! Reads `rabbitmq.conf` and `rabbitmq-env.conf`, and records which of their settings were converted.

use std::{collections::BTreeMap, str::FromStr};

use anyhow::{Context, bail, ensure};

use crate::config::{RABBITMQ_PREFIX, text};

/// Most settings of all files together. RabbitMQ has about 700, and each one that is converted costs a trial load.
const SETTINGS_MAX: usize = 2000;
/// Longest key and longest value. Unit: bytes.
const KEY_BYTES_MAX: usize = 512;
const VALUE_BYTES_MAX: usize = 16 * 1024;
/// The quotes around a value of several lines.
const LONG_QUOTE: &str = "'''";

/// RabbitMQ's settings by key. Variables are in capitals, without `RABBITMQ_`. A dot within a part of a key is `\.`.
#[derive(Debug, Default)]
pub(super) struct Source {
    entries: BTreeMap<String, Entry>,
}

#[derive(Debug)]
struct Entry {
    value: String,
    state: State,
}

#[derive(Debug)]
enum State {
    Unread,
    Converted,
    /// Left out, for this reason.
    Rejected(String),
}

impl Source {
    /// Adds the settings of one file. Errors do not quote the file, which may hold passwords.
    pub(super) fn add(&mut self, text: &str) -> anyhow::Result<()> {
        let mut lines = (1_usize..).zip(text.lines());
        while let Some((number, line)) = lines.next() {
            let mut following = lines.by_ref().map(|(_, line)| line);
            self.add_line(line.trim(), &mut following).with_context(|| format!("line {number}"))?;
            ensure!(self.entries.len() <= SETTINGS_MAX, "there are more than {SETTINGS_MAX} settings");
        }
        Ok(())
    }

    fn add_line<'a>(&mut self, line: &str, following: &mut impl Iterator<Item = &'a str>) -> anyhow::Result<()> {
        if line.is_empty() || line.starts_with('#') {
            return Ok(());
        }
        if line.starts_with(['[', '{', '%']) {
            bail!(
                "this is not the key = value format of rabbitmq.conf; Erlang terms, as in advanced.config, cannot be converted"
            );
        }
        if line.starts_with("include ") && !line.contains('=') && line.len() <= KEY_BYTES_MAX {
            let state = State::Rejected("name the included files as further arguments".to_owned());
            self.entries.insert(line.to_owned(), Entry { value: String::new(), state });
            return Ok(());
        }
        let is_key = |key: &str| {
            (1..=KEY_BYTES_MAX).contains(&key.len())
                && key.chars().all(|c| c.is_ascii_alphanumeric() || "_-.\\".contains(c))
        };
        let setting = line.trim_start_matches("export ").split_once('=').map(|(key, value)| (key.trim(), value.trim()));
        let Some((key, written)) = setting.filter(|(key, _)| is_key(key)) else {
            bail!("{}", text::paste_hint(line).unwrap_or("it is not of the form key = value"));
        };
        let is_variable = !key.contains(|c: char| c.is_ascii_lowercase());
        let value = unquoted(written, is_variable, following)?;
        ensure!(value.len() <= VALUE_BYTES_MAX, "the value of {key} is longer than {VALUE_BYTES_MAX} bytes");
        let is_computed =
            value.contains("$(") || (is_variable && !written.starts_with('\'') && value.contains(['$', '`']));
        let state = if is_computed {
            State::Rejected("its value comes from the environment: use the setting's QUORATE_ variable".to_owned())
        } else if value.starts_with("encrypted:") {
            State::Rejected("its value is encrypted: decrypt it with rabbitmqctl, and convert again".to_owned())
        } else if value.is_empty() && !written.starts_with('\'') {
            State::Rejected("it has no value".to_owned())
        } else {
            State::Unread
        };
        self.entries.insert(key.trim_start_matches(RABBITMQ_PREFIX).to_owned(), Entry { value, state });
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns whether the key is set, even to a value that cannot be used.
    pub(super) fn has(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// Returns a usable value without marking it.
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        let entry = self.entries.get(key).filter(|entry| !matches!(entry.state, State::Rejected(_)))?;
        Some(&entry.value)
    }

    /// Returns a usable value, and marks it as converted.
    pub(super) fn take(&mut self, key: &str) -> Option<String> {
        let entry = self.entries.get_mut(key).filter(|entry| !matches!(entry.state, State::Rejected(_)))?;
        entry.state = State::Converted;
        Some(entry.value.clone())
    }

    /// Marks the key as converted if it has this value, and returns whether it does.
    pub(super) fn take_if(&mut self, key: &str, value: &str) -> bool {
        self.get(key) == Some(value) && self.take(key).is_some()
    }

    /// Takes a value of a type, or rejects it as not being `wanted`.
    pub(super) fn parse<T: FromStr>(&mut self, key: &str, wanted: &str) -> Option<T> {
        let parsed = self.take(key)?.parse().ok();
        if parsed.is_none() {
            self.reject(key, format!("it must be {wanted}"));
        }
        parsed
    }

    /// Takes `true` or `false`.
    pub(super) fn switch(&mut self, key: &str) -> Option<bool> {
        self.parse(key, "true or false")
    }

    /// Takes the items `PREFIX.1`, `PREFIX.2` and so on, as keys and values.
    pub(super) fn list(&mut self, prefix: &str) -> Vec<(String, String)> {
        let keys: Vec<_> = self.children(prefix).iter().map(|child| format!("{prefix}.{child}")).collect();
        keys.into_iter().filter_map(|key| self.take(&key).map(|value| (key, value))).collect()
    }

    /// Returns the parts that follow `PREFIX.` in keys: numbers in their order, then names.
    pub(super) fn children(&self, prefix: &str) -> Vec<String> {
        let start = format!("{prefix}.");
        let below = self.entries.range(start.clone()..).map_while(|(key, _)| key.strip_prefix(start.as_str()));
        let mut children: Vec<_> =
            below.map(|rest| (first_part(rest).parse().unwrap_or(u64::MAX), first_part(rest))).collect();
        children.sort_unstable();
        children.dedup();
        children.into_iter().map(|(_, child)| child.to_owned()).collect()
    }

    /// Marks a key as left out, if it is set.
    pub(super) fn reject(&mut self, key: &str, reason: impl Into<String>) {
        if let Some(entry) = self.entries.get_mut(key) {
            entry.state = State::Rejected(reason.into());
        }
    }

    /// Returns the keys that were not converted, with the reason for those that were rejected.
    pub(super) fn leftovers(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        self.entries.iter().filter_map(|(key, entry)| match &entry.state {
            State::Converted => None,
            State::Unread => Some((key.as_str(), None)),
            State::Rejected(reason) => Some((key.as_str(), Some(reason.as_str()))),
        })
    }
}

/// Returns the name that a part of a key stands for.
pub(super) fn unescaped(part: &str) -> String {
    part.replace("\\.", ".")
}

fn first_part(key: &str) -> &str {
    let mut parts = key.match_indices('.').map(|(at, _)| key.split_at(at).0);
    parts.find(|part| !part.ends_with('\\')).unwrap_or(key)
}

/// Returns a value without its quotes or its comment. In `rabbitmq.conf`, double quotes are part of the value.
fn unquoted<'a>(
    written: &str,
    is_variable: bool,
    following: &mut impl Iterator<Item = &'a str>,
) -> anyhow::Result<String> {
    if let Some(mut line) = written.strip_prefix(LONG_QUOTE) {
        let mut lines = Vec::new();
        loop {
            if let Some((last, _)) = line.split_once(LONG_QUOTE) {
                lines.push(last);
                return Ok(lines.join("\n").trim_matches('\n').to_owned());
            }
            lines.push(line);
            line = following.next().context("the value has no closing '''")?;
        }
    }
    let between = |quote: char| Some(written.strip_prefix(quote)?.split_once(quote)?.0);
    let quoted = between('\'').or_else(|| between('"').filter(|_| is_variable));
    let comment = if is_variable { " #" } else { "#" };
    Ok(quoted.unwrap_or_else(|| written.split(comment).next().unwrap_or_default().trim_end()).to_owned())
}

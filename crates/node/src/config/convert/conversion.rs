//! The state of a conversion: RabbitMQ's settings, ours so far, and what the operator has to check.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::source::Source;
use crate::{
    config::{Config, file},
    keys::KEYS,
};

/// A conversion in progress.
#[derive(Debug)]
pub(super) struct Conversion {
    pub source: Source,
    /// Differences and gaps that need a decision before the node starts.
    pub checks: Vec<String>,
    /// Our settings by `section.key`, as they are to be written.
    settings: BTreeMap<&'static str, Value>,
}

impl Conversion {
    pub(super) fn new(source: Source) -> Self {
        Conversion { source, checks: Vec::new(), settings: BTreeMap::new() }
    }

    pub(super) fn check(&mut self, text: impl Into<String>) {
        self.checks.push(text.into());
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.settings.contains_key(name)
    }

    /// Sets a value that is known to be valid.
    pub(super) fn set(&mut self, name: &'static str, value: impl Into<Value>) {
        assert!(KEYS.iter().any(|key| key.name == name), "{name} is not a setting");
        self.settings.insert(name, value.into());
    }

    /// Sets a value if the configuration loads with it.
    pub(super) fn try_set(&mut self, name: &'static str, value: impl Into<Value>) -> anyhow::Result<()> {
        let before = self.settings.remove(name);
        self.set(name, value);
        let loaded = self.load().map(drop);
        if loaded.is_err() {
            self.settings.remove(name);
            self.settings.extend(before.map(|value| (name, value)));
        }
        loaded
    }

    /// Sets the value that RabbitMQ's `key` stands for, or rejects that key. Returns whether it was set.
    pub(super) fn translate(&mut self, key: &str, name: &'static str, value: impl Into<Value>) -> bool {
        let Err(error) = self.try_set(name, value) else { return true };
        self.source.reject(key, format!("{name} cannot take this value: {}", error.root_cause()));
        false
    }

    /// Loads the settings as a node would.
    pub(super) fn load(&self) -> anyhow::Result<Config> {
        Config::from_settings(file::settings(&self.to_toml(), &Table::try_from(Config::default())?)?)
    }

    /// Formats the settings in the order of the reference.
    pub(super) fn to_toml(&self) -> String {
        let (mut lines, mut last) = (Vec::new(), "");
        for (name, value) in KEYS.iter().filter_map(|key| self.settings.get_key_value(key.name)) {
            let (section, key) = name.split_once('.').unwrap_or_default();
            if section != last {
                lines.push(format!("\n[{section}]\n"));
                last = section;
            }
            lines.push(format!("{key} = {value}\n"));
        }
        lines.concat()
    }
}

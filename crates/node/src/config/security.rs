//! The settings of senders, and the file of login back ends.

use anyhow::Context;
use broker_core::Security;
use identity::Chain;
use serde::{Deserialize, Serialize};

use super::{Config, nesting, text};

/// `[senders]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct SendersSection {
    pub record: bool,
    /// Zero: only an operator replaces the key.
    pub key_days: u32,
}

impl Default for SendersSection {
    fn default() -> Self {
        SendersSection { record: true, key_days: 90 }
    }
}

/// Reads the keys that seal a store. An empty path names none.
pub(crate) fn read_seal_keys(path: &std::path::Path) -> anyhow::Result<storage::SealKeys> {
    if path.as_os_str().is_empty() {
        return Ok(storage::SealKeys::default());
    }
    let keys = text::read(path).and_then(|text| text.parse().map_err(anyhow::Error::msg));
    keys.with_context(|| {
        format!("storage.key_file: cannot use {} (`openssl rand -base64 32` makes a key)", path.display())
    })
}

impl Config {
    /// Reads the keys that seal the store.
    pub(crate) fn seal_keys(&self) -> anyhow::Result<storage::SealKeys> {
        read_seal_keys(&self.storage.key_file)
    }

    /// Reads the file of back ends, if one is named, and returns the broker's settings for logins and senders.
    pub(crate) fn security(&self) -> anyhow::Result<Security> {
        let (mut security, path) = (Security::default(), &self.auth.backends_file);
        security.records_senders = self.senders.record;
        security.checks_default_exchange = self.auth.default_exchange_checks_queue;
        security.has_one_word_names = self.auth.one_word_names;
        security.mqtt_exchange = types::ShortStr::truncated(&self.mqtt.exchange);
        if !path.as_os_str().is_empty() {
            let read = || {
                let text = text::read(path)?;
                nesting::check(&text)?;
                Chain::parse(&text).map_err(anyhow::Error::msg)
            };
            security.backends = read().with_context(|| format!("auth.backends_file: cannot use {}", path.display()))?;
        }
        Ok(security)
    }
}

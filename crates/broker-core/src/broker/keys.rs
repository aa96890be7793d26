//! The cluster's signing keys: makes the first, replaces it, and keeps the old ones known.

use std::time::Duration;

use metadata::{Command, PutGlobalParameter, senders};
use origin::Key;
use replication::clock;
use types::ShortStr;

use super::{AdminError, Broker};
use crate::{FailureKind, services::senders::keys};

/// Most keys that stay known: 60 years of them by default, in 40 KiB.
const KEYS_MAX: usize = 256;

impl Broker {
    /// Returns the public parts of the cluster's keys. The first is the one that signs.
    pub fn signing_keys(&self) -> Vec<Key> {
        keys(&self.read_metadata()).iter().map(Key::retired).collect()
    }

    /// Returns whether the cluster has no key, or only older ones than that.
    pub fn needs_signing_key(&self, age_max: Duration) -> bool {
        let age = |key: &Key| Duration::from_secs((clock::now().0 / 1000).saturating_sub(key.created_s));
        keys(&self.read_metadata()).first().is_none_or(|key| age(key) >= age_max)
    }

    /// Makes a new key, which signs from now on, and returns its id. The others lose their private parts.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn rotate_signing_key(&self) -> Result<String, AdminError> {
        let old = keys(&self.read_metadata());
        // The newest signs, whatever the clocks say.
        let created_s = old.first().map_or(0, |key| key.created_s + 1).max(clock::now().0 / 1000);
        let new = Key::new(rand::random(), created_s);
        self.change(put(&new)).await?;
        if old.is_empty() {
            tracing::info!(key_id = new.id(), "created the key that signs the senders of messages");
        } else {
            tracing::info!(key_id = new.id(), "rotated the signing key");
        }
        for (place, key) in (1..).zip(&old) {
            if place >= KEYS_MAX {
                self.change(Command::DeleteGlobalParameter { name: name(key) }).await?;
            } else if *key != key.retired() {
                self.change(put(&key.retired())).await?;
            }
        }
        Ok(new.id())
    }

    /// Deletes an old key, so that its signatures count no more. Returns whether it was there.
    ///
    /// # Errors
    /// For the key that signs, or when no majority answers.
    pub async fn delete_signing_key(&self, id: &str) -> Result<bool, AdminError> {
        match self.signing_keys().iter().enumerate().find(|(_, key)| key.id() == id) {
            None => Ok(false),
            Some((0, _)) => Err(refused(format!("key {id} is the active signing key: rotate the keys first"))),
            Some((_, key)) => self.change(Command::DeleteGlobalParameter { name: name(key) }).await.map(|_| true),
        }
    }

    /// Checks the settings of senders in the policies of a command, before it is proposed.
    pub(super) fn check_policies_of_senders(&self, command: &Command) -> Result<(), AdminError> {
        for policy in command.policies_of_senders() {
            for (keys, _) in policy.definition.get(senders::REQUIRED).and_then(senders::rules).unwrap_or_default() {
                auth::Variables::check(keys).map_err(|why| refused(format!("require-origin: '{keys}' is {why}")))?;
            }
        }
        Ok(())
    }
}

fn name(key: &Key) -> ShortStr {
    ShortStr::from_bytes([senders::KEY_PREFIX, key.id().as_bytes()].concat().into()).expect("the name is short")
}

fn put(key: &Key) -> Command {
    Command::PutGlobalParameter(PutGlobalParameter { name: name(key), value: serde_json::json!(key).to_string() })
}

fn refused(text: String) -> AdminError {
    AdminError::Refused { code: FailureKind::PreconditionFailed.code(), text }
}

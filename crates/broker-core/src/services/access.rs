//! What users may do in virtual hosts: permissions of metadata, compiled, and shared by the connections of this node.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use auth::{Access, Grants, PatternCache, TopicContext, TopicGrants, Variables, text};
use parking_lot::Mutex;
use types::ShortStr;

use super::Services;
use crate::failure::Failure;

/// The compiled permissions that connections of this node use.
#[derive(Debug, Default)]
pub(crate) struct AccessTable {
    version: AtomicU64,
    patterns: PatternCache,
    compiled: Mutex<HashMap<UserInVhost, Option<Arc<Grants>>>>,
}

/// The names of a user and a vhost.
type UserInVhost = (ShortStr, ShortStr);

impl AccessTable {
    /// Returns a number that grows with every change of users, permissions and policies.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Forgets what was compiled: users or permissions have changed.
    pub(crate) fn changed(&self) {
        self.compiled.lock().clear();
        self.version.fetch_add(1, Ordering::AcqRel);
    }
}

impl Services {
    /// Returns what the user may do in the vhost with a certificate for these hosts; `None`: nothing.
    ///
    /// A change that comes meanwhile raises the version after this look-up, so that whoever asks again under the new
    /// version does not find what is outdated.
    pub(crate) fn grants(&self, user: &ShortStr, vhost: &ShortStr, hosts: &[String]) -> Option<Arc<Grants>> {
        // With a certificate they may be those of one client, whose connection keeps them.
        let (table, key) = (self.access(), hosts.is_empty().then(|| (user.clone(), vhost.clone())));
        if let Some(known) = key.as_ref().and_then(|key| table.compiled.lock().get(key).cloned()) {
            return known;
        }
        let before = table.version();
        let who = Variables { username: user.as_bytes(), vhost: vhost.as_bytes(), hosts };
        let patterns = self.metadata().read().permissions(who.username, who.vhost).cloned();
        let grants =
            patterns.map(|of| Arc::new(Grants::of(&table.patterns, &who, [&of.configure, &of.write, &of.read])));
        let mut compiled = table.compiled.lock();
        if let Some(key) = key.filter(|_| table.version() == before) {
            compiled.insert(key, grants.clone());
        }
        grants
    }

    /// Checks that a user may use a routing key with an exchange, where topic permissions are set.
    ///
    /// # Errors
    /// When the user may not.
    pub(crate) fn check_topic(
        &self,
        user: &ShortStr,
        vhost: &ShortStr,
        access: Access,
        (exchange, key): (&ShortStr, &ShortStr),
        (hosts, client_id): (&[String], Option<&[u8]>),
    ) -> Result<(), Failure> {
        let machine = self.metadata().read();
        let permissions = machine.topic_permissions(user.as_bytes(), vhost.as_bytes(), exchange.as_bytes());
        let Some(permissions) = permissions else { return Ok(()) };
        let who = TopicContext { username: user.as_bytes(), vhost: vhost.as_bytes(), client_id };
        let variables = Variables { username: who.username, vhost: who.vhost, hosts };
        let [write, read] = [&permissions.write, &permissions.read].map(|pattern| variables.expand(pattern));
        if TopicGrants::new(&self.access().patterns, &who, &write, &read).allows(access, key.as_bytes()) {
            return Ok(());
        }
        Err(Failure::access_refused(text::topic_refused(access, key.as_bytes(), exchange, vhost, user)))
    }
}

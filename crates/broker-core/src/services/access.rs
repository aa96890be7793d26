//! What users may do in virtual hosts: permissions of metadata, compiled, and shared by the connections of this node.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use auth::{Access, Grants, Pattern, PatternCache, Spelling, Variables};
use metadata::Machine;
use parking_lot::Mutex;
use types::{QueueId, ShortStr};

use super::Services;

/// The compiled permissions that connections of this node use.
#[derive(Debug, Default)]
pub(crate) struct AccessTable {
    /// Counts the new bindings of each subscription.
    bound: Mutex<BTreeMap<QueueId, u64>>,
    version: AtomicU64,
    patterns: PatternCache,
    compiled: Mutex<HashMap<UserInVhost, Option<Arc<Grants>>>>,
}

/// The names of a user and a vhost.
type UserInVhost = (ShortStr, ShortStr);

impl AccessTable {
    /// Returns a number that grows when a subscription gets a binding.
    pub(crate) fn bindings_version(&self, queue: QueueId) -> u64 {
        self.bound.lock().get(&queue).copied().unwrap_or(0)
    }

    /// Notes that a subscription has got a binding.
    pub(crate) fn subscription_bound(&self, queue: QueueId) {
        *self.bound.lock().entry(queue).or_default() += 1;
    }

    /// Forgets a deleted queue.
    pub(crate) fn queue_deleted(&self, queue: QueueId) {
        self.bound.lock().remove(&queue);
    }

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

    /// Returns the pattern of the routing keys that a user may use with an exchange; `None`: all.
    pub(crate) fn topic_pattern(
        &self,
        who: &Variables<'_>,
        client_id: Option<&[u8]>,
        access: Access,
        exchange: &ShortStr,
    ) -> Option<Arc<Pattern>> {
        let machine = self.metadata().read();
        let permissions = machine.topic_permissions(who.username, who.vhost, exchange.as_bytes())?;
        let pattern = match access {
            Access::Write => permissions.write.clone(),
            Access::Read => permissions.read.clone(),
            Access::Configure => return None,
        };
        let spelling = if client_id.is_some() { Spelling::Level } else { self.spelling(&machine, who, exchange) };
        // A change of metadata must not wait for the compilation.
        drop(machine);
        Some(self.access().patterns.get_for(who.username, &who.expand_keys(&pattern, client_id, spelling)))
    }

    /// Returns how a client of a protocol other than MQTT writes its names in routing keys.
    ///
    /// On the exchange of MQTT, the user `pump.7` keeps the literal form only while that is not among the topics of another,
    /// such as `pump`.
    pub(crate) fn spelling(&self, machine: &Machine, who: &Variables<'_>, exchange: &ShortStr) -> Spelling {
        if self.security().has_one_word_names {
            return Spelling::Level;
        }
        if *exchange != self.security().mqtt_exchange {
            return Spelling::Literal;
        }
        let other = enclosing_user(who.username);
        let collides =
            other != who.username && machine.topic_permissions(&other, who.vhost, exchange.as_bytes()).is_some();
        if collides { Spelling::Level } else { Spelling::Both }
    }
}

/// Returns the user whose topic level is the first word of a name.
pub(super) fn enclosing_user(name: &[u8]) -> bytes::Bytes {
    message::mqtt::topic(name.split(|byte| *byte == b'.').next().unwrap_or_default())
}

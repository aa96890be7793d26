//! The state of senders on this node, which follows the metadata: whether they are recorded, and the key that signs.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use auth::{PatternCache, Variables};
use metadata::{Machine, senders};
use origin::{Authority, Hop, HopReason, Key, Sender, Signer};
use parking_lot::{Mutex, RwLock};
use types::ShortStr;

use crate::message::guard::Guard;

#[derive(Debug, Default)]
pub(crate) struct Senders {
    is_wanted: bool,
    is_recording: AtomicBool,
    has_guards: AtomicBool,
    /// The policies that require an origin: vhost, name, and whether it is an operator policy.
    guards: Mutex<BTreeSet<(ShortStr, ShortStr, bool)>>,
    signer: RwLock<Option<Arc<Signer>>>,
    patterns: PatternCache,
}

impl Senders {
    /// `is_wanted`: the settings let this node record senders.
    pub(crate) fn new(is_wanted: bool) -> Self {
        Senders { is_wanted, ..Senders::default() }
    }

    /// Reads the keys anew.
    pub(crate) fn follow_keys(&self, machine: &Machine) {
        let keys = keys(machine);
        *self.signer.write() = keys.iter().find_map(Key::signer).map(Arc::new);
        self.is_recording.store(self.is_wanted && !keys.is_empty(), Ordering::Release);
    }

    /// Notes whether any policy requires an origin: without one, no route is checked.
    pub(crate) fn follow_policies(&self, machine: &Machine) {
        let mut found = BTreeSet::new();
        for operator in [false, true] {
            let policies = machine.vhosts().flat_map(|vhost| machine.policies(vhost.name.as_bytes(), operator));
            let guards = policies.filter(|policy| policy.value(senders::REQUIRED).is_some());
            found.extend(guards.map(|policy| (policy.vhost.clone(), policy.name.clone(), operator)));
        }
        self.change_guards(|guards| *guards = found);
    }

    /// Does the same after one policy was created, changed or deleted.
    pub(crate) fn follow_policy(&self, machine: &Machine, vhost: &ShortStr, name: &ShortStr, operator: bool) {
        let policy = machine.policy(vhost.as_bytes(), name.as_bytes(), operator);
        let key = (vhost.clone(), name.clone(), operator);
        self.change_guards(|guards| match policy.and_then(|policy| policy.value(senders::REQUIRED)) {
            Some(_) => _ = guards.insert(key),
            None => _ = guards.remove(&key),
        });
    }

    /// Forgets the policies of a vhost that was deleted.
    pub(crate) fn forget_policies(&self, vhost: &ShortStr) {
        self.change_guards(|guards| {
            let of_vhost = guards.range((vhost.clone(), ShortStr::EMPTY, false)..).take_while(|key| key.0 == *vhost);
            for key in of_vhost.cloned().collect::<Vec<_>>() {
                guards.remove(&key);
            }
        });
    }

    fn change_guards(&self, change: impl FnOnce(&mut BTreeSet<(ShortStr, ShortStr, bool)>)) {
        let mut guards = self.guards.lock();
        change(&mut guards);
        self.has_guards.store(!guards.is_empty(), Ordering::Release);
    }

    pub(crate) fn has_guards(&self) -> bool {
        self.has_guards.load(Ordering::Acquire)
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.is_recording.load(Ordering::Acquire)
    }

    pub(crate) fn signer(&self) -> Option<Arc<Signer>> {
        self.signer.read().clone()
    }

    /// Returns the guard of a message with these routing keys that comes straight from its publisher.
    pub(crate) fn guard<'a>(&'a self, machine: &'a Machine, who: Variables<'a>, keys: &'a [&'a [u8]]) -> Guard<'a> {
        Guard { machine, patterns: &self.patterns, who, via: None, keys, spelling: auth::Spelling::Literal }
    }

    /// Returns the guard of a stored message that the broker passes on.
    pub(crate) fn guard_of_stored<'a>(
        &'a self,
        machine: &'a Machine,
        vhost: &'a [u8],
        stamp: &'a [u8],
        keys: &'a [&'a [u8]],
    ) -> Guard<'a> {
        let sender = Sender::of(stamp);
        let who = Variables { username: sender.user, vhost, hosts: &[] };
        Guard { via: Some(sender.hop.map_or(&[], |hop| hop.queue)), ..self.guard(machine, who, keys) }
    }

    /// Returns the stamp of a message that the broker makes.
    pub(crate) fn own_stamp(&self) -> Vec<u8> {
        let (mut sender, mut stamp) = (Sender::default(), Vec::new());
        sender.authority = Authority::Broker;
        if self.is_recording() {
            sender.encode(&mut stamp);
        }
        stamp
    }

    /// Returns the stamp of a message that is passed on from a queue: the first sender, and this hop.
    pub(crate) fn passed_on(&self, stamp: &[u8], reason: &str, queue: &[u8]) -> Vec<u8> {
        let (mut sender, mut next) = (Sender::of(stamp), Vec::new());
        // No later step hides that a consumer has changed the message.
        let is_modified = sender.hop.is_some_and(|hop| hop.reason == HopReason::named("modified"));
        sender.hop = Some(Hop { reason: HopReason::named(if is_modified { "modified" } else { reason }), queue });
        if self.is_recording() || !stamp.is_empty() {
            sender.encode(&mut next);
        }
        next
    }
}

/// Returns the cluster's keys, the newest first.
pub(crate) fn keys(machine: &Machine) -> Vec<Key> {
    let mut keys: Vec<Key> = machine.signing_keys().filter_map(|key| serde_json::from_str(key).ok()).collect();
    keys.sort_by_key(|key| std::cmp::Reverse(key.created_s));
    keys
}

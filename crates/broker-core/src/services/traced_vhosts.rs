//! Which virtual hosts are traced by the firehose. While none is, it costs one look at a flag.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use metadata::Machine;
use parking_lot::RwLock;
use types::ShortStr;

/// Which virtual hosts are traced.
#[derive(Debug, Default)]
pub(crate) struct TracedVhosts {
    are_any: AtomicBool,
    names: RwLock<BTreeSet<ShortStr>>,
}

impl TracedVhosts {
    /// Returns whether any virtual host is traced.
    pub(crate) fn are_any(&self) -> bool {
        self.are_any.load(Ordering::Relaxed)
    }

    /// Reads anew from metadata which virtual hosts are traced.
    pub(crate) fn follow(&self, machine: &Machine) {
        let traced = machine.vhosts().filter(|vhost| vhost.tracing);
        let traced: BTreeSet<ShortStr> = traced.map(|vhost| vhost.name.clone()).collect();
        self.are_any.store(!traced.is_empty(), Ordering::Relaxed);
        *self.names.write() = traced;
    }

    /// Reads anew whether one virtual host is traced, which was created, changed or deleted.
    pub(crate) fn follow_one(&self, machine: &Machine, name: &ShortStr) {
        let mut names = self.names.write();
        match machine.vhost(name.as_bytes()).filter(|vhost| vhost.tracing) {
            Some(vhost) => names.insert(vhost.name.clone()),
            None => names.remove(name),
        };
        self.are_any.store(!names.is_empty(), Ordering::Relaxed);
    }

    /// Returns whether that virtual host is traced.
    pub(crate) fn has(&self, vhost: &ShortStr) -> bool {
        self.names.read().contains(vhost)
    }
}

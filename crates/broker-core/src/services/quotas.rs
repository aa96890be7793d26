//! Enforces the quotas on rates and stored bytes, for all nodes together (ADR 0066).
//!
//! A client charges its [accounts](Account) on its own node. While any quota is set, the [meter] exchanges their usage
//! with the other nodes, and gives each account its share.

mod account;
mod bucket;
mod meter;
mod storage;
mod stored;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use metadata::{ConnectionId, Event, Machine, Quota, Tenant};
use parking_lot::Mutex;
use telemetry::TaskKind;

pub(crate) use self::{
    account::{Account, Cost, Ticket},
    storage::Room,
};
use super::Backend;

/// The accounts of one node.
#[derive(Debug, Default)]
pub(crate) struct Quotas {
    state: Mutex<State>,
    /// Grows with each change of a quota.
    version: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// The tenants that have a quota in force.
    tenants: BTreeMap<Tenant, (metadata::Quotas, Arc<Account>)>,
    connections: Vec<Weak<Account>>,
    /// The usage on all nodes, by [`meter::key`].
    usage: BTreeMap<Bytes, u64>,
    has_meter: bool,
}

impl Quotas {
    #[inline]
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Follows a change of the metadata.
    pub(crate) fn follow(&self, machine: &Machine, events: &[Event]) {
        for event in events {
            match event {
                Event::VhostCreated { vhost } | Event::VhostChanged { vhost } | Event::VhostDeleted { vhost } => {
                    self.follow_one(machine, Tenant::Vhost(vhost.clone()))
                }
                Event::UserChanged { user } | Event::UserDeleted { user } => {
                    self.follow_one(machine, Tenant::User(user.clone()))
                }
                _ => {}
            }
        }
    }

    /// Follows metadata that was replaced as a whole.
    pub(crate) fn rebuild(&self, machine: &Machine) {
        let known: Vec<Tenant> = self.state.lock().tenants.keys().cloned().collect();
        let vhosts = machine.vhosts().map(|vhost| Tenant::Vhost(vhost.name.clone()));
        let users = machine.users().map(|user| Tenant::User(user.name.clone()));
        vhosts.chain(users).chain(known).for_each(|tenant| self.follow_one(machine, tenant));
    }

    /// Starts the meter if it is needed and does not run.
    pub(crate) fn start_meter(self: &Arc<Self>, backend: &Arc<Backend>, node: types::NodeId) {
        let mut state = self.state.lock();
        if !state.has_meter && !state.tenants.is_empty() {
            state.has_meter = true;
            telemetry::spawn(
                TaskKind::Background,
                "quotas",
                meter::run(Arc::clone(self), Arc::downgrade(backend), node),
            );
        }
    }

    /// Returns the accounts that a connection charges. Its own among the `earlier` ones keep their state.
    pub(crate) fn accounts(
        &self,
        connection: ConnectionId,
        tenants: [Tenant; 2],
        earlier: &[Arc<Account>],
    ) -> Vec<Arc<Account>> {
        let state = &mut *self.state.lock();
        let mut accounts = Vec::new();
        for (quotas, shared) in tenants.iter().filter_map(|tenant| state.tenants.get(tenant)) {
            accounts.push(Arc::clone(shared));
            if !quotas.in_force().any(|(quota, _)| quota.is_per_connection()) {
                continue;
            }
            let own = earlier.iter().find(|account| account.connection.is_some() && account.tenant == shared.tenant);
            let own = own.cloned().unwrap_or_else(|| {
                let account = Account::new(shared.tenant.clone(), Some(connection));
                state.connections.push(Arc::downgrade(&account));
                account
            });
            own.configure(quotas);
            accounts.push(own);
        }
        accounts
    }

    /// Returns whether a virtual host stores half as much again as its quota allows.
    pub(crate) fn is_far_exceeded(&self, vhost: &types::ShortStr) -> bool {
        let account =
            self.state.lock().tenants.get(&Tenant::Vhost(vhost.clone())).map(|(_, account)| Arc::clone(account));
        account.is_some_and(|account| account.is_far_exceeded())
    }

    /// Returns what a tenant's stored bytes consist of, and whether they fill its quota; `None` without such a quota.
    pub(crate) fn stored_parts(&self, tenant: &Tenant) -> Option<(queue::StoredParts, bool)> {
        let account = self.state.lock().tenants.get(tenant).map(|(_, account)| Arc::clone(account));
        account?.stored_parts()
    }

    /// Returns the usage that the meter has found last.
    pub(crate) fn usage(&self, tenant: &Tenant, quota: Quota) -> u64 {
        let thousandths = self.state.lock().usage.get(&meter::key(tenant, quota)).copied().unwrap_or(0);
        thousandths.saturating_add(bucket::SCALE / 2) / bucket::SCALE
    }

    fn follow_one(&self, machine: &Machine, tenant: Tenant) {
        let quotas = machine.quotas(&tenant);
        let tenants = &mut self.state.lock().tenants;
        if tenants.get(&tenant).map(|(known, _)| *known).unwrap_or_default() == quotas {
            return;
        }
        let account =
            tenants.remove(&tenant).map_or_else(|| Account::new(tenant.clone(), None), |(_, account)| account);
        account.configure(&quotas);
        if quotas.in_force().next().is_some() {
            tenants.insert(tenant, (quotas, account));
        }
        self.version.fetch_add(1, Ordering::Release);
    }
}

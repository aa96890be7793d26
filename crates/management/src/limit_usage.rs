//! The limits of vhosts and users with their usage, for the API and the metrics. Callers check who may see them.

use broker_core::Broker;
use metadata::{Machine, Tenant, UserLimit, UserLimits, VhostLimit, VhostLimits};

/// One limit of a tenant.
#[derive(Clone, Debug)]
pub(crate) struct LimitUsage {
    pub(crate) tenant: Tenant,
    pub(crate) name: &'static str,
    /// `None` for a limit that is not set, or negative.
    pub(crate) level: Option<Level>,
    /// For `max-stored-bytes`, what the usage consists of.
    pub(crate) parts: Option<Vec<(&'static str, u64)>>,
}

/// A limit that is in force, and how much of it is used on all nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Level {
    pub(crate) value: u64,
    pub(crate) usage: u64,
}

impl LimitUsage {
    /// Returns every kind of limit of a tenant; `None` if the tenant does not exist.
    pub(crate) fn of(broker: &Broker, tenant: &Tenant) -> Option<Vec<Self>> {
        let machine = broker.read_metadata();
        let row = |name, level| {
            let parts = if name == "max-stored-bytes" { broker.stored_parts(tenant) } else { None };
            LimitUsage { tenant: tenant.clone(), name, level, parts }
        };
        Some(match tenant {
            Tenant::Vhost(name) => {
                let limits = &machine.vhost(name.as_bytes())?.limits;
                let level = |limit| {
                    Some(Level { value: limits.in_force(limit)?, usage: broker.vhost_usage(&machine, name, limit) })
                };
                VhostLimit::all().map(|limit| row(limit.as_str(), level(limit))).collect()
            }
            Tenant::User(name) => {
                let limits = &machine.user(name.as_bytes())?.limits;
                let level = |limit| {
                    Some(Level { value: limits.in_force(limit)?, usage: broker.user_usage(&machine, name, limit) })
                };
                UserLimit::all().map(|limit| row(limit.as_str(), level(limit))).collect()
            }
        })
    }

    /// Returns the limits in force of the wanted tenants. It belongs on the blocking pool: a fleet may have a user for
    /// each device. For the same reason it unlocks the metadata after measuring each tenant.
    pub(crate) fn in_force(broker: &Broker, is_wanted: impl Fn(&Machine, &Tenant) -> bool) -> Vec<Self> {
        let tenants: Vec<Tenant> = {
            let machine = broker.read_metadata();
            let vhosts = machine.vhosts().filter(|vhost| vhost.limits != VhostLimits::default());
            let users = machine.users().filter(|user| user.limits != UserLimits::default());
            let vhosts = vhosts.map(|vhost| Tenant::Vhost(vhost.name.clone()));
            let users = users.map(|user| Tenant::User(user.name.clone()));
            vhosts.chain(users).filter(|tenant| is_wanted(&machine, tenant)).collect()
        };
        let all = tenants.iter().filter_map(|tenant| Self::of(broker, tenant)).flatten();
        all.filter(|limit| limit.level.is_some()).collect()
    }

    /// Returns the kind of its tenant, which is the name of a field or a label, and the tenant's name.
    pub(crate) fn owner(&self) -> (&'static str, &types::ShortStr) {
        match &self.tenant {
            Tenant::Vhost(name) => ("vhost", name),
            Tenant::User(name) => ("user", name),
        }
    }
}

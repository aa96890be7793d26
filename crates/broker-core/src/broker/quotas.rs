//! The usage of limits, for operators, and the node's memory, for the clients that hold it.

use metadata::{Machine, Measure, Quota, Tenant, UserLimit, VhostLimit};
use types::ShortStr;

use super::Broker;
use crate::{MemoryUse, services::usage::Usage};

impl Broker {
    /// Tells an attached broker how to read the memory of its process. Until then it stops no client for what it holds.
    pub fn watch_memory(&self, probe: impl Fn() -> Option<MemoryUse> + Send + Sync + 'static) {
        self.services.pressure().probe.get_or_init(|| Box::new(probe));
        self.services.check_memory();
    }

    /// Returns whether one request may allocate so many bytes without bringing the node near its memory limit.
    pub fn has_room_for(&self, bytes: usize) -> bool {
        self.services.pressure().has_room_for(bytes)
    }

    /// Returns how much of a limit a virtual host uses on all nodes; for a limit per connection, the most that any uses.
    /// Quotas are only measured while they are in force.
    pub fn vhost_usage(&self, machine: &Machine, vhost: &ShortStr, limit: VhostLimit) -> u64 {
        match limit {
            VhostLimit::MaxConnections => self.services.usage(Usage::VhostConnections(vhost)),
            VhostLimit::MaxQueues => u64::try_from(machine.queue_count(vhost.as_bytes())).unwrap_or(u64::MAX),
            VhostLimit::Quota(quota) => self.quota_usage(machine, &Tenant::Vhost(vhost.clone()), quota),
        }
    }

    /// Does as [`Broker::vhost_usage`], for a user.
    pub fn user_usage(&self, machine: &Machine, user: &ShortStr, limit: UserLimit) -> u64 {
        match limit {
            UserLimit::MaxConnections => self.services.usage(Usage::UserConnections(user)),
            UserLimit::MaxChannels => self.services.usage(Usage::UserChannels(user)),
            UserLimit::Quota(quota) => self.quota_usage(machine, &Tenant::User(user.clone()), quota),
        }
    }

    /// Returns the bytes of each kind that count against a tenant's `max-stored-bytes`; `None` without that quota.
    pub fn stored_parts(&self, tenant: &Tenant) -> Option<Vec<(&'static str, u64)>> {
        let (parts, _) = self.services.quotas().stored_parts(tenant)?;
        Some(queue::STORED_PARTS.into_iter().zip(parts).collect())
    }

    /// Returns the virtual hosts that this node holds back, since their queues and bindings take most of its memory.
    pub fn vhosts_held_for_memory(&self) -> Vec<ShortStr> {
        self.services.pressure().held_vhosts()
    }

    pub(super) fn start_meter(&self) {
        if let Some(backend) = self.services.attached() {
            self.services.quotas().start_meter(backend, self.config().node);
        }
    }

    fn quota_usage(&self, machine: &Machine, tenant: &Tenant, quota: Quota) -> u64 {
        match quota.measure() {
            measure @ (Measure::Exchanges | Measure::Bindings) if !quota.is_per_connection() => {
                machine.objects_of(tenant, measure)
            }
            _ => self.services.quotas().usage(tenant, quota),
        }
    }
}

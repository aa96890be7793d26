//! Measures the stored bytes of accounts. The leader of each group reports its part to all nodes.
//!
//! ```text
//! FED:    queue u64 | user, or nothing for a connection
//! STORED: group u32 | 'v' vhost, or 'q' queue u64, or nothing, which says that the group has a leader
//!         group u32 | 'p' | part u8 | one of those two names, for each part of the size but the messages
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::{Buf, Bytes};
use metadata::Tenant;
use queue::{STORED_PARTS, StoredParts};
use types::{GroupId, NodeId, QueueId, ShortStr};

use super::{
    Account, Room,
    meter::{FED, Gauges, STORED, raise},
};
use crate::{TimeSlice, services::Backend};

/// The last report for each group. It stays while the group has no leader, so that a failover frees no quota.
#[derive(Debug, Default)]
pub(super) struct StoredBytes(BTreeMap<GroupId, Gauges>);

/// The virtual hosts and queues whose sizes some node needs.
#[derive(Debug, Default)]
struct Wanted {
    vhosts: BTreeSet<ShortStr>,
    queues: BTreeSet<QueueId>,
    /// The queues that each user publishes to on other nodes.
    fed_elsewhere: BTreeMap<Bytes, Vec<QueueId>>,
}

impl StoredBytes {
    pub(super) async fn round(&mut self, backend: &Backend, node: NodeId, accounts: &[Arc<Account>]) {
        let wanted = Wanted::exchange(backend, accounts);
        let mut own = Gauges::new();
        let led = backend.groups.shards().into_iter().filter(|group| backend.groups.is_leader(*group));
        let mut slice = TimeSlice::begin();
        for group in led.chain([GroupId::local(node)]) {
            wanted.measure(backend, group, &mut own, &mut slice).await;
        }
        backend.counts.report(STORED, &own);
        let totals = self.totals(backend, own);
        let nodes = u64::try_from(backend.metadata.read().cluster().members.len().max(1)).unwrap_or(u64::MAX);
        for account in accounts {
            update(account, &wanted, &totals, nodes);
        }
    }

    /// Returns the sizes in all groups, by the part of their names that follows the group.
    fn totals(&mut self, backend: &Backend, own: Gauges) -> Gauges {
        let mut reported: BTreeMap<GroupId, Gauges> = BTreeMap::new();
        for (mut name, bytes) in own.into_iter().chain(backend.counts.reports_of_peers(STORED)) {
            let Ok(group) = name.try_get_u32() else { continue };
            raise(reported.entry(GroupId(group)).or_default(), name, bytes);
        }
        self.0.retain(|group, _| group.local_node().is_none() && !backend.metadata.read().is_retired(*group));
        self.0.extend(reported);
        let mut totals = Gauges::new();
        for (name, bytes) in self.0.values().flatten() {
            *totals.entry(name.clone()).or_default() += bytes;
        }
        totals
    }
}

fn update(account: &Account, wanted: &Wanted, totals: &Gauges, nodes: u64) {
    let Some(storage) = &mut account.state.lock().storage else { return };
    let size_of = |queue| totals.get(&queue_name(queue)[..]).copied().unwrap_or(0);
    if let Some(elsewhere) = whole_user(account).and_then(|user| wanted.fed_elsewhere.get(user)) {
        // Every node keeps them until they are empty, so that they outlast the restart of any one.
        storage.fed.extend(elsewhere.iter().filter(|queue| size_of(**queue) > 0).map(|queue| (*queue, 0)));
    }
    let stored = match account.whole_vhost() {
        Some(vhost) => totals.get(&vhost_name(vhost)[..]).copied().unwrap_or(0),
        None => storage.measure_fed(size_of),
    };
    let names: Vec<Vec<u8>> = match account.whole_vhost() {
        Some(vhost) => vec![vhost_name(vhost)],
        None => storage.fed.keys().map(|queue| queue_name(*queue).to_vec()).collect(),
    };
    for (part, bytes) in storage.parts.iter_mut().enumerate().skip(1) {
        *bytes = names.iter().filter_map(|name| totals.get(&part_name(part, name)[..])).sum();
    }
    storage.parts[0] = stored.saturating_sub(storage.parts[1..].iter().sum());
    let was_full = storage.room() == Room::Full;
    storage.measured(stored, nodes);
    if !was_full && storage.room() == Room::Full && storage.is_log_due() {
        let (tenant, connection) = (account.tenant.to_string(), account.connection.map(|id| id.serial));
        tracing::warn!(
            tenant,
            connection,
            limit = storage.quota.as_str(),
            stored_bytes = stored,
            parts = ?BTreeMap::from_iter(STORED_PARTS.into_iter().zip(storage.parts).filter(|(_, bytes)| *bytes > 0)),
            "a quota is full, its publishers are blocked"
        );
    }
}

impl Wanted {
    /// Reports the queues that this node's accounts publish to, and adds those of the other nodes.
    fn exchange(backend: &Backend, accounts: &[Arc<Account>]) -> Self {
        let (mut wanted, mut fed) = (Wanted::default(), BTreeSet::new());
        for account in accounts {
            let Some(storage) = &account.state.lock().storage else { continue };
            wanted.vhosts.extend(account.whole_vhost().cloned());
            let user = whole_user(account).unwrap_or_default();
            fed.extend(storage.fed.keys().map(|queue| (*queue, user)));
        }
        wanted.queues.extend(fed.iter().map(|(queue, _)| queue));
        let named = fed.into_iter().map(|(queue, user)| ([&queue.0.to_be_bytes(), user].concat().into(), 1));
        backend.counts.report(FED, &named.collect());
        for (mut name, _) in backend.counts.reports_of_peers(FED) {
            let Ok(queue) = name.try_get_u64().map(QueueId) else { continue };
            wanted.queues.insert(queue);
            wanted.fed_elsewhere.entry(name).or_default().push(queue);
        }
        wanted
    }

    /// Adds the sizes in one group to `gauges`.
    async fn measure(&self, backend: &Backend, group: GroupId, gauges: &mut Gauges, slice: &mut TimeSlice) {
        let named = |name: &[u8]| Bytes::from([&group.0.to_be_bytes(), name].concat());
        gauges.insert(named(&[]), 1);
        if self.vhosts.is_empty() && self.queues.is_empty() {
            return;
        }
        let mut by_vhost: BTreeMap<&ShortStr, StoredParts> = BTreeMap::new();
        let mut add = |name: &[u8], parts: &StoredParts| {
            raise(gauges, named(name), parts.iter().sum());
            (1..parts.len()).for_each(|part| raise(gauges, named(&part_name(part, name)), parts[part]));
        };
        let mut page = backend.groups.sizes(group, None);
        while let Some(last) = page.last().map(|size| size.queue) {
            for size in page.into_iter().filter(|size| size.stored != StoredParts::default()) {
                if self.queues.contains(&size.queue) {
                    add(&queue_name(size.queue), &size.stored);
                }
                if let Some(vhost) =
                    backend.metadata.read().queue_by_id(size.queue).and_then(|queue| self.vhosts.get(&queue.vhost))
                {
                    let sums = by_vhost.entry(vhost).or_default();
                    sums.iter_mut().zip(size.stored).for_each(|(sum, bytes)| *sum += bytes);
                }
            }
            if slice.is_over() {
                slice.pass().await;
            }
            page = backend.groups.sizes(group, Some(last));
        }
        by_vhost.iter().for_each(|(vhost, parts)| add(&vhost_name(vhost), parts));
    }
}

fn part_name(part: usize, name: &[u8]) -> Vec<u8> {
    [&[b'p', u8::try_from(part).unwrap_or(u8::MAX)], name].concat()
}

/// Returns the user, if the account is that of all the user's connections.
fn whole_user(account: &Account) -> Option<&[u8]> {
    match &account.tenant {
        Tenant::User(user) if account.connection.is_none() => Some(user.as_bytes()),
        Tenant::User(_) | Tenant::Vhost(_) => None,
    }
}

fn vhost_name(vhost: &ShortStr) -> Vec<u8> {
    [b"v", vhost.as_bytes()].concat()
}

fn queue_name(queue: QueueId) -> [u8; 9] {
    let mut name = [b'q'; 9];
    name[1..].copy_from_slice(&queue.0.to_be_bytes());
    name
}

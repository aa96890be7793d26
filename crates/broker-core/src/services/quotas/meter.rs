//! The task that exchanges the usage of accounts with the other nodes, and shares the rates between them.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use metadata::{Quota, Tenant};
use tokio::time::Instant;
use types::NodeId;

use super::{
    Account, Quotas,
    bucket::{SCALE, fair_share},
    stored::StoredBytes,
};
use crate::services::Backend;

/// The shortest pause between two rounds.
const ROUND: Duration = Duration::from_millis(50);

/// A round is followed by a pause of this many times its length, which bounds the meter's share of a core.
const PAUSE_FACTOR: u32 = 10;

/// The longest pause, however long a round was held up.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The rates that a node's tenants use, by [`key`].
const USED: u8 = b'u';
/// The same, or `u64::MAX` while their clients wait.
const DEMANDED: u8 = b'd';
/// The largest usage of a node's connections, by [`key`].
const PEAK: u8 = b'p';
/// The queues that users and connections publish to.
pub(super) const FED: u8 = b'f';
/// The stored bytes in the groups that a node leads.
pub(super) const STORED: u8 = b's';

pub(super) type Gauges = BTreeMap<Bytes, u64>;

/// Returns the name by which nodes know a tenant's quota.
pub(super) fn key(tenant: &Tenant, quota: Quota) -> Bytes {
    let (kind, name) = match tenant {
        Tenant::Vhost(name) => (b" v", name),
        Tenant::User(name) => (b" u", name),
    };
    [quota.as_str().as_bytes(), kind, name.as_bytes()].concat().into()
}

/// Runs until no quota is set, or the broker is gone.
pub(super) async fn run(quotas: Arc<Quotas>, backend: Weak<Backend>, node: NodeId) {
    let mut stored = StoredBytes::default();
    while let Some(backend) = backend.upgrade() {
        let began = Instant::now();
        let Some(accounts) = accounts_or_end(&quotas, &backend) else { return };
        stored.round(&backend, node, &accounts).await;
        let usage = exchange(&backend, &accounts);
        quotas.state.lock().usage = usage;
        drop((backend, accounts));
        tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).clamp(ROUND, PAUSE_MAX)).await;
    }
}

fn accounts_or_end(quotas: &Quotas, backend: &Backend) -> Option<Vec<Arc<Account>>> {
    let mut state = quotas.state.lock();
    state.connections.retain(|account| account.strong_count() > 0);
    if state.tenants.is_empty() {
        state.has_meter = false;
        state.usage.clear();
        for topic in [USED, DEMANDED, PEAK, FED, STORED] {
            backend.counts.report(topic, &Gauges::new());
        }
        return None;
    }
    let shared = state.tenants.values().map(|(_, account)| Arc::clone(account));
    Some(shared.chain(state.connections.iter().filter_map(Weak::upgrade)).collect())
}

/// The figures of one round. Unit: thousandths.
#[derive(Default)]
struct Round {
    demands_of_peers: BTreeMap<Bytes, Vec<u64>>,
    used: Gauges,
    demanded: Gauges,
    peaks: Gauges,
    /// Of all nodes.
    usage: Gauges,
}

/// Reports this node's usage, sets its shares, and returns the usage of all nodes.
fn exchange(backend: &Backend, accounts: &[Arc<Account>]) -> Gauges {
    let (mut round, now) = (Round::default(), Instant::now());
    for (key, demand) in backend.counts.reports_of_peers(DEMANDED) {
        round.demands_of_peers.entry(key).or_default().push(demand);
    }
    for account in accounts {
        match account.connection {
            None => round.add_tenant(account, now),
            Some(connection) => round.add_connection(account, now, |quota| {
                backend.metadata.read().objects_of_connection(connection, quota.measure())
            }),
        }
    }
    let Round { used, demanded, peaks, mut usage, .. } = round;
    backend.counts.report(USED, &used);
    backend.counts.report(DEMANDED, &demanded);
    backend.counts.report(PEAK, &peaks);
    for (key, rate) in used.into_iter().chain(backend.counts.reports_of_peers(USED)) {
        let total = usage.entry(key).or_default();
        *total = total.saturating_add(rate);
    }
    for (key, peak) in peaks.into_iter().chain(backend.counts.reports_of_peers(PEAK)) {
        raise(&mut usage, key, peak);
    }
    usage
}

impl Round {
    fn add_tenant(&mut self, account: &Account, now: Instant) {
        let mut state = account.state.lock();
        for rate in &mut state.rates {
            let key = key(&account.tenant, rate.quota);
            let others = self.demands_of_peers.get(&key).map_or(&[][..], Vec::as_slice);
            rate.bucket.set_rate(fair_share(rate.limit, others), now);
            let used = rate.bucket.measure(now);
            raise(&mut self.demanded, key.clone(), if rate.bucket.is_exhausted() { u64::MAX } else { used });
            raise(&mut self.used, key, used);
        }
        if let Some(storage) = &state.storage {
            raise(&mut self.usage, key(&account.tenant, storage.quota), storage.stored.saturating_mul(SCALE));
        }
    }

    fn add_connection(&mut self, account: &Account, now: Instant, objects: impl Fn(Quota) -> u64) {
        let mut note = |quota, used| {
            if used > 0 {
                raise(&mut self.peaks, key(&account.tenant, quota), used);
            }
        };
        let counted = {
            let mut state = account.state.lock();
            state.rates.iter_mut().for_each(|rate| note(rate.quota, rate.bucket.measure(now)));
            state.storage.iter().for_each(|storage| note(storage.quota, storage.stored.saturating_mul(SCALE)));
            state.counted.clone()
        };
        // The metadata is locked before accounts, never after them.
        counted.into_iter().for_each(|quota| note(quota, objects(quota) * SCALE));
    }
}

/// Raises a gauge to at least `value`.
pub(super) fn raise(gauges: &mut Gauges, key: Bytes, value: u64) {
    if value > 0 {
        let gauge = gauges.entry(key).or_default();
        *gauge = value.max(*gauge);
    }
}

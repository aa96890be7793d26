//! Watches memory and disk, and raises an alarm when too little is left of one of them.
//!
//! The store needs room to write what it has taken in, which is added to what operators want to be free: a disk that is
//! full to the last byte stops the node.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use replication_core::{api::AlarmKind, metrics, rounds};
use storage::{RocksStore, Space};
use telemetry::Shutdown;
use tokio::task::JoinHandle;

use super::{LimitBytes, Resources, caches, sizes};
use crate::node::Replication;

/// How often the disk is looked at: a fast disk fills half a gigabyte in a second.
const ROUND: Duration = Duration::from_millis(100);
/// With this much room before the alarm, the disk is looked at only together with memory: no node writes that in a second. Unit: bytes.
const AMPLE_BYTES: u64 = 8 << 30;
/// How often memory is looked at. More often, the alarm would only flap.
const MEMORY_ROUND: Duration = Duration::from_secs(1);
/// A log entry stays in the cache for between one and two of these periods, unless the cache is full.
const CACHE_PERIOD: Duration = Duration::from_secs(5);
/// How long the disk alarm stands at least: at the edge it would come and go with each look.
const DISK_ALARM_MIN: Duration = Duration::from_secs(1);

/// The alarms of this node that stand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Alarms {
    memory: bool,
    disk: bool,
}

/// What is asked of the disk, on a thread that may wait for it.
struct Asking {
    store: Arc<RocksStore>,
    /// The question that is not answered yet.
    asked: Option<JoinHandle<Result<Space, storage::Error>>>,
}

impl Asking {
    /// What the disk says; `None` when it does not say, or not soon. Then it is not asked again before it has answered.
    async fn space(&mut self) -> Option<Space> {
        let store = Arc::clone(&self.store);
        let asked = self.asked.get_or_insert_with(|| tokio::task::spawn_blocking(move || store.space()));
        let answer = tokio::time::timeout(ROUND, asked).await.ok()?;
        self.asked = None;
        match answer {
            Ok(Ok(space)) => return Some(space),
            Ok(Err(error)) => tracing::warn!(%error, "cannot read the free disk space"),
            Err(error) => tracing::warn!(%error, "the check of free disk space failed"),
        }
        None
    }
}

/// Whether the disk alarm stands; `since`: since when it does.
fn is_low(space: Space, limit: u64, since: Option<Instant>) -> bool {
    space.free < limit.saturating_add(space.needed) || since.is_some_and(|since| since.elapsed() < DISK_ALARM_MIN)
}

impl Replication {
    /// Gives the caches the budget that the memory limit leaves them. Unit: bytes.
    fn size_caches(&self, store: &RocksStore, limit: Option<u64>, resident: Option<u64>) {
        let entries = &self.0.host.caches;
        let budget = caches::budget(limit, resident, entries.used() + store.cache_bytes());
        store.limit_cache(caches::for_blocks(budget));
        self.0.host.local_bodies.follow_limit(limit);
        entries.set_limit(budget.saturating_sub(store.cache_bytes()));
        metrics::caches(entries.used() + store.cache_bytes(), budget);
    }

    fn report_space(&self, resources: &Resources, space: Space, limit: u64) {
        *resources.disk_free.lock() = Some(space.free);
        *resources.disk_needed.lock() = space.needed;
        let mut disk = self.0.host.health.disk.lock();
        disk.room = Some(space.free.saturating_sub(space.needed).saturating_sub(limit));
        disk.spare = Some(space.spare);
    }

    fn report_sizes(&self, store: Arc<RocksStore>) -> JoinHandle<()> {
        let host = Arc::clone(&self.0.host);
        tokio::task::spawn_blocking(move || match store.disk_bytes() {
            Ok(bytes) => {
                let replicas = sizes::of_replicas(&host, bytes);
                host.health.disk.lock().replicas = replicas;
            }
            Err(error) => tracing::warn!(%error, "cannot read the size of the store"),
        })
    }

    /// Watches memory and the disk of the store until the node stops. While a limit is exceeded, an alarm of this node
    /// stands.
    pub async fn watch_resources(self, store: Arc<RocksStore>, resources: Arc<Resources>, shutdown: Shutdown) {
        let mut alarms = Alarms::default();
        let mut asking = Asking { store: Arc::clone(&store), asked: None };
        let mut last_space = Space::default();
        let mut low_since: Option<Instant> = None;
        let mut memory_seen: Option<Instant> = None;
        let mut limit = LimitBytes::default();
        let mut expired_at = Instant::now();
        let mut sizing: Option<JoinHandle<()>> = None;
        loop {
            let before = alarms;
            if expired_at.elapsed() >= CACHE_PERIOD {
                expired_at = Instant::now();
                self.0.host.caches.expire();
                sizing.take_if(|task| task.is_finished());
                sizing.get_or_insert_with(|| self.report_sizes(Arc::clone(&store)));
            }
            if resources.limits() != limit {
                limit = resources.limits();
                memory_seen = None;
                tracing::info!(
                    memory_limit_bytes = limit.memory,
                    disk_free_limit_bytes = limit.disk_free,
                    "resource limits"
                );
            }
            store.set_free_limit(limit.disk_free);
            let is_due = memory_seen.is_none_or(|at| at.elapsed() >= MEMORY_ROUND);
            let is_tight = alarms.disk || is_low(last_space, limit.disk_free.saturating_add(AMPLE_BYTES), None);
            if (is_due || is_tight)
                && let Some(space) = asking.space().await
            {
                last_space = space;
                self.report_space(&resources, space, limit.disk_free);
                alarms.disk = is_low(space, limit.disk_free, low_since);
            }
            if is_due {
                memory_seen = Some(Instant::now());
                let resident = resources.memory_used();
                self.size_caches(&store, limit.memory, resident);
                let is_over = |resident: Option<u64>| {
                    resident.zip(limit.memory).is_some_and(|(resident, limit)| resident > limit)
                };
                // The caches may just have made room.
                alarms.memory = is_over(resident) && is_over(resources.memory_used());
            }
            if alarms != before {
                low_since = if alarms.disk { low_since.or_else(|| Some(Instant::now())) } else { None };
                // The peers need the spare space by the time that they hear of the alarm.
                self.0.host.health.tell(&self.0.host.peers);
                self.set_local_alarm(AlarmKind::Memory, alarms.memory);
                self.set_local_alarm(AlarmKind::Disk, alarms.disk);
                store.set_short_of_space(alarms.disk);
                tracing::warn!(
                    memory = alarms.memory,
                    disk = alarms.disk,
                    disk_free_bytes = last_space.free,
                    disk_needed_bytes = last_space.needed,
                    "resource alarms changed"
                );
            }
            tokio::select! {
                () = self.0.host.rounds.next(if is_tight { ROUND } else { rounds::SHORT }) => {}
                () = shutdown.triggered() => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_disk_is_low_when_what_operators_want_free_is_not_free_beside_what_the_store_needs() {
        let space = |free| Space { free, needed: 300, spare: 0 };
        assert!(is_low(space(349), 50, None) && !is_low(space(350), 50, None));
        assert!(is_low(space(u64::MAX - 1), u64::MAX, None));
        assert!(is_low(space(1000), 50, Some(Instant::now())), "it does not come and go");
        let long_ago = Instant::now().checked_sub(DISK_ALARM_MIN);
        assert!(long_ago.is_none() || !is_low(space(1000), 50, long_ago));
    }
}

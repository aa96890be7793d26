//! The state of the quotas of one tenant, or of one of its connections, on this node.

use std::{sync::Arc, time::Duration};

use metadata::{ConnectionId, Measure, Quota, Quotas, Tenant};
use parking_lot::Mutex;
use tokio::time::Instant;
use types::{QueueId, ShortStr};

use super::{
    bucket::{Bucket, SCALE},
    storage::{Room, Storage},
};

/// The tokens that a request takes from each rate.
pub(crate) type Cost<'a> = &'a [(Measure, u64)];

#[derive(Debug)]
pub(crate) struct Account {
    pub(crate) tenant: Tenant,
    pub(super) connection: Option<ConnectionId>,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) rates: Vec<Rate>,
    pub(super) storage: Option<Storage>,
    /// The quotas on exchanges and bindings, which the metadata enforces.
    pub(super) counted: Vec<Quota>,
}

#[derive(Debug)]
pub(super) struct Rate {
    pub(super) quota: Quota,
    /// For all nodes. Unit: thousandths per second.
    pub(super) limit: u64,
    pub(super) bucket: Bucket,
}

/// The place of a request that waits for a rate. If it is dropped before its turn, its tokens are returned.
#[derive(Debug)]
pub(crate) struct Ticket {
    account: Arc<Account>,
    measure: Measure,
    number: u128,
    tokens: u64,
}

impl State {
    fn bucket(&mut self, measure: Measure) -> Option<&mut Bucket> {
        self.rates.iter_mut().find(|rate| rate.quota.measure() == measure).map(|rate| &mut rate.bucket)
    }
}

impl Account {
    pub(super) fn new(tenant: Tenant, connection: Option<ConnectionId>) -> Arc<Self> {
        Arc::new(Account { tenant, connection, state: Mutex::default() })
    }

    /// Sets the limits. Those that it had before keep their usage.
    pub(super) fn configure(&self, quotas: &Quotas) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        let mut before = std::mem::take(&mut *state);
        for (quota, limit) in
            quotas.in_force().filter(|(quota, _)| quota.is_per_connection() == self.connection.is_some())
        {
            match quota.measure() {
                Measure::Exchanges | Measure::Bindings => state.counted.push(quota),
                Measure::StoredBytes => {
                    let storage = before.storage.take().unwrap_or_else(|| Storage::new(quota, limit));
                    state.storage.insert(storage).limit = limit;
                }
                Measure::PublishRate | Measure::PublishByteRate | Measure::DeclareRate | Measure::ConnectionRate => {
                    let limit = limit.saturating_mul(SCALE);
                    let known = before.rates.extract_if(.., |rate| rate.quota == quota).next();
                    let mut bucket = known.map_or_else(|| Bucket::new(limit, now), |rate| rate.bucket);
                    bucket.set_rate(limit, now);
                    state.rates.push(Rate { quota, limit, bucket });
                }
            }
        }
    }

    /// Lifts the limits of an account that belongs to one connection, so that its tickets pass.
    pub(crate) fn close_if_own(&self) {
        if self.connection.is_some() {
            self.configure(&Quotas::default());
        }
    }

    /// Charges a request to the rates, and adds a ticket for each one that it has to wait for.
    pub(crate) fn charge(self: &Arc<Self>, cost: Cost<'_>, now: Instant, tickets: &mut Vec<Ticket>) {
        let mut state = self.state.lock();
        for &(measure, tokens) in cost {
            let Some(bucket) = state.bucket(measure) else { continue };
            let number = bucket.take(tokens, now);
            if bucket.wait(number, now).is_some() {
                tickets.push(Ticket { account: Arc::clone(self), measure, number, tokens });
            }
        }
    }

    pub(crate) fn has_rate(&self, measure: Measure) -> bool {
        self.state.lock().bucket(measure).is_some()
    }

    /// Returns how long the next request would wait for a rate.
    pub(crate) fn next_wait(&self, measure: Measure) -> Option<Duration> {
        self.state.lock().bucket(measure)?.next_wait(Instant::now())
    }

    pub(crate) fn refund(&self, cost: Cost<'_>) {
        let mut state = self.state.lock();
        for &(measure, tokens) in cost {
            if let Some(bucket) = state.bucket(measure) {
                bucket.refund(tokens);
            }
        }
    }

    /// Returns whether a message may be stored though the quota is full.
    pub(crate) fn excuse(&self, bytes: u64) -> bool {
        self.state.lock().storage.as_mut().is_none_or(|storage| storage.excuse(bytes))
    }

    pub(crate) fn counts_objects(&self) -> bool {
        !self.state.lock().counted.is_empty()
    }

    pub(crate) fn room(&self, is_transacted_worker: bool) -> Room {
        self.state.lock().storage.as_ref().map_or(Room::Free, |storage| storage.room_for(is_transacted_worker))
    }

    /// Returns what the stored bytes consist of, and whether they fill their quota.
    pub(super) fn stored_parts(&self) -> Option<(queue::StoredParts, bool)> {
        self.state.lock().storage.as_ref().map(|storage| (storage.parts, storage.room() == Room::Full))
    }

    /// Returns whether the stored bytes exceed their limit by half.
    pub(super) fn is_far_exceeded(&self) -> bool {
        self.state.lock().storage.as_ref().is_some_and(Storage::is_far_exceeded)
    }

    /// Unit: bytes.
    pub(crate) fn storage_limit(&self) -> Option<u64> {
        self.state.lock().storage.as_ref().map(|storage| storage.limit)
    }

    /// Returns the reason that publishers are told, if the quota of stored bytes is full.
    pub(crate) fn block_reason(&self, is_transacted_worker: bool) -> Option<ShortStr> {
        let state = self.state.lock();
        let Storage { quota, limit, .. } =
            state.storage.as_ref().filter(|storage| storage.room_for(is_transacted_worker) == Room::Full)?;
        Some(ShortStr::truncated(&format!("the limit {} ({limit}) of {} is reached", quota.as_str(), self.tenant)))
    }

    /// Counts bytes that are on their way into queues.
    pub(crate) fn store(&self, bytes: u64, queues: impl Iterator<Item = QueueId>) {
        let Some(storage) = &mut self.state.lock().storage else { return };
        storage.admit(bytes);
        if self.whole_vhost().is_none() {
            storage.fed.extend(queues.map(|queue| (queue, 0)));
        }
    }

    /// Returns the virtual host whose queues all count. For other accounts, those count that their clients publish to.
    pub(super) fn whole_vhost(&self) -> Option<&ShortStr> {
        match &self.tenant {
            Tenant::Vhost(vhost) if self.connection.is_none() => Some(vhost),
            Tenant::Vhost(_) | Tenant::User(_) => None,
        }
    }
}

impl Ticket {
    /// Returns how long its request still has to wait; `None` if it may pass.
    pub(crate) fn wait(&mut self, now: Instant) -> Option<Duration> {
        let wait = self.account.state.lock().bucket(self.measure).and_then(|bucket| bucket.wait(self.number, now));
        if wait.is_none() {
            self.tokens = 0;
        }
        wait
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if self.tokens > 0
            && let Some(bucket) = self.account.state.lock().bucket(self.measure)
        {
            bucket.cancel(self.number, self.tokens);
        }
    }
}

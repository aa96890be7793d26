//! Remembers the answers of one back end. Those who ask the same at the same time share one request, and an earlier
//! yes stands in while the back end is slow or down.
//!
//! After a notice of a change, the answers that it concerns are cached only briefly (`changes`).

mod changes;

use std::{collections::HashMap, num::NonZeroUsize, sync::Arc, time::Duration};

use auth::{Fingerprint, FingerprintKey};
use lru::LruCache;
use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use self::changes::Changes;
use crate::{Error, service::Service, settings::Times};

/// Most answers of yes: as many as a node has connections by default. Refusals are kept apart, so that guessing pushes
/// none of them out.
const ALLOWED_MAX: usize = 65_536;
const REFUSED_MAX: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
/// Most questions that wait for the back end, each with a secret of up to 64 KiB.
const UNDER_WAY_MAX: usize = 2048;
/// The time for which a refusal counts, and after which a back end that has failed is asked the same again.
const RETRY: Duration = Duration::from_secs(2);
/// The longest wait of somebody for whom there is an earlier yes.
const CACHED_LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

type Outcome<V> = Option<Result<V, Error>>;

pub(crate) struct Cache<V> {
    pub service: Arc<Service>,
    pub times: Times,
    key: FingerprintKey,
    state: Mutex<State<V>>,
}

struct State<V> {
    allowed: LruCache<Fingerprint, Allowed<V>>,
    refused: LruCache<Fingerprint, (Instant, Error)>,
    under_way: HashMap<Fingerprint, watch::Receiver<Outcome<V>>>,
    /// Grows when answers are forgotten: those to earlier questions may be outdated, and are not kept.
    epoch: u64,
    changes: Changes<V>,
}

struct Allowed<V> {
    value: V,
    confirmed_at: Instant,
    counts_until: Instant,
    /// Whether the back end may have given this answer before it had stored a change that it had announced.
    is_provisional: bool,
}

impl<V: Clone + Send + Sync + 'static> Cache<V> {
    pub(crate) fn new(service: Arc<Service>, times: Times) -> Arc<Self> {
        let (allowed, refused) = (LruCache::unbounded(), LruCache::new(REFUSED_MAX));
        let state =
            Mutex::new(State { allowed, refused, under_way: HashMap::new(), epoch: 0, changes: Changes::new() });
        Arc::new(Cache { service, times, key: FingerprintKey::random(), state })
    }

    /// Returns the key of a question, which tells nothing of a secret in it.
    pub(crate) fn key(&self, name: &[u8], secret: &[u8]) -> Fingerprint {
        self.key.of(name, secret, None)
    }

    /// Returns the answer, if there is one that counts without a new request.
    pub(crate) fn known(&self, key: Fingerprint) -> Outcome<V> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        if let Some(allowed) = state.allowed.get(&key) {
            return (now < allowed.counts_until).then(|| Ok(allowed.value.clone()));
        }
        state.refused.get(&key).filter(|(until, _)| now < *until).map(|(_, error)| Err(error.clone()))
    }

    /// Returns the time at which the back end is to be asked again.
    pub(crate) fn due(&self, key: Fingerprint) -> Instant {
        self.state.lock().allowed.peek(&key).map_or_else(|| Instant::now() + RETRY, |allowed| allowed.counts_until)
    }

    /// Returns the answer, for which `work` asks the back end unless it is known.
    pub(crate) async fn get(
        self: &Arc<Self>,
        key: Fingerprint,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<V, Error> {
        if let Some(known) = self.known(key) {
            return known;
        }
        self.ask(key, work).await
    }

    /// Does as [`Cache::get`], but asks again if the cached answer is provisional. This is for new logins.
    pub(crate) async fn get_confirmed(
        self: &Arc<Self>,
        key: Fingerprint,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<V, Error> {
        if self.is_provisional(key) { self.ask(key, work).await } else { self.get(key, work).await }
    }

    async fn ask(
        self: &Arc<Self>,
        key: Fingerprint,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<V, Error> {
        let request = self.request(key, work);
        let mut answer = std::pin::pin!(async move {
            let outcome = request?.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
            outcome.unwrap_or_else(|| Err(Error::Unavailable("the node is shutting down".to_owned())))
        });
        let patience = match (self.service.is_down(), self.is_provisional(key)) {
            (true, _) => Duration::ZERO,
            // A back end that is slow to store a change is likely to be slow to answer, too.
            (false, true) => self.times.timeout,
            (false, false) => CACHED_LOGIN_TIMEOUT,
        };
        match timeout(patience, &mut answer).await {
            Ok(Err(failed @ Error::Unavailable(_))) => self.earlier(key).ok_or(failed),
            Ok(answer) => answer,
            Err(_) => match self.earlier(key) {
                Some(value) => Ok(value),
                None => answer.await,
            },
        }
    }

    /// Forgets these answers, so that they count in an outage neither, and caches those that replace them only briefly.
    pub(crate) fn forget(&self, is_meant: impl Fn(&V) -> bool + Send + 'static) {
        let mut state = self.state.lock();
        let meant = state.allowed.iter().filter(|(_, allowed)| is_meant(&allowed.value));
        let keys: Vec<_> = meant.map(|(key, _)| *key).collect();
        for key in &keys {
            state.allowed.pop(key);
        }
        state.epoch += 1;
        // Answers that an earlier change has removed may still be in flight.
        let count = keys.len() + state.under_way.len();
        state.changes.add(Instant::now(), count, Box::new(is_meant));
    }

    fn is_provisional(&self, key: Fingerprint) -> bool {
        self.state.lock().allowed.peek(&key).is_some_and(|allowed| allowed.is_provisional)
    }

    /// Returns the last yes, and lets it count a little longer, unless it is too old.
    fn earlier(&self, key: Fingerprint) -> Option<V> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        let allowed = state.allowed.get_mut(&key)?;
        if allowed.confirmed_at.elapsed().saturating_sub(self.times.fresh) >= self.times.stale {
            state.allowed.pop(&key);
            return None;
        }
        allowed.counts_until = allowed.counts_until.max(now + RETRY);
        Some(allowed.value.clone())
    }

    /// Joins the request that is under way, or begins one. It goes on when nobody waits for it any more.
    fn request(
        self: &Arc<Self>,
        key: Fingerprint,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<watch::Receiver<Outcome<V>>, Error> {
        let mut state = self.state.lock();
        if let Some(under_way) = state.under_way.get(&key) {
            return Ok(under_way.clone());
        }
        if state.under_way.len() >= UNDER_WAY_MAX {
            return Err(Error::Unavailable(format!("{UNDER_WAY_MAX} requests are already in flight")));
        }
        let ((sender, receiver), cache, epoch) = (watch::channel(None), Arc::clone(self), state.epoch);
        state.under_way.insert(key, receiver.clone());
        telemetry::spawn(TaskKind::Background, "login-backend", async move {
            let answer = cache.service.run(work).await;
            cache.keep(key, epoch, answer.clone());
            sender.send_replace(Some(answer));
        });
        Ok(receiver)
    }

    fn keep(&self, key: Fingerprint, epoch: u64, answer: Result<V, Error>) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        state.under_way.remove(&key);
        match answer {
            Ok(_) if epoch != state.epoch => {}
            Ok(value) => {
                state.refused.pop(&key);
                let limit = state.changes.limit(now, &value);
                let counts_until = now + limit.map_or(self.times.fresh, |limit| limit.min(self.times.fresh));
                state
                    .allowed
                    .put(key, Allowed { value, confirmed_at: now, counts_until, is_provisional: limit.is_some() });
                if state.allowed.len() > ALLOWED_MAX {
                    state.allowed.pop_lru();
                }
            }
            Err(error) => {
                if matches!(error, Error::Refused(_)) {
                    state.allowed.pop(&key);
                }
                state.refused.put(key, (now + RETRY, error));
            }
        }
    }
}

#[cfg(test)]
mod tests;

//! Remembers the answers of one back end. Those who ask the same at the same time share one request, and an earlier
//! yes stands in while the back end is slow or down.
//!
//! After a notice of a change, the answers that it concerns are cached only briefly (`changes`).

mod changes;

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    num::NonZeroUsize,
    sync::Arc,
    time::Duration,
};

use auth::{Fingerprint, FingerprintKey};
use lru::LruCache;
use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use types::{ShortStr, fair::FairCache};

use self::changes::Changes;
use crate::{
    Error,
    service::{Service, UserPermits},
    settings::Times,
};

/// Most answers of yes: as many as a node has connections by default. Refusals are kept apart, so that guessing pushes
/// none of them out.
const ALLOWED_MAX: usize = 65_536;
const REFUSED_MAX: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
/// An answer that is unused for this long is evicted before those of the heaviest user. It exceeds the default cache times.
const IDLE_AFTER: Duration = Duration::from_secs(3600);
/// Most questions that wait for the back end, each with a secret of up to 64 KiB. A user may add one only while it has
/// fewer than there are free places, so it gets at most half.
const UNDER_WAY_MAX: usize = 2048;
/// The time for which a refusal counts, and after which a back end that has failed is asked the same again.
const RETRY: Duration = Duration::from_secs(2);
/// The longest wait of somebody for whom there is an earlier yes.
const CACHED_LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

type Outcome<V> = Option<Result<V, Error>>;

/// Identifies a question, and the user who asks it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Key {
    user: UserHash,
    question: Fingerprint,
}

/// A keyed hash of a user's name. It only decides whose share is used.
type UserHash = u64;

/// A positive answer of a back end.
pub(crate) trait Answer: Clone + Send + Sync + 'static {
    /// Returns the user that the back end has named. A client can send a token under any name.
    fn user(&self) -> Option<&ShortStr> {
        None
    }
}

impl Answer for () {}

pub(crate) struct Cache<V> {
    pub service: Arc<Service>,
    pub times: Times,
    key: FingerprintKey,
    user_hasher: RandomState,
    state: Mutex<State<V>>,
}

struct State<V> {
    allowed: FairCache<UserHash, Key, Allowed<V>>,
    refused: LruCache<Key, (Instant, Error)>,
    under_way: HashMap<Key, watch::Receiver<Outcome<V>>>,
    /// The users that have questions in `under_way`.
    askers: HashMap<UserHash, Asker>,
    /// Grows when answers are forgotten: those to earlier questions may be outdated, and are not kept.
    epoch: u64,
    changes: Changes<V>,
}

#[derive(Default)]
struct Asker {
    questions: usize,
    permits: UserPermits,
}

struct Allowed<V> {
    value: V,
    confirmed_at: Instant,
    counts_until: Instant,
    /// Whether the back end may have given this answer before it had stored a change that it had announced.
    is_provisional: bool,
}

impl<V: Answer> Cache<V> {
    pub(crate) fn new(service: Arc<Service>, times: Times) -> Arc<Self> {
        let (allowed, refused) = (FairCache::new(ALLOWED_MAX, IDLE_AFTER), LruCache::new(REFUSED_MAX));
        let (under_way, askers) = (HashMap::new(), HashMap::new());
        let state = Mutex::new(State { allowed, refused, under_way, askers, epoch: 0, changes: Changes::new() });
        Arc::new(Cache { service, times, key: FingerprintKey::random(), user_hasher: RandomState::new(), state })
    }

    /// Returns the key of a question, which tells nothing of a secret in it.
    pub(crate) fn key(&self, user: &[u8], secret: &[u8]) -> Key {
        Key { user: self.user_hasher.hash_one(user), question: self.key.of(user, secret, None) }
    }

    /// Returns the answer, if there is one that counts without a new request.
    pub(crate) fn known(&self, key: Key) -> Outcome<V> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        if let Some(allowed) = state.allowed.get(&key, now.into_std()) {
            return (now < allowed.counts_until).then(|| Ok(allowed.value.clone()));
        }
        state.refused.get(&key).filter(|(until, _)| now < *until).map(|(_, error)| Err(error.clone()))
    }

    /// Returns the time at which the back end is to be asked again.
    pub(crate) fn due(&self, key: Key) -> Instant {
        self.state.lock().allowed.peek(&key).map_or_else(|| Instant::now() + RETRY, |allowed| allowed.counts_until)
    }

    /// Returns the answer, for which `work` asks the back end unless it is known.
    pub(crate) async fn get(
        self: &Arc<Self>,
        key: Key,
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
        key: Key,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<V, Error> {
        if self.is_provisional(key) { self.ask(key, work).await } else { self.get(key, work).await }
    }

    async fn ask(
        self: &Arc<Self>,
        key: Key,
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
            state.allowed.remove(key);
        }
        state.epoch += 1;
        // Answers that an earlier change has removed may still be in flight.
        let count = keys.len() + state.under_way.len();
        state.changes.add(Instant::now(), count, Box::new(is_meant));
    }

    fn is_provisional(&self, key: Key) -> bool {
        self.state.lock().allowed.peek(&key).is_some_and(|allowed| allowed.is_provisional)
    }

    /// Returns the last yes, and lets it count a little longer, unless it is too old.
    fn earlier(&self, key: Key) -> Option<V> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        let allowed = state.allowed.get(&key, now.into_std())?;
        if allowed.confirmed_at.elapsed().saturating_sub(self.times.fresh) >= self.times.stale {
            state.allowed.remove(&key);
            return None;
        }
        allowed.counts_until = allowed.counts_until.max(now + RETRY);
        Some(allowed.value.clone())
    }

    /// Joins the request that is under way, or begins one. It goes on when nobody waits for it any more.
    fn request(
        self: &Arc<Self>,
        key: Key,
        work: impl FnOnce() -> Result<V, Error> + Send + 'static,
    ) -> Result<watch::Receiver<Outcome<V>>, Error> {
        let mut state = self.state.lock();
        if let Some(under_way) = state.under_way.get(&key) {
            return Ok(under_way.clone());
        }
        if state.under_way.len() >= UNDER_WAY_MAX {
            return Err(Error::Unavailable(format!("{UNDER_WAY_MAX} requests are already in flight")));
        }
        let free = UNDER_WAY_MAX - state.under_way.len();
        let asker = state.askers.entry(key.user).or_default();
        if asker.questions >= free {
            return Err(Error::Unavailable(format!("{} requests of this user are already in flight", asker.questions)));
        }
        asker.questions += 1;
        let permits = asker.permits.clone();
        let ((sender, receiver), cache, epoch) = (watch::channel(None), Arc::clone(self), state.epoch);
        state.under_way.insert(key, receiver.clone());
        telemetry::spawn(TaskKind::Background, "login-backend", async move {
            let answer = cache.service.run(&permits, work).await;
            cache.keep(key, epoch, answer.clone());
            sender.send_replace(Some(answer));
        });
        Ok(receiver)
    }

    fn keep(&self, key: Key, epoch: u64, answer: Result<V, Error>) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        state.under_way.remove(&key);
        if let Some(asker) = state.askers.get_mut(&key.user) {
            asker.questions -= 1;
            if asker.questions == 0 {
                state.askers.remove(&key.user);
            }
        }
        match answer {
            Ok(_) if epoch != state.epoch => {}
            Ok(value) => {
                state.refused.pop(&key);
                let limit = state.changes.limit(now, &value);
                let counts_until = now + limit.map_or(self.times.fresh, |limit| limit.min(self.times.fresh));
                let user = value.user().map_or(key.user, |user| self.user_hasher.hash_one(user.as_bytes()));
                let allowed = Allowed { value, confirmed_at: now, counts_until, is_provisional: limit.is_some() };
                state.allowed.insert(user, key, allowed, now.into_std());
            }
            Err(error) => {
                if matches!(error, Error::Refused(_)) {
                    state.allowed.remove(&key);
                }
                state.refused.put(key, (now + RETRY, error));
            }
        }
    }
}

#[cfg(test)]
mod tests;

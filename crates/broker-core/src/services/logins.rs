//! Checks passwords, for all protocols and for HTTP.
//!
//! Hashing is done in a [pool] of threads, once for all clients that send the same credentials at the same time. Right
//! credentials are [cached](cache), and nodes [share](sharing) their caches, so returning clients cost no hashing.
//!
//! [Guessing](guesses) is limited, and a look into the cache counts as a guess. Beyond the limits, the cache is only
//! consulted in the pool, where every miss costs a hash (ADR 0077).

mod cache;
pub(crate) mod envelope;
mod guesses;
mod pool;
mod recent;
pub(crate) mod sharing;

use std::{
    collections::{HashMap, hash_map::Entry},
    net::IpAddr,
    sync::{Arc, Weak},
    time::Instant,
};

use auth::{Algorithm, Fingerprint};
use bytes::Bytes;
use metadata::PasswordHash;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use types::ShortStr;

pub(super) use self::guesses::PERIOD as GUESSING_PERIOD;
use self::{
    cache::{Cache, LIFETIME},
    guesses::{Admission, Guesses, Pair},
    pool::{Cost, Lane, Pool},
    recent::Recent,
};
use super::{
    attempts::LoginProtocol,
    mailbox::{Mail, Mailbox},
};
use crate::passwords;

/// More than the pool can hash in one period.
const REFUSED_MAX: usize = 8192;

/// The logins of a node.
pub(crate) struct Logins {
    /// A random number by which other nodes notice that this one has restarted with a new cache.
    cache_id: u64,
    state: Mutex<State>,
    pool: Arc<Pool>,
}

struct State {
    cache: Cache,
    /// When the cached logins of connected clients are next renewed.
    next_renewal: Option<Instant>,
    /// How many clients are connected with which credentials.
    connected: HashMap<Fingerprint, usize>,
    guesses: Guesses,
    /// The guesses from all addresses together.
    guesses_by_user: Guesses<ShortStr>,
    /// The credentials that were refused beyond a limit. A repetition learns nothing, and so need not cost a hash.
    refused: Recent<Fingerprint, ()>,
    /// Those of SCRAM.
    proofs: Guesses,
    /// Who waits for the check of which credentials.
    waiting: HashMap<Fingerprint, Vec<(Pair, Asker)>>,
}

/// A user's name and password that are to be checked.
#[derive(Clone)]
pub(crate) struct Attempt {
    /// Where the client is.
    pub(crate) from: IpAddr,
    /// Whom it claims to be.
    pub(crate) user: ShortStr,
    /// The password that it has sent.
    pub(crate) password: Bytes,
    /// The hash that the user has, if there is such a user and it has a password.
    pub(crate) stored: Option<PasswordHash>,
}

/// What was found out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The password is right.
    Right(Fingerprint),
    /// It is wrong, or there is none.
    Wrong,
    /// It is not cached and was not checked, since too many wrong ones came for this user from this address.
    TooMany,
}

/// How a check begins.
#[derive(Debug)]
enum Begun {
    /// It is over.
    Decided(Verdict),
    /// The same is being found out for somebody else.
    Joined,
    /// Nobody has asked this before: it has to be found out.
    Alone(Fingerprint),
    /// A limit on guessing is reached. The login waits for its own turn in the pool, whether it is right or wrong.
    Limited(Asker, OnMiss),
}

/// The treatment of a limited login that is not cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnMiss {
    Check,
    Refuse,
}

/// Who is told.
#[derive(Debug)]
pub(crate) enum Asker {
    /// A connection, as [`Mail::LoginChecked`].
    Connection(Weak<Mailbox>),
    /// A task.
    Task(oneshot::Sender<Verdict>),
}

impl Asker {
    fn is_gone(&self) -> bool {
        match self {
            Asker::Connection(mailbox) => mailbox.strong_count() == 0,
            Asker::Task(sender) => sender.is_closed(),
        }
    }

    fn tell(self, verdict: Verdict) {
        match self {
            Asker::Connection(mailbox) => {
                if let Some(mailbox) = mailbox.upgrade() {
                    mailbox.push(Mail::LoginChecked(verdict));
                }
            }
            // Whoever does not listen any more need not know.
            Asker::Task(sender) => drop(sender.send(verdict)),
        }
    }
}

impl Attempt {
    fn stored(&self) -> Option<(Algorithm, &[u8])> {
        self.stored.as_ref().map(passwords::parts)
    }

    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::shared(self.user.as_bytes(), &self.password, self.stored())
    }

    fn pair(&self) -> Pair {
        (self.from.to_canonical(), self.user.compact())
    }

    fn is_right_at_once(&self) -> bool {
        let cheap = self.stored().filter(|(algorithm, _)| !algorithm.is_costly());
        cheap.is_some() && auth::check_password(cheap, &self.password)
    }
}

impl State {
    fn is_cached(&self, who: Fingerprint, now: Instant) -> bool {
        self.connected.contains_key(&who) || self.cache.contains(who, now)
    }

    fn forgive(&mut self, pair: &Pair, who: Fingerprint, now: Instant) {
        let (_, user) = pair;
        self.guesses.forgive(pair, who, now);
        self.guesses_by_user.forgive(user, who, now);
    }

    /// Returns whether the same credentials were refused lately.
    fn note_refusal(&mut self, who: Fingerprint, now: Instant) -> bool {
        let is_repeated = self.refused.take(&who, now).is_some();
        self.refused.put(who, (), now);
        is_repeated
    }

    /// Caches right credentials, which no longer count as a guess.
    fn accept(&mut self, pair: &Pair, who: Fingerprint, now: Instant) -> Verdict {
        self.cache.keep_until(who, now + LIFETIME);
        self.forgive(pair, who, now);
        Verdict::Right(who)
    }
}

impl Default for Logins {
    fn default() -> Self {
        let state = State {
            cache: Cache::new(cache::ENTRIES_MAX),
            next_renewal: None,
            refused: Recent::new(GUESSING_PERIOD, REFUSED_MAX),
            connected: HashMap::new(),
            guesses: Guesses::new(guesses::PASSWORDS_MAX),
            guesses_by_user: Guesses::new(guesses::PASSWORDS_OF_USER_MAX),
            proofs: Guesses::new(guesses::PROOFS_MAX),
            waiting: HashMap::new(),
        };
        Logins { cache_id: rand::random(), state: Mutex::new(state), pool: Arc::default() }
    }
}

impl Logins {
    /// Checks a password. Returns the verdict when it needs no costly hashing; otherwise `None`, and the asker is told
    /// later.
    pub(crate) fn check(
        self: &Arc<Self>,
        attempt: Attempt,
        protocol: LoginProtocol,
        asker: Asker,
        now: Instant,
    ) -> Option<Verdict> {
        let logins = Arc::clone(self);
        let address = attempt.from.to_canonical();
        match self.begin(&attempt, asker, now) {
            Begun::Decided(verdict) => return Some(verdict),
            Begun::Joined => {}
            Begun::Alone(who) => {
                let job = move || logins.find_out(who, &attempt, Instant::now());
                self.pool.run(Lane::Logins(address, protocol), Box::new(job));
            }
            Begun::Limited(asker, on_miss) => {
                let job = move || logins.check_limited(&attempt, asker, on_miss, Instant::now());
                self.pool.run(Lane::Limited(address), Box::new(job));
            }
        }
        None
    }

    /// Decides what can be decided at once, and notes who waits for the rest.
    fn begin(&self, attempt: &Attempt, asker: Asker, now: Instant) -> Begun {
        if attempt.password.is_empty() {
            return Begun::Decided(Verdict::Wrong);
        }
        let who = attempt.fingerprint();
        let is_right_at_once = attempt.is_right_at_once();
        let pair = attempt.pair();
        let (_, user) = &pair;
        let mut state = self.state.lock();
        // The limits come first, because each of the shortcuts below reveals a right password without a hash.
        match state.guesses.admit(&pair, who, now) {
            Admission::Check => {}
            Admission::KnownWrong => return Begun::Decided(Verdict::Wrong),
            Admission::Counted => return Begun::Limited(asker, OnMiss::Check),
            Admission::TooMany => return Begun::Limited(asker, OnMiss::Refuse),
        }
        if state.guesses_by_user.admit(user, who, now) != Admission::Check {
            return Begun::Limited(asker, OnMiss::Check);
        }
        if is_right_at_once || state.is_cached(who, now) {
            return Begun::Decided(state.accept(&pair, who, now));
        }
        if let Some(waiting) = state.waiting.get_mut(&who) {
            waiting.push((pair, asker));
            return Begun::Joined;
        }
        state.waiting.insert(who, vec![(pair, asker)]);
        Begun::Alone(who)
    }

    /// Checks a password, however long that takes.
    pub(crate) async fn checked(self: &Arc<Self>, attempt: Attempt, protocol: LoginProtocol) -> Verdict {
        let (sender, verdict) = oneshot::channel();
        match self.check(attempt, protocol, Asker::Task(sender), Instant::now()) {
            Some(verdict) => verdict,
            None => verdict.await.unwrap_or(Verdict::Wrong),
        }
    }

    /// Checks a proof of SCRAM, which costs nothing.
    pub(crate) fn check_proof<T>(
        &self,
        attempt: &Attempt,
        now: Instant,
        check: impl FnOnce() -> Option<T>,
    ) -> Result<T, Verdict> {
        let who = attempt.fingerprint();
        let pair = attempt.pair();
        let mut state = self.state.lock();
        if state.proofs.admit(&pair, who, now) != Admission::Check {
            return Err(Verdict::TooMany);
        }
        let checked = check().ok_or(Verdict::Wrong)?;
        state.proofs.forgive(&pair, who, now);
        Ok(checked)
    }

    /// Notes that a client has logged in with these credentials.
    pub(crate) fn client_came(&self, who: Fingerprint) {
        *self.state.lock().connected.entry(who).or_default() += 1;
    }

    /// Notes that a client has gone that [came](Self::client_came) with these credentials, and may come back.
    pub(crate) fn client_left(&self, who: Fingerprint, now: Instant) {
        let mut state = self.state.lock();
        state.cache.keep_until(who, now + LIFETIME);
        if let Entry::Occupied(mut clients) = state.connected.entry(who) {
            *clients.get_mut() -= 1;
            if *clients.get() == 0 {
                clients.remove();
            }
        }
    }

    /// Caches the login with a password that has just been hashed. It matches nothing until the user has that hash.
    pub(crate) fn password_set(&self, user: &ShortStr, password: &[u8], hash: &PasswordHash, now: Instant) {
        let who = Fingerprint::shared(user.as_bytes(), password, Some(passwords::parts(hash)));
        self.state.lock().cache.keep_until(who, now + LIFETIME);
    }

    /// Does something costly with a password on a thread that serves nobody. `None` when it has panicked.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (sender, done) = oneshot::channel();
        let job = move || {
            if sender.is_closed() {
                return Cost::Nothing;
            }
            drop(sender.send(work()));
            Cost::Hash
        };
        self.pool.run(Lane::NewPasswords, Box::new(job));
        done.await.ok()
    }

    /// Does the hashing and tells all who wait for it.
    fn find_out(&self, who: Fingerprint, attempt: &Attempt, now: Instant) -> Cost {
        if !self.is_awaited(who) {
            return Cost::Nothing;
        }
        // Another node may have verified the credentials meanwhile.
        let is_cached = self.state.lock().is_cached(who, now);
        let is_right = is_cached || auth::check_login(attempt.stored(), &attempt.password);
        let verdict = if is_right { Verdict::Right(who) } else { Verdict::Wrong };
        for asker in self.conclude(who, is_right, now) {
            asker.tell(verdict);
        }
        if is_cached { Cost::Nothing } else { Cost::Hash }
    }

    /// Decides a login that is beyond a limit. A miss in the cache occupies the thread for one hash, so the cache cannot
    /// be searched faster than the stored hash.
    fn check_limited(&self, attempt: &Attempt, asker: Asker, on_miss: OnMiss, now: Instant) -> Cost {
        if asker.is_gone() {
            return Cost::Nothing;
        }
        let who = attempt.fingerprint();
        let is_cached = self.state.lock().is_cached(who, now);
        if !is_cached && on_miss == OnMiss::Refuse && self.state.lock().note_refusal(who, now) {
            asker.tell(Verdict::TooMany);
            return Cost::Nothing;
        }
        let stored = attempt.stored().filter(|_| on_miss == OnMiss::Check);
        let verdict = if is_cached || auth::check_login(stored, &attempt.password) {
            self.state.lock().accept(&attempt.pair(), who, now)
        } else if on_miss == OnMiss::Check {
            self.state.lock().guesses.note_wrong(&attempt.pair(), who, now);
            Verdict::Wrong
        } else {
            Verdict::TooMany
        };
        asker.tell(verdict);
        if is_cached { Cost::Nothing } else { Cost::Hash }
    }

    /// Returns true if a client still waits for the check, and cancels it otherwise.
    fn is_awaited(&self, who: Fingerprint) -> bool {
        let mut state = self.state.lock();
        let waiting = state.waiting.get(&who);
        if waiting.is_some_and(|waiting| waiting.iter().any(|(_, asker)| !asker.is_gone())) {
            return true;
        }
        state.waiting.remove(&who);
        false
    }

    /// Notes what was found out, and returns who waits for it.
    fn conclude(&self, who: Fingerprint, is_right: bool, now: Instant) -> Vec<Asker> {
        let mut state = self.state.lock();
        if is_right {
            state.cache.keep_until(who, now + LIFETIME);
        }
        let waiting = state.waiting.remove(&who).unwrap_or_default();
        for (pair, _) in &waiting {
            if is_right {
                state.forgive(pair, who, now);
            } else {
                state.guesses.note_wrong(pair, who, now);
            }
        }
        waiting.into_iter().map(|(_, asker)| asker).collect()
    }
}

#[cfg(test)]
mod tests;

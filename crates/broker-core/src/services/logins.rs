//! Checks passwords, for AMQP and for HTTP.
//!
//! What takes long is done in a [pool] of its own, and the answer comes later. Once for all who ask the same at the same
//! time; and not at all for credentials that were right a short while ago, so that thousands of clients that come back
//! at once cost no hashing. [Guessing](guesses) is limited.

mod guesses;
mod pool;
mod recent;

use std::{
    collections::{HashMap, hash_map::Entry},
    net::IpAddr,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use auth::{Algorithm, Fingerprint, FingerprintKey};
use bytes::Bytes;
use metadata::PasswordHash;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use types::ShortStr;

pub(super) use self::guesses::PERIOD as GUESSING_PERIOD;
use self::{
    guesses::{Admission, Guesses, Pair},
    pool::Pool,
    recent::Recent,
};
use super::mailbox::{Mail, Mailbox};
use crate::passwords;

/// For how long credentials that were right are remembered after the last client with them has gone.
const REMEMBERED_FOR: Duration = Duration::from_secs(300);
/// How many are remembered: as many as a node may have connections by default. Together they need 10 MiB.
const REMEMBERED_MAX: usize = 65_536;

/// The logins of a node.
pub(crate) struct Logins {
    key: FingerprintKey,
    state: Mutex<State>,
    pool: Arc<Pool>,
}

struct State {
    right: Recent<Fingerprint, ()>,
    /// How many clients are connected with which credentials.
    connected: HashMap<Fingerprint, usize>,
    guesses: Guesses,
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
    /// It was not looked at, since too many wrong ones came for this user from this address.
    TooMany,
}

/// How a check begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Begun {
    /// It is over.
    Decided(Verdict),
    /// The same is being found out for somebody else.
    Joined,
    /// Nobody has asked this before: it has to be found out.
    Alone(Fingerprint),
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
        self.stored.as_ref().map(|hash| (passwords::algorithm(hash), &hash.salted[..]))
    }

    fn is_right_at_once(&self) -> bool {
        let cheap = self.stored().filter(|(algorithm, _)| !algorithm.is_costly());
        cheap.is_some() && auth::check_password(cheap, &self.password)
    }
}

impl Default for Logins {
    fn default() -> Self {
        let right = Recent::new(REMEMBERED_FOR, REMEMBERED_MAX);
        let (guesses, proofs) = (Guesses::new(guesses::PASSWORDS_MAX), Guesses::new(guesses::PROOFS_MAX));
        let state = State { right, connected: HashMap::new(), guesses, proofs, waiting: HashMap::new() };
        Logins { key: FingerprintKey::random(), state: Mutex::new(state), pool: Arc::default() }
    }
}

impl Logins {
    /// Checks a password. Returns the verdict when it needs no costly hashing; otherwise `None`, and the asker is told
    /// later.
    pub(crate) fn check(self: &Arc<Self>, attempt: Attempt, asker: Asker, now: Instant) -> Option<Verdict> {
        let who = match self.begin(&attempt, asker, now) {
            Begun::Decided(verdict) => return Some(verdict),
            Begun::Joined => return None,
            Begun::Alone(who) => who,
        };
        let (logins, address) = (Arc::clone(self), attempt.from.to_canonical());
        self.pool.run(address, Box::new(move || logins.find_out(who, &attempt)));
        None
    }

    /// Decides what can be decided at once, and notes who waits for the rest.
    fn begin(&self, attempt: &Attempt, asker: Asker, now: Instant) -> Begun {
        if attempt.password.is_empty() {
            return Begun::Decided(Verdict::Wrong);
        }
        let who = self.key.of(attempt.user.as_bytes(), &attempt.password, attempt.stored());
        let is_right_at_once = attempt.is_right_at_once();
        let pair = (attempt.from.to_canonical(), attempt.user.compact());
        let mut state = self.state.lock();
        if state.connected.contains_key(&who) || state.right.get(&who, now).is_some() {
            state.right.put(who, (), now);
            return Begun::Decided(Verdict::Right(who));
        }
        if let Some(waiting) = state.waiting.get_mut(&who) {
            waiting.push((pair, asker));
            return Begun::Joined;
        }
        match state.guesses.admit(&pair, who, now) {
            Admission::Check if is_right_at_once => {
                state.guesses.forgive(&pair, who, now);
                Begun::Decided(Verdict::Right(who))
            }
            Admission::Check => {
                state.waiting.insert(who, vec![(pair, asker)]);
                Begun::Alone(who)
            }
            Admission::KnownWrong => Begun::Decided(Verdict::Wrong),
            Admission::TooMany => Begun::Decided(Verdict::TooMany),
        }
    }

    /// Checks a password, however long that takes.
    pub(crate) async fn checked(self: &Arc<Self>, attempt: Attempt) -> Verdict {
        let (sender, verdict) = oneshot::channel();
        match self.check(attempt, Asker::Task(sender), Instant::now()) {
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
        let who = self.key.of(attempt.user.as_bytes(), &attempt.password, attempt.stored());
        let pair = (attempt.from.to_canonical(), attempt.user.compact());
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
        state.right.put(who, (), now);
        if let Entry::Occupied(mut clients) = state.connected.entry(who) {
            *clients.get_mut() -= 1;
            if *clients.get() == 0 {
                clients.remove();
            }
        }
    }

    /// Does something costly with a password on a thread that serves nobody. `None` when it has panicked.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (sender, done) = oneshot::channel();
        let job = move || {
            if !sender.is_closed() {
                drop(sender.send(work()));
            }
        };
        // Operators share a turn with the clients of the node's own machine.
        self.pool.run(std::net::Ipv4Addr::LOCALHOST.into(), Box::new(job));
        done.await.ok()
    }

    /// Does the hashing and tells all who wait for it.
    fn find_out(&self, who: Fingerprint, attempt: &Attempt) {
        if !self.is_awaited(who, Instant::now()) {
            return;
        }
        let is_right = auth::check_login(attempt.stored(), &attempt.password);
        let verdict = if is_right { Verdict::Right(who) } else { Verdict::Wrong };
        for asker in self.conclude(who, is_right, Instant::now()) {
            asker.tell(verdict);
        }
    }

    /// Returns whether anybody still wants to know. If not, nobody has guessed anything.
    fn is_awaited(&self, who: Fingerprint, now: Instant) -> bool {
        let mut state = self.state.lock();
        let waiting = state.waiting.get(&who);
        if waiting.is_some_and(|waiting| waiting.iter().any(|(_, asker)| !asker.is_gone())) {
            return true;
        }
        for (pair, _) in state.waiting.remove(&who).unwrap_or_default() {
            state.guesses.forgive(&pair, who, now);
        }
        false
    }

    /// Notes what was found out, and returns who waits for it.
    fn conclude(&self, who: Fingerprint, is_right: bool, now: Instant) -> Vec<Asker> {
        let mut state = self.state.lock();
        if is_right {
            state.right.put(who, (), now);
        }
        let waiting = state.waiting.remove(&who).unwrap_or_default();
        for (pair, _) in &waiting {
            if is_right {
                state.guesses.forgive(pair, who, now);
            } else {
                state.guesses.note_wrong(pair, who, now);
            }
        }
        waiting.into_iter().map(|(_, asker)| asker).collect()
    }
}

#[cfg(test)]
mod tests;

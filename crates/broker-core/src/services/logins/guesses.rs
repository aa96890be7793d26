//! Limits how fast passwords can be guessed: how many different wrong ones an address may try for a user within a
//! while.
//!
//! Only that address is limited, and only for that user. A wrong password that comes again and again is one guess: a
//! service whose settings are wrong tries the same one for ever, and must not keep others behind the same address out,
//! which have the right one.

use std::{
    hash::Hash,
    net::IpAddr,
    time::{Duration, Instant},
};

use auth::Fingerprint;
use types::ShortStr;

use super::recent::Recent;

/// How many different wrong passwords are checked within [`PERIOD`]: more than somebody mistypes, or than differ in the
/// settings of one service. That makes 21,600 a day.
pub(super) const PASSWORDS_MAX: usize = 5;
/// How many different wrong passwords for one user, from all addresses, are compared with the cache at once within
/// [`PERIOD`]. Without this limit, a guesser with many addresses would never have to wait for a hash.
pub(super) const PASSWORDS_OF_USER_MAX: usize = 4 * PASSWORDS_MAX;
/// How many wrong proofs of SCRAM are checked within [`PERIOD`]. Each is another one, also when it is made with the same
/// wrong password, so that there have to be more: enough for ten services that try every five seconds.
pub(super) const PROOFS_MAX: usize = 40;
/// For how long a guess counts. This is also the longest time for which a right password that is not known yet can be
/// refused after others have stopped guessing, so it is short.
pub(crate) const PERIOD: Duration = Duration::from_secs(20);
/// Addresses and users that are remembered; the oldest are forgotten. Making a node forget one takes as many other
/// logins, which cost more than the hashes of the guesses that this gains.
const PAIRS_MAX: usize = 16_384;

/// An address from which somebody logs in, and the user's name.
pub(super) type Pair = (IpAddr, ShortStr);

/// The decision about a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// It is checked.
    Check,
    /// It was checked just now, and is wrong.
    KnownWrong,
    /// The limit is reached, but this password is among those that count, and has no verdict yet.
    Counted,
    /// The limit is reached.
    TooMany,
}

/// The recent guesses for each key.
#[derive(Debug)]
pub(super) struct Guesses<K = Pair> {
    tried: Recent<K, Vec<Guess>>,
    max: usize,
}

#[derive(Debug)]
struct Guess {
    who: Fingerprint,
    at: Instant,
    is_wrong: bool,
}

impl<K: Clone + Ord + Hash> Guesses<K> {
    /// Allows so many different guesses.
    pub(super) fn new(max: usize) -> Self {
        Guesses { tried: Recent::new(PERIOD, PAIRS_MAX), max }
    }

    /// Decides what becomes of a password. It counts until it is [found right](Self::forgive), even if its client does
    /// not wait: the lack of an immediate answer has already shown that it is not the cached one.
    pub(super) fn admit(&mut self, key: &K, who: Fingerprint, now: Instant) -> Admission {
        let mut tried = self.tried(key, now);
        let is_full = tried.len() >= self.max;
        let admission = match tried.iter().find(|guess| guess.who == who) {
            Some(guess) if guess.is_wrong => Admission::KnownWrong,
            Some(_) if is_full => Admission::Counted,
            Some(_) => Admission::Check,
            None if is_full => Admission::TooMany,
            None => {
                tried.push(Guess { who, at: now, is_wrong: false });
                Admission::Check
            }
        };
        self.keep(key, tried, now);
        admission
    }

    /// Notes that an admitted password is wrong.
    pub(super) fn note_wrong(&mut self, key: &K, who: Fingerprint, now: Instant) {
        let mut tried = self.tried(key, now);
        if let Some(guess) = tried.iter_mut().find(|guess| guess.who == who) {
            guess.is_wrong = true;
        }
        self.keep(key, tried, now);
    }

    /// Notes that a password is right.
    pub(super) fn forgive(&mut self, key: &K, who: Fingerprint, now: Instant) {
        let mut tried = self.tried(key, now);
        tried.retain(|guess| guess.who != who);
        self.keep(key, tried, now);
    }

    /// Takes out what still counts.
    fn tried(&mut self, key: &K, now: Instant) -> Vec<Guess> {
        let mut tried = self.tried.take(key, now).unwrap_or_default();
        tried.retain(|guess| now.saturating_duration_since(guess.at) < PERIOD);
        tried
    }

    fn keep(&mut self, key: &K, tried: Vec<Guess>, now: Instant) {
        if !tried.is_empty() {
            self.tried.put(key.clone(), tried, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use auth::FingerprintKey;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn pair(host: u8, user: &'static str) -> Pair {
        (IpAddr::V4(Ipv4Addr::new(10, 0, 0, host)), ShortStr::from_static(user))
    }

    /// Passwords of which each is another one.
    fn passwords() -> impl Iterator<Item = Fingerprint> {
        let key = FingerprintKey::random();
        (0_u32..).map(move |number| key.of(b"user", &number.to_le_bytes(), None))
    }

    #[test]
    fn who_guesses_is_slowed_down_and_nobody_else() {
        let (now, mut guesses, mut passwords) = (Instant::now(), Guesses::new(PASSWORDS_MAX), passwords());
        let mut next = || passwords.next().unwrap();
        for _ in 0..PASSWORDS_MAX {
            assert_eq!(guesses.admit(&pair(1, "app"), next(), now), Admission::Check);
        }
        assert_eq!(guesses.admit(&pair(1, "app"), next(), now), Admission::TooMany);
        assert_eq!(guesses.admit(&pair(2, "app"), next(), now), Admission::Check, "the same user from elsewhere");
        assert_eq!(guesses.admit(&pair(1, "other"), next(), now), Admission::Check, "another user from there");
        assert_eq!(guesses.admit(&pair(1, "app"), next(), now + PERIOD), Admission::Check);
    }

    #[test]
    fn one_wrong_password_is_one_guess_however_often_it_comes() {
        let (start, mut guesses, mut passwords) = (Instant::now(), Guesses::new(PASSWORDS_MAX), passwords());
        let (wrong, right) = (passwords.next().unwrap(), passwords.next().unwrap());
        let here = pair(1, "app");
        assert_eq!(guesses.admit(&here, wrong, start), Admission::Check);
        guesses.note_wrong(&here, wrong, start);
        for number in 1..1000 {
            let now = start + number * SECOND / 100;
            assert_eq!(guesses.admit(&here, wrong, now), Admission::KnownWrong);
            assert_eq!(guesses.admit(&here, right, now), Admission::Check);
            guesses.forgive(&here, right, now);
        }
        assert_eq!(guesses.admit(&here, wrong, start + PERIOD), Admission::Check, "it is looked at anew");
    }

    #[test]
    fn those_who_log_in_at_the_same_moment_do_not_count() {
        let (now, mut guesses, passwords) = (Instant::now(), Guesses::new(PASSWORDS_MAX), passwords());
        let here = pair(1, "app");
        for right in passwords.take(100) {
            assert_eq!(guesses.admit(&here, right, now), Admission::Check);
            guesses.forgive(&here, right, now);
        }
    }
}

//! Limits how fast passwords can be guessed: how many different wrong ones an address may try for a user within a
//! while.
//!
//! Only that address is limited, and only for that user. A wrong password that comes again and again is one guess: a
//! service whose settings are wrong tries the same one for ever, and must not keep others behind the same address out,
//! which have the right one. What a [login is known by](super::Logins) is accepted whatever was guessed.

use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

use auth::Fingerprint;
use types::ShortStr;

use super::recent::Recent;

/// How many different wrong passwords are checked within [`PERIOD`]: more than somebody mistypes, or than differ in the
/// settings of one service. That makes 21,600 a day.
pub(super) const PASSWORDS_MAX: usize = 5;
/// How many wrong proofs of SCRAM are checked within [`PERIOD`]. Each is another one, also when it is made with the same
/// wrong password, so that there have to be more: enough for ten services that try every five seconds.
pub(super) const PROOFS_MAX: usize = 40;
/// For how long a guess counts. This is also the longest time for which a right password that is not known yet can be
/// refused after others have stopped guessing, so it is short.
pub(crate) const PERIOD: Duration = Duration::from_secs(20);
/// Addresses and users that are remembered; the oldest are forgotten. To make a node forget them, somebody has to have
/// as many others checked, which takes much longer than [`PERIOD`].
const PAIRS_MAX: usize = 16_384;

/// An address from which somebody logs in, and the user's name.
pub(super) type Pair = (IpAddr, ShortStr);

/// What becomes of a password that is not known to be right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// It is checked.
    Check,
    /// It was checked just now, and is wrong.
    KnownWrong,
    /// It is refused without a check.
    TooMany,
}

/// What was tried.
#[derive(Debug)]
pub(super) struct Guesses {
    tried: Recent<Pair, Vec<(Fingerprint, Instant)>>,
    max: usize,
}

impl Guesses {
    /// Allows so many different guesses.
    pub(super) fn new(max: usize) -> Self {
        Guesses { tried: Recent::new(PERIOD, PAIRS_MAX), max }
    }

    /// Decides what becomes of a password. One that is checked counts as wrong until it is [found right](Self::forgive),
    /// so that many at once are no more than one after the other.
    pub(super) fn admit(&mut self, pair: &Pair, guess: Fingerprint, now: Instant) -> Admission {
        let mut tried = self.tried(pair, now);
        let admission = match () {
            () if tried.iter().any(|(known, _)| *known == guess) => Admission::KnownWrong,
            () if tried.len() >= self.max => Admission::TooMany,
            () => {
                tried.push((guess, now));
                Admission::Check
            }
        };
        self.keep(pair, tried, now);
        admission
    }

    /// Notes a wrong password that was checked for somebody else at the same time.
    pub(super) fn note_wrong(&mut self, pair: &Pair, guess: Fingerprint, now: Instant) {
        let mut tried = self.tried(pair, now);
        if tried.len() < self.max && !tried.iter().any(|(known, _)| *known == guess) {
            tried.push((guess, now));
        }
        self.keep(pair, tried, now);
    }

    /// Notes that a password is right after all, or that nobody has waited for the answer.
    pub(super) fn forgive(&mut self, pair: &Pair, guess: Fingerprint, now: Instant) {
        let mut tried = self.tried(pair, now);
        tried.retain(|(known, _)| *known != guess);
        self.keep(pair, tried, now);
    }

    /// Takes out what still counts.
    fn tried(&mut self, pair: &Pair, now: Instant) -> Vec<(Fingerprint, Instant)> {
        let mut tried = self.tried.take(pair, now).unwrap_or_default();
        tried.retain(|(_, at)| now.saturating_duration_since(*at) < PERIOD);
        tried
    }

    fn keep(&mut self, pair: &Pair, tried: Vec<(Fingerprint, Instant)>, now: Instant) {
        if !tried.is_empty() {
            self.tried.put(pair.clone(), tried, now);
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

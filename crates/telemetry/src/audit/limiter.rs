//! How many entries about clients the audit log takes in a minute: enough to see who does what, and never so many that a
//! client which is refused a thousand times a second fills the disk.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

/// The time for which entries are counted.
pub(super) const PERIOD: Duration = Duration::from_secs(60);
/// Entries of one kind about one user at one address in a period.
pub(super) const ENTRIES_MAX: u32 = 20;
/// Entries of one kind in a period. With 250 bytes for each that is at most 360 MB in a day.
pub(super) const TOTAL_MAX: u32 = 1000;
/// Users whose first entry of a kind in a period is written even beyond [`TOTAL_MAX`], which at most doubles the log.
const USERS_MAX: usize = 1000;

/// What an entry tells of. Each kind has limits of its own: refusals never hide logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Login,
    RefusedLogin,
    RefusedAccess,
}

impl Kind {
    /// Its name in the log.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Login => "login",
            Kind::RefusedLogin => "refused login",
            Kind::RefusedAccess => "refused access",
        }
    }
}

/// What is to be done with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Write,
    /// It is the first in this period: somebody must see to it that the period ends.
    FirstLeftOut,
    LeftOut,
}

/// Entries that were not written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LeftOut {
    pub(super) kind: Kind,
    /// Neither a user nor an address: there were too many of them.
    pub(super) user: Option<String>,
    pub(super) from: Option<IpAddr>,
    pub(super) count: u64,
}

/// Of whom: the user, and the address.
type Subject = (Option<String>, Option<IpAddr>);

#[derive(Debug)]
pub(super) struct Limiter {
    since: Option<Instant>,
    has_left_out: bool,
    kinds: BTreeMap<Kind, Tally>,
}

/// The entries of one kind in this period.
#[derive(Debug, Default)]
struct Tally {
    written: u32,
    /// The first [`USERS_MAX`] users.
    users: BTreeSet<Option<String>>,
    /// Each has an entry that was written.
    subjects: BTreeMap<Subject, (u32, u64)>,
    others_left_out: u64,
}

impl Limiter {
    pub(super) const fn new() -> Self {
        Limiter { since: None, has_left_out: false, kinds: BTreeMap::new() }
    }

    /// Counts an entry.
    pub(super) fn admit(&mut self, now: Instant, kind: Kind, user: Option<&str>, from: Option<IpAddr>) -> Verdict {
        self.since.get_or_insert(now);
        if self.kinds.entry(kind).or_default().admits((user.map(str::to_owned), from)) {
            return Verdict::Write;
        }
        match std::mem::replace(&mut self.has_left_out, true) {
            false => Verdict::FirstLeftOut,
            true => Verdict::LeftOut,
        }
    }

    /// Begins anew when the period is over, and returns what was left out in it.
    pub(super) fn end_period(&mut self, now: Instant) -> Vec<LeftOut> {
        if self.since.is_none_or(|since| now.saturating_duration_since(since) < PERIOD) {
            return Vec::new();
        }
        let over = std::mem::replace(self, Limiter::new());
        over.kinds.into_iter().flat_map(|(kind, tally)| tally.left_out(kind)).collect()
    }
}

impl Tally {
    fn admits(&mut self, subject: Subject) -> bool {
        let is_new_user = self.users.len() < USERS_MAX && self.users.insert(subject.0.clone());
        let is_full = self.written >= TOTAL_MAX && !is_new_user;
        let Some((written, left_out)) = self.subjects.get_mut(&subject) else {
            if is_full {
                self.others_left_out += 1;
                return false;
            }
            self.subjects.insert(subject, (1, 0));
            self.written += 1;
            return true;
        };
        if is_full || *written >= ENTRIES_MAX {
            *left_out += 1;
            return false;
        }
        *written += 1;
        self.written += 1;
        true
    }

    /// Those who used up their own share are named, which is few of them; the others are counted together.
    fn left_out(self, kind: Kind) -> impl Iterator<Item = LeftOut> {
        let (named, others): (Vec<_>, Vec<_>) =
            self.subjects.into_iter().partition(|(_, (written, left_out))| *written >= ENTRIES_MAX && *left_out > 0);
        let others = self.others_left_out + others.iter().map(|(_, (_, left_out))| left_out).sum::<u64>();
        let named = named.into_iter().map(move |((user, from), (_, count))| LeftOut { kind, user, from, count });
        named.chain((others > 0).then_some(LeftOut { kind, user: None, from: None, count: others }))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const HOME: Option<IpAddr> = Some(IpAddr::V4(Ipv4Addr::LOCALHOST));

    #[test]
    fn a_storm_is_cut_and_counted_and_hides_nobody_else() {
        let (mut limiter, start) = (Limiter::new(), Instant::now());
        let mut refuse = |user: &str| limiter.admit(start, Kind::RefusedAccess, Some(user), HOME);
        let written = (0..5000).filter(|_| refuse("loud") == Verdict::Write).count();
        assert_eq!(written, 20);
        assert_eq!(refuse("quiet"), Verdict::Write);
        assert_eq!(limiter.admit(start, Kind::Login, Some("loud"), HOME), Verdict::Write);

        assert_eq!(limiter.end_period(start + PERIOD / 2), []);
        let expected = LeftOut { kind: Kind::RefusedAccess, user: Some("loud".to_owned()), from: HOME, count: 4980 };
        assert_eq!(limiter.end_period(start + PERIOD), [expected]);
        assert_eq!(limiter.end_period(start + PERIOD * 2), []);
        assert_eq!(limiter.admit(start + PERIOD, Kind::RefusedAccess, Some("loud"), HOME), Verdict::Write);
    }

    #[test]
    fn only_the_first_that_is_left_out_starts_the_clock() {
        let (mut limiter, start) = (Limiter::new(), Instant::now());
        let verdicts: Vec<_> = (0..23).map(|_| limiter.admit(start, Kind::Login, Some("a"), HOME)).collect();
        assert_eq!(verdicts[19..], [Verdict::Write, Verdict::FirstLeftOut, Verdict::LeftOut, Verdict::LeftOut]);
    }

    #[test]
    fn ever_new_names_are_bounded_too() {
        let (mut limiter, start) = (Limiter::new(), Instant::now());
        let admits =
            |name: u32| limiter.admit(start, Kind::RefusedLogin, Some(&name.to_string()), HOME) == Verdict::Write;
        assert_eq!((0..100_000).map(admits).filter(|admitted| *admitted).count(), 1000);
        assert_eq!(limiter.kinds[&Kind::RefusedLogin].subjects.len(), 1000);
        let expected = LeftOut { kind: Kind::RefusedLogin, user: None, from: None, count: 99_000 };
        assert_eq!(limiter.end_period(start + PERIOD), [expected]);
    }

    #[test]
    fn a_user_with_many_addresses_does_not_hide_another_user() {
        let (mut limiter, start) = (Limiter::new(), Instant::now());
        let mut is_written = |user, host: u32| {
            limiter.admit(start, Kind::Login, Some(user), Some(Ipv4Addr::from(host).into())) == Verdict::Write
        };
        assert_eq!((0..5000).filter(|host| is_written("loud", *host)).count(), 1000);
        assert!(is_written("quiet", 1));
        assert!(!is_written("quiet", 2));
    }
}

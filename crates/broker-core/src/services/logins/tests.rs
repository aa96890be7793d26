//! Who is checked, who is known, and who is told.

use super::*;

const FROM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));

pub(super) fn hash(algorithm: Algorithm, password: &str) -> PasswordHash {
    passwords::to_metadata(algorithm, auth::hash_password(algorithm, password.as_bytes()))
}

pub(super) fn attempt(password: &'static str, stored: Option<&PasswordHash>) -> Attempt {
    let (user, password) = (ShortStr::from_static("app"), Bytes::from_static(password.as_bytes()));
    Attempt { from: FROM, user, password, stored: stored.cloned() }
}

/// An asker, and where it hears the verdict.
fn asker() -> (Asker, oneshot::Receiver<Verdict>) {
    let (sender, receiver) = oneshot::channel();
    (Asker::Task(sender), receiver)
}

/// Begins a login whose client does not wait, and returns the verdict if it is immediate.
pub(super) fn at_once(logins: &Logins, attempt: &Attempt, now: Instant) -> Option<Verdict> {
    let (gone, heard) = asker();
    drop(heard);
    match logins.begin(attempt, gone, now) {
        Begun::Decided(verdict) => return Some(verdict),
        Begun::Alone(who) => assert_eq!(logins.find_out(who, attempt, now), Cost::Nothing),
        Begun::Joined | Begun::Limited(..) => {}
    }
    None
}

/// Runs a login that must be beyond a limit.
fn limited(logins: &Logins, attempt: &Attempt, now: Instant) -> (Verdict, Cost) {
    let (asker, mut heard) = asker();
    let Begun::Limited(asker, on_miss) = logins.begin(attempt, asker, now) else { panic!("it is not limited") };
    let cost = logins.check_limited(attempt, asker, on_miss, now);
    (heard.try_recv().unwrap(), cost)
}

#[test]
fn the_first_login_with_a_new_password_needs_no_hashing() {
    let (logins, now) = (Logins::default(), Instant::now());
    let [stored, another] = [(); 2].map(|()| hash(Algorithm::Argon2id, "s3cret"));
    let right = attempt("s3cret", Some(&stored));
    logins.password_set(&right.user, b"s3cret", &stored, now);
    for other in [attempt("wrong", Some(&stored)), attempt("s3cret", Some(&another)), attempt("s3cret", None)] {
        assert_eq!(at_once(&logins, &other, now), None);
    }
    assert_eq!(at_once(&logins, &right, now), Some(Verdict::Right(right.fingerprint())));
}

#[test]
fn those_who_come_at_the_same_moment_wait_for_one_hashing_and_those_who_come_back_for_none() {
    let (logins, now) = (Logins::default(), Instant::now());
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let attempt = attempt("s3cret", Some(&stored));
    let (first, first_heard) = asker();
    let Begun::Alone(who) = logins.begin(&attempt, first, now) else { panic!("nobody has come before") };
    let (others, mut heard): (Vec<_>, Vec<_>) = (0..1000).map(|_| asker()).unzip();
    for other in others {
        assert!(matches!(logins.begin(&attempt, other, now), Begun::Joined));
    }
    heard.push(first_heard);
    logins.find_out(who, &attempt, now);
    assert!(heard.iter_mut().all(|heard| heard.try_recv() == Ok(Verdict::Right(who))));
    assert_eq!(at_once(&logins, &attempt, now), Some(Verdict::Right(who)));
    logins.client_came(who);
    logins.client_came(who);
    logins.client_left(who, now);
    let later = now + 5 * LIFETIME;
    assert_eq!(at_once(&logins, &attempt, later), Some(Verdict::Right(who)), "one is connected");
    logins.client_left(who, now + 10 * LIFETIME);
    let back = now + 10 * LIFETIME + LIFETIME / 2;
    assert_eq!(at_once(&logins, &attempt, back), Some(Verdict::Right(who)));
    assert!(matches!(logins.begin(&attempt, asker().0, back + LIFETIME), Begun::Alone(_)));
}

#[test]
fn a_changed_password_counts_at_once() {
    let (logins, now) = (Logins::default(), Instant::now());
    let before = attempt("s3cret", Some(&hash(Algorithm::Argon2id, "s3cret")));
    let Begun::Alone(who) = logins.begin(&before, asker().0, now) else { panic!("nobody has come before") };
    logins.conclude(who, true, now);
    assert_eq!(at_once(&logins, &before, now), Some(Verdict::Right(who)));
    let after = attempt("s3cret", Some(&hash(Algorithm::Argon2id, "another")));
    assert!(matches!(logins.begin(&after, asker().0, now), Begun::Alone(_)));
}

#[test]
fn a_cheap_hash_is_compared_at_once_and_a_wrong_password_takes_as_long_as_any() {
    let (logins, now) = (Logins::default(), Instant::now());
    for algorithm in [Algorithm::Sha256, Algorithm::Sha512, Algorithm::Md5] {
        let stored = hash(algorithm, "s3cret");
        let right = logins.begin(&attempt("s3cret", Some(&stored)), asker().0, now);
        assert!(matches!(right, Begun::Decided(Verdict::Right(_))));
        assert!(matches!(logins.begin(&attempt("wrong", Some(&stored)), asker().0, now), Begun::Alone(_)));
    }
    assert!(matches!(logins.begin(&attempt("s3cret", None), asker().0, now), Begun::Alone(_)), "there is no such user");
    assert_eq!(at_once(&logins, &attempt("", None), now), Some(Verdict::Wrong));
}

#[test]
fn a_service_with_a_wrong_password_does_not_keep_others_behind_its_address_out() {
    let (logins, now) = (Logins::default(), Instant::now());
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let (wrong, right) = (attempt("old", Some(&stored)), attempt("s3cret", Some(&stored)));
    let Begun::Alone(who) = logins.begin(&wrong, asker().0, now) else { panic!("nobody has come before") };
    logins.conclude(who, false, now);
    for _ in 0..1000 {
        assert_eq!(at_once(&logins, &wrong, now), Some(Verdict::Wrong));
    }
    let Begun::Alone(who) = logins.begin(&right, asker().0, now) else { panic!("it is another password") };
    logins.conclude(who, true, now);
    assert_eq!(at_once(&logins, &right, now), Some(Verdict::Right(who)));
}

#[test]
fn beyond_the_limit_each_guess_costs_a_hash_and_a_cached_login_only_waits_its_turn() {
    let now = Instant::now();
    let logins = Logins::default();
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let right = attempt("s3cret", Some(&stored));
    let accepted = Verdict::Right(right.fingerprint());
    logins.conclude(right.fingerprint(), true, now);
    for guess in ["1", "2", "3", "4", "5"] {
        assert_eq!(at_once(&logins, &attempt(guess, Some(&stored)), now), None);
    }
    assert_eq!(limited(&logins, &right, now), (accepted, Cost::Nothing));
    assert_eq!(limited(&logins, &attempt("6", Some(&stored)), now), (Verdict::TooMany, Cost::Hash));
    assert_eq!(limited(&logins, &attempt("6", Some(&stored)), now), (Verdict::TooMany, Cost::Nothing));
    assert_eq!(at_once(&logins, &Attempt { from: [10, 0, 0, 2].into(), ..right.clone() }, now), Some(accepted));
    assert_eq!(at_once(&logins, &right, now + GUESSING_PERIOD), Some(accepted));
}

#[test]
fn guesses_from_many_addresses_end_immediate_answers_but_lock_nobody_out() {
    let now = Instant::now();
    let logins = Logins::default();
    let right = attempt("s3cret", Some(&hash(Algorithm::Argon2id, "s3cret")));
    let accepted = Verdict::Right(right.fingerprint());
    for host in (0..=u8::MAX).take(guesses::PASSWORDS_OF_USER_MAX) {
        let guess = Attempt { from: [10, 0, 1, host].into(), password: vec![host].into(), ..right.clone() };
        assert_eq!(at_once(&logins, &guess, now), None);
    }
    assert_eq!(limited(&logins, &right, now), (accepted, Cost::Hash));
    assert_eq!(limited(&logins, &right, now), (accepted, Cost::Nothing));
    assert_eq!(limited(&logins, &attempt("wrong", right.stored.as_ref()), now), (Verdict::Wrong, Cost::Hash));
}

#[test]
fn a_client_that_gave_up_on_the_last_allowed_guess_is_checked_when_it_returns() {
    let now = Instant::now();
    let logins = Logins::default();
    let stored = hash(Algorithm::Argon2id, "s3cret");
    for password in ["1", "2", "3", "4", "s3cret"] {
        assert_eq!(at_once(&logins, &attempt(password, Some(&stored)), now), None);
    }
    let right = attempt("s3cret", Some(&stored));
    assert_eq!(limited(&logins, &right, now), (Verdict::Right(right.fingerprint()), Cost::Hash));
}

#[test]
fn nothing_is_hashed_for_those_who_have_gone() {
    let (logins, now) = (Logins::default(), Instant::now());
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let attempt = attempt("s3cret", Some(&stored));
    let (gone, heard) = asker();
    let Begun::Alone(who) = logins.begin(&attempt, gone, now) else { panic!("nobody has come before") };
    drop(heard);
    logins.find_out(who, &attempt, now);
    assert!(matches!(logins.begin(&attempt, asker().0, now), Begun::Alone(_)), "it was neither found right nor wrong");
}

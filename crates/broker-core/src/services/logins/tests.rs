//! Who is checked, who is known, and who is told.

use super::*;

const FROM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));

fn hash(algorithm: Algorithm, password: &str) -> PasswordHash {
    passwords::to_metadata(algorithm, auth::hash_password(algorithm, password.as_bytes()))
}

fn attempt(password: &'static str, stored: Option<&PasswordHash>) -> Attempt {
    let (user, password) = (ShortStr::from_static("app"), Bytes::from_static(password.as_bytes()));
    Attempt { from: FROM, user, password, stored: stored.cloned() }
}

/// An asker, and where it hears the verdict.
fn asker() -> (Asker, oneshot::Receiver<Verdict>) {
    let (sender, receiver) = oneshot::channel();
    (Asker::Task(sender), receiver)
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
        assert_eq!(logins.begin(&attempt, other, now), Begun::Joined);
    }
    heard.push(first_heard);
    logins.find_out(who, &attempt);
    assert!(heard.iter_mut().all(|heard| heard.try_recv() == Ok(Verdict::Right(who))));
    assert_eq!(logins.begin(&attempt, asker().0, now), Begun::Decided(Verdict::Right(who)));
    logins.client_came(who);
    logins.client_came(who);
    logins.client_left(who, now);
    let later = now + 5 * REMEMBERED_FOR;
    assert_eq!(logins.begin(&attempt, asker().0, later), Begun::Decided(Verdict::Right(who)), "one is connected");
    logins.client_left(who, now + 10 * REMEMBERED_FOR);
    let back = now + 10 * REMEMBERED_FOR + REMEMBERED_FOR / 2;
    assert_eq!(logins.begin(&attempt, asker().0, back), Begun::Decided(Verdict::Right(who)));
    assert!(matches!(logins.begin(&attempt, asker().0, back + REMEMBERED_FOR), Begun::Alone(_)));
}

#[test]
fn a_changed_password_counts_at_once() {
    let (logins, now) = (Logins::default(), Instant::now());
    let before = attempt("s3cret", Some(&hash(Algorithm::Argon2id, "s3cret")));
    let Begun::Alone(who) = logins.begin(&before, asker().0, now) else { panic!("nobody has come before") };
    logins.conclude(who, true, now);
    assert_eq!(logins.begin(&before, asker().0, now), Begun::Decided(Verdict::Right(who)));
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
    assert_eq!(logins.begin(&attempt("", None), asker().0, now), Begun::Decided(Verdict::Wrong));
}

#[test]
fn a_service_with_a_wrong_password_does_not_keep_others_behind_its_address_out() {
    let (logins, now) = (Logins::default(), Instant::now());
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let (wrong, right) = (attempt("old", Some(&stored)), attempt("s3cret", Some(&stored)));
    let Begun::Alone(who) = logins.begin(&wrong, asker().0, now) else { panic!("nobody has come before") };
    logins.conclude(who, false, now);
    for _ in 0..1000 {
        assert_eq!(logins.begin(&wrong, asker().0, now), Begun::Decided(Verdict::Wrong));
    }
    let Begun::Alone(who) = logins.begin(&right, asker().0, now) else { panic!("it is another password") };
    logins.conclude(who, true, now);
    // Now somebody guesses. Who is known gets in all the same.
    let guesses =
        ["1", "2", "3", "4", "5", "6"].map(|guess| logins.begin(&attempt(guess, Some(&stored)), asker().0, now));
    assert_eq!(guesses.last(), Some(&Begun::Decided(Verdict::TooMany)));
    assert_eq!(logins.begin(&right, asker().0, now), Begun::Decided(Verdict::Right(who)));
}

#[test]
fn nothing_is_hashed_for_those_who_have_gone() {
    let (logins, now) = (Logins::default(), Instant::now());
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let attempt = attempt("s3cret", Some(&stored));
    let (gone, heard) = asker();
    let Begun::Alone(who) = logins.begin(&attempt, gone, now) else { panic!("nobody has come before") };
    drop(heard);
    logins.find_out(who, &attempt);
    assert_eq!(logins.begin(&attempt, asker().0, now), Begun::Alone(who), "it was neither found right nor wrong");
}

//! Nodes that copy each other's login caches.

use std::future::ready;

use auth::Algorithm;

use super::*;
use crate::services::logins::{
    Verdict,
    tests::{at_once, attempt, hash},
};

/// Lets `to` learn from `from`, and returns the answers as they would cross the network.
async fn copy(from: &Logins, to: &Logins, cursor: &mut LoginCursor, now: Instant) -> Vec<Bytes> {
    let mut answers = Vec::new();
    let ask = |question: Vec<u8>| {
        let answer = from.share(&question, now).unwrap();
        answers.push(answer.clone());
        ready(Ok(answer))
    };
    to.learn(cursor, now, ask).await.unwrap();
    answers
}

fn verify(logins: &Logins, device: usize, now: Instant) -> Fingerprint {
    let who = Fingerprint::shared(&device.to_be_bytes(), b"s3cret", None);
    logins.conclude(who, true, now);
    who
}

fn knows(logins: &Logins, who: Fingerprint, now: Instant) -> bool {
    logins.state.lock().cache.contains(who, now)
}

#[tokio::test]
async fn a_login_is_passed_on_and_ends_with_its_password_or_user() {
    let now = Instant::now();
    let [failed, survivor, restarted]: [Logins; 3] = Default::default();
    let stored = hash(Algorithm::Argon2id, "s3cret");
    let right = attempt("s3cret", Some(&stored));
    failed.conclude(right.fingerprint(), true, now);
    assert_eq!(at_once(&restarted, &right, now), None);
    copy(&failed, &survivor, &mut LoginCursor::default(), now).await;
    copy(&survivor, &restarted, &mut LoginCursor::default(), now).await;
    assert_eq!(at_once(&restarted, &right, now), Some(Verdict::Right(right.fingerprint())));
    let changed = hash(Algorithm::Argon2id, "another");
    for other in [attempt("wrong", Some(&stored)), attempt("s3cret", Some(&changed)), attempt("s3cret", None)] {
        assert_eq!(at_once(&restarted, &other, now), None);
    }
}

#[tokio::test]
async fn only_changes_are_sent_and_a_restarted_node_is_read_from_its_beginning() {
    let now = Instant::now();
    let [from, to, restarted]: [Logins; 3] = Default::default();
    let mut cursor = LoginCursor::default();
    let fleet: Vec<_> = (0..=PAGE_LEN).map(|device| verify(&from, device, now)).collect();
    assert_eq!(copy(&from, &to, &mut cursor, now).await.len(), 2);
    assert!(fleet.iter().all(|who| knows(&to, *who, now)));
    copy(&to, &from, &mut LoginCursor::default(), now).await;
    verify(&from, 0, now + Duration::from_secs(1));
    assert_eq!(copy(&from, &to, &mut cursor, now).await, [UNCHANGED], "echoes and repeated logins are no changes");
    let new = verify(&restarted, PAGE_LEN + 1, now);
    copy(&restarted, &to, &mut cursor, now).await;
    assert!(knows(&to, new, now));
}

#[tokio::test]
async fn a_login_lasts_while_its_client_is_connected_and_for_a_while_after_its_node_fails() {
    let mut now = Instant::now();
    let [home, other]: [Logins; 2] = Default::default();
    let [mut there, mut back] = [LoginCursor::default(); 2];
    let connected = verify(&home, 0, now);
    let gone = verify(&home, 1, now);
    home.client_came(connected);
    for _ in 0..600 {
        now += RENEWAL_INTERVAL;
        home.maintain(now).await;
        copy(&home, &other, &mut there, now).await;
        copy(&other, &home, &mut back, now).await;
    }
    assert!(!knows(&other, gone, now));
    assert!(knows(&other, connected, now + 2 * RENEWAL_INTERVAL));
    assert!(!knows(&other, connected, now + LIFETIME));
}

#[tokio::test]
async fn a_capture_shows_no_fingerprint_and_invalid_messages_are_refused() {
    let now = Instant::now();
    let [from, to, third]: [Logins; 3] = Default::default();
    let who = verify(&from, 0, now);
    let captured = copy(&from, &to, &mut LoginCursor::default(), now).await.remove(0);
    assert!(!captured.windows(32).any(|bytes| bytes == who.to_bytes()));
    for answer in [captured, Bytes::new()] {
        assert!(third.learn(&mut LoginCursor::default(), now, |_| ready(Ok(answer.clone()))).await.is_err());
    }
    assert!(!knows(&third, who, now));
    for len in 0..64 {
        assert!(from.share(&vec![0; len], now).is_err(), "a key of zeros would make the secret predictable");
    }
}

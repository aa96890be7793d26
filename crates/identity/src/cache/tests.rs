//! The cache under a clock that stands still unless a test moves it.

use std::sync::mpsc;

use tokio::time::advance;

use super::*;
use crate::refused;

const FRESH: Duration = Duration::from_secs(300);
const STALE: Duration = Duration::from_secs(900);

impl Answer for u32 {}

/// Returns a cache that has the answer 1 under the key.
async fn filled() -> (Arc<Cache<u32>>, Key) {
    let times = Times { timeout: Duration::from_secs(5), fresh: FRESH, stale: STALE };
    let cache = Cache::new(Arc::new(Service::new("test", times.timeout)), times);
    let key = cache.key(b"user", b"secret");
    let both = tokio::join!(biased; cache.get(key, || Ok(1)), cache.get(key, || Ok(2)));
    assert_eq!(both, (Ok(1), Ok(1)), "they share one request");
    (cache, key)
}

fn down() -> Result<u32, Error> {
    Err(Error::Unavailable("down".to_owned()))
}

#[tokio::test(start_paused = true)]
async fn a_yes_counts_for_its_time_and_in_an_outage_for_a_bounded_time_more() {
    let (cache, key) = filled().await;
    assert_eq!(cache.get(key, || Ok(2)).await, Ok(1));
    advance(FRESH).await;
    assert_eq!(cache.get(key, || Ok(3)).await, Ok(3));
    advance(FRESH + STALE - RETRY).await;
    assert_eq!(cache.get(key, down).await, Ok(3));
    assert_eq!(cache.get(cache.key(b"user", b"other"), down).await, down());
    advance(RETRY).await;
    assert_eq!(cache.get(key, down).await, down());
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_bring_back_what_was_refused_or_forgotten() {
    let (cache, key) = filled().await;
    advance(FRESH).await;
    assert_eq!(cache.get(key, || Err(refused("no"))).await, Err(refused("no")));
    advance(RETRY).await;
    assert_eq!(cache.get(key, down).await, down());

    let (cache, key) = filled().await;
    cache.forget(|value| *value == 2);
    assert_eq!(cache.known(key), Some(Ok(1)));
    cache.forget(|value| *value == 1);
    assert_eq!(cache.get(key, down).await, down());
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_holds_up_nobody_who_is_known_and_does_not_undo_a_revocation() {
    let (cache, key) = filled().await;
    advance(FRESH).await;
    let (answer, awaited) = mpsc::channel();
    let slow = cache.get(key, move || Ok(awaited.recv().unwrap()));
    assert_eq!(tokio::join!(biased; slow, advance(2 * CACHED_LOGIN_TIMEOUT)).0, Ok(1));
    cache.forget(|_| true);
    answer.send(2).unwrap();
    assert_eq!(cache.get(key, down).await, Ok(2));
    assert_eq!(cache.known(key), None);
}

#[tokio::test(start_paused = true)]
async fn guesses_push_out_no_yes() {
    let (cache, key) = filled().await;
    for guess in 0..2 * ALLOWED_MAX {
        cache.keep(cache.key(b"user", &guess.to_le_bytes()), 0, Err(refused("no")));
    }
    assert_eq!(cache.known(key), Some(Ok(1)));
    assert_eq!(cache.state.lock().refused.len(), REFUSED_MAX.get());
}

#[tokio::test(start_paused = true)]
async fn a_yes_between_a_notification_and_the_revocation_is_checked_again_soon() {
    for stored_after_s in [0, 6, 30] {
        let (cache, key) = filled().await;
        let bystander = cache.key(b"other", b"secret");
        cache.forget(|value| *value == 1);
        assert_eq!(cache.get(bystander, || Ok(2)).await, Ok(2));
        let stored = Instant::now() + Duration::from_secs(stored_after_s);
        while Instant::now() <= stored {
            assert_eq!(cache.get(key, || Ok(1)).await, Ok(1));
            advance(cache.due(key) - Instant::now()).await;
        }
        assert!(stored.elapsed() <= Duration::from_secs(2), "{:?} after {stored_after_s} s", stored.elapsed());
        assert_eq!(cache.get(key, || Err(refused("no"))).await, Err(refused("no")));
        assert_eq!(cache.get_confirmed(bystander, down).await, Ok(2));
        assert!(!cache.service.is_down(), "nobody has asked about the bystander");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_login_takes_a_provisional_yes_only_in_an_outage() {
    let (cache, key) = filled().await;
    cache.forget(|_| true);
    assert_eq!(cache.get(key, || Ok(1)).await, Ok(1));
    assert_eq!(cache.get_confirmed(key, || Err(refused("no"))).await, Err(refused("no")));
    advance(RETRY).await;
    assert_eq!(cache.get(key, || Ok(2)).await, Ok(2));
    assert_eq!(cache.get_confirmed(key, down).await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn many_answers_for_one_user_evict_only_its_own() {
    let (cache, key) = filled().await;
    for topic in 0..ALLOWED_MAX {
        cache.keep(cache.key(b"heavy", &topic.to_le_bytes()), 0, Ok(2));
    }
    assert_eq!(cache.known(key), Some(Ok(1)));
    assert_eq!(cache.state.lock().allowed.iter().count(), ALLOWED_MAX);
}

#[tokio::test(start_paused = true)]
async fn one_user_gets_at_most_half_of_the_pending_questions() {
    let (cache, _) = filled().await;
    let ask = |topic: usize| cache.request(cache.key(b"heavy", &topic.to_le_bytes()), || Ok(2)).ok();
    let pending: Vec<_> = (0..UNDER_WAY_MAX).filter_map(ask).collect();
    assert_eq!(pending.len(), UNDER_WAY_MAX / 2);
    assert_eq!(cache.get(cache.key(b"user", b"topic"), || Ok(3)).await, Ok(3));
    for mut answer in pending {
        answer.wait_for(Option::is_some).await.unwrap();
    }
    assert!(cache.state.lock().askers.is_empty());
}

//! Limits the memory and the threads that all HTTP requests use together.
//!
//! The limits on a single request are not enough: hundreds of connections may each send the largest body at once.

pub(crate) mod share;

use std::{sync::Arc, time::Duration};

use axum::body::{Body, Bytes, HttpBody};
use futures_util::{StreamExt, stream};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinError,
};
use types::ShortStr;

use self::share::{Claim, Share, Shares, USER_BODIES_BYTES};
use crate::{json, outcome::Failure};

/// Memory for the bodies of requests in flight: the largest import and the largest publish fit together. Unit: bytes.
const BODIES_BYTES: usize = 256 * 1024 * 1024;
/// Bodies up to this size need no reservation, so that ordinary administration never waits for uploads. Unit: bytes.
const SMALL_BODY_BYTES: usize = 4096;
/// How many copies of a body exist at most: as received, in one piece, parsed, and decoded.
const BODY_COPIES: usize = 4;
/// How long a request waits for memory. It is half of the time that a request may take.
const BODY_TIMEOUT: Duration = Duration::from_secs(5);

/// Large answers with messages that may be in flight.
const LARGE_ANSWERS: usize = 4;

/// Threads of the blocking pool in each share.
const THREADS: usize = 4;

/// The resources that the requests to a node share.
#[derive(Debug)]
pub(crate) struct Budgets {
    /// One permit for each byte.
    bodies: Arc<Semaphore>,
    large_answers: Arc<Semaphore>,
    /// What each user may hold of these two, and of the connections.
    pub(crate) shares: Shares,
    /// Threads for authenticated requests.
    pub(crate) searches: Threads,
    /// Threads for metrics, which need no login and so must not delay the others.
    pub(crate) scrapes: Threads,
    /// Threads for the expressions in scrapes, which must not delay plain ones.
    pub(crate) filters: Threads,
}

/// A share of the blocking pool.
#[derive(Clone, Debug)]
pub(crate) struct Threads(Arc<Semaphore>);

/// A part of a budget, which is returned on drop.
#[derive(Debug)]
pub(crate) struct Reservation {
    _of_node: OwnedSemaphorePermit,
    _of_user: Claim,
}

impl Budgets {
    /// Creates the budgets of a server that accepts so many connections.
    pub(crate) fn new(connections_max: usize) -> Self {
        Budgets {
            shares: Shares::new(connections_max),
            bodies: Arc::new(Semaphore::new(BODIES_BYTES)),
            large_answers: Arc::new(Semaphore::new(LARGE_ANSWERS)),
            searches: Threads::new(),
            scrapes: Threads::new(),
            filters: Threads::new(),
        }
    }

    /// Reserves the memory that handling a body takes, and returns the body. A body of unknown length that turns out not
    /// to be small counts as `bytes_max` long.
    ///
    /// # Errors
    /// 503 when other requests hold the memory for too long.
    pub(crate) async fn admit_body(
        &self,
        share: &Arc<Share>,
        body: Body,
        bytes_max: usize,
    ) -> Result<(Body, Option<Reservation>), Failure> {
        let (body, bytes) = match body.size_hint().exact() {
            Some(bytes) => (body, usize::try_from(bytes).unwrap_or(usize::MAX)),
            None => probe(body).await,
        };
        if bytes <= SMALL_BODY_BYTES {
            return Ok((body, None));
        }
        let bytes = bytes.min(bytes_max);
        let memory = BODY_COPIES * bytes + json::TREE_BYTES_MAX.min(bytes.saturating_mul(json::TREE_BYTES_PER_BYTE));
        match tokio::time::timeout(BODY_TIMEOUT, self.reserve_body(share, memory)).await {
            Ok(Some(reservation)) => Ok((body, Some(reservation))),
            Ok(None) | Err(_) => Err(Failure::unavailable("too many large requests are in flight: try again later")),
        }
    }

    /// Reserves the memory of a large answer with messages; `None` while too many are in flight.
    pub(crate) fn large_answer(&self, user: Option<&ShortStr>) -> Option<Reservation> {
        let share = self.shares.of(user);
        let claim = share.claim(Arc::clone(&share.large_answers).try_acquire_owned().ok()?);
        Some(Reservation { _of_node: Arc::clone(&self.large_answers).try_acquire_owned().ok()?, _of_user: claim })
    }

    /// Waits for the user's share first, so that its backlog is not queued ahead of other users.
    async fn reserve_body(&self, share: &Arc<Share>, memory: usize) -> Option<Reservation> {
        let permits = u32::try_from(memory).ok()?;
        // Only an administrator's import or restore can exceed a share.
        let own = if memory > USER_BODIES_BYTES { 0 } else { permits };
        let claim = share.claim(Arc::clone(&share.bodies).acquire_many_owned(own).await.ok()?);
        Some(Reservation {
            _of_node: Arc::clone(&self.bodies).acquire_many_owned(permits).await.ok()?,
            _of_user: claim,
        })
    }
}

impl Threads {
    pub(crate) fn new() -> Self {
        Threads(Arc::new(Semaphore::new(THREADS)))
    }

    /// Runs `work` on the blocking pool once a thread of this share is free.
    ///
    /// # Cancel safety
    /// Work that has not started is dropped, so clients that disconnect leave no backlog. Work that has started keeps its
    /// thread until it ends.
    ///
    /// # Errors
    /// When `work` panics.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let permit = Arc::clone(&self.0).acquire_owned().await.expect("nobody closes the semaphore");
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        })
        .await
    }
}

/// Returns bytes that hold a reservation until they have been sent.
pub(crate) fn holding(bytes: Vec<u8>, reservation: Option<Reservation>) -> Bytes {
    struct Held {
        bytes: Vec<u8>,
        _reservation: Option<Reservation>,
    }

    impl AsRef<[u8]> for Held {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }

    Bytes::from_owner(Held { bytes, _reservation: reservation })
}

/// Reads the start of a body of unknown length. Returns the whole body, and its length if it is small, else `usize::MAX`.
async fn probe(body: Body) -> (Body, usize) {
    let (mut rest, mut start, mut bytes) = (body.into_data_stream().fuse(), Vec::new(), 0);
    while let Some(part) = rest.next().await {
        bytes += part.as_ref().map_or(0, Bytes::len);
        let is_last = part.is_err() || bytes > SMALL_BODY_BYTES;
        start.push(part);
        if is_last {
            bytes = usize::MAX;
            break;
        }
    }
    (Body::from_stream(stream::iter(start).chain(rest)), bytes)
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, pin::pin, sync::mpsc};

    use futures_util::FutureExt;

    use super::*;
    use crate::body_limits::{DEFINITIONS_BYTES_MAX, PUBLISH_BYTES_MAX};

    fn chunked(bytes: usize) -> Body {
        Body::from_stream(stream::iter((0..bytes / 100).map(|_| Ok::<_, Infallible>(vec![b' '; 100]))))
    }

    #[tokio::test]
    async fn a_large_body_waits_for_memory_and_a_small_one_does_not() {
        let budgets = Budgets::new(1);
        let share = budgets.shares.of(None);
        let import = budgets.admit_body(&share, chunked(10_000), DEFINITIONS_BYTES_MAX).await.unwrap();
        let (body, _publish) = budgets.admit_body(&share, chunked(10_000), PUBLISH_BYTES_MAX).await.unwrap();
        assert_eq!(axum::body::to_bytes(body, usize::MAX).await.unwrap().len(), 10_000);

        let other = budgets.shares.of(Some(&ShortStr::from_static("other")));
        let mut waiting = pin!(budgets.admit_body(&other, Body::from(vec![0; 1 << 20]), PUBLISH_BYTES_MAX));
        assert!(waiting.as_mut().now_or_never().is_none());
        for small in [chunked(4000), Body::from("{}"), Body::empty()] {
            assert!(budgets.admit_body(&share, small, PUBLISH_BYTES_MAX).await.unwrap().1.is_none());
        }
        drop(import);
        assert!(waiting.await.unwrap().1.is_some());
    }

    #[tokio::test]
    async fn slow_uploads_of_one_user_leave_room_for_the_largest_body_of_another() {
        let budgets = Budgets::new(1);
        let (slow, other) = (budgets.shares.of(Some(&ShortStr::from_static("slow"))), budgets.shares.of(None));
        let upload = |_| Box::pin(budgets.admit_body(&slow, chunked(10_000), PUBLISH_BYTES_MAX));
        let mut uploads: Vec<_> = (0..4).map(upload).collect();
        let admitted: Vec<_> = uploads.iter_mut().filter_map(|upload| upload.now_or_never()).collect();
        assert_eq!(admitted.len(), 1);
        drop(budgets.admit_body(&other, chunked(10_000), DEFINITIONS_BYTES_MAX).now_or_never().unwrap().unwrap());
        drop(admitted);
        drop(uploads.remove(1).await.unwrap());
    }

    #[test]
    fn a_large_answer_counts_until_it_is_sent_and_one_user_cannot_hold_all() {
        let (budgets, other) = (Budgets::new(1), ShortStr::from_static("other"));
        let mut answers: Vec<Bytes> =
            (1..LARGE_ANSWERS).map(|_| holding(vec![0], budgets.large_answer(None))).collect();
        assert!(budgets.large_answer(None).is_none());
        let _last = budgets.large_answer(Some(&other)).unwrap();
        assert!(budgets.large_answer(Some(&other)).is_none());
        assert!(answers.pop().is_some());
        assert!(budgets.large_answer(None).is_some());
    }

    #[tokio::test]
    async fn work_of_a_client_that_has_left_keeps_its_thread_and_queues_nothing() {
        let threads = Threads::new();
        let mut running = Vec::new();
        for _ in 0..3 * THREADS {
            let (finish, finished) = mpsc::channel::<()>();
            assert!(threads.run(move || finished.recv()).now_or_never().is_none());
            running.push(finish);
        }
        assert_eq!(threads.0.available_permits(), 0);
        assert_eq!(running.iter().filter(|finish| finish.send(()).is_ok()).count(), THREADS);
    }
}

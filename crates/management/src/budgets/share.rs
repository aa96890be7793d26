//! The part of each budget that one user may hold, so that its slow or unread requests leave room for other users.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout_at},
};
use types::ShortStr;

use super::LARGE_ANSWERS;
use crate::outcome::Failure;

/// Memory for the bodies of one user: the largest publish fits, and the largest import fits beside it. Unit: bytes.
pub(super) const USER_BODIES_BYTES: usize = 116 * 1024 * 1024;

/// How long requests wait after their user's share of the connections has filled up. A burst moves on within this time.
/// It is short because a waiting request occupies a connection too.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The shares of the users that hold something. The node's token counts as a user without a name.
#[derive(Debug)]
pub(crate) struct Shares {
    connections_per_user: usize,
    by_user: Mutex<BTreeMap<Option<ShortStr>, Weak<Share>>>,
}

/// What one user may still take.
#[derive(Debug)]
pub(crate) struct Share {
    pub(super) bodies: Arc<Semaphore>,
    pub(super) large_answers: Arc<Semaphore>,
    connections: Arc<Semaphore>,
    last_admitted: Mutex<Instant>,
}

/// A part of a user's share, which is returned on drop.
#[derive(Debug)]
pub(crate) struct Claim {
    _permit: OwnedSemaphorePermit,
    share: Arc<Share>,
}

impl Shares {
    /// Gives each user three quarters of the connections. That has to exceed the half that idle connections may keep.
    pub(super) fn new(connections_max: usize) -> Self {
        Shares { connections_per_user: connections_max - connections_max / 4, by_user: Mutex::default() }
    }

    /// Returns the share of a user.
    pub(crate) fn of(&self, user: Option<&ShortStr>) -> Arc<Share> {
        let (user, mut by_user) = (user.cloned(), self.by_user.lock());
        if let Some(share) = by_user.get(&user).and_then(Weak::upgrade) {
            return share;
        }
        by_user.retain(|_, share| share.strong_count() > 0);
        let share = Arc::new(Share {
            bodies: Arc::new(Semaphore::new(USER_BODIES_BYTES)),
            large_answers: Arc::new(Semaphore::new(LARGE_ANSWERS - 1)),
            connections: Arc::new(Semaphore::new(self.connections_per_user)),
            last_admitted: Mutex::new(Instant::now()),
        });
        by_user.insert(user, Arc::downgrade(&share));
        share
    }
}

impl Share {
    /// Counts one more connection of the user.
    ///
    /// # Errors
    /// 503 when the share is full and none of its connections ends in time.
    pub(crate) async fn admit_connection(self: &Arc<Self>) -> Result<Claim, Failure> {
        let deadline = *self.last_admitted.lock() + STALL_TIMEOUT;
        // The deadline has often passed, so a free permit must be taken without yielding.
        let acquiring = tokio::task::coop::unconstrained(Arc::clone(&self.connections).acquire_owned());
        let Ok(Ok(permit)) = timeout_at(deadline, acquiring).await else {
            return Err(Failure::unavailable("this user has too many HTTP connections: try again later"));
        };
        *self.last_admitted.lock() = Instant::now();
        Ok(self.claim(permit))
    }

    pub(super) fn claim(self: &Arc<Self>, permit: OwnedSemaphorePermit) -> Claim {
        Claim { _permit: permit, share: Arc::clone(self) }
    }
}

impl Claim {
    /// Returns whether it is a part of that share.
    pub(crate) fn is_of(&self, share: &Arc<Share>) -> bool {
        Arc::ptr_eq(&self.share, share)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;
    use crate::listener::Peer;

    async fn connect(shares: &Shares, user: &'static str) -> Result<Peer, Failure> {
        let peer = Peer::detached(([127, 0, 0, 1], 1).into());
        let share = shares.of(Some(&ShortStr::from_static(user)));
        // The second request on a connection does not count again.
        for _ in 0..2 {
            peer.count_against(&share).await?;
        }
        Ok(peer)
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_waits_and_only_a_stalled_user_is_refused() {
        let (shares, began, mut held) = (Shares::new(4), Instant::now(), Vec::new());
        for _ in 0..3 {
            held.push(connect(&shares, "a").await.unwrap());
        }
        let mut waiting = pin!(connect(&shares, "a"));
        assert!(waiting.as_mut().now_or_never().is_none());
        held.pop();
        held.push(waiting.await.unwrap());

        for _ in 0..10 {
            assert_eq!(connect(&shares, "a").await.unwrap_err().status, 503);
        }
        assert!(began.elapsed() < 2 * STALL_TIMEOUT, "only the first one waits");
        connect(&shares, "b").await.unwrap();
        held.pop();
        connect(&shares, "a").await.unwrap();

        drop(held);
        connect(&shares, "c").await.unwrap();
        assert_eq!(shares.by_user.lock().len(), 1);
    }
}

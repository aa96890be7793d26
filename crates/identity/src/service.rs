//! Runs the requests to one back end on threads that may block, a few at a time, and tells the log when it fails.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::Semaphore,
    task::spawn_blocking,
    time::{Instant, timeout},
};
use tracing::{info, warn};

use crate::{Error, metrics};

/// Most requests of a node to one back end at once. More would only wait there, and take threads that the store reads with.
const REQUESTS_MAX: usize = 16;

pub(crate) struct Service {
    pub name: String,
    patience: Duration,
    turns: Semaphore,
    is_down: AtomicBool,
}

/// Admits only as many requests of one user as can run at once, so that other users never wait behind its backlog.
#[derive(Clone)]
pub(crate) struct UserPermits(Arc<Semaphore>);

impl Default for UserPermits {
    fn default() -> Self {
        UserPermits(Arc::new(Semaphore::new(REQUESTS_MAX)))
    }
}

impl Service {
    /// `patience` is the longest wait for a turn.
    pub(crate) fn new(name: &str, patience: Duration) -> Self {
        Service { name: name.to_owned(), patience, turns: Semaphore::new(REQUESTS_MAX), is_down: false.into() }
    }

    /// Returns whether the last request has failed.
    pub(crate) fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    pub(crate) async fn run<T: Send + 'static>(
        &self,
        user: &UserPermits,
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let start = Instant::now();
        let Ok(_permit) = timeout(self.patience, user.0.acquire()).await else {
            // One user's backlog is not an outage.
            metrics::checked(&self.name, "unavailable");
            return Err(Error::Unavailable(format!("it is still busy with {REQUESTS_MAX} requests of this user")));
        };
        let result = match timeout(self.patience.saturating_sub(start.elapsed()), self.turns.acquire()).await {
            Ok(_turn) => spawn_blocking(work).await.unwrap_or_else(|error| Err(Error::Unavailable(error.to_string()))),
            Err(_) => Err(Error::Unavailable(format!("it is still busy with {REQUESTS_MAX} earlier requests"))),
        };
        let (outcome, failure) = match &result {
            Ok(_) => ("allowed", None),
            Err(Error::Refused(_)) => ("refused", None),
            Err(Error::Unavailable(reason)) => ("unavailable", Some(reason)),
        };
        metrics::checked(&self.name, outcome);
        match (self.is_down.swap(failure.is_some(), Ordering::Relaxed), failure) {
            (false, Some(reason)) => warn!(backend = self.name, reason, "login back end is unavailable"),
            (true, None) => info!(backend = self.name, "login back end is available again"),
            _ => {}
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_backlog_of_one_user_neither_delays_another_nor_counts_as_an_outage() {
        let (service, busy) = (Service::new("test", Duration::from_secs(5)), UserPermits::default());
        busy.0.forget_permits(REQUESTS_MAX);
        let other = UserPermits::default();
        let answers = tokio::join!(biased; service.run(&busy, || Ok(())), service.run(&other, || Ok(())));
        assert!(matches!(answers, (Err(Error::Unavailable(_)), Ok(()))));
        assert!(!service.is_down());
    }
}

//! Keeps messages at hand for a consumer while it is fast (ADR 0071).
//!
//! An ack frees its place in the queue only when it is committed, so a fast consumer would get one window of messages for
//! each commit. The window is the client's prefetch or link credit. A reserve is two more windows that wait in the session,
//! and it goes back to the queue as soon as the client slows down.

use std::{sync::Arc, time::Duration};

use telemetry::TaskKind;
use tokio::time::Instant;

use super::{
    super::{endpoint::Endpoint, shared::Shared},
    Consuming,
    consumer::Consumer,
    credit::tightest,
    stop::StopKind,
};
use crate::services::mailbox::Mail;

/// The smallest window that gets a reserve. Smaller ones are chosen to spread long work evenly.
pub(super) const WINDOW_MIN: u64 = 64;
/// A client is fast while it takes one window of messages in this time, not counting the wait for a commit.
const INTERVAL: Duration = Duration::from_millis(250);
/// The most that a commit adds to the interval. A longer one has waited for an election or a stalled disk.
const COMMIT_TIME_MAX: Duration = Duration::from_secs(1);
/// The windows that a client has to take at that rate to get a reserve. Every client takes its first window at once.
const WINDOWS_TO_START: u32 = 2;
/// The size of a reserve. With one, a consumer has no more in flight than a usual publisher, and never makes up a lag. Unit: windows.
const WINDOWS: u64 = 2;

/// One consumer's rate and reserve.
#[derive(Debug, Default)]
pub(super) struct Reserve {
    /// The messages sent since `since`, or since the last check.
    pub(super) sent: u64,
    since: Option<Instant>,
    /// Set while the client is fast. A timer for the next check is running then.
    is_active: bool,
    /// Set once the client has requeued a message. It then has to earn a new reserve, so that few are sent in vain.
    pub(super) has_requeued: bool,
    /// The highest delivery number that was requested as reserve; zero if there is nothing to recall.
    pub(super) granted: u64,
}

impl Consumer {
    /// Requests or recalls the reserve. `granted` is the ordinary credit, which has to be up to date, and no stop may be pending.
    pub(super) fn follow_reserve(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        number: u32,
        granted: u64,
        size: u64,
    ) {
        if !self.reserve.is_active || self.reserve.has_requeued || size == 0 {
            if self.reserve.granted > granted {
                self.begin_stop(shared, endpoint, number, StopKind::Reserve, granted);
            }
        } else if granted + size > self.reserve.granted {
            self.reserve.granted = granted + size;
            endpoint.chunk(shared, self.group).reserve(self.queue, number, self.reserve.granted);
        }
    }

    /// Returns the size of the reserve that it gets while it is fast; zero if it never gets one.
    pub(super) fn reserve_size(&self, shared_prefetch: u16) -> u64 {
        self.window(shared_prefetch) * WINDOWS
    }

    /// Returns its window; zero if it never gets a reserve.
    fn window(&self, shared_prefetch: u16) -> u64 {
        // A reserved message counts towards the consumer timeout.
        if self.timeout_ms.is_some() || !self.is_held() || self.is_cancelled {
            return 0;
        }
        let window = match &self.explicit {
            Some(credit) => credit.window,
            None if self.no_ack || self.credit.is_none() => 0,
            None => tightest(self.prefetch, shared_prefetch).into(),
        };
        if window < WINDOW_MIN { 0 } else { window }
    }

    /// Starts the reserve if the client has become fast. To be called after messages were sent.
    pub(super) fn measure_rate(&mut self, shared: &Shared, endpoint: &Endpoint, number: u32, shared_prefetch: u16) {
        let size = self.window(shared_prefetch);
        let reserve = &mut self.reserve;
        if size == 0 || reserve.is_active || reserve.sent == 0 {
            return;
        }
        let since = *reserve.since.get_or_insert_with(Instant::now);
        if reserve.sent <= size * u64::from(WINDOWS_TO_START) {
            return;
        }
        reserve.sent = 0;
        reserve.since = None;
        if since.elapsed() <= interval(endpoint) * WINDOWS_TO_START {
            reserve.is_active = true;
            reserve.has_requeued = false;
            check_later(shared, endpoint, number);
        }
    }
}

impl Consuming {
    /// Ends a consumer's reserve unless its client has been fast since the last check.
    pub(crate) fn check_reserve(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32) {
        let Some(consumer) = self.consumers.get_mut(number) else { return };
        let size = consumer.window(self.shared_prefetch);
        let sent = std::mem::take(&mut consumer.reserve.sent);
        if size > 0 && sent >= size && !consumer.reserve.has_requeued {
            return check_later(shared, endpoint, number);
        }
        consumer.reserve.is_active = false;
        self.credit_due.push(number);
        endpoint.has_work(shared);
    }
}

/// Returns the time in which a fast client takes one window. Without a reserve, no client gets more than one for each commit.
fn interval(endpoint: &Endpoint) -> Duration {
    INTERVAL + endpoint.commit_time.min(COMMIT_TIME_MAX)
}

fn check_later(shared: &Shared, endpoint: &Endpoint, number: u32) {
    let mailbox = Arc::clone(&shared.client.mailbox);
    let to = endpoint.address();
    let interval = interval(endpoint);
    telemetry::spawn(TaskKind::Background, "prefetch-reserve", async move {
        tokio::time::sleep(interval).await;
        mailbox.push(Mail::CheckReserve { to, number });
    });
}

//! Checks that each discard was earned by a rule that a user has set.
//!
//! The check is naive: it asks whether any setting that a queue ever had could explain a message's fate, in true time.

use std::{ops::Range, time::Duration};

use queue::QueueStats;

use super::{
    ledger::{Handled, Id, Ledger, Message, Requests},
    queue_name,
};
use crate::{
    invariants::Invariant,
    oracle::Verdict,
    plan::swarm::{SwarmPlan, SwarmQueue},
};

/// The delivery limit of a quorum queue that sets none.
const QUORUM_DELIVERY_LIMIT: u64 = 20;

/// Judges the messages of a ledger as of one moment.
pub(crate) struct Judge<'a> {
    pub(crate) plan: &'a SwarmPlan,
    pub(crate) ledger: &'a Ledger,
    pub(crate) now: Duration,
}

/// A message in a queue, which it has entered no earlier than `since`.
#[derive(Clone, Copy)]
struct Stay<'a> {
    message: &'a Message,
    queue: usize,
    since: Duration,
    /// The number of queues in which it has died before.
    deaths: usize,
    /// Set for a dead letter that waits in its last queue until this one takes it.
    is_kept: bool,
}

impl Judge<'_> {
    /// Checks that a message may be in a queue from which it is delivered.
    pub(crate) fn check_delivery(&self, id: Id, queue: usize) -> Verdict {
        let message = &self.ledger.messages[id];
        if message.is_rolled_back {
            return Err(Invariant::AtomicCommits.broken(format_args!("{id} is delivered, but was rolled back")));
        }
        if self.way(message).any(|stay| stay.queue == queue) {
            return Ok(());
        }
        Err(Invariant::DiscardsAreEarned.broken(format_args!(
            "{id} is a dead letter in {} at {:?}, for which no rule allows: {message:?}",
            queue_name(queue),
            self.now
        )))
    }

    /// Checks that every confirmed message was acknowledged or has earned its end, or can be one of the `parked` messages. The
    /// queues must have no others.
    pub(crate) fn check_end(&self, parked: u64) -> Verdict {
        if let Some(id) = self.ledger.bound.confirmed.difference(&self.ledger.bound.delivered).next() {
            return Err(Invariant::DiscardsAreEarned.broken(format_args!("{id} has missed a binding that was older")));
        }
        let confirmed = self.ledger.messages.iter().enumerate().filter(|(_, message)| message.confirmed_at.is_some());
        let mut parked = 0..parked;
        let mut lost = confirmed.filter(|(_, message)| {
            let may_be_parked = self.way(message).any(|stay| self.may_stay_parked(stay));
            !(self.way(message).any(|stay| self.may_end(stay)) || (may_be_parked && parked.next().is_some()))
        });
        let Some((id, message)) = lost.next() else { return Ok(()) };
        Err(Invariant::DiscardsAreEarned.broken(format_args!(
            "{id} and {} more are gone by {:?}, for which no rule allows: {message:?}",
            lost.count(),
            self.now
        )))
    }

    /// Checks that a queue accounts for every message, and that its counts fit what clients did.
    pub(crate) fn check_counts(&self, queue: usize, stats: &QueueStats) -> Verdict {
        let messages = self.ledger.messages.iter();
        let acks: u64 = messages.clone().filter_map(|message| message.handled.get(&queue)).map(|one| one.acks).sum();
        let confirmed = messages.filter(|message| message.queue == queue && message.confirmed_at.is_some());
        let kept = confirmed.map(|message| Stay { message, queue, since: message.sent_at, deaths: 0, is_kept: false });
        let kept = kept.filter(|stay| !self.may_end_with_queue(*stay) && self.latest_expiry(*stay).is_none()).count();
        let is_whole = stats.published() == stats.settled + stats.held() + stats.unconsumed();
        if is_whole && stats.settled <= acks && stats.published() >= kept as u64 {
            return Ok(());
        }
        Err(Invariant::CountsAddUp.broken(format_args!(
            "{} has got at least {kept} messages and at most {acks} acks, but counts {stats:?}",
            queue_name(queue)
        )))
    }

    /// Returns the queues that a message can have reached: its own, and then those of its dead letter.
    fn way<'a>(&self, message: &'a Message) -> impl Iterator<Item = Stay<'a>> {
        let first = Stay { message, queue: message.queue, since: message.sent_at, deaths: 0, is_kept: false };
        let next = |stay: &Stay<'a>| {
            let queue = self.plan.queues[stay.queue].target?;
            let is_kept = !may_drop_letters(&self.plan.queues[stay.queue]);
            Some(Stay { queue, since: self.earliest_death(*stay, true)?, deaths: stay.deaths + 1, is_kept, ..*stay })
        };
        std::iter::successors(Some(first), next).take(self.plan.queues.len())
    }

    /// Returns whether the message's way can end in this queue.
    fn may_end(&self, stay: Stay<'_>) -> bool {
        let queue = &self.plan.queues[stay.queue];
        let is_duplicate = stay.deaths == 0
            && stay.message.shares_key
            && queue.values("message-deduplication").any(|value| value == "true");
        let is_refused = stay.deaths > 0 && !stay.is_kept && is_limited(queue) && queue.values("overflow").any(rejects);
        let is_dropped = (queue.target.is_none() && self.earliest_death(stay, false).is_some())
            || (may_drop_letters(queue) && self.may_stay_parked(stay));
        stay.handled().acks > 0 || is_duplicate || is_refused || is_dropped || self.may_end_with_queue(stay)
    }

    /// Returns whether the message can have died in this queue, and have no way on.
    fn may_stay_parked(&self, stay: Stay<'_>) -> bool {
        let queue = &self.plan.queues[stay.queue];
        self.plan.may_lack_way_on(queue) && self.earliest_death(stay, true).is_some()
    }

    /// Returns the earliest time at which a rule lets the message die in this queue, if that has come. The default delivery limit
    /// is such a rule only `with_defaults`.
    fn earliest_death(&self, stay: Stay<'_>, with_defaults: bool) -> Option<Duration> {
        let (queue, handled) = (&self.plan.queues[stay.queue], stay.handled());
        let is_quorum = queue.values("queue-type").any(|kind| kind == "quorum");
        let default_limit = (is_quorum && with_defaults).then_some(QUORUM_DELIVERY_LIMIT);
        let limit = queue.least("delivery-limit").into_iter().chain(default_limit).min();
        if handled.discards > 0 || limit.is_some_and(|limit| handled.failures > limit) || self.may_overflow(stay) {
            return Some(stay.since);
        }
        let own_ttl_ms = stay.message.ttl_ms.filter(|_| stay.deaths == 0);
        let ttl_ms = queue.least("message-ttl").into_iter().chain(own_ttl_ms).min()?;
        let death = stay.since + Duration::from_millis(ttl_ms).saturating_sub(self.tolerance());
        (death <= self.now).then_some(death)
    }

    fn may_overflow(&self, stay: Stay<'_>) -> bool {
        let queue = &self.plan.queues[stay.queue];
        if queue.always("overflow", |overflow| overflow == "reject-publish") {
            return false;
        }
        // No message counts for more than 32 bytes.
        let by_bytes = queue.least("max-length-bytes").map(|bytes| bytes / 32);
        let limit = queue.least("max-length").into_iter().chain(by_bytes).min();
        limit.is_some_and(|limit| self.ledger.messages.len() as u64 > limit)
    }

    /// Returns whether the queue can have been missing, or purged, deleted or expired with the message in it.
    fn may_end_with_queue(&self, stay: Stay<'_>) -> bool {
        let Some(requests) = self.ledger.queues.get(&stay.queue) else { return !stay.is_kept };
        if requests.purges.iter().chain(&requests.deletions).any(|request| request.end >= stay.since) {
            return true;
        }
        if stay.is_kept && self.plan.queues[stay.queue].least("expires").is_none() {
            return false;
        }
        let end = self.earliest_end(stay, requests);
        end <= self.now && self.latest_expiry(stay).is_none_or(|expiry| expiry >= end)
    }

    /// Returns the time until which the queue that the message has entered surely exists.
    fn earliest_end(&self, stay: Stay<'_>, requests: &Requests) -> Duration {
        let deleted_at = requests.deletions.iter().map(|deletion| deletion.end).max().unwrap_or_default();
        let expires = self.plan.queues[stay.queue].least("expires").map(Duration::from_millis);
        let end_after = |declaration: &Range<Duration>| match expires {
            Some(expires) => self.ledger.after_uptime(declaration.start, expires.saturating_sub(self.tolerance())),
            None => Duration::MAX,
        };
        let mut end = Duration::ZERO;
        for declaration in requests.declarations.iter().filter(|declaration| declaration.start > deleted_at) {
            // A later one may have made a new queue.
            if declaration.end <= stay.since.max(end) {
                end = end.max(end_after(declaration));
            }
        }
        end
    }

    /// Returns when the message is a dead letter at the latest, if a time to live says so.
    fn latest_expiry(&self, stay: Stay<'_>) -> Option<Duration> {
        let queue = &self.plan.queues[stay.queue];
        // A commit may reach its queue after its answer, and a message that a consumer holds does not expire.
        if queue.target.is_none() || stay.deaths > 0 || stay.message.is_transacted || stay.handled().deliveries > 0 {
            return None;
        }
        let of_queue = queue.arguments.get("message-ttl").and_then(|ttl_ms| ttl_ms.parse().ok());
        // A queue with groups gives a message at least a second.
        let ttl_ms = of_queue.into_iter().chain(stay.message.ttl_ms).min()?.max(1_000);
        Some(stay.message.confirmed_at? + Duration::from_millis(ttl_ms) + self.tolerance())
    }

    /// Returns the error that the manual allows in a time span: a second at each end if a clock is wrong.
    fn tolerance(&self) -> Duration {
        Duration::from_millis(if self.plan.has_wrong_clock { 2_400 } else { 400 })
    }
}

impl Stay<'_> {
    fn handled(&self) -> Handled {
        self.message.handled.get(&self.queue).copied().unwrap_or_default()
    }
}

/// Returns whether a user has said that the queue's dead letters may be dropped, or has bounded those that it parks.
fn may_drop_letters(queue: &SwarmQueue) -> bool {
    let is_bounded = is_limited(queue) && !queue.always("overflow", rejects);
    is_bounded || queue.values("dead-letter-strategy").any(|strategy| strategy == "at-most-once")
}

fn is_limited(queue: &SwarmQueue) -> bool {
    queue.least("max-length").is_some() || queue.least("max-length-bytes").is_some()
}

fn rejects(overflow: &str) -> bool {
    overflow.starts_with("reject-publish")
}

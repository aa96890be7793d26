//! Gathers the appends to one follower for which nobody waits (ADR 0047 and 0074).
//!
//! Nobody waits for an append that only says what is committed: the next entry or heartbeat says that too. And nobody waits for the
//! *spare* follower of a group, without which the others have made a majority. It gets small entries several at a time, with one write,
//! one fsync and one answer. It is spare only as long as the others commit in time what it was not sent yet.
//!
//! The exception are *urgent* entries, such as those of streams, which are read from the nearest replica. All followers get them, and
//! hear of their commit, within a few milliseconds.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use openraft::raft::AppendEntriesRequest;
use tokio::{sync::watch, time::Instant};

use crate::{
    machine::Urgency,
    raft::entry_cache,
    raft_types::{C, LogId},
    rounds::Rounds,
};

/// All groups send their spare followers' entries at multiples of this. It is how late the third copy of a message can be.
const LONG_PERIOD: Duration = Duration::from_millis(100);
/// Urgent entries are sent at multiples of this. With [`WAIT_MIN`] it is also what a confirm loses, once, when a disk of the majority
/// hesitates.
const PERIOD: Duration = Duration::from_millis(5);
/// Least time that the others have to commit an entry that was kept from the spare follower.
const WAIT_MIN: Duration = Duration::from_millis(2);
/// Entries of this size are worth an append and an fsync of their own. Unit: bytes.
const BYTES_MAX: usize = 64 * 1024;
/// So many entries are as well: a follower that catches up gets no more at once.
const ENTRIES_MAX: usize = 64;
/// After this many gathered appends the followers compete again: the spare one may have become the faster one.
const TURNS_MAX: u32 = 20;

type Request = AppendEntriesRequest<C>;

/// The state that the append streams of one group share.
#[derive(Debug, Default)]
pub(crate) struct Gathering {
    /// A group has at most one spare follower, so that two never leave the work to each other.
    has_spare: AtomicBool,
    urgency: Urgency,
}

impl Gathering {
    pub(crate) fn new(urgency: Urgency) -> Self {
        Gathering { has_spare: AtomicBool::new(false), urgency }
    }
}

/// The entries that one append stream has gathered.
#[derive(Debug)]
pub(super) struct Gather {
    /// `None` in a group whose followers all need everything at once.
    group: Option<(Arc<Gathering>, watch::Receiver<u64>)>,
    rounds: Rounds,
    /// Gathered appends that are left to this follower as the spare one; zero while it is not.
    turns: u32,
    /// The last entry that the follower has acknowledged on this stream.
    matched: Option<LogId>,
    /// How long the follower took for its last answer. The others are not late before that.
    answer_time: Duration,
    /// The commit index that the follower was sent last.
    told: u64,
    /// The last entry that was kept from the follower. Only later ones show whether it is slower than the others.
    delayed: Option<LogId>,
    kept: Option<Kept>,
}

#[derive(Debug)]
struct Kept {
    request: Request,
    bytes: usize,
    /// When it is sent if it is urgent.
    soon: Instant,
    /// When it is sent otherwise; `None` while it has no entries.
    at_last: Option<Instant>,
    /// One of its entries that is not committed, and when its commit is late.
    watched: Option<(LogId, Instant)>,
}

impl Gather {
    pub(super) fn new(group: Option<Arc<Gathering>>, rounds: Rounds) -> Self {
        let group = group.map(|group| (Arc::clone(&group), group.urgency.subscribe()));
        Gather {
            group,
            rounds,
            turns: 0,
            matched: None,
            answer_time: Duration::ZERO,
            told: 0,
            delayed: None,
            kept: None,
        }
    }

    /// Notes how far the follower has the log, and how long its answer took.
    pub(super) fn matched(&mut self, last: Option<LogId>, answer_time: Duration) {
        self.matched = last;
        self.answer_time = answer_time;
    }

    /// Takes the stream's next request, which begins where the last one ended. Returns what is to be sent now.
    pub(super) fn offer(&mut self, request: Request, now: Instant) -> Option<Request> {
        // The first answer tells openraft where the follower is.
        let (Some((group, _)), Some(_)) = (&self.group, self.matched) else { return Some(self.sending(request)) };
        let is_outrun = self.matched >= self.delayed && request.leader_commit > self.matched;
        if self.turns == 0 && is_outrun && !group.has_spare.swap(true, Ordering::Relaxed) {
            self.turns = TURNS_MAX;
        }
        let mut kept = self.join(request, now);
        let request = &kept.request;
        let is_awaited = self.turns == 0 && !request.entries.is_empty();
        if is_awaited || kept.bytes >= BYTES_MAX || request.entries.len() >= ENTRIES_MAX {
            return Some(self.sending(kept.request));
        }
        kept.watched.take_if(|(id, _)| request.leader_commit >= Some(*id));
        if let Some(last) = request.entries.last() {
            kept.at_last.get_or_insert_with(|| self.rounds.after(now + WAIT_MIN, LONG_PERIOD));
            if kept.watched.is_none() && request.leader_commit < Some(last.log_id) {
                kept.watched = Some((last.log_id, self.rounds.after(now + WAIT_MIN + self.answer_time, PERIOD)));
            }
        }
        self.kept = Some(kept);
        None
    }

    /// Takes what is kept, and adds a request to it.
    fn join(&mut self, mut request: Request, now: Instant) -> Kept {
        let bytes = request.entries.iter().map(entry_cache::size).sum();
        let Some(mut kept) = self.kept.take() else {
            return Kept {
                request,
                bytes,
                soon: self.rounds.after(now + WAIT_MIN, PERIOD),
                at_last: None,
                watched: None,
            };
        };
        kept.request.entries.append(&mut request.entries);
        kept.request.leader_commit = request.leader_commit;
        kept.bytes += bytes;
        kept
    }

    fn sending(&mut self, request: Request) -> Request {
        self.told = request.leader_commit.map_or(0, |commit| commit.index);
        request
    }

    /// Returns when what is gathered has to be sent; `None` if it waits for the next entry.
    pub(super) fn due(&self) -> Option<Instant> {
        let kept = self.kept.as_ref()?;
        let is_urgent = self.group.as_ref().is_some_and(|(_, urgent)| *urgent.borrow() > self.told);
        let late_at = kept.watched.map(|(_, late_at)| late_at);
        [is_urgent.then_some(kept.soon), kept.at_last, late_at].into_iter().flatten().min()
    }

    /// Waits until what is gathered may have become urgent. Cancel safe.
    pub(super) async fn urged(&mut self) {
        match &mut self.group {
            Some((_, urgent)) if self.kept.is_some() => {
                urgent.changed().await.expect("the sender is beside the receiver")
            }
            _ => std::future::pending().await,
        }
    }

    /// Returns what is gathered, to be sent now.
    pub(super) fn take(&mut self, now: Instant) -> Option<Request> {
        let Kept { request, watched, .. } = self.kept.take()?;
        self.delayed = request.entries.last().map(|last| last.log_id).or(self.delayed);
        let is_late = watched.is_some_and(|(_, late_at)| late_at <= now);
        // An entry that is sent before its commit may be what the commit waits for.
        let is_missed = request.entries.first().is_some_and(|first| request.leader_commit < Some(first.log_id));
        if is_late || is_missed || self.turns == 1 {
            self.compete();
        }
        self.turns = self.turns.saturating_sub(1);
        Some(self.sending(request))
    }

    /// Ends this follower's time as the spare one.
    fn compete(&mut self) {
        if let (Some((group, _)), 1..) = (&self.group, std::mem::take(&mut self.turns)) {
            group.has_spare.store(false, Ordering::Relaxed);
        }
    }
}

impl Drop for Gather {
    fn drop(&mut self) {
        self.compete();
    }
}

#[cfg(test)]
mod tests;

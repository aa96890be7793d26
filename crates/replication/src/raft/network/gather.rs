//! Gathers the appends to one follower for which nobody waits, and sends them as one a few milliseconds later (ADR 0047).
//!
//! Nobody waits for an append that only says what is committed: the next entry says that too. And nobody waits for the *spare*
//! follower of a group, without which the others have made a majority. It gets small entries several at a time, with one write, one
//! fsync and one answer. It is spare only as long as the others commit what it was not sent yet.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use openraft::raft::AppendEntriesRequest;
use tokio::time::Instant;

use crate::{
    raft::entry_cache,
    raft_types::{C, LogId},
    rounds::Rounds,
};

/// All groups send their gathered entries at multiples of this. With [`WAIT_MIN`] it is what a confirm loses, once, when a disk of the
/// majority hesitates.
const PERIOD: Duration = Duration::from_millis(5);
/// Least time that the others have to commit an entry that was kept from the spare follower.
const WAIT_MIN: Duration = Duration::from_millis(2);
/// Entries of this size are worth an append and an fsync of their own. Unit: bytes.
const BYTES_MAX: usize = 64 * 1024;
/// So many entries are as well: a follower that catches up gets no more at once.
const ENTRIES_MAX: usize = 64;
/// After this many gathered appends the followers compete again: the spare one may have become the faster one.
const TURNS_MAX: u32 = 50;

type Request = AppendEntriesRequest<C>;

/// The spare follower of a group. A group has at most one, so that two never leave the work to each other.
#[derive(Debug, Default)]
pub(crate) struct Spare(AtomicBool);

/// The entries that one append stream has gathered.
#[derive(Debug)]
pub(super) struct Gather {
    /// `None` in a group whose followers all need everything at once.
    spare: Option<Arc<Spare>>,
    rounds: Rounds,
    /// Gathered appends that are left to this follower as the spare one; zero while it is not.
    turns: u32,
    /// The last entry that the follower has acknowledged on this stream.
    matched: Option<LogId>,
    /// The last entry that was kept from the follower. Only later ones show whether it is slower than the others.
    delayed: Option<LogId>,
    kept: Option<Kept>,
}

#[derive(Debug)]
struct Kept {
    request: Request,
    bytes: usize,
    until: Instant,
}

impl Gather {
    pub(super) fn new(spare: Option<Arc<Spare>>, rounds: Rounds) -> Self {
        Gather { spare, rounds, turns: 0, matched: None, delayed: None, kept: None }
    }

    /// Notes how far the follower has the log.
    pub(super) fn matched(&mut self, last: Option<LogId>) {
        self.matched = last;
    }

    /// Takes the stream's next request, which begins where the last one ended. Returns what is to be sent now.
    pub(super) fn offer(&mut self, mut request: Request, now: Instant) -> Option<Request> {
        // The first answer tells openraft where the follower is.
        let (Some(spare), Some(_)) = (&self.spare, self.matched) else { return Some(request) };
        let is_outrun = self.matched >= self.delayed && request.leader_commit > self.matched;
        if self.turns == 0 && is_outrun && !spare.0.swap(true, Ordering::Relaxed) {
            self.turns = TURNS_MAX;
        }
        let mut bytes = request.entries.iter().map(entry_cache::size).sum();
        let mut until = self.rounds.after(now + WAIT_MIN, PERIOD);
        if let Some(mut kept) = self.kept.take() {
            kept.request.entries.append(&mut request.entries);
            request = Request { leader_commit: request.leader_commit, ..kept.request };
            (bytes, until) = (bytes + kept.bytes, kept.until);
        }
        let is_awaited = self.turns == 0 && !request.entries.is_empty();
        if is_awaited || bytes >= BYTES_MAX || request.entries.len() >= ENTRIES_MAX {
            return Some(request);
        }
        self.kept = Some(Kept { request, bytes, until });
        None
    }

    /// Returns when what is gathered has to be sent.
    pub(super) fn due(&self) -> Option<Instant> {
        self.kept.as_ref().map(|kept| kept.until)
    }

    /// Returns what is gathered, to be sent now.
    pub(super) fn take(&mut self) -> Option<Request> {
        let Kept { request, .. } = self.kept.take()?;
        self.delayed = request.entries.last().map(|last| last.log_id).or(self.delayed);
        let is_missed = request.entries.first().is_some_and(|first| request.leader_commit < Some(first.log_id));
        if is_missed || self.turns == 1 {
            self.compete();
        }
        self.turns = self.turns.saturating_sub(1);
        Some(request)
    }

    /// Ends this follower's time as the spare one.
    fn compete(&mut self) {
        if let (Some(spare), 1..) = (&self.spare, std::mem::take(&mut self.turns)) {
            spare.0.store(false, Ordering::Relaxed);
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

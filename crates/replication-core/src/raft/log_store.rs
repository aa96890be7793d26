//! openraft's log storage on top of [`storage::LogStore`] and the entry cache.
//!
//! Votes and truncations are waited for where openraft's contract asks for it; appends complete later, by callback; the committed
//! log id and purges are only queued. All of them share the store's one order, so what is durable is a prefix of it.

use std::{
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::{
    OptionalSend, RaftLogReader,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use parking_lot::{Mutex, MutexGuard};
use storage::{LogRecord, LogStore};
use tokio::{
    sync::{oneshot, watch},
    time::Instant,
};
use types::GroupId;

use crate::{
    blocking,
    bodies::BodyStore,
    log_codec,
    peers::delays::{Estimate, SYNC_MAX},
    raft::{copies::Copies, entry_cache::EntryCache, follower::Follower, log_size::LogSize, terms::Terms},
    raft_types::{C, Entry, LogId, Vote},
};

/// Most bytes of one read: what one append message to a follower may carry. One entry larger than that travels alone.
const READ_BYTES_MAX: usize = 1024 * 1024;

/// How long a read for a follower waits for the repair of its first entry. It holds up the end of a leadership.
const REPAIR_TIMEOUT: Duration = Duration::from_millis(500);

/// The log of one group; clones share it.
#[derive(Clone, Debug)]
pub struct GroupLog {
    group: GroupId,
    store: Arc<dyn LogStore>,
    bodies: Arc<BodyStore>,
    cache: Arc<EntryCache>,
    state: Arc<Mutex<State>>,
    size: Arc<Mutex<LogSize>>,
    /// Size of the last checkpoint.
    state_bytes: Arc<AtomicU64>,
    /// Learns how long writes take to become durable.
    sync: Arc<Estimate>,
    vote_write: watch::Sender<Option<VoteWrite>>,
}

/// The last vote that was saved since the log was opened.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VoteWrite {
    pub vote: Vote,
    /// `None` while the replica waits for the disk.
    pub finished_at: Option<Instant>,
}

#[derive(Debug, Default)]
struct State {
    vote: Option<Vote>,
    committed: Option<LogId>,
    last_purged: Option<LogId>,
    /// Index of the first entry, when there are any.
    first: u64,
    last: Option<LogId>,
    /// The highest log id that was truncated.
    truncated: Option<LogId>,
}

impl GroupLog {
    /// Returns the blob of an entry, if it is in memory.
    pub fn cached_blob(&self, index: u64) -> Option<types::Blob> {
        self.cache.blob(index)
    }

    /// Returns what the followers have of this log.
    pub(crate) fn copies(&self) -> &Arc<Copies> {
        &self.cache.copies
    }

    /// Reads the group's log state from the store.
    pub(crate) fn open(group: GroupId, store: Arc<dyn LogStore>, cache: Arc<EntryCache>) -> Result<Self, io::Error> {
        let recovered = store.recover(group).map_err(io::Error::other)?;
        let last_purged = match recovered.last_purged {
            Some(bytes) => log_codec::log_id_from(bytes).map_err(io::Error::other)?,
            None => None,
        };
        let last = recovered.last.as_ref().map(log_codec::record_log_id).transpose().map_err(io::Error::other)?;
        let committed = match recovered.committed {
            Some(bytes) => log_codec::log_id_from(bytes).map_err(io::Error::other)?,
            None => None,
        };
        let last = last.max(last_purged);
        let state = State {
            vote: recovered.vote.map(log_codec::vote).transpose().map_err(io::Error::other)?,
            // Unsynced, so it may be ahead of a log that lost its unsynced end.
            committed: committed.min(last),
            last_purged,
            first: recovered.first_index.unwrap_or(0),
            last,
            truncated: None,
        };
        cache.reset(last.map_or(0, |id| id.index));
        let state = Arc::new(Mutex::new(state));
        let (size, state_bytes, sync, vote_write) = Default::default();
        let bodies = Arc::new(BodyStore::new(group, Arc::clone(&store)));
        Ok(GroupLog { group, store, bodies, cache, state, size, state_bytes, sync, vote_write })
    }

    /// Reads message bodies through those of the replica, which know its machine.
    pub(crate) fn with_bodies(self, bodies: Arc<BodyStore>) -> Self {
        GroupLog { bodies, ..self }
    }

    /// Reports the time that each write takes to an estimate.
    pub(crate) fn measured_by(self, sync: Arc<Estimate>) -> Self {
        GroupLog { sync, ..self }
    }

    /// Returns the last write of a vote.
    pub(crate) fn vote_write(&self) -> Option<VoteWrite> {
        *self.vote_write.borrow()
    }

    /// Returns a receiver that is notified when the write of a vote begins or ends.
    pub(crate) fn vote_writes(&self) -> watch::Receiver<Option<VoteWrite>> {
        self.vote_write.subscribe()
    }

    /// Returns the highest log id that the log has had since it was opened.
    pub(crate) fn highest_log_id(&self) -> Option<LogId> {
        let state = self.state.lock();
        state.last.max(state.truncated)
    }

    /// The vote as last saved.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.state.lock().vote
    }

    /// The last entry's log id.
    pub(crate) fn last_log_id(&self) -> Option<LogId> {
        self.state.lock().last
    }

    /// The log id of the last entry that was purged, or covered by a snapshot.
    pub(crate) fn last_purged(&self) -> Option<LogId> {
        self.state.lock().last_purged
    }

    /// Returns the terms of the log, including its purged part.
    pub(crate) fn terms(&self) -> Terms<'_> {
        Terms { store: &*self.store, group: self.group, last_purged: self.last_purged() }
    }

    /// Stores the terms that a purge up to this entry would forget. Only the repair of message bodies needs them.
    pub(crate) async fn keep_terms(&self, up_to: u64) -> Result<(), io::Error> {
        let leader = |id: Option<LogId>| id.map(|id| id.leader_id);
        if self.group == GroupId::META || leader(self.last_purged()) == leader(self.last_log_id()) {
            return Ok(());
        }
        let log = self.clone();
        blocking::read(self.store.is_in_memory(), move || log.terms().keep(up_to)).await?.map_err(io::Error::other)
    }

    /// Sizes of what was appended since the start.
    pub(crate) fn size(&self) -> MutexGuard<'_, LogSize> {
        self.size.lock()
    }

    /// Size of the last checkpoint. Unit: bytes.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.state_bytes.load(Ordering::Relaxed)
    }

    /// Notes the size of the last checkpoint.
    pub(crate) fn set_state_bytes(&self, bytes: u64) {
        self.state_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Notes that a snapshot covers the log up to `last`. Entries above it stay.
    pub(crate) fn covered(&self, last: Option<LogId>) {
        let mut state = self.state.lock();
        state.last_purged = state.last_purged.max(last);
        let replaced = state.last <= last;
        if replaced {
            state.last = last;
        }
        drop(state);
        if replaced {
            self.cache.reset(last.map_or(0, |id| id.index));
        }
    }

    /// Reads entries of the range: at most about `bytes_max` bytes, but at least one entry. Without `blobs`, entries
    /// may lack their message bodies. With `blobs`, there is none while the bodies of the first cannot be read.
    async fn read(&self, range: Range<u64>, bytes_max: usize, blobs: bool) -> Result<Vec<Entry>, io::Error> {
        let range = self.clamp(range);
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let (cached_from, cached) = self.cache.range(range.clone(), bytes_max);
        if cached_from <= range.start {
            return Ok(cached);
        }
        let missing = range.start..cached_from;
        let bodies = Arc::clone(&self.bodies);
        let follower_applied = Follower::applied_index(self.group);
        let read = move || match blobs {
            true => bodies.read_log(missing, bytes_max, follower_applied),
            false => bodies.store.read_heads(bodies.group, missing, bytes_max),
        };
        let records = blocking::read(self.store.is_in_memory(), read).await?.map_err(io::Error::other)?;
        let mut entries = Vec::with_capacity(records.len() + cached.len());
        let mut bytes = 0;
        for record in records {
            bytes += record.head.len() + record.blob.len();
            entries.push(log_codec::entry(record).map_err(io::Error::other)?);
        }
        if entries.last().is_some_and(|last| last.log_id.index + 1 == cached_from) && bytes < bytes_max {
            entries.extend(cached);
        }
        Ok(entries)
    }

    fn clamp(&self, range: Range<u64>) -> Range<u64> {
        let state = self.state.lock();
        let first = state.last_purged.map_or(0, |id| id.index + 1).max(state.first);
        let end = state.last.map_or(0, |id| id.index + 1);
        range.start.max(first)..range.end.min(end)
    }
}

fn range_of(bounds: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match bounds.start_bound() {
        Bound::Included(at) => *at,
        Bound::Excluded(at) => at.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match bounds.end_bound() {
        Bound::Included(at) => at.saturating_add(1),
        Bound::Excluded(at) => *at,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

impl RaftLogReader<C> for GroupLog {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let mut wanted = self.clamp(range_of(&range));
        let mut entries = Vec::new();
        while !wanted.is_empty() {
            // What is asked for here is applied, for which the bodies are not needed: after a restart they would be read for nothing.
            let mut part = self.read(wanted.clone(), READ_BYTES_MAX, false).await?;
            let Some(last) = part.last() else {
                return Err(io::Error::other(format!("log entries {wanted:?} are missing")));
            };
            wanted.start = last.log_id.index + 1;
            entries.append(&mut part);
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.vote())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let entries = self.read(start..end, READ_BYTES_MAX, true).await?;
        if !entries.is_empty() || self.clamp(start..end).is_empty() {
            return Ok(entries);
        }
        let was_lacking = self.bodies.faults().lacks(start);
        self.bodies.wait_for(REPAIR_TIMEOUT, |faults| was_lacking && !faults.lacks(start)).await;
        let entries = self.read(start..end, READ_BYTES_MAX, true).await?;
        if !entries.is_empty() {
            return Ok(entries);
        }
        // openraft forbids an empty answer, and an error would stop the replica.
        if !Follower::withhold() {
            return Err(io::Error::other(format!("the message bodies of log entry {start} cannot be read")));
        }
        self.read(start..start + 1, READ_BYTES_MAX, false).await
    }
}

impl RaftLogStorage<C> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<C>, io::Error> {
        let state = self.state.lock();
        Ok(LogState { last_purged_log_id: state.last_purged, last_log_id: state.last })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let before = self.state.lock().vote.replace(*vote);
        self.vote_write.send_replace(Some(VoteWrite { vote: *vote, finished_at: None }));
        let since = Instant::now();
        let (sender, done) = oneshot::channel();
        let completion = Box::new(move |result| drop(sender.send(result)));
        self.store.save_vote(self.group, log_codec::vote_bytes(vote), completion);
        // That a candidate has won promises nothing beyond the vote for it, which is durable. The note becomes durable with the
        // leader's first entry, which saves an election one sync on the leader and one on its followers.
        if !(vote.committed && before.is_some_and(|before| before.leader_id == vote.leader_id)) {
            done.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
            self.sync.note(since.elapsed().min(SYNC_MAX));
        }
        self.vote_write.send_replace(Some(VoteWrite { vote: *vote, finished_at: Some(Instant::now()) }));
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.state.lock().committed = committed;
        self.store.save_committed(self.group, log_codec::log_id_bytes(committed.as_ref()));
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<C>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let (Some(first), Some(last)) = (entries.first().map(|e| e.log_id.index), entries.last().map(|e| e.log_id))
        else {
            callback.io_completed(Ok(()));
            return Ok(());
        };
        let records: Vec<LogRecord> = entries.iter().map(log_codec::record).collect();
        {
            let mut size = self.size.lock();
            records.iter().for_each(|record| size.append(record.index, record.head.len(), record.blob.len()));
        }
        self.cache.append(&entries);
        {
            let mut state = self.state.lock();
            if state.last == state.last_purged {
                state.first = first; // The log was empty.
            }
            state.last = Some(last);
        }
        let (cache, sync, since) = (Arc::clone(&self.cache), Arc::clone(&self.sync), Instant::now());
        let completion = Box::new(move |result: Result<(), storage::Error>| {
            if result.is_ok() {
                cache.durable(last.index);
                sync.note(since.elapsed().min(SYNC_MAX));
            }
            callback.io_completed(result.map_err(io::Error::other));
        });
        self.store.append(self.group, records, completion);
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let kept = last_log_id.map(|id| id.index);
        self.cache.truncate_after(kept);
        {
            let mut state = self.state.lock();
            if state.last.map(|last| last.index) > kept {
                state.truncated = state.truncated.max(state.last);
                state.last = last_log_id.max(state.last_purged);
            }
        }
        let (sender, done) = oneshot::channel();
        let completion = Box::new(move |result| drop(sender.send(result)));
        self.store.truncate_after(self.group, kept, completion);
        done.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        // Entries that went may have become durable while this waited; those that will take their place have not.
        self.cache.truncate_after(kept);
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        {
            let mut state = self.state.lock();
            state.last_purged = state.last_purged.max(Some(log_id));
            state.last = state.last.max(Some(log_id));
        }
        self.store.purge(self.group, log_id.index, log_codec::log_id_bytes(Some(&log_id)));
        Ok(())
    }
}

#[cfg(test)]
mod tests;

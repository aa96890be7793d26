//! Writes what can be read of a damaged or outdated store as a backup (ADR 0079).
//!
//! Each group's log is applied to its checkpoint, up to its last entry, committed or not. Where in doubt, a message is kept:
//! one that was consumed may come again.

mod shard;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
    ops::Range,
};

use archive::{GroupWriter, Manifest};
use bytes::{Bytes, BytesMut};
use capabilities::DataFormat;
use prost::Message as _;
use proto::generated::peer::FoundReply;
use replication_core::{
    log_codec,
    meta::replay::Replay,
    raft_types::{Batch, Payload},
};
use storage::{LogStore, ReadableHeads};
use types::{GroupId, NodeId, QueueId, Timestamp};

use self::shard::Shard;
use super::{
    added,
    founding::{CLUSTER, NAME},
    restore,
};

/// A store that no node runs with.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// The store.
    pub store: &'a dyn LogStore,
    /// Returns the entries of a group that can be read, from an index on.
    pub heads: &'a dyn Fn(GroupId, u64) -> ReadableHeads,
}

impl std::fmt::Debug for Source<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Source").field(&self.store).finish()
    }
}

/// What a salvage has saved, and what it could not.
#[derive(Debug, Default)]
pub struct Report {
    /// The metadata in the backup.
    pub metadata: metadata::Machine,
    /// The number of messages in the backup. One that is in several queues counts in each.
    pub messages: u64,
    /// The log entries that cannot be read. Those of the metadata group reach to the end of its log, and so does a range up to
    /// `u64::MAX`.
    pub gaps: Vec<(GroupId, Range<u64>)>,
    /// The groups with queues of which the store has nothing.
    pub absent: Vec<GroupId>,
    /// The messages whose bodies cannot be read, by queue.
    pub without_body: BTreeMap<QueueId, u64>,
    /// The messages of queues that the readable metadata does not have yet.
    pub without_queue: u64,
}

/// The reason why nothing can be saved.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Without the metadata, queues have no names.
    #[error("the store's metadata cannot be read, so restore a backup instead: {0}")]
    Metadata(String),
    /// A message that could be read a moment ago cannot be read now.
    #[error("the reads of the store fail only sometimes: copy it to a healthy disk, and salvage the copy")]
    Unsteady,
    /// The backup cannot be written.
    #[error("cannot write the backup")]
    Write(#[from] io::Error),
}

/// Writes the backup. `id` is a random number.
///
/// # Errors
/// When the metadata cannot be read, or `out` fails.
pub fn write(source: Source<'_>, id: u64, now: Timestamp, out: &mut dyn Write) -> Result<Report, Error> {
    let mut report = Report::default();
    let mut metadata = source.metadata(&mut report).map_err(Error::Metadata)?;
    let count = source.shard_count(&metadata);
    let mut shards: Vec<Shard> =
        (1..=count).map(|group| Shard::replay(source, GroupId(group), &metadata, &mut report)).collect();
    // The groups may have ended at different moments, and remember each other's numbers, as after a forced recovery.
    let generation = metadata.cluster().generation + 1;
    metadata.apply(&metadata::Command::adopt(DataFormat::PREVIOUS), now);
    let committed: BTreeSet<_> = shards.iter().flat_map(|shard| shard.queues.known_commits()).collect();
    for shard in &mut shards {
        shard.queues.end_transactions(|transaction| committed.contains(&transaction));
        shard.finish(source, &metadata, generation, &mut report);
    }
    let metadata = restore::without_members(&metadata, generation, NodeId(1), now);
    report.metadata = metadata.map_err(|error| Error::Metadata(error.to_string()))?;
    let name = source.store.read_node_value(NAME).ok().flatten().unwrap_or_default();
    let manifest = Manifest {
        id,
        time_ms: shards.iter().map(|shard| shard.queues.time().0).max().filter(|time| *time > 0).unwrap_or(now.0),
        shards: count,
        blobs: shards.iter().map(|shard| shard.queues.live_entries()).sum(),
        pause_us: 0,
        cluster_name: String::from_utf8_lossy(&name).into_owned(),
        origin: None,
        left_out: report.absent.iter().map(|group| group.0).collect(),
    };
    out.write_all(&manifest.encode())?;
    source.write_group(id, GroupId::META, proto::metadata::encode_snapshot(&report.metadata), Vec::new(), out)?;
    for Shard { group, queues, .. } in shards {
        report.messages += queues.live_messages();
        source.write_group(id, group, queues.snapshot(), queues.live_indexes(), out)?;
    }
    Ok(report)
}

impl Source<'_> {
    /// Returns the segments of a group's checkpoint and the index of the entry after it; `None` if there is none.
    fn checkpoint(&self, group: GroupId) -> Result<Option<(Segments, u64)>, String> {
        let Some(checkpoint) = self.store.read_checkpoint(group).map_err(|error| error.with_cause())? else {
            return Ok(None);
        };
        let meta = log_codec::snapshot_meta(checkpoint.meta).map_err(|error| error.to_string())?;
        Ok(Some((checkpoint.segments, meta.last_log_id.map_or(0, |id| id.index + 1))))
    }

    /// Returns the readable entries from an index on, each with its commands if it has any. Notes an end that cannot be read.
    fn entries(
        &self,
        group: GroupId,
        from: u64,
        report: &mut Report,
    ) -> impl Iterator<Item = (u64, Option<Batch>)> + use<> {
        let ReadableHeads { records, is_cut_off } = (self.heads)(group, from);
        if is_cut_off {
            report.gaps.push((group, records.last().map_or(from, |last| last.index + 1)..u64::MAX));
        }
        let entries = records.into_iter().filter_map(|record| log_codec::entry(record).ok());
        entries.map(|entry| match entry.payload {
            Payload::Normal(batch) => (entry.log_id.index, Some(batch)),
            Payload::Blank | Payload::Membership(_) => (entry.log_id.index, None),
        })
    }

    /// Ends at the first gap: the ids of later queues depend on the declarations in it.
    fn metadata(&self, report: &mut Report) -> Result<metadata::Machine, String> {
        let (mut replay, mut next) = match self.checkpoint(GroupId::META)? {
            Some((segments, next)) => (Replay::restore(segments).map_err(|error| error.to_string())?, next),
            None => (Replay::default(), 0),
        };
        let entries: Vec<_> = self.entries(GroupId::META, next, report).collect();
        let end = entries.last().map_or(next, |(index, _)| index + 1);
        for (index, batch) in entries {
            if index != next || batch.is_some_and(|batch| replay.apply(batch).is_err()) {
                report.gaps.push((GroupId::META, next..end));
                break;
            }
            next += 1;
        }
        if replay.machine.is_bootstrapped() {
            Ok(replay.machine)
        } else {
            Err("it has no users or virtual hosts".to_owned())
        }
    }

    fn shard_count(&self, metadata: &metadata::Machine) -> u32 {
        let record = self.store.read_node_value(CLUSTER).ok().flatten();
        let founded = record.and_then(|record| FoundReply::decode(record).ok()).map_or(1, |record| record.shards);
        let used = metadata.queues().filter(|queue| !queue.is_local()).map(|queue| queue.group);
        let known = used.chain(metadata.cluster().added.keys().copied()).map(|group| group.0).fold(founded, u32::max);
        added::shard_count(self.store, known).unwrap_or(known)
    }

    fn write_group(
        &self,
        id: u64,
        group: GroupId,
        segments: Segments,
        blobs: Vec<u64>,
        out: &mut dyn Write,
    ) -> Result<(), Error> {
        let (mut writer, mut frames) = (GroupWriter::new(id, group.0), BytesMut::new());
        for (key, segment) in segments {
            writer.segment(key, &segment, &mut frames);
            out.write_all(&frames.split())?;
        }
        for index in blobs {
            let blob = self.store.read_blob(group, index).ok().flatten().ok_or(Error::Unsteady)?;
            writer.blob(index, &blob, &mut frames);
            out.write_all(&frames.split())?;
        }
        writer.end(&mut frames);
        Ok(out.write_all(&frames)?)
    }
}

/// The pieces of a machine's state, with their keys.
type Segments = Vec<(u64, Bytes)>;

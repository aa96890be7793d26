//! Snapshots on their way to a replica that is behind. A snapshot is sent in parts: first its description, then the
//! blobs that are still needed and that the replica lacks, then the machine's state.
//!
//! The end of the stream does not show that the snapshot is whole: a sender that gives up, because it no longer leads
//! or cannot read on, ends the stream in the same way. So the start says how many segments will come, and nothing is
//! installed before they are all there. A sender that lacks bodies which its machine needs gives up in this way.

use std::{collections::BTreeSet, fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::type_config::alias::SnapshotOf;
use proto::generated::peer::{self as p, snapshot_part::Part};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};
use types::{GroupId, NodeId};

use crate::peers::{
    Peers, link,
    server::{Intake, PortBox, invalid},
    wire,
};
use crate::{
    bodies::{Body, BodyStore},
    log_codec,
    raft_types::{C, SnapshotData, Vote},
};

/// Most parts that wait for the HTTP/2 stream. Each has up to 1 MiB.
const PARTS_AHEAD: usize = 2;

/// Number of bytes of bodies or state after which a part is sent.
const PART_BYTES: usize = 1024 * 1024;
/// Most indexes of entries in the start, and in each further part that names more; 10 bytes each at most. Versions that
/// do not know such parts use only what fits in the start.
const PART_INDEXES: usize = 1_000_000;

/// How long a transfer waits for the repair of one entry.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(30);

/// Access to the blobs that a group's machine still needs, for sending a snapshot.
#[derive(Clone)]
pub(crate) struct Live {
    pub indexes: Arc<dyn Fn() -> Vec<u64> + Send + Sync>,
    pub bodies: Arc<BodyStore>,
}

impl Live {
    pub(crate) fn indexes(&self) -> Vec<u64> {
        (self.indexes)()
    }
}

fn incomplete(index: u64) -> String {
    format!("this replica lacks the message bodies of entry {index}, see `quorate ctl disks status`")
}

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Live")
    }
}

/// Reads the first part of a snapshot.
///
/// # Errors
/// When the stream begins with another part, or breaks off.
pub(crate) async fn start(parts: &mut (impl Stream<Item = Received> + Unpin)) -> Result<p::SnapshotStart, Status> {
    let first = parts.next().await.transpose()?.and_then(|part| part.part);
    let Some(Part::Start(start)) = first else {
        return Err(Status::invalid_argument("the snapshot stream does not begin with a start message"));
    };
    Ok(start)
}

/// A part as it comes from the network.
type Received = Result<p::SnapshotPart, Status>;

/// Reads the parts after the start, and gives the snapshot to the group once it is whole.
///
/// # Errors
/// When the stream breaks off or has parts that do not belong there, the disk is short of space, or the group refuses
/// the snapshot.
pub(crate) async fn receive(
    start: p::SnapshotStart,
    mut parts: impl Stream<Item = Received> + Unpin,
    port: PortBox,
) -> Result<Vote, Status> {
    let group = GroupId(start.group);
    let vote = wire::vote_from(start.vote).map_err(invalid)?;
    let meta = log_codec::snapshot_meta(start.meta).map_err(invalid)?;
    if start.kept_below.checked_sub(1).is_some_and(|last| !port.has_applied(last)) {
        return Err(Status::failed_precondition("the replica has been restarted since the sender asked for its state"));
    }
    let mut live = start.live;
    let (mut segments, mut received, mut number) = (Vec::new(), BTreeSet::<u64>::new(), 0);
    while let Some(part) = parts.next().await.transpose()? {
        number += 1;
        port.snapshot_part(number);
        match part.part {
            Some(Part::Blobs(blobs)) => {
                match port.put_blobs(blobs.indexes.iter().copied().zip(blobs.blobs).collect()).await {
                    Intake::Stored => received.extend(blobs.indexes),
                    Intake::Skipped => {}
                    Intake::Refused => {
                        // What has come stays, and is written again by the next try.
                        tracing::warn!(group_id = %group, "rejected a snapshot, too little disk space is free");
                        return Err(Status::resource_exhausted("too little disk space is free for a snapshot"));
                    }
                }
            }
            Some(Part::Live(more)) => live.extend(more.indexes),
            Some(Part::Segments(s)) => segments.extend(s.keys.into_iter().zip(s.values)),
            Some(Part::Start(_)) | None => {
                return Err(Status::invalid_argument("unexpected message in the snapshot stream"));
            }
        }
    }
    let came = count(&segments);
    if start.segments.is_some_and(|expected| came != expected) {
        tracing::info!(group_id = %group, came, expected = start.segments, "the sender aborted a snapshot");
        return Err(Status::aborted("the snapshot transfer was interrupted"));
    }
    let unsent = live.iter().copied().filter(|index| *index >= start.kept_below && !received.contains(index)).collect();
    let snapshot =
        SnapshotOf::<C, SnapshotData> { meta, snapshot: SnapshotData { segments: Arc::new(segments), live } };
    let vote = Arc::clone(&port).install(vote, snapshot).await.map_err(Status::internal)?;
    port.check_blobs(unsent);
    Ok(vote)
}

fn count(segments: &[(u64, Bytes)]) -> u64 {
    u64::try_from(segments.len()).unwrap_or(u64::MAX)
}

/// Sends a snapshot.
///
/// # Errors
/// When something cannot be read, or the peer did not take all of it.
pub(crate) async fn send(
    peers: &Peers,
    to: NodeId,
    group: GroupId,
    vote: Vote,
    snapshot: SnapshotOf<C, SnapshotData>,
    source: &Live,
) -> Result<Vote, String> {
    let address = peers.address(to).ok_or_else(|| format!("node {to} has no address"))?;
    let endpoint = link::endpoint(&address).map_err(|e| e.to_string())?;
    let channel = peers.network().connect(endpoint).await.map_err(|e| e.to_string())?;
    let mut client = link::client(channel);
    let hello = Some(link::hello(peers.local(), to));
    let question = p::BodiesRequest { hello: hello.clone(), group: group.0, indexes: Vec::new() };
    let kept_below = match client.bodies(question).await {
        Ok(reply) => reply.into_inner().next_index,
        // The metadata group has no bodies.
        Err(status) if status.code() == Code::NotFound => 0,
        Err(status) => return Err(status.to_string()),
    };
    let lost = source.bodies.faults().lost();
    if let Some(index) = lost.into_iter().find(|index| *index >= kept_below)
        && !source.bodies.faults().is_waived()
    {
        return Err(incomplete(index));
    }
    let last = snapshot.meta.last_log_id.map_or(0, |id| id.index);
    let live: Vec<u64> = source.indexes().into_iter().filter(|index| *index <= last).collect();
    let start = p::SnapshotStart {
        hello,
        kept_below,
        group: group.0,
        vote: Some(wire::vote(&vote)),
        meta: log_codec::snapshot_meta_bytes(&snapshot.meta),
        live: live.iter().copied().take(PART_INDEXES).collect(),
        segments: Some(count(&snapshot.snapshot.segments)),
    };
    let (sender, parts) = mpsc::channel(PARTS_AHEAD);
    let feed = feed(sender, start, live, &snapshot.snapshot.segments, source);
    let call = async { client.snapshot(ReceiverStream::new(parts)).await.map_err(|status| status.to_string()) };
    let (fed, done) = tokio::join!(feed, call);
    fed?;
    wire::vote_from(done?.into_inner().vote).map_err(|error| error.to_string())
}

/// Sends all parts in order.
async fn feed(
    sender: mpsc::Sender<p::SnapshotPart>,
    start: p::SnapshotStart,
    live: Vec<u64>,
    state: &[(u64, Bytes)],
    source: &Live,
) -> Result<(), String> {
    let kept_below = start.kept_below;
    send_part(&sender, Part::Start(start)).await?;
    for indexes in live.chunks(PART_INDEXES).skip(1) {
        send_part(&sender, Part::Live(p::SnapshotLive { indexes: indexes.to_vec() })).await?;
    }
    let mut blobs = p::SnapshotBlobs::default();
    let mut bytes = 0;
    for index in live.into_iter().filter(|index| *index >= kept_below) {
        let blob = match source.bodies.read_repaired(index, REPAIR_TIMEOUT).await {
            Body::Found(blob) => blob.as_bytes().clone(),
            // It was consumed after the list was made, by an entry that the receiver applies later.
            Body::Consumed => continue,
            Body::Lost if source.bodies.faults().is_waived() => continue,
            Body::Awaited | Body::Lost => return Err(incomplete(index)),
        };
        bytes += blob.len();
        blobs.indexes.push(index);
        blobs.blobs.push(blob);
        if bytes >= PART_BYTES {
            send_part(&sender, Part::Blobs(std::mem::take(&mut blobs))).await?;
            bytes = 0;
        }
    }
    send_part(&sender, Part::Blobs(blobs)).await?;
    let mut segments = p::SnapshotSegments::default();
    let mut bytes = 0;
    for (key, value) in state {
        bytes += value.len();
        segments.keys.push(*key);
        segments.values.push(value.clone());
        if bytes >= PART_BYTES {
            send_part(&sender, Part::Segments(std::mem::take(&mut segments))).await?;
            bytes = 0;
        }
    }
    send_part(&sender, Part::Segments(segments)).await
}

async fn send_part(sender: &mpsc::Sender<p::SnapshotPart>, part: Part) -> Result<(), String> {
    sender
        .send(p::SnapshotPart { part: Some(part) })
        .await
        .map_err(|_| "the peer aborted the snapshot transfer".to_owned())
}

#[cfg(test)]
mod tests;

//! Entry points for fuzz targets (feature `fuzzing`): each function decodes bytes as this crate does, and encodes the
//! result again. It returns `None` for what the crate refuses.

use bytes::Bytes;
use proto::generated::peer::{self as p, message::Kind};
use storage::LogRecord;
use types::NodeId;

use crate::{
    api::Answer,
    log_codec,
    meta::proposals::Proposals,
    peers::{self, wire},
    raft::batcher,
};

/// Returns the most memory, in bytes, that decoding a message of a peer may take for answers that the message only
/// counts.
pub fn answers_bytes_max() -> usize {
    usize::try_from(wire::ANSWERS_MAX).map_or(usize::MAX, |count| count * size_of::<Answer>())
}

/// Decodes a stored log entry (head and blob) and encodes it again.
pub fn entry(index: u64, head: Bytes, blob: Bytes) -> Option<(Bytes, Bytes)> {
    let record = LogRecord { index, head, blob };
    let log_id = log_codec::record_log_id(&record);
    let entry = log_codec::entry(record).ok()?;
    assert_eq!(log_id, Ok(entry.log_id));
    let LogRecord { head, blob, .. } = log_codec::record(&entry);
    Some((head, blob))
}

/// Decodes an entry's head (the time when it was proposed, and its chunks) and encodes it again.
pub fn batch_head(bytes: Bytes) -> Option<Bytes> {
    let (at, chunks) = batcher::disassemble(bytes).ok()?;
    Some(batcher::head(at, chunks.iter()))
}

/// Decodes a vote and encodes it again.
pub fn vote(bytes: Bytes) -> Option<Bytes> {
    Some(log_codec::vote_bytes(&log_codec::vote(bytes).ok()?))
}

/// Decodes a log id, which may be none, and encodes it again.
pub fn log_id(bytes: Bytes) -> Option<Bytes> {
    Some(log_codec::log_id_bytes(log_codec::log_id_from(bytes).ok()?.as_ref()))
}

/// Decodes a checkpoint's description of itself (last log id and membership) and encodes it again.
pub fn snapshot_meta(bytes: Bytes) -> Option<Bytes> {
    Some(log_codec::snapshot_meta_bytes(&log_codec::snapshot_meta(bytes).ok()?))
}

/// Decodes the record of proposals that were seen, and encodes it again. Then adds `more` (node, incarnation and number
/// of a proposal), and checks that it does not count as new a second time.
pub fn proposals(bytes: Bytes, more: (u64, u64, u64)) -> Option<Bytes> {
    let mut proposals = Proposals::decode(bytes).ok()?;
    let again = proposals.encode();
    let (node, boot, id) = more;
    proposals.is_first(NodeId(node), boot, id);
    assert!(!proposals.is_first(NodeId(node), boot, id), "it comes for the first time twice");
    Some(again)
}

/// Decodes a peer's message as far as is done before a group or a session gets it, and encodes it again.
pub fn message(kind: Kind) -> Option<p::Message> {
    let node = NodeId(1);
    let again = match kind {
        Kind::Append(append) => Kind::Append(peers::append_again(append)?),
        Kind::Vote(vote) => {
            let known = wire::vote(&wire::vote_from(vote.vote).ok()?);
            Kind::Vote(p::VoteRequest { vote: Some(known), ..vote })
        }
        Kind::Submit(submit) => {
            let (group, submission) = batcher::Submission::from_wire(submit).ok()?;
            return Some(submission.into_wire(group));
        }
        Kind::Replies(replies) => {
            let (group, answers) = wire::replies_from(replies).ok()?;
            return Some(wire::replies(group, answers));
        }
        Kind::Deliver(delivery) => return Some(wire::deliver(&wire::deliver_from(delivery, node))),
        Kind::Cancelled(cancelled) => return Some(wire::cancelled(&wire::cancelled_from(&cancelled, node))),
        Kind::Pace(pace) => {
            let (group, consumer, queue, pace) = wire::pace_from(&pace, node);
            return Some(wire::pace(group, consumer, queue, pace));
        }
        other => other,
    };
    Some(wire::message(again))
}

//! Asks the other replicas for message bodies, one after the other, and verifies what they send.

use std::{collections::BTreeMap, time::Duration};

use proto::generated::peer::{BodiesReply, BodyCopy, body_copy::State};
use sha2::{Digest, Sha256};
use tokio::time::Instant;
use types::{Blob, NodeId};

use super::{BYTES_MAX, Repairer};
use crate::{
    peers::{health, wire},
    queues::trim::LiveSlots,
    raft_types::LeaderId,
};

/// How long a replica may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// A replica whose node has not reported for so many rounds is not asked: it would hold up the question to the next one.
const SILENT_ROUNDS: u32 = 3;

/// The result of the search for one entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A copy with all records that this replica needs.
    Found(Blob),
    /// Entries that this replica has yet to apply consume the messages, or may do so.
    Pending,
    /// No replica that has answered has the bodies.
    NotFound { unanswered: Vec<NodeId> },
}

/// The answer of one replica about one entry.
#[derive(Debug, PartialEq, Eq)]
enum Answer {
    Whole(Blob),
    /// All messages are consumed there.
    Consumed,
    /// It has the entry without records that it has consumed, and that this replica still needs.
    Trimmed,
    Missing,
    /// It cannot tell, or its copy was damaged on the way.
    Unknown,
}

/// What this replica needs of an entry.
#[derive(Clone)]
pub(super) struct Wanted {
    pub needed: LiveSlots,
    /// A leader whose log has the entry. If that leader has proposed a copy's entry, it is the same one.
    pub leader: Option<LeaderId>,
}

/// One attempt for some entries.
pub(super) struct Search<'a> {
    repairer: &'a Repairer,
    /// The entries without a verdict: what is needed, and the replicas that gave no answer.
    open: BTreeMap<u64, (Wanted, Vec<NodeId>)>,
    /// This replica has applied no entry from this index on.
    next_index: u64,
    verdicts: Vec<(u64, Verdict)>,
    bytes: usize,
}

impl<'a> Search<'a> {
    pub(super) fn new(repairer: &'a Repairer, wanted: BTreeMap<u64, Wanted>, next_index: u64) -> Self {
        let open = wanted.into_iter().map(|(index, wanted)| (index, (wanted, Vec::new()))).collect();
        Search { repairer, open, next_index, verdicts: Vec::new(), bytes: 0 }
    }

    /// Returns the verdicts. Entries beyond the limit of bytes get none.
    pub(super) async fn run(mut self) -> Vec<(u64, Verdict)> {
        let group = &self.repairer.group;
        let (leader, leads) = (group.leader(), group.is_leader());
        let mut peers = group.other_replicas();
        // The leader knows best which messages are consumed.
        let slow = *self.repairer.slow_peer.lock();
        peers.sort_by_key(|peer| (Some(*peer) == slow, Some(*peer) != leader));
        for peer in &peers {
            self.ask(*peer, self.open.keys().copied().collect()).await;
        }
        // The answers are not of one moment: a replica may have been repaired from a later one, which has then lost its copy.
        for peer in peers.iter().rev().skip(1) {
            self.ask(*peer, self.missing_everywhere()).await;
        }
        if self.bytes >= BYTES_MAX {
            return self.verdicts;
        }
        for (index, (_, unanswered)) in self.open {
            let has_leader_answered =
                leader.is_some_and(|leader| peers.contains(&leader) && !unanswered.contains(&leader));
            // A leader that cannot send the entry may never commit one of its own, and so never learn more.
            let is_stuck = group.raft.is_leader() && group.bodies.faults().is_overdue(index, Instant::now());
            let verdict = if leads || has_leader_answered || is_stuck {
                Verdict::NotFound { unanswered }
            } else {
                Verdict::Pending
            };
            self.verdicts.push((index, verdict));
        }
        self.verdicts
    }

    fn missing_everywhere(&self) -> Vec<u64> {
        let missing = self.open.iter().filter(|(_, (_, unanswered))| unanswered.is_empty());
        missing.map(|(index, _)| *index).collect()
    }

    async fn ask(&mut self, peer: NodeId, mut left: Vec<u64>) {
        left.sort_by_cached_key(|index| !self.repairer.group.bodies.faults().is_requested(*index));
        while !left.is_empty() && self.bytes < BYTES_MAX {
            let Some(reply) = self.repairer.ask(peer, left.clone(), ANSWER_TIMEOUT).await else {
                *self.repairer.slow_peer.lock() = Some(peer);
                break;
            };
            let is_ahead = reply.next_index > self.next_index;
            for (index, copy) in left.drain(..reply.copies.len()).zip(reply.copies) {
                self.take(peer, index, copy, is_ahead);
            }
        }
        for index in left {
            self.open.entry(index).and_modify(|(_, unanswered)| unanswered.push(peer));
        }
    }

    fn take(&mut self, peer: NodeId, index: u64, copy: BodyCopy, is_ahead: bool) {
        let Some((wanted, unanswered)) = self.open.get_mut(&index) else { return };
        let verdict = match wanted.answer(copy, is_ahead) {
            Answer::Whole(blob) => {
                self.bytes += blob.as_bytes().len();
                Verdict::Found(blob)
            }
            Answer::Consumed | Answer::Trimmed => Verdict::Pending,
            Answer::Missing => return,
            Answer::Unknown => return unanswered.push(peer),
        };
        self.open.remove(&index);
        self.verdicts.push((index, verdict));
    }
}

impl Repairer {
    /// Asks a replica for the bodies of entries, unless it is or falls silent. A reply has copies of the first one or more.
    pub(super) async fn ask(&self, peer: NodeId, indexes: Vec<u64>, limit: Duration) -> Option<BodiesReply> {
        let Repairer { group, asking, liveness, .. } = self;
        let is_responsive =
            || group.health.silent_for(peer) < health::ROUND * SILENT_ROUNDS && !group.health.is_peer_stalled(peer);
        if !is_responsive() || !liveness.is_up(peer) {
            return None;
        }
        let counts = 1..=indexes.len();
        let fallen_silent = async {
            while is_responsive() {
                tokio::time::sleep(health::ROUND).await;
            }
        };
        // Cancel safe: the question only reads.
        tokio::select! {
            biased;
            reply = asking.bodies(peer, group.id, indexes, limit) => {
                reply.ok().filter(|reply| counts.contains(&reply.copies.len()))
            }
            () = fallen_silent => None,
        }
    }
}

impl Wanted {
    /// Verifies an answer, which may be of a replica that has not applied the entry. That one may wait for this replica to
    /// send the entry, and so cannot be waited for.
    fn answer(&self, copy: BodyCopy, is_ahead: bool) -> Answer {
        let Some(id) = copy.log_id.map(wire::log_id_from) else { return answer_of(copy, &self.needed, is_ahead) };
        match verified(copy) {
            Some(blob) if self.leader == Some(id.leader_id) && self.needed.are_in(&blob) => Answer::Whole(blob),
            Some(_) | None => Answer::Unknown,
        }
    }
}

/// Returns the blob of a copy if it has arrived intact.
pub(super) fn verified(copy: BodyCopy) -> Option<Blob> {
    if copy.digest == Sha256::digest(&copy.blob).as_slice() { Blob::from_bytes(copy.blob).ok() } else { None }
}

/// Verifies the answer of a replica that has applied the entry. `is_ahead` says that it has applied more than this one.
fn answer_of(copy: BodyCopy, needed: &LiveSlots, is_ahead: bool) -> Answer {
    match copy.state() {
        State::Unspecified => Answer::Unknown,
        State::Consumed => Answer::Consumed,
        State::Missing => Answer::Missing,
        State::Found if copy.digest != Sha256::digest(&copy.blob).as_slice() => Answer::Unknown,
        State::Found => match Blob::from_bytes(copy.blob) {
            Ok(blob) if needed.are_in(&blob) => Answer::Whole(blob),
            Ok(_) if is_ahead => Answer::Trimmed,
            Ok(_) | Err(_) => Answer::Missing,
        },
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use queue::{At, Chunk, Command, Enqueue, EnqueueRun, Outcome, QueueConfig};
    use types::QueueId;

    use super::{super::supply::found, *};
    use crate::bodies::tests::blob;

    #[test]
    fn a_copy_is_taken_only_if_it_is_intact_and_has_all_records_that_are_needed() {
        let (queue, mut queues) = (QueueId(1), queue::Machine::new());
        let runs = vec![EnqueueRun { queue, count: 2, ..EnqueueRun::default() }];
        let commands = vec![
            Command::CreateQueue { queue, config: QueueConfig::default() },
            Command::Enqueue(Enqueue { sizes: vec![5, 5], runs, ..Enqueue::default() }),
        ];
        let chunks = [Chunk { commands, slots: 2, ..Chunk::default() }];
        queues.apply_entry(At { index: 1, ..At::default() }, &chunks, &mut Outcome::default());
        let needed = LiveSlots::find(&queues, [1].into_iter()).0.remove(0);

        let whole = Blob::concat(&[blob(1, 5), blob(2, 5)]);
        let trimmed = whole.trimmed(|slot| slot == 1);
        assert_eq!(answer_of(found(&whole), &needed, false), Answer::Whole(whole.clone()));
        assert_eq!(answer_of(found(&trimmed), &needed, true), Answer::Trimmed);
        assert_eq!(answer_of(found(&trimmed), &needed, false), Answer::Missing);
        let other = Bytes::clone(Blob::concat(&[blob(1, 5), blob(3, 5)]).as_bytes());
        assert_eq!(answer_of(BodyCopy { blob: other, ..found(&whole) }, &needed, false), Answer::Unknown);

        let id = |term| crate::log_codec::log_id(term, 1, 1);
        let wanted = Wanted { needed, leader: Some(id(3).leader_id) };
        let unapplied =
            |term| wanted.answer(BodyCopy { log_id: Some(wire::log_id(&id(term))), ..found(&whole) }, false);
        assert_eq!([3, 2].map(unapplied), [Answer::Whole(whole.clone()), Answer::Unknown]);
    }
}

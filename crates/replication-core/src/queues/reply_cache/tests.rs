//! A replica applies chunks as a follower, and gets them again as the leader.

use std::sync::Arc;

use queue::{Enqueue, EnqueueRun, Overflow, Producer, QueueConfig, Refusal, SlotRange};
use storage::sim::{SimStore, SyncMode};
use types::{Blob, GroupId, QueueId, Timestamp};

use super::*;
use crate::{
    machine::{EntryAt, Machine},
    queues::{
        effects::{Effect, EffectQueue},
        shard::ShardMachine,
    },
    raft::batcher,
    raft_types::Batch,
};

const QUEUE: QueueId = QueueId(1);
const PURGE: Command = Command::Purge { queue: QUEUE };

struct Replica {
    machine: ShardMachine,
    effects: Arc<EffectQueue>,
    /// The last chunk that was sent.
    last: Chunk,
}

impl Replica {
    /// Its queue takes one message, and rejects more.
    fn new() -> Self {
        let (effects, store) = (Arc::<EffectQueue>::default(), Arc::new(SimStore::new(SyncMode::Immediate)));
        let machine =
            ShardMachine::new(GroupId(1), Arc::default(), Arc::clone(&effects), Arc::default(), store, Arc::default());
        let last = Chunk { producer: Producer { node: NodeId(1), boot: 1 }, ..Chunk::default() };
        let mut replica = Replica { machine, effects, last };
        let config = QueueConfig { max_length: Some(1), overflow: Overflow::RejectPublish, ..QueueConfig::default() };
        replica.send(vec![Command::CreateQueue { queue: QUEUE, config }]);
        replica
    }

    fn apply(&mut self, chunk: &Chunk, leading: bool) {
        let head = batcher::head(Timestamp(0), [proto::chunk::encode(chunk)].iter());
        let index = self.machine.queues().next_index();
        self.machine.apply(EntryAt { index, leading }, &Batch { head, blob: Blob::default() });
    }

    fn send(&mut self, commands: Vec<Command>) -> Chunk {
        let slots = commands.contains(&publish()).into();
        let chunk = Chunk { seq: self.last.seq + 1, commands, slots, ..self.last };
        self.apply(&chunk, false);
        self.last = chunk.clone();
        chunk
    }

    fn resend(&mut self, chunk: &Chunk) -> ChunkResult {
        self.apply(chunk, true);
        let last = std::iter::from_fn(|| self.effects.pop()).last();
        let Some(Effect::Outcome(mut outcome) | Effect::Confirming(mut outcome)) = last else { panic!("no outcome") };
        outcome.replies.remove(0).result
    }
}

fn publish() -> Command {
    let runs = vec![EnqueueRun { queue: QUEUE, count: 1, ..EnqueueRun::default() }];
    Command::Enqueue(Enqueue { sizes: vec![1], runs, ..Enqueue::default() })
}

fn rejected() -> Reply {
    Reply::NotTaken { rejected: vec![SlotRange { first: 0, count: 1 }], missing: Vec::new() }
}

#[test]
fn a_new_leader_gives_the_original_replies() {
    let mut replica = Replica::new();
    let delete = |if_empty| Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty };
    let ack = Command::Settle { queue: QUEUE, number: 1, ranges: Vec::new() };
    let cases = [
        (vec![publish(), ack], vec![Reply::Done, Reply::Done]),
        (vec![publish(), PURGE], vec![rejected(), Reply::Purged { messages: 1 }]),
        (vec![publish()], vec![Reply::Done]),
        (vec![delete(true)], vec![Reply::Refused(Refusal::NotEmpty)]),
        (vec![delete(false)], vec![Reply::Deleted { messages: 1 }]),
    ];
    for (chunk, replies) in cases.map(|(commands, replies)| (replica.send(commands), replies)) {
        assert_eq!(replica.resend(&chunk), ChunkResult::Applied(replies), "{chunk:?}");
    }
}

#[test]
fn an_evicted_rejection_is_unknown_and_never_a_success() {
    let mut replica = Replica::new();
    replica.send(vec![publish()]);
    // Each has one reply and one range.
    let chunks: Vec<_> = (0..=WEIGHT_MAX / 2).map(|_| replica.send(vec![publish()])).collect();
    assert_eq!(replica.resend(&chunks[0]), ChunkResult::Duplicate);
    assert_eq!(replica.resend(&chunks[1]), ChunkResult::Applied(vec![rejected()]));
    let too_large = replica.send(vec![PURGE; WEIGHT_MAX + 1]);
    assert_eq!(replica.resend(&too_large), ChunkResult::Duplicate);
}

#[test]
fn ordinary_traffic_evicts_nothing() {
    let mut replica = Replica::new();
    let purge = replica.send(vec![PURGE]);
    for _ in 0..WEIGHT_MAX {
        replica.send(vec![publish()]);
        replica.send(vec![Command::Get { queue: QUEUE, no_ack: true }]);
    }
    assert_eq!(replica.resend(&purge), ChunkResult::Applied(vec![Reply::Purged { messages: 0 }]));
}

#[test]
fn a_rejection_inside_a_snapshot_is_unknown_and_never_a_success() {
    let (mut ahead, mut behind) = (Replica::new(), Replica::new());
    ahead.send(vec![publish()]);
    let refused = ahead.send(vec![publish()]);
    behind.machine.restore(ahead.machine.snapshot()).unwrap();
    assert_eq!(behind.resend(&refused), ChunkResult::Duplicate);
    behind.apply(&ahead.send(vec![PURGE]), false);
    assert_eq!(behind.resend(&refused), ChunkResult::Duplicate);
}

#[test]
fn a_fetched_message_is_not_handed_out_again() {
    let mut replica = Replica::new();
    let get = replica.send(vec![publish(), Command::Get { queue: QUEUE, no_ack: true }]);
    assert_eq!(replica.resend(&get), ChunkResult::Duplicate);
}

#[test]
fn other_nodes_and_incarnations_have_their_own_replies() {
    for producer in [Producer { node: NodeId(2), boot: 1 }, Producer { node: NodeId(1), boot: 2 }] {
        let mut replica = Replica::new();
        let purge = replica.send(vec![PURGE]);
        replica.last = Chunk { producer, ..Chunk::default() };
        replica.send(Vec::new());
        let other = replica.send(vec![publish()]);
        assert_eq!((other.seq, replica.resend(&other)), (purge.seq, ChunkResult::Applied(vec![Reply::Done])));
    }
}

#[test]
fn a_late_chunk_of_an_earlier_epoch_gets_no_replies() {
    let mut replica = Replica::new();
    replica.last.epoch = 1;
    let late = Chunk { epoch: 0, commands: vec![PURGE], slots: 0, ..replica.send(vec![publish()]) };
    assert_eq!(replica.resend(&late), ChunkResult::Duplicate);
}

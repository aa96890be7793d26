//! What is trimmed, when, and what is left after a crash or a restart.

use std::{
    ops::Range,
    sync::atomic::{AtomicUsize, Ordering},
};

use futures_util::FutureExt;
use queue::{At, Chunk, Command, ConsumerOptions, Enqueue, EnqueueRun, Outcome, QueueConfig, Retention};
use storage::{
    Change, Checkpoint, GroupState, LogRecord,
    sim::{SimStore, SyncMode},
};
use types::{BlobBuilder, QueueId, RecordParts, SeqRange, Timestamp};

use super::*;
use crate::{
    machine::{Encoded, EntryAt, Machine},
    raft::batcher,
    raft_types::Batch,
};

const GROUP: GroupId = GroupId(1);
const JOBS: QueueId = QueueId(1);
const NOTES: QueueId = QueueId(2);
const STREAM: QueueId = QueueId(3);

/// A store that counts the blobs that are read.
#[derive(Debug)]
struct Counting {
    sim: SimStore,
    reads: AtomicUsize,
}

#[rustfmt::skip]
impl LogStore for Counting {
    fn queue_change(&self, change: Change) { self.sim.queue_change(change); }
    fn recover(&self, group: GroupId) -> Result<GroupState, storage::Error> { self.sim.recover(group) }
    fn read_log(&self, group: GroupId, range: Range<u64>, max: usize) -> Result<Vec<LogRecord>, storage::Error> { self.sim.read_log(group, range, max) }
    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, storage::Error> { self.sim.read_checkpoint(group) }
    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, storage::Error> { self.sim.read_node_value(name) }
    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), storage::Error> { self.sim.write_node_value(name, value) }
    fn queued_bytes(&self) -> usize { 0 }
    fn stalled_ms(&self) -> u64 { 0 }
    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, storage::Error> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.sim.read_blob(group, index)
    }
}

/// A follower's replica, whose store syncs when the test says so.
struct Shard {
    store: Arc<Counting>,
    machine: Arc<Mutex<ShardMachine>>,
    trimmer: Trimmer,
    /// The blob of each entry as it was published.
    published: Vec<Blob>,
}

impl Shard {
    fn new() -> Self {
        let store = Arc::new(Counting { sim: SimStore::new(SyncMode::Manual), reads: AtomicUsize::new(0) });
        let mut shard = Shard::open(store, Vec::new());
        let stream = QueueConfig::of_stream(Retention { age_ms: None, bytes: None, segment_bytes: 1 << 20 });
        for (queue, config) in [(JOBS, QueueConfig::default()), (NOTES, QueueConfig::default()), (STREAM, stream)] {
            shard.run(Command::CreateQueue { queue, config });
        }
        shard
    }

    fn open(store: Arc<Counting>, published: Vec<Blob>) -> Self {
        let effects = Arc::<EffectQueue>::default();
        let machine = ShardMachine::new(
            GROUP,
            Arc::default(),
            Arc::clone(&effects),
            Arc::default(),
            store.clone(),
            Arc::default(),
        );
        let machine = Arc::new(Mutex::new(machine));
        let replica = Replica::Stored { machine: Arc::clone(&machine), store: store.clone() };
        Shard { store, machine, trimmer: Trimmer { group: GROUP, replica, effects, is_inline: true }, published }
    }

    /// Starts anew from a checkpoint, and applies the heads of the entries from `next` on.
    fn restart(self, checkpoint: &Encoded, next: u64) -> Self {
        let shard = Shard::open(self.store, self.published);
        let mut machine = shard.machine.lock();
        machine.restore(checkpoint.segments.clone()).unwrap();
        machine.restore_notes(&checkpoint.notes);
        for LogRecord { index, head, .. } in shard.store.read_log(GROUP, next..shard.next(), usize::MAX).unwrap() {
            machine.apply(EntryAt { index, leading: false }, &Batch { head, blob: Blob::default() });
        }
        drop(machine);
        shard
    }

    fn checkpoint(&self) -> (Encoded, u64) {
        let frozen = self.machine.lock().freeze();
        (frozen(), self.next())
    }

    fn next(&self) -> u64 {
        self.published.len().try_into().unwrap()
    }

    fn apply(&mut self, command: Command, blob: Blob) -> u64 {
        let chunk = Chunk { commands: vec![command], slots: blob.slot_count(), ..Chunk::default() };
        let (index, head) = (self.next(), batcher::head(Timestamp(0), [proto::chunk::encode(&chunk)].iter()));
        let record = LogRecord { index, head: head.clone(), blob: blob.as_bytes().clone() };
        self.store.append(GROUP, vec![record], Box::new(drop));
        self.store.sim.sync();
        self.published.push(blob.clone());
        self.machine.lock().apply(EntryAt { index, leading: false }, &Batch { head, blob });
        index
    }

    fn run(&mut self, command: Command) {
        self.apply(command, Blob::default());
    }

    /// Publishes one entry, and returns its index.
    fn publish(&mut self, messages: &[(&[QueueId], usize)]) -> u64 {
        let (command, blob) = enqueue(messages);
        self.apply(command, blob)
    }

    /// An entry with a job and a note, of which the job is consumed.
    fn note_behind_a_job(&mut self) -> u64 {
        let index = self.publish(&[(&[JOBS], 10_000), (&[NOTES], 50)]);
        self.run(Command::Purge { queue: JOBS });
        index
    }

    fn round(&self) {
        let mut round = Box::pin(self.trimmer.round());
        while (&mut round).now_or_never().is_none() {
            assert!(self.store.sim.sync() > 0, "the round waits for something else than the store");
        }
    }

    /// Runs as many rounds as an entry has to wait, and returns how many blobs they have read.
    fn rounds(&self) -> usize {
        (0..2).for_each(|_| self.round());
        self.store.reads.swap(0, Ordering::Relaxed)
    }

    /// Returns the slots that the store has of an entry, after checking that their records are as published.
    fn stored(&self, index: u64) -> Vec<u32> {
        let blob = Blob::from_bytes(self.store.sim.read_blob(GROUP, index).unwrap().unwrap_or_default()).unwrap();
        let kept: Vec<u32> = (0..blob.slot_count()).filter(|slot| blob.kept_record(*slot).is_some()).collect();
        let published = &self.published[usize::try_from(index).unwrap()];
        kept.iter().for_each(|slot| assert_eq!(blob.record(*slot), published.record(*slot)));
        kept
    }
}

/// Messages for these queues, with bodies of these sizes.
fn enqueue(messages: &[(&[QueueId], usize)]) -> (Command, Blob) {
    let (mut enqueue, mut blob) = (Enqueue::default(), BlobBuilder::default());
    for (queues, size) in messages {
        let (key, body) = (blob.slot_count().to_le_bytes(), [Bytes::from(vec![7; *size])]);
        let first_slot = blob.push(&RecordParts { exchange: b"", routing_key: &key, properties: b"", body: &body });
        enqueue.sizes.push(u32::try_from(*size).unwrap());
        let run = |queue: &QueueId| EnqueueRun { queue: *queue, first_slot, count: 1, ..EnqueueRun::default() };
        enqueue.runs.extend(queues.iter().map(run));
    }
    (Command::Enqueue(enqueue), blob.finish())
}

fn attach(queue: QueueId, prefetch: u32) -> Command {
    Command::Attach { queue, number: 1, options: ConsumerOptions { prefetch, ..ConsumerOptions::default() } }
}

fn seqs(first: u64, last: u64) -> Vec<SeqRange> {
    vec![SeqRange { first, last }]
}

#[test]
fn small_messages_of_queues_and_streams_keep_only_their_own_records() {
    let mut shard = Shard::new();
    let index = shard.publish(&[(&[JOBS], 9000), (&[NOTES], 50), (&[JOBS, STREAM], 50), (&[], 9000), (&[JOBS], 9000)]);
    shard.run(Command::Purge { queue: JOBS });
    shard.round();
    assert_eq!(shard.stored(index), [0, 1, 2, 3, 4], "messages get one round in which to be consumed");
    shard.round();
    assert_eq!(shard.stored(index), [1, 2]);
    shard.run(Command::Purge { queue: NOTES });
    shard.run(Command::DeleteQueue { queue: STREAM, if_unused: false, if_empty: false });
    assert_eq!(shard.store.sim.read_blob(GROUP, index).unwrap(), None);
}

#[test]
fn held_returned_delayed_and_dead_messages_of_the_same_queue_are_kept() {
    let mut shard = Shard::new();
    let config = QueueConfig { dead_letter: Some(queue::DeadLetterStrategy::AtLeastOnce), ..QueueConfig::default() };
    shard.run(Command::ConfigureQueue { queue: JOBS, config });
    let (Command::Enqueue(mut messages), blob) = enqueue(&[(&[JOBS][..], 100); 200]) else { unreachable!() };
    messages.runs[199].options.delay = queue::Delay::For(1000);
    let index = shard.apply(Command::Enqueue(messages), blob);
    shard.run(attach(JOBS, 198));
    shard.run(Command::Detach { queue: JOBS, number: 1 });
    shard.run(Command::Return { queue: JOBS, number: 1, ranges: seqs(64, 65), failed: true });
    shard.run(Command::Discard { queue: JOBS, number: 1, ranges: seqs(130, 130) });
    shard.run(Command::Settle { queue: JOBS, number: 1, ranges: seqs(2, 198) });
    shard.rounds();
    assert_eq!(shard.stored(index), [0, 63, 64, 129, 198, 199]);
}

#[test]
fn an_entry_never_keeps_twice_its_live_bytes_and_is_rewritten_once_for_each_halving() {
    let mut shard = Shard::new();
    let sizes = (0..64).map(|slot| (&[JOBS][..], 300 + slot * slot * 37 % 5000));
    let index = shard.publish(&sizes.collect::<Vec<_>>());
    shard.run(attach(JOBS, 64));
    let blob = shard.published[usize::try_from(index).unwrap()].clone();
    let bytes = |slots: &[u32]| slots.iter().map(|slot| blob.record(*slot).unwrap().len()).sum::<usize>();
    let (mut live, mut stored, mut written): (Vec<u32>, _, _) = ((0..64).collect(), shard.stored(index), 0);
    while live.len() > 1 {
        let seq = u64::from(live.remove(live.len() * 5 / 7)) + 1;
        shard.run(Command::Settle { queue: JOBS, number: 1, ranges: seqs(seq, seq) });
        shard.rounds();
        let before = std::mem::replace(&mut stored, shard.stored(index));
        written += if stored == before { 0 } else { bytes(&stored) };
        assert!(
            live.iter().all(|slot| stored.contains(slot)) && bytes(&stored) < 2 * bytes(&live),
            "{live:?} {stored:?}"
        );
    }
    assert!(written <= blob.record_bytes());
}

#[test]
fn entries_that_are_mostly_live_are_not_read() {
    let mut shard = Shard::new();
    shard.publish(&[(&[NOTES][..], 1); 100]);
    shard.publish(&[(&[JOBS, NOTES][..], 1); 100]);
    shard.publish(&[(&[JOBS], 50), (&[NOTES], 10_000)]);
    shard.run(Command::Purge { queue: JOBS });
    assert_eq!(shard.rounds(), 0);
}

#[test]
fn a_restart_trims_what_was_left_and_reads_nothing_that_was_checked() {
    let mut shard = Shard::new();
    let checked = shard.note_behind_a_job();
    let dying_later = shard.publish(&[(&[NOTES], 10_000), (&[STREAM], 50)]);
    shard.publish(&[(&[STREAM][..], 1000); 5]);
    assert_eq!(shard.rounds(), 1);
    let before_checkpoint = shard.note_behind_a_job();
    let (checkpoint, next) = shard.checkpoint();
    let after_checkpoint = shard.note_behind_a_job();
    let mut shard = shard.restart(&checkpoint, next);
    assert_eq!(shard.rounds(), 2);
    assert_eq!([checked, before_checkpoint, after_checkpoint].map(|index| shard.stored(index)), [[1]; 3]);
    shard.run(Command::Purge { queue: NOTES });
    assert_eq!((shard.rounds(), shard.stored(dying_later)), (1, vec![1]));
}

#[test]
fn after_an_upgrade_or_a_snapshot_all_entries_are_checked_once_and_a_backlog_bit_by_bit() {
    let mut shard = Shard::new();
    for _ in 0..20 {
        shard.publish(&[(&[NOTES], 1 << 20)]);
    }
    let index = shard.note_behind_a_job();
    let (checkpoint, next) = shard.checkpoint();
    let shard = shard.restart(&Encoded { notes: Bytes::new(), ..checkpoint }, next);
    assert_eq!([shard.rounds(), shard.rounds(), shard.rounds()], [16, 5, 0]);
    assert_eq!(shard.stored(index), [1]);
}

#[test]
fn notes_stay_small_and_cover_every_unchecked_entry() {
    let mut shard = Shard::new();
    let indexes: Vec<u64> = (0..1100).map(|_| shard.note_behind_a_job()).collect();
    let (checkpoint, next) = shard.checkpoint();
    assert_eq!(checkpoint.notes, [&[1][..], &3_u64.to_le_bytes(), &2201_u64.to_le_bytes()].concat());
    let shard = shard.restart(&checkpoint, next);
    shard.rounds();
    assert!(indexes.into_iter().all(|index| shard.stored(index) == [1]));
}

#[test]
fn a_crash_at_any_point_of_a_round_leaves_the_live_records_and_the_rest_is_trimmed_later() {
    for (syncs, kept) in [(0, 0), (0, 1), (1, 0), (1, 1), (1, 2)] {
        let mut shard = Shard::new();
        let index = shard.note_behind_a_job();
        shard.round();
        let (checkpoint, next) = shard.checkpoint();
        let mut round = Box::pin(shard.trimmer.round());
        for sync in 0..=syncs {
            shard.store.sim.sync_some(sync * 10);
            assert_eq!((&mut round).now_or_never(), None);
        }
        shard.store.sim.crash(kept);
        drop(round);
        let expected: &[u32] = if syncs > 0 && kept > 0 { &[1] } else { &[0, 1] };
        assert_eq!(shard.stored(index), expected);
        let shard = shard.restart(&checkpoint, next);
        shard.rounds();
        assert_eq!(shard.stored(index), [1]);
    }
}

#[test]
fn a_blob_that_dies_while_it_is_trimmed_does_not_come_back() {
    let mut shard = Shard::new();
    let index = shard.note_behind_a_job();
    shard.run(Command::Purge { queue: NOTES });
    let trimmed = shard.published[usize::try_from(index).unwrap()].trimmed(|slot| slot == 1);
    shard.trimmer.replace(vec![(index, trimmed.as_bytes().clone(), 1)]).now_or_never();
    assert_eq!(shard.store.sim.read_blob(GROUP, index).unwrap(), None);
}

#[test]
fn a_record_that_is_still_to_be_delivered_is_not_trimmed() {
    let mut shard = Shard::new();
    let index = shard.note_behind_a_job();
    shard.round();
    let effects = Arc::clone(&shard.trimmer.effects);
    effects.push(Effect::Outcome(Outcome::default()));
    let mut round = Box::pin(shard.trimmer.round());
    assert_eq!(((&mut round).now_or_never(), shard.store.sim.sync()), (None, 0));
    let last = std::iter::from_fn(|| effects.pop()).last();
    let Some(Effect::Barrier(done)) = last else { panic!("it does not wait") };
    assert_eq!(shard.stored(index), [0, 1]);
    done.send(()).unwrap();
    while (&mut round).now_or_never().is_none() {
        shard.store.sim.sync();
    }
    assert_eq!(shard.stored(index), [1]);
}

#[test]
fn in_memory_one_of_many_tiny_messages_keeps_neither_their_records_nor_their_table() {
    let bodies = Arc::new(LocalBodies::new(GroupId(2), crate::bodies::tests::replica().0));
    let (machine, ledger) = (Arc::<Mutex<queue::Machine>>::default(), Arc::<Ledger>::default());
    let mut messages = vec![(&[][..], 1); 10_000];
    messages[9000].0 = &[NOTES];
    let (publish, blob) = enqueue(&messages);
    let commands = vec![Command::CreateQueue { queue: NOTES, config: QueueConfig::default() }, publish];
    let chunk = Chunk { commands, slots: blob.slot_count(), ..Chunk::default() };
    machine.lock().apply_entry(At::default(), &[chunk], &mut Outcome::default());
    ledger.applied(0, blob.slot_count(), &blob);
    bodies.insert(0, blob.as_bytes().clone());
    let replica = Replica::Memory { machine, ledger, bodies: Arc::clone(&bodies) };
    let trimmer = Trimmer { group: GROUP, replica, effects: Arc::default(), is_inline: true };
    (0..2).for_each(|_| assert!(trimmer.round().now_or_never().is_some()));
    assert!(bodies.resident_bytes() < 196);
    assert_eq!(trimmer.replica.read(0).unwrap().record(9000), blob.record(9000));
}

//! Decodes chunks of queue commands, as they come from a peer and lie in the log, and applies them to a machine.

use bytes::Bytes;
use proto::chunk;
use queue::{At, Chunk, Command, EnqueueRun, Machine, Outcome, QueueConfig};
use types::{QueueId, Timestamp};

use crate::{input::Input, memory};

/// The memory for the sizes of all messages that a chunk may enqueue, which a peer may write as one size. They are in a
/// vector that may have to grow. Unit: bytes.
const SIZES_BYTES: usize = 3 * 4 * (1 << 20);
/// The memory for the runs that the target sets of a chunk may stand for. Unit: bytes.
const RUNS_BYTES: usize = 2 * Command::BATCH_COST_MAX / EnqueueRun::COST * size_of::<EnqueueRun>();

/// Decodes each piece of the input as a chunk of queue commands, and applies it to a machine. What decodes must survive
/// a round trip and keep the machine's invariants, and the machine must survive its snapshot. One machine is in the latest
/// format, and one in the first, from which every log is replayed.
pub fn chunks(data: &[u8]) {
    for machine in [Machine::latest(), Machine::new()] {
        replay(machine, data);
    }
}

fn replay(mut machine: Machine, data: &[u8]) {
    let create = Command::CreateQueue { queue: QueueId(1), config: QueueConfig::default() };
    apply(&mut machine, 1, &Chunk { commands: vec![create], ..Chunk::default() });
    for (at, piece) in (2..).zip(Input(data).pieces()) {
        let bytes = Bytes::copy_from_slice(piece);
        let Ok(chunk) = memory::bounded(piece.len(), SIZES_BYTES + RUNS_BYTES, || chunk::decode(bytes)) else {
            continue;
        };
        assert_eq!(chunk::decode(chunk::encode(&chunk)).as_ref(), Ok(&chunk));
        apply(&mut machine, at, &chunk);
    }
    let restored = Machine::restore(machine.snapshot()).expect("we read what we write");
    restored.check().expect("and it is sound");
    assert_eq!(restored.digest(), machine.digest());
    // What a new leader says again is told from the state alone.
    let (mut told, mut told_again) = (Outcome::default(), Outcome::default());
    machine.reissue(&mut told);
    restored.reissue(&mut told_again);
    assert_eq!(told, told_again);
}

fn apply(machine: &mut Machine, index: u64, chunk: &Chunk) {
    let mut out = Outcome::default();
    let at = At { index, proposed_at: Timestamp(1_000_000 + 100 * index) };
    machine.apply_entry(at, std::slice::from_ref(chunk), &mut out);
    machine.check().unwrap_or_else(|broken| panic!("{broken} after {chunk:?}"));
    let mut dead = out.dead.clone();
    dead.sort_unstable();
    dead.dedup();
    assert_eq!(dead.len(), out.dead.len(), "an entry is dead once");
}

//! Logs in which a command comes before the group's leader has followed the cluster's switch, and so switches the group itself.

use capabilities::DataFormat;
use queue::{
    Changes, Command, DeadLetterSource, EnqueueOptions, Move, QueueConfig, Restart, Retention, TransactionStep,
};
use types::{QueueId, Timestamp};

use super::{A, ANN, B, C, claim, forward, plain};
use crate::{
    log::{Entry, write_if_missing},
    record::{
        START,
        group::{Group, attach, create, keyed, messages, publish},
    },
};

const RETENTION: Retention = Retention { age_ms: None, bytes: None, segment_bytes: 1000 };

pub(in crate::record) fn write_missing() {
    let enqueue = messages(A, vec![10], EnqueueOptions::default());
    let restart =
        Restart { generation: 1, now: Timestamp(START), next_queue: C, queues: [A, B].into(), ..Restart::default() };
    for (name, format, command) in [
        (
            "stream",
            DataFormat::V3,
            Command::Stream(stream::Command::Create { stream: C, first_offset: 0, retention: RETENTION }),
        ),
        ("move", DataFormat::V3, Command::Move(Move::Freeze { attempt: 1, queue: B })),
        ("claim", DataFormat::V3, keyed(A, 1, queue::KeyedCommand::Claim(claim("lamp")))),
        ("lease", DataFormat::V3, Command::Lease { queue: A, number: 1, ms: 500, evicts: false, holder: None }),
        ("link", DataFormat::V3, forward(A, 1, vec![1])),
        ("restart", DataFormat::V4, Command::Restart(Box::new(restart))),
        ("commit", DataFormat::V4, TransactionStep::Commit(Changes { enqueue, ..Changes::default() }).into()),
        ("evict", DataFormat::V4, Command::Evict { queue: A }),
        ("forget-keys", DataFormat::V5, Command::ForgetKeys { queue: A }),
        (
            "floor",
            DataFormat::V6,
            Command::Stream(stream::Command::Create { stream: C, first_offset: 1 << 44, retention: RETENTION }),
        ),
    ] {
        write_if_missing::<queue::Machine>(&format!("2-to-{format}-by-{name}"), || switch(format, command));
    }
}

/// The group has a stream and a row of dead letters, which the switches to formats 3 and 4 act on.
fn switch(format: DataFormat, command: Command) -> Vec<Entry> {
    let mut group = Group::new(DataFormat::V2);
    let mut letter = messages(A, vec![10], EnqueueOptions::default());
    letter.source = Some(DeadLetterSource { queue: QueueId(9), numbers: vec![1], in_flight: Vec::new() });
    group.run(ANN, [create(A, plain()), create(B, QueueConfig::of_stream(RETENTION))]);
    group.run(ANN, [attach(A, 1, 1), publish(A, 2), publish(B, 2), Command::Enqueue(letter)]);
    group.run(ANN, [command]);
    group.follow(format);
    group.run(ANN, [publish(A, 1), publish(B, 1)]);
    group.entries
}

//! The random commands for streams. Those of format 2 go on after the switch, as they do from a client that has not heard of it.

use capabilities::DataFormat;
use queue::{Command, ConsumerOptions, EnqueueOptions, Mark, QueueConfig, Retention};
use stream::{Answer, Append, EntryKind, Key, Membership, Messages, Name, NameHash, Query, Role};

use super::{Action, Proposal, Seeded};
use crate::{
    queue_replica::STREAM_NAMES,
    record::group::{create, messages},
};

pub(super) const ACTIONS: &[Action] = &[
    (DataFormat::V2, 3, declare),
    (DataFormat::V2, 16, use_by_hash),
    (DataFormat::V2, 4, steer_consumer),
    (DataFormat::V3, 12, use_by_name),
];

fn is_old_form(s: &mut Seeded) -> bool {
    !s.group.is_from(DataFormat::V3) || s.one_in(6)
}

fn name(s: &mut Seeded) -> Name {
    Name::new(s.pick(&STREAM_NAMES).as_bytes()).expect("the name is short")
}

/// Returns publishing ids that mostly rise from one batch to the next.
fn ids(s: &mut Seeded) -> Vec<u64> {
    (s.group.index + s.number(60)..).take(s.pick(&[1, 3, 6])).collect()
}

fn declare(s: &mut Seeded) -> Proposal {
    let retention = Retention {
        age_ms: s.rarely(2, &[3000, 15_000]),
        bytes: s.rarely(2, &[800]),
        segment_bytes: s.pick(&[1, 300]),
    };
    let config = QueueConfig::of_stream(retention);
    let streams = s.all(true);
    let command = match (streams.len() < 2, is_old_form(s)) {
        (true, true) => create(s.new_queue(), config),
        (true, false) => Command::Stream(stream::Command::Create { stream: s.new_queue(), first_offset: 0, retention }),
        (false, true) => Command::ConfigureQueue { queue: s.pick(&streams), config },
        (false, false) => Command::Stream(stream::Command::Configure { stream: s.pick(&streams), retention }),
    };
    s.by_anyone(command)
}

fn use_by_hash(s: &mut Seeded) -> Proposal {
    let (queue, name) = (s.any(&s.all(true)).filter(|_| is_old_form(s))?, name(s));
    let mark = |kind| Mark::from(NameHash::of_entry(queue, kind, &name));
    let (offset, id) = (mark(EntryKind::Offset), mark(EntryKind::PublishingId));
    let commands = match s.number(8) {
        0 => vec![offset.clear()],
        1 | 2 => [offset.keep_with(queue)].into_iter().chain(offset.set(s.number(50))).collect(),
        3 | 4 => {
            let priority = if s.one_in(4) { 0 } else { NameHash::of_group(queue, &name).bits().cast_signed() };
            let options = ConsumerOptions { no_ack: true, priority, ..ConsumerOptions::default() };
            vec![Command::Attach { queue, number: s.serial(), options }]
        }
        _ => {
            let ids = ids(s);
            let mut enqueue = messages(queue, vec![20; ids.len()], EnqueueOptions::default());
            enqueue.source = Some(id.source(ids));
            vec![id.keep_with(queue), Command::Enqueue(enqueue)]
        }
    };
    Some((s.session(), commands))
}

fn use_by_name(s: &mut Seeded) -> Proposal {
    let (stream, name) = (s.any(&s.all(true))?, name(s));
    let command = match s.number(8) {
        0 => {
            let kind = s.pick(&[EntryKind::Offset, EntryKind::PublishingId]);
            let keys = [Key::Hash(NameHash::of_entry(stream, kind, &name)), Key::Name(name)];
            stream::Command::DeleteEntry { stream, kind, key: s.pick(&keys) }
        }
        1 | 2 => stream::Command::StoreOffset { stream, name, offset: s.number(50) },
        3..=5 => {
            let group = (!s.one_in(4)).then(|| Membership { name, partition: s.pick(&[0, 1, 2]) });
            stream::Command::Subscribe { stream, number: s.serial(), exclusive: s.one_in(12), group }
        }
        _ => {
            let ids = ids(s);
            let messages = Messages { first_slot: 0, sizes: vec![20; ids.len()], ids, batch_max: 4 };
            stream::Command::Append(Append { stream, publisher: name, messages })
        }
    };
    s.by_anyone(Command::Stream(command))
}

fn steer_consumer(s: &mut Seeded) -> Proposal {
    let queue = s.any(&s.all(true))?;
    let consumer = s.consumer_of(queue)?.key;
    let number = consumer.number;
    let command = match s.group.machine.query_stream(queue, &Query::Role { consumer, known: None }) {
        _ if s.one_in(3) => Command::Detach { queue, number },
        _ if is_old_form(s) => Command::Credit { queue, number, up_to: s.number(4) },
        Answer::Role(Role::Active { epoch } | Role::Revoked { epoch }) => {
            Command::Stream(stream::Command::Release { stream: queue, number, epoch })
        }
        _ => return None,
    };
    Some((consumer.session, vec![command]))
}

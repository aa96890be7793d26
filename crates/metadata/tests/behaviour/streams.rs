//! When a cluster takes streams, and how it stores them.

use capabilities::DataFormat;
use metadata::{Command, DeclareQueue, Machine, PutGlobalParameter, QueueType, Record, Refusal, senders::KEY_PREFIX};
use types::ShortStr;

use crate::world::{World, queue, table, text};

fn stream() -> DeclareQueue {
    DeclareQueue { arguments: table(&[("x-queue-type", text("stream"))]), ..queue("s") }
}

fn stored_type(machine: &Machine) -> Option<QueueType> {
    machine
        .records()
        .find_map(|record| if let Record::Queue(queue) = record { Some(queue.declared_type) } else { None })
}

#[test]
fn streams_are_refused_in_format_1_and_need_no_signing_key_in_format_3() {
    let mut world = World::in_format_1();
    assert!(matches!(world.refused(Command::DeclareQueue(stream())), Refusal::InvalidArg { .. }));
    world.apply(Command::adopt(DataFormat::V3));
    assert!(world.machine.has(DataFormat::V3) && !world.machine.cluster().is_recorded());
    let id = world.declare(stream());
    assert_eq!(world.machine.queue_by_id(id).map(|queue| queue.declared_type), Some(QueueType::Stream));
    let transient = DeclareQueue { name: ShortStr::from_static("t"), durable: false, ..stream() };
    assert!(matches!(world.refused(Command::DeclareQueue(transient)), Refusal::InvalidProperty { .. }));
}

#[test]
fn a_stream_is_stored_as_a_quorum_queue_until_the_switch() {
    let mut world = World::in_format_1();
    let name = ShortStr::from_bytes([KEY_PREFIX, b"1".as_slice()].concat().into()).expect("the name is short");
    world.apply(Command::PutGlobalParameter(PutGlobalParameter { name, value: "{}".to_owned() }));
    world.declare(stream());
    for expected in [QueueType::Quorum, QueueType::Stream] {
        assert_eq!(stored_type(&world.machine), Some(expected));
        assert_eq!(Machine::from_records(world.machine.records()).as_ref(), Ok(&world.machine));
        world.apply(Command::adopt(DataFormat::V3));
    }
}

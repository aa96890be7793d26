//! A command that is applied in steps has the result of one that is applied at once, and no step grows with the metadata.

use metadata::{
    Bind, Command, DeclareQueue, DeleteExchange, Home, Machine, NodeGone, Progress, PutPolicy, Reply, Target,
};
use types::{FieldValue, NodeId, QueueId, ShortStr, Timestamp};

use crate::world::{NODE, VHOST, World, bind, connection, exchange, queue, s, table, to_queue};

const NOW: Timestamp = Timestamp(1);
const CHANGES_MAX: usize = 2100;

/// Makes one queue with `count` bindings, and `count` transient queues with one each, of which half are exclusive.
fn large(count: usize) -> Machine {
    let mut machine = World::new().machine;
    machine.apply(&Command::DeclareExchange(exchange("e", "topic")), NOW);
    machine.apply(&Command::DeclareQueue(DeclareQueue { exclusive: true, ..queue("wide") }), NOW);
    for number in 0..count {
        let name = ShortStr::copy_from(&format!("q{number}")).expect("the name is short");
        let declare = DeclareQueue { name: name.clone(), durable: false, exclusive: number % 2 == 0, ..queue("") };
        machine.apply(&Command::DeclareQueue(declare), NOW);
        machine.apply(&Command::Bind(Bind { routing_key: name.clone(), ..bind("e", to_queue("wide"), "") }), NOW);
        machine.apply(&Command::Bind(bind("e", Target::Queue(name), "k")), NOW);
    }
    machine
}

fn commands() -> Vec<Command> {
    let definition = table(&[("max-length", FieldValue::I32(1))]);
    let home = Home { node: NODE, boot: 10 };
    vec![
        Command::DeleteQueue { queue: QueueId(1) },
        Command::DeleteExchange(DeleteExchange { vhost: VHOST, name: s("e"), if_unused: false }),
        Command::DeleteVhost { vhost: VHOST },
        Command::DeleteExclusive { connection: connection(1) },
        Command::NodeGone(NodeGone { home, heir: None }),
        Command::NodeGone(NodeGone { home, heir: Some(Home { node: NodeId(2), boot: 1 }) }),
        Command::PutPolicy(PutPolicy {
            vhost: VHOST,
            name: s("p"),
            pattern: String::new(),
            priority: 0,
            apply_to: s("all"),
            operator: false,
            definition,
        }),
    ]
}

fn in_steps(machine: &mut Machine, command: &Command) -> (Reply, Vec<usize>) {
    let (mut progress, mut changes) = (Progress::default(), Vec::new());
    loop {
        let (reply, events) = machine.apply_step(command, NOW, &mut progress);
        changes.push(events.len());
        if let Some(reply) = reply {
            return (reply, changes);
        }
    }
}

#[test]
fn steps_are_bounded_and_change_nothing_about_the_result() {
    for machine in [1200, 12_000].map(large) {
        for command in commands() {
            let (mut at_once, mut stepped) = (machine.clone(), machine.clone());
            let (expected, events) = at_once.apply(&command, NOW);
            let (reply, changes) = in_steps(&mut stepped, &command);
            assert!(reply == expected && stepped == at_once, "{command:?}");
            assert_eq!(changes.iter().sum::<usize>(), events.len(), "{command:?}");
            assert!(changes.len() > 1 && changes.iter().all(|step| *step <= CHANGES_MAX), "{command:?}: {changes:?}");
        }
    }
}

#[test]
fn a_refused_deletion_takes_no_step() {
    let mut machine = large(1200);
    let command = Command::DeleteExchange(DeleteExchange { vhost: VHOST, name: s("e"), if_unused: true });
    assert!(matches!(in_steps(&mut machine, &command), (Reply::Refused(_), changes) if changes == [0]));
}

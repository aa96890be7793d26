//! S34-last: the cluster of the last release is upgraded and grows from three nodes to five. Then its
//! queues and its stream move to the new groups, with the messages that the release has written.

use anyhow::Result;

use super::{Upgrade, backlog};
use crate::{
    api::groups::Move,
    host::Need,
    numbered::{self, Expected},
    scenario::{Scenario, bounds, growth, moves},
    stage::Stage,
    streams::STREAM,
    world::Version,
};

pub(in crate::scenario) const FROM_LAST: Scenario = Scenario {
    nodes: NODES,
    joiners: 2,
    ..Scenario::new("S34-last", "an upgrade from the last release, and growth", Need::Processes, upgrade_and_grow)
        .upgrading()
};

const NODES: usize = 5;
/// A queue to which only the release writes.
const QUEUE: &str = "old";
const MESSAGES: usize = 5000;

fn upgrade_and_grow(stage: &mut Stage) -> Result<()> {
    numbered::fill(stage.world.amqp(1), QUEUE, MESSAGES)?;
    let mut upgrade = Upgrade::begin(stage)?;
    upgrade.restart_each(stage, Version::New, None)?;
    upgrade.wait_for_switch(stage)?;
    let added = growth::grow(stage, NODES)?;
    let names = [QUEUE, STREAM, backlog::QUEUE].into_iter().chain(stage.plan.queues.iter().map(|queue| &*queue.name));
    let all: Vec<Move> =
        names.zip(added.iter().cycle()).map(|(name, &to)| Move { name: name.to_owned(), to }).collect();
    stage.fault("all queues and the stream move to new groups", bounds::MOVE, |stage| moves::apply(stage, &all))?;
    upgrade.step(stage)?;
    Expected::new([MESSAGES]).drain(stage.world.amqp(NODES), QUEUE)?;
    println!("   the {MESSAGES} messages that the release has written are complete and in order");
    upgrade.finish(stage)
}

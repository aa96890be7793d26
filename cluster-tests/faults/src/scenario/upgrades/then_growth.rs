//! S34-last, -third, -second and -first: the cluster of a release is upgraded and grows from three nodes to five. Then its
//! queues and its stream move to the new groups, with the messages that the release has written.

use anyhow::Result;

use super::{Upgrade, backlog};
use crate::{
    api::groups::Move,
    host::Need,
    numbered::{self, Expected},
    scenario::{Release, Scenario, bounds, growth, moves},
    stage::Stage,
    streams::STREAM,
    world::Version,
};

pub(in crate::scenario) const FROM_LAST: Scenario =
    growing("S34-last", "an upgrade from the last release, and growth", Release::Last);
pub(in crate::scenario) const FROM_THIRD: Scenario =
    growing("S34-third", "an upgrade from the third release, and growth", Release::Third);
pub(in crate::scenario) const FROM_SECOND: Scenario =
    growing("S34-second", "an upgrade from the second release, and growth", Release::Second);
pub(in crate::scenario) const FROM_FIRST: Scenario =
    growing("S34-first", "an upgrade from the first release, and growth", Release::First);

const NODES: usize = 5;
/// A queue to which only the release writes.
const QUEUE: &str = "old";
const MESSAGES: usize = 5000;

const fn growing(id: &'static str, title: &'static str, release: Release) -> Scenario {
    Scenario {
        nodes: NODES,
        joiners: 2,
        ..Scenario::new(id, title, Need::Processes, upgrade_and_grow).upgrading(release)
    }
}

fn upgrade_and_grow(stage: &mut Stage) -> Result<()> {
    numbered::fill(stage.world.amqp(1), QUEUE, MESSAGES)?;
    let mut upgrade = Upgrade::begin(stage, true)?;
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

//! A stream with a publisher and a reader on each node, under the faults of other scenarios. Afterwards each replica is
//! read from its start: all have every confirmed message once, at the offset at which any reader has ever seen it.

use std::time::Duration;

use anyhow::Result;

use super::{Scenario, mixed, partitions, power, snapshots};
use crate::{stage::Stage, streams::Streams};

pub(super) const MIXED: Scenario = Scenario {
    id: "S27-stream",
    title: "a stream under two faults at once",
    run: |stage| beside(stage, &mixed::MIXED),
    ..mixed::MIXED
};
pub(super) const PARTITIONS: Scenario = Scenario {
    id: "S27-stream-partition",
    title: "a stream while leaders are cut off",
    run: |stage| beside(stage, &partitions::LEADER),
    ..partitions::LEADER
};
pub(super) const POWER: Scenario = Scenario {
    id: "S27-stream-power",
    title: "a stream while all nodes lose power",
    run: |stage| beside(stage, &power::ALL),
    ..power::ALL
};
pub(super) const SNAPSHOTS: Scenario = Scenario {
    id: "S27-stream-snapshot",
    title: "a stream whose replicas catch up by snapshots",
    run: |stage| beside(stage, &snapshots::SNAPSHOTS),
    ..snapshots::SNAPSHOTS
};

fn beside(stage: &mut Stage, faults: &Scenario) -> Result<()> {
    let streams = Streams::start(&stage.world, None)?;
    (faults.run)(stage)?;
    stage.flowing()?;
    stage.world.wait_ready(&stage.world.all(), Duration::from_secs(30))?;
    streams.finish(stage)
}

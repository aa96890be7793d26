//! S36: MQTT clients lose their node. Their sessions, acknowledged messages, retained messages and wills outlive it.

use anyhow::Result;

use super::{Scenario, bounds};
use crate::{
    host::Need,
    mqtt::{Mqtt, Probe},
    stage::Stage,
};

/// The queue that holds client ids, wills and retained messages.
const STATE: &str = "amq.state";

pub(super) const KILL: Scenario =
    Scenario::new("S36-kill", "MQTT while the leader of its state is killed", Need::Processes, kill)
        .with_mqtt()
        .quick();
pub(super) const ROLLING: Scenario =
    Scenario::new("S36-rolling", "MQTT while each node is killed in turn", Need::Processes, rolling).with_mqtt();
pub(super) const PARTITION: Scenario =
    Scenario::new("S36-partition", "MQTT while a node is cut off", Need::Network, partition).with_mqtt();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The node is killed, and restarted as soon as its clients have moved.
    Restart,
    /// The node is killed, and stays down until the others have published its will.
    Kill,
    /// The node is cut off from the others until then, and clients still reach it.
    Partition,
}

fn kill(stage: &mut Stage) -> Result<()> {
    run(stage, Fault::Restart, 1)
}

fn rolling(stage: &mut Stage) -> Result<()> {
    run(stage, Fault::Kill, 3)
}

fn partition(stage: &mut Stage) -> Result<()> {
    run(stage, Fault::Partition, 2)
}

/// Makes the fault on `count` nodes in turn, beginning with the leader of the state.
fn run(stage: &mut Stage, fault: Fault, count: usize) -> Result<()> {
    let mqtt = Mqtt::start(&stage.world)?;
    mqtt.wait_for_progress(stage)?;
    let mut nodes = stage.world.all().into_iter().cycle().skip(stage.leader_of(STATE)? - 1).take(count);
    let done = nodes.try_for_each(|node| lose(stage, &mqtt, node, fault));
    // The histories are checked after a failure too, since they may explain it.
    let finished = mqtt.finish(stage);
    done.and(finished)
}

fn lose(stage: &mut Stage, mqtt: &Mqtt, node: usize, fault: Fault) -> Result<()> {
    let (others, probe) = (stage.world.others(&[node]), Probe::place(mqtt, node)?);
    let is_cut = fault == Fault::Partition;
    let (what, bound) = if is_cut { ("cut off from the others", bounds::SILENCE) } else { ("killed", bounds::KILL) };
    stage.fault(format!("node{node} is {what}"), bound, |stage| {
        if is_cut { stage.world.partition(&[node], &others) } else { stage.world.kill(&[node]) }?;
        mqtt.wait_for_progress(stage)?;
        others.iter().try_for_each(|other| probe.expect_retained(mqtt, *other))?;
        if fault != Fault::Restart {
            probe.expect_will(mqtt, others[0])?;
        }
        if is_cut { stage.world.heal() } else { stage.world.restart(&[node]) }
    })?;
    if fault == Fault::Restart {
        probe.expect_will(mqtt, others[0])?;
    }
    probe.expect_retained(mqtt, node)?;
    mqtt.go_home();
    mqtt.wait_for_progress(stage)
}

//! S1, S2 and S3: networks fall apart.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::{Scenario, bounds};
use crate::{
    host::Need,
    plan::{ConsumerPlan, Plan, PublisherPlan, QueuePlan},
    stage::Stage,
    world::net::{End, Fate},
};

pub(super) const MINORITY: Scenario =
    Scenario::new("S1", "a leader on the smaller side of a partition", Need::Network, minority).quick();
pub(super) const DEPOSED: Scenario = Scenario {
    plan: with_standby_consumers,
    ..Scenario::new("S2-deposed", "a leader returns after its consumers have timed out", Need::Network, deposed_leader)
};
pub(super) const LEADER: Scenario =
    Scenario::new("S2-leader", "a leader that nobody reaches", Need::Network, isolated_leader);
pub(super) const FOLLOWER: Scenario =
    Scenario::new("S2-follower", "a node that nobody reaches", Need::Network, isolated_follower);
pub(super) const RING: Scenario = Scenario {
    nodes: 5,
    ..Scenario::new("S3-ring", "each of five nodes sees another majority", Need::Network, majorities_ring)
};
pub(super) const BRIDGE: Scenario = Scenario {
    nodes: 5,
    ..Scenario::new(
        "S3-bridge",
        "one of five nodes sees both halves, which do not see each other",
        Need::Network,
        bridge,
    )
};

/// Cuts a leader off from the other nodes, while clients reach both sides.
fn minority(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let leader = stage.leader()?;
        stage.fault(format!("node{leader} is cut off from the others"), bounds::SILENCE, |stage| {
            let others = stage.world.others(&[leader]);
            stage.world.partition(&[leader], &others)?;
            let apart = stage.random_ms(2500, 8000);
            stage.work_for(apart);
            stage.world.heal()
        })?;
    }
    Ok(())
}

/// Makes queues whose messages go to a consumer on node2. The other nodes' consumers commit their acknowledgements, so I7
/// finds the outdated deliveries of that node.
fn with_standby_consumers() -> Plan {
    let preferred = ConsumerPlan { priority: 1, ..ConsumerPlan::default() };
    let standby = ConsumerPlan { is_fenced: true, ..ConsumerPlan::default() };
    let queue = |number| QueuePlan {
        publishers: vec![PublisherPlan { rate: 30, ..PublisherPlan::default() }; 3],
        consumers: vec![preferred, standby, standby],
        ..QueuePlan::new(&format!("standby{number}"))
    };
    Plan { queues: (0..6).map(queue).collect(), ..Plan::default() }
}

/// Cuts a leader off so that the others commit its last entries without its knowledge. It returns after their messages have
/// gone to other consumers, and must not deliver them to its own.
fn deposed_leader(stage: &mut Stage) -> Result<()> {
    /// Longer than the others wait for the node's consumers.
    const APART: Duration = Duration::from_secs(13);
    let leader = 2;
    // The groups that balancing gives this node may hold none of the queues.
    let queue = stage.plan.queues[0].name.clone();
    let api = stage.world.api(leader);
    api.transfer_leader(api.group_of(&queue)?, leader)?;
    let leads = |stage: &Stage| stage.leader_of(&queue).ok() == Some(leader);
    while stage.goes_on() {
        stage.fault(format!("node{leader} stops receiving, and then sending"), None, |stage| {
            ensure!(stage.wait(Duration::from_secs(60), leads), "node{leader} does not lead {queue}");
            let others = stage.world.others(&[leader]);
            for other in &others {
                stage.world.break_link(End::Node(*other), End::Node(leader), Fate::Cut)?;
            }
            stage.work_for(Duration::from_millis(100));
            stage.world.partition(&[leader], &others)?;
            stage.work_for(APART);
            // It catches up over the others' connections, before it learns over its own that its consumers have ended.
            for other in &others {
                stage.world.break_link(End::Node(leader), End::Node(*other), Fate::NoConnect)?;
                stage.world.repair_link(End::Node(*other), End::Node(leader))?;
            }
            stage.work_for(Duration::from_secs(3));
            stage.world.heal()
        })?;
    }
    Ok(())
}

fn isolated_leader(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let leader = stage.leader()?;
        isolate(stage, leader)?;
    }
    Ok(())
}

fn isolated_follower(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let leader = stage.leader()?;
        let follower = stage.world.others(&[leader])[0];
        isolate(stage, follower)?;
    }
    Ok(())
}

/// Cuts a node off from the other nodes and from clients.
fn isolate(stage: &mut Stage, node: usize) -> Result<()> {
    stage.fault(format!("node{node} is isolated"), bounds::SILENCE, |stage| {
        let others = stage.world.others(&[node]);
        stage.world.break_link(End::Clients, End::Node(node), Fate::Cut)?;
        stage.world.break_link(End::Node(node), End::Clients, Fate::Cut)?;
        stage.world.partition(&[node], &others)?;
        let apart = stage.random_ms(2500, 12_000);
        stage.work_for(apart);
        stage.world.heal()
    })
}

/// Lets each node see only its two neighbours in a ring, so that each has a majority, but not the same as any other.
fn majorities_ring(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        stage.fault("a ring of majorities", None, |stage| {
            let nodes = stage.world.all().len();
            for node in 0..nodes {
                // In a ring of five, who is not a neighbour is two steps away, in either direction.
                stage.world.partition(&[node + 1], &[(node + 2) % nodes + 1])?;
            }
            stage.work_for(Duration::from_secs(8));
            stage.world.heal()
        })?;
    }
    Ok(())
}

fn bridge(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let bridge = stage.any_node();
        stage.fault(format!("only node{bridge} sees both halves"), None, |stage| {
            let others = stage.world.others(&[bridge]);
            let (one, other) = others.split_at(others.len() / 2);
            stage.world.partition(one, other)?;
            stage.work_for(Duration::from_secs(8));
            stage.world.heal()
        })?;
    }
    Ok(())
}

//! S41: ordered groups keep their order and one consumer at a time, while leaders fail and queues move.

use std::num::NonZeroU64;

use anyhow::Result;
use types::FieldValue;

use super::{Scenario, bounds, moves};
use crate::{
    host::Need,
    plan::{ConsumerPlan, Plan, QueuePlan},
    stage::Stage,
};

pub(super) const ORDERED: Scenario =
    Scenario { plan, ..Scenario::new("S41", "ordered groups through kills, partitions and moves", Need::Network, run) };

/// Makes the plan. Consumers with transactions hold their groups for long, and the others pass them on quickly.
fn plan() -> Plan {
    let queue = |mode: &'static str, consumer| {
        let queue = QueuePlan { groups: NonZeroU64::new(7), consumers: vec![consumer; 4], ..QueuePlan::new(mode) };
        queue.argument("x-message-groups", FieldValue::LongStr(mode.into()))
    };
    let quick = ConsumerPlan { prefetch: 3, requeue_percent: 10, crash_per_10_000: 15, ..ConsumerPlan::default() };
    let holding = ConsumerPlan { prefetch: 20, is_fenced: true, ..quick };
    Plan { queues: vec![queue("ordered", holding), queue("ordered-fair", quick)], ..Plan::default() }
}

fn run(stage: &mut Stage) -> Result<()> {
    let queues = stage.plan.queues.clone();
    for queue in queues.iter().cycle() {
        kill_during_moves(stage, &queue.name)?;
        cut_off(stage, &queue.name)?;
        if !stage.goes_on() {
            break;
        }
    }
    Ok(())
}

fn kill_during_moves(stage: &mut Stage, queue: &str) -> Result<()> {
    stage.fault(format!("the leader of {queue} is killed while queues move"), bounds::MOVE + bounds::KILL, |stage| {
        let leader = stage.leader_of(queue)?;
        let api = stage.world.api(stage.world.others(&[leader])[0]);
        let ordered = moves::order_round(stage, &api)?;
        stage.world.kill(&[leader])?;
        moves::wait_for(stage, &api, &ordered, moves::ROUND_TIMEOUT)?;
        stage.world.restart(&[leader])
    })
}

/// The node may return before or after its consumers lose their groups.
fn cut_off(stage: &mut Stage, queue: &str) -> Result<()> {
    stage.fault(format!("the leader of {queue} is cut off from the others"), bounds::SILENCE, |stage| {
        let leader = stage.leader_of(queue)?;
        stage.world.partition(&[leader], &stage.world.others(&[leader]))?;
        let apart = stage.random_ms(2500, 12_000);
        stage.work_for(apart);
        stage.world.heal()
    })
}

//! An operator who keeps moving the queues and streams that the other clients use, cancels moves, and changes replica counts.

use std::time::Duration;

use capabilities::DataFormat;
use metadata::Replicas;
use rand::{
    RngExt,
    seq::{IndexedRandom, IteratorRandom},
};
use replication::{Groups, Metadata, MoveTarget, Replication};
use tokio::time::sleep;
use types::QueueId;

use super::{Agent, disaster::BACKLOGS};
use crate::{expectations::Expectation, plan::Fault, world::Phase};

pub(super) async fn run(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    while agent.world.phase() == Phase::Work {
        if running.replication.adopt(DataFormat::LATEST).await
            && let Some((queue, target)) = draw(&mut agent, &running.replication)
        {
            let told = running.replication.move_queue(queue, target).await;
            agent.event(format_args!("queue {queue} is to move to {target:?}: {told:?}"));
        }
        sleep(Duration::from_millis(agent.random.random_range(50..1500))).await;
    }
}

fn draw(Agent { random, plan, .. }: &mut Agent, replication: &Replication) -> Option<(QueueId, MoveTarget)> {
    let metadata = replication.read();
    let has_own_queues = plan.has_bank || plan.has_mqtt || plan.has_message_groups || plan.swarm.is_some();
    let takes_any = plan.has_backups || has_own_queues || random.random_bool(0.25);
    let is_busy = |queue: &metadata::Queue| {
        let is_of_link = queue.vhost != "/";
        is_of_link || queue.is_stream() || plan.queues.iter().any(|busy| queue.name.as_bytes() == busy.name.as_bytes())
    };
    let may_move = |queue: &&metadata::Queue| match plan.disaster {
        Some(_) => !BACKLOGS.iter().any(|name| queue.name == *name),
        None => takes_any || is_busy(queue),
    };
    let queue = metadata.queues().filter(may_move).choose(random)?;
    let has = |is_it: fn(&Fault) -> bool| plan.faults.iter().any(|(_, fault)| is_it(fault));
    let loses_disk = has(|fault| matches!(fault, Fault::Wipe { .. } | Fault::Revert { .. }));
    // A node saves the number of groups with a blocking write. The simulated store cannot block, and would sync a disk that hangs.
    let may_add_groups = !has(|fault| matches!(fault, Fault::Expect(Expectation::Stuck { .. })));
    let target = match random.random_range(0..20) {
        0 => MoveTarget::Stay,
        1 if may_add_groups && !loses_disk => MoveTarget::Replicas(Replicas::ONE),
        2 if may_add_groups => MoveTarget::Replicas(Replicas::at_least(*[3, 5, 7].choose(random)?)),
        _ => MoveTarget::Group(replication.shards().into_iter().filter(|group| *group != queue.group).choose(random)?),
    };
    Some((queue.id, target))
}

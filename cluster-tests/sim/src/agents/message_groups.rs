//! The clients of the seeds with [message groups](crate::message_groups).

mod auditor;
mod consumer;
mod publisher;

use std::time::Duration;

use tokio::{task::spawn_local, time::Instant};

use super::Agent;
use crate::message_groups::{DRAINING_SELECTORS, QUEUES};

pub(super) fn start(agent: impl Fn() -> Agent) {
    spawn_local(publisher::run(agent()));
    spawn_local(auditor::run(agent()));
    for queue in QUEUES {
        for selector in DRAINING_SELECTORS {
            spawn_local(consumer::run(agent(), queue, selector));
        }
    }
}

/// Draws the end of a client's pause, which is often just before the next fault.
fn pause_end(agent: &mut Agent, pause_max: Duration) -> Instant {
    let now = agent.world.trace.elapsed();
    Instant::now() + agent.plan.next_action_at(now, pause_max, &mut agent.random).saturating_sub(now)
}

//! An operator who sets up the queues of a swarm seed, carries out its actions, and at the end lifts all that stops a consumer.

use std::time::Duration;

use broker_core::AdminError;
use capabilities::DataFormat;
use metadata::{Command, Permissions, PutPolicy, SetPermissions, SetVhostLimit, VhostLimit};
use tokio::time::sleep;

use super::{AGAIN, Agent};
use crate::{
    client::short,
    plan::swarm::Action,
    swarm::{queue_name, settings::Source},
};

/// The pause before restrictions are lifted again: a change that was not answered may still take effect.
const LIFT_AGAIN: Duration = Duration::from_secs(3);
/// An action that its node has missed by more is left out.
const LATE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn run(agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    while !agent.broker.read_metadata().is_bootstrapped() || !running.replication.adopt(DataFormat::LATEST).await {
        sleep(AGAIN).await;
    }
    while !agent.world.swarm.lock().is_set_up {
        if set_up(&agent).await {
            agent.world.swarm.lock().is_set_up = true;
        } else {
            sleep(AGAIN).await;
        }
    }
    let actions = agent.swarm().actions.iter().filter(|(_, node, _)| *node == agent.at);
    for (at, _, action) in actions.clone() {
        sleep(at.saturating_sub(agent.now())).await;
        if agent.is_working() && agent.now() < *at + LATE_MAX {
            act(&agent, *action).await;
        }
    }
    loop {
        while agent.is_working() {
            sleep(AGAIN).await;
        }
        for (_, _, action) in actions.clone() {
            if let Action::Pause(_, false)
            | Action::SetRights { reads: true, writes: true }
            | Action::SetQuota(_, None) = action
            {
                act(&agent, *action).await;
            }
        }
        sleep(LIFT_AGAIN).await;
    }
}

async fn set_up(agent: &Agent) -> bool {
    let queues = agent.swarm().queues.iter().enumerate();
    let policies = queues.clone().map(|(at, _)| Action::SetPolicy(at, 0));
    let declarations = queues.filter(|(_, queue)| !queue.is_late).map(|(at, _)| Action::Declare(at));
    for action in policies.chain(declarations) {
        if !act(agent, action).await {
            return false;
        }
    }
    true
}

/// Returns whether the action has succeeded.
async fn act(agent: &Agent, action: Action) -> bool {
    agent.event(format_args!("begins {action:?}"));
    let result = match action {
        Action::Declare(queue) => return agent.declare(queue).await.inspect_err(|gone| agent.lost(gone)).is_ok(),
        Action::Purge(queue) => remove(agent, queue, false).await,
        Action::Delete(queue) => remove(agent, queue, true).await,
        Action::SetPolicy(queue, number) => set_policy(agent, queue, number).await,
        Action::Pause(queue, is_paused) => match id_of(agent, queue) {
            Some(queue) => change(agent, Command::PauseQueue { queue, is_paused }).await,
            None => Ok(()),
        },
        Action::CloseConnections => {
            agent.broker.close_connections("closed by the operator");
            Ok(())
        }
        Action::SetRights { reads, writes } => {
            let pattern = |is_allowed| if is_allowed { ".*" } else { "^$" }.to_owned();
            let permissions = Permissions { configure: pattern(true), write: pattern(writes), read: pattern(reads) };
            change(
                agent,
                Command::SetPermissions(SetPermissions { user: short("guest"), vhost: short("/"), permissions }),
            )
            .await
        }
        Action::SetQuota(quota, value) => {
            let set = SetVhostLimit { vhost: short("/"), limit: VhostLimit::Quota(quota), value };
            change(agent, Command::SetVhostLimit(set)).await
        }
    };
    agent.event(format_args!("ends {action:?}: {result:?}"));
    result.is_ok()
}

async fn change(agent: &Agent, command: Command) -> Result<(), AdminError> {
    agent.broker.change(command).await.map(drop)
}

async fn set_policy(agent: &Agent, queue: usize, number: usize) -> Result<(), AdminError> {
    let (source, settings) = &agent.swarm().queues[queue].policies[number];
    if settings.is_empty() {
        return Ok(());
    }
    let put = PutPolicy {
        vhost: short("/"),
        name: short(&queue_name(queue)),
        pattern: format!("^{}$", queue_name(queue)),
        priority: 0,
        apply_to: short("queues"),
        definition: source.table(settings),
        operator: *source == Source::OperatorPolicy,
    };
    change(agent, Command::PutPolicy(put)).await
}

/// Purges or deletes a queue.
async fn remove(agent: &Agent, queue: usize, is_deletion: bool) -> Result<(), AdminError> {
    let Some(id) = id_of(agent, queue) else { return Ok(()) };
    let start = agent.now();
    let note = |end| {
        let mut ledger = agent.world.swarm.lock();
        let requests = ledger.requests(queue);
        let list = if is_deletion { &mut requests.deletions } else { &mut requests.purges };
        list.retain(|request| request.start != start);
        list.push(start..end);
    };
    note(Duration::MAX);
    if is_deletion {
        agent.broker.delete_queue(id, false, false).await?;
    } else {
        agent.broker.purge_queue(id).await?;
    }
    note(agent.now());
    Ok(())
}

fn id_of(agent: &Agent, queue: usize) -> Option<types::QueueId> {
    agent.broker.read_metadata().queue(b"/", queue_name(queue).as_bytes()).map(|queue| queue.id)
}

//! The clients of a run with a disaster. Their messages stay in a queue until the end, or pass a stored position on their way
//! to the queue `sink`: as dead letters, or through a shovel.

mod operator;

use std::time::Duration;

use amqp_codec::methods::{Method, basic};
use rand::RngExt;
use tokio::{task::spawn_local, time::sleep};

pub(crate) use self::operator::recover;
use super::{AGAIN, Agent};
use crate::{
    client::{Client, Gone, short},
    disaster::{Stage, parse},
    plan::DisasterPlan,
    world::Phase,
};

/// The queues that are neither consumed nor moved before the end.
pub(crate) const BACKLOGS: [&str; 3] = ["backlog1", "backlog2", "backlog3"];
const SINK: &str = "sink";
const EXPIRING: &str = "expiring";
const SHOVELLED: [&str; 3] = ["queue", "stream", "remote-stream"];

pub(super) fn start(plan: &DisasterPlan, at: usize, agent: impl Fn() -> Agent) {
    if at == plan.survivors[0] {
        spawn_local(operator::run(agent(), plan.remedy));
    }
    for queue in BACKLOGS.into_iter().chain(SHOVELLED).chain([SINK, EXPIRING]) {
        spawn_local(keep_publishing(agent(), queue));
    }
    for queue in BACKLOGS.into_iter().chain([SINK]) {
        spawn_local(keep_consuming(agent(), queue));
    }
}

async fn wait_for_setup(agent: &Agent) {
    while agent.world.disaster.lock().stage == Stage::Setup {
        sleep(AGAIN).await;
    }
}

async fn keep_publishing(mut agent: Agent, queue: &'static str) {
    wait_for_setup(&agent).await;
    let _publishing = agent.world.publishes();
    while agent.world.phase() == Phase::Work {
        let client = agent.connect().await;
        if let Err(gone) = publish(&mut agent, client, queue).await {
            agent.lost(&gone);
        }
        sleep(AGAIN).await;
    }
}

async fn publish(agent: &mut Agent, mut client: Client, queue: &'static str) -> Result<(), Gone> {
    client.select_confirms().await?;
    while agent.world.phase() == Phase::Work {
        let number = agent.world.disaster.lock().send(queue);
        agent.event(format_args!("publishes {number} to {queue}"));
        client.publish(queue, &number.to_string());
        let Method::BasicAck(_) = client.wait_for(|_| true).await?.method else { return Ok(()) };
        agent.event(format_args!("has a confirm for {number}"));
        agent.world.disaster.lock().confirmed.insert(number);
        sleep(Duration::from_millis(agent.random.random_range(10..1200))).await;
    }
    Ok(())
}

async fn keep_consuming(mut agent: Agent, queue: &'static str) {
    wait_for_setup(&agent).await;
    while queue != SINK && agent.world.phase() == Phase::Work {
        sleep(AGAIN).await;
    }
    loop {
        let client = agent.connect().await;
        if let Err(gone) = consume(&agent, client, queue).await {
            agent.lost(&gone);
        }
        sleep(AGAIN).await;
    }
}

/// It never reconnects by itself: a consumer that a recovery has ended must be told.
async fn consume(agent: &Agent, mut client: Client, queue: &str) -> Result<(), Gone> {
    let consume = basic::Consume { queue: short(queue), ..basic::Consume::default() };
    client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await?;
    loop {
        let Some(heard) = client.hear(Duration::from_secs(60)).await? else { continue };
        let Method::BasicDeliver(deliver) = heard.method else { return Ok(()) };
        let number = parse(&heard.body).expect("only numbers are published");
        agent.event(format_args!("receives {number}"));
        agent.world.disaster.lock().arrived.insert(number);
        client.send(basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
    }
}

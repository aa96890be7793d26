//! A client that publishes one message after the other to an ordinary queue while others publish to many. In a run
//! without faults each of its messages must be confirmed soon (I12).

use std::time::Duration;

use amqp_codec::methods::Method;

use super::{
    Agent,
    publisher::{self, Sent},
};
use crate::{
    client::{Client, Gone},
    oracle::QueueKey,
    world::Phase,
};

/// How long a confirm may take. It needs a few round trips and syncs, and may meet a transfer of leadership.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn run(mut agent: Agent) {
    let _publishing = agent.world.publishes();
    let mut client = agent.connect().await;
    if let Err(gone) = publish(&agent, &mut client).await {
        agent
            .world
            .violation(format!("the bystander {} gets no confirm within {CONFIRM_TIMEOUT:?}: {gone:?}", agent.who()));
    }
}

async fn publish(agent: &Agent, client: &mut Client) -> Result<(), Gone> {
    agent.declare_all(client).await?;
    client.select_confirms().await?;
    let mut sent = Sent::default();
    for queue in agent.plan.queues.iter().cycle().take_while(|_| agent.world.phase() == Phase::Work) {
        publisher::send(agent, client, &mut sent, QueueKey { name: queue.name.clone(), generation: 0 });
        let heard = client.hear(CONFIRM_TIMEOUT).await?.ok_or(Gone::Silence)?;
        if !matches!(heard.method, Method::BasicAck(_)) {
            agent.world.violation(format!("the bystander {} hears {:?}", agent.who(), heard.method));
        }
        publisher::take(agent, &mut sent, &heard);
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

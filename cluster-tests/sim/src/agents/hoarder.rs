//! A client that holds all messages of its exclusive queue, and gives them back at once. That takes many steps, after which
//! its `basic.get` must find the first message.

use std::mem::ManuallyDrop;

use amqp_codec::methods::{Method, basic, queue};
use capabilities::DataFormat;
use tokio::time::sleep;
use types::FieldTable;

use super::{AGAIN, Agent};
use crate::{
    client::{Client, Gone, short},
    invariants::Invariant,
    world::Phase,
};

/// With tiny budgets, these take more steps than a get waits for labels.
const MESSAGES: u64 = 300;

pub(super) async fn run(mut agent: Agent) {
    while agent.world.phase() == Phase::Work {
        sleep(AGAIN).await;
        if agent.has_metadata(|metadata| metadata.has(DataFormat::V5)) {
            // A killed process runs no destructor. This one would start a task, to delete the exclusive queue.
            let mut client = ManuallyDrop::new(agent.connect().await);
            let hoarded = hoard(&agent, &mut client).await;
            drop(ManuallyDrop::into_inner(client));
            match hoarded {
                Ok(()) => return,
                Err(gone) => agent.lost(&gone),
            }
        }
    }
}

async fn hoard(agent: &Agent, client: &mut Client) -> Result<(), Gone> {
    let name = format!("hoard-{}", agent.number);
    let declare = queue::Declare { queue: short(&name), exclusive: true, ..queue::Declare::default() };
    client.call(declare, |method| matches!(method, Method::QueueDeclareOk(_))).await?;
    (0..MESSAGES).for_each(|number| client.publish(&name, &number.to_string()));
    client.consume(&name, 0, FieldTable::default()).await?;
    let is_last = |method: &Method| matches!(method, Method::BasicDeliver(last) if last.delivery_tag == MESSAGES);
    let Method::BasicDeliver(last) = client.wait_for(is_last).await?.method else { return Ok(()) };
    let cancel = basic::Cancel { consumer_tag: last.consumer_tag, no_wait: false };
    client.call(cancel, |method| matches!(method, Method::BasicCancelOk(_))).await?;
    client.send(basic::Nack { delivery_tag: MESSAGES, multiple: true, requeue: true });
    let get = basic::Get { queue: short(&name), no_ack: true };
    let got = client.call(get, |method| matches!(method, Method::BasicGetOk(_) | Method::BasicGetEmpty(_))).await?;
    if got.body != "0" {
        let what = format!("after a requeue of {MESSAGES} messages, a get is answered by {got:?}");
        agent.world.violation(Invariant::RequeuedComesFirst.broken(what));
    }
    Ok(())
}

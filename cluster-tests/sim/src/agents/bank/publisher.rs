//! A client that publishes deposits, and repeats those of all nodes until they are confirmed.

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic},
};
use rand::RngExt;
use test_streams::bank::{DEDUPLICATION_HEADER, Kind, Message};
use tokio::time::sleep;
use types::{FieldTable, FieldValue};

use crate::{
    agents::{AGAIN, Agent},
    client::{ANSWER_TIMEOUT, Client, Gone, short},
};

pub(super) async fn run(mut agent: Agent) {
    while agent.world.bank.is_open() {
        let mut client = agent.connect().await;
        publish(&mut agent, &mut client).await.unwrap_or_else(|gone| agent.lost(&gone));
        drop(client);
        sleep(AGAIN).await;
    }
}

/// Publishes until the connection is to be cut.
async fn publish(agent: &mut Agent, client: &mut Client) -> Result<(), Gone> {
    let _publishing = agent.world.publishes();
    client.select_confirms().await?;
    while agent.world.bank.is_open() {
        let deposit = agent.world.bank.ledger.next_deposit(&mut |count| agent.random.random_range(0..count));
        agent.event(format_args!("deposits {deposit}"));
        let publish = basic::Publish { routing_key: short(deposit.queue.name), ..basic::Publish::default() };
        client.push_message(&publish, &properties(deposit), &deposit.to_string());
        let timeout = if agent.random.random_ratio(1, 6) { super::PAUSE_MIN } else { ANSWER_TIMEOUT };
        let Some(heard) = client.hear(timeout).await? else { break };
        agent.event(format_args!("hears {:?}", heard.method));
        let Method::BasicAck(_) = heard.method else { break };
        agent.world.bank.ledger.confirmed(deposit);
        super::pause(agent).await;
    }
    Ok(())
}

fn properties(deposit: Message) -> BasicProperties {
    let key = deposit.to_string();
    if deposit.queue.kind == Kind::InboxByMessageId {
        return BasicProperties { message_id: Some(short(&key)), ..BasicProperties::default() };
    }
    let headers = FieldTable(vec![(short(DEDUPLICATION_HEADER), FieldValue::LongStr(key.into()))]);
    BasicProperties { headers: Some(headers), ..BasicProperties::default() }
}

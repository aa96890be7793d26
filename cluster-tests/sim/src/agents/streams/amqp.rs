//! The clients of streams that speak AMQP 0-9-1.

use std::{collections::BTreeSet, sync::Arc};

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic},
};
use rand::{RngExt, seq::IndexedRandom};
use test_streams::Oracle;
use tokio::time::sleep;
use types::{FieldTable, FieldValue};

use crate::{
    agents::{AGAIN, Agent},
    client::{ANSWER_TIMEOUT, Client, Gone, short},
    streams::Stream,
    world::Phase,
};

const OFFSET: &str = "x-stream-offset";

/// Publishes each message once.
pub(super) async fn publish(mut agent: Agent) {
    let world = Arc::clone(&agent.world);
    let _publishing = world.publishes();
    while agent.wait_for_streams().await {
        let Some(stream) = world.streams.all.choose(&mut agent.random) else { return };
        let mut client = agent.connect().await;
        if let Err(gone) = publish_batches(&mut agent, &mut client, stream).await {
            agent.lost(&gone);
        }
        drop(client);
        sleep(AGAIN).await;
    }
}

/// Order only holds within a connection, so each counts as a publisher of its own. Its numbers are its delivery tags.
async fn publish_batches(agent: &mut Agent, client: &mut Client, stream: &Stream) -> Result<(), Gone> {
    client.select_confirms().await?;
    let publisher = format!("c{}", agent.number);
    for _ in 0..agent.random.random_range(5..30) {
        let mut unconfirmed = BTreeSet::new();
        for _ in 0..agent.random.random_range(1..=3) {
            let number = stream.oracle.next_number(&publisher);
            let body = Oracle::body(&publisher, number);
            agent.event(format_args!("publishes {body} to {}", stream.name));
            client.publish(&stream.name, &body);
            unconfirmed.insert(number);
        }
        while !unconfirmed.is_empty() {
            let method = client.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)?.method;
            agent.event(format_args!("hears {method:?}"));
            let Method::BasicAck(ack) = method else { return Ok(()) };
            let first = if ack.multiple { 0 } else { ack.delivery_tag };
            for number in unconfirmed.range(first..=ack.delivery_tag).copied().collect::<Vec<_>>() {
                unconfirmed.remove(&number);
                stream.oracle.confirmed(&publisher, number);
            }
        }
        sleep(agent.stream_pause()).await;
        if agent.world.phase() == Phase::Drain {
            break;
        }
    }
    Ok(())
}

/// Reads so many messages on a new connection, from the reader's position on.
pub(super) async fn read(agent: &mut Agent, stream: &Stream, reader: &str, count: u64) {
    let mut client = agent.connect().await;
    if let Err(gone) = consume(agent, &mut client, stream, reader, count).await {
        agent.lost(&gone);
    }
    drop(client);
    sleep(AGAIN).await;
}

async fn consume(agent: &Agent, client: &mut Client, stream: &Stream, reader: &str, count: u64) -> Result<(), Gone> {
    let qos = basic::Qos { prefetch_size: 0, prefetch_count: 10, global: false };
    client.call(qos, |method| matches!(method, Method::BasicQosOk(_))).await?;
    let position = FieldValue::I64(stream.oracle.position(reader).cast_signed());
    let arguments = FieldTable(vec![(short(OFFSET), position)]);
    let consume = basic::Consume { queue: short(&stream.name), arguments, ..basic::Consume::default() };
    client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await?;
    let mut received = 0;
    while received < count && agent.world.phase() == Phase::Work {
        let Some(heard) = client.hear(agent.stream_pause()).await? else { continue };
        let Method::BasicDeliver(deliver) = heard.method else {
            agent.event(format_args!("hears {:?}", heard.method));
            break;
        };
        let headers = BasicProperties::decode(heard.properties).ok().and_then(|properties| properties.headers);
        let offset = headers.and_then(|headers| headers.get(OFFSET)?.as_i64());
        let body = String::from_utf8_lossy(&heard.body);
        agent.event(format_args!("reads {body} at {offset:?} of {}", stream.name));
        match offset {
            Some(offset) => stream.oracle.read(reader, offset.cast_unsigned(), &body),
            None => agent.world.violation(format!("stream {}: {body} is delivered without its offset", stream.name)),
        }
        client.send(basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
        received += 1;
    }
    Ok(())
}

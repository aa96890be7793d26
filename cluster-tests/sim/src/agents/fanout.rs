//! A client that publishes bursts to many queues at once, with confirms or in transactions. Neighbouring messages differ
//! in their routing keys, in the queues that these select, and in priority and expiration.
//!
//! Each copy of a message is a message of its own for the oracle. Consumers take them when the queues are drained.

use std::{collections::BTreeMap, time::Duration};

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic, queue, tx},
};
use rand::RngExt;
use types::{FieldTable, FieldValue};

use super::{AGAIN, Agent};
use crate::{
    client::{Client, Gone, short},
    oracle::{MessageId, QueueKey},
    plan::FanoutPlan,
    world::Phase,
};

const EXCHANGE: &str = "amq.topic";
/// The queues are dealt into so many parts. The key `all.*` selects all queues, and `N.*` those of part N.
const PARTS: usize = 3;
const PRIORITIES: [Option<u8>; 3] = [None, Some(1), Some(9)];
/// The shortest expiration: longer than a run, whatever is done to the clocks. Unit: milliseconds.
const EXPIRATION_MS: u64 = 86_400_000;
/// How long the confirms of a burst may take. Longer than any single fault.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(60);

/// The publishes of one connection.
struct Bursts {
    plan: FanoutPlan,
    /// The oracle's number of the publisher for each priority: messages keep their order only within one.
    publishers: [u64; PRIORITIES.len()],
    /// The number of the last publish.
    last: u64,
    /// The copies of each publish that is not confirmed.
    unconfirmed: BTreeMap<u64, Vec<MessageId>>,
}

pub(super) async fn run(mut agent: Agent, plan: FanoutPlan) {
    let _publishing = agent.world.publishes();
    while agent.world.phase() == Phase::Work {
        let mut client = agent.connect().await;
        if let Err(gone) = publish(&mut agent, &mut client, plan).await {
            agent.lost(&gone);
            if plan.is_undisturbed {
                agent
                    .world
                    .violation(format!("{} cannot publish to many queues without any fault: {gone:?}", agent.who()));
            }
        }
        drop(client);
        tokio::time::sleep(AGAIN).await;
    }
}

/// Returns the oracle's name of a delivered message. The body of a fan-out lacks the queue, which is the consumer's tag.
pub(super) fn name_of_delivered(method: &Method, body: &[u8]) -> String {
    let body = String::from_utf8_lossy(body);
    match method {
        Method::BasicDeliver(deliver) if deliver.exchange == EXCHANGE => format!("{}/{body}", deliver.consumer_tag),
        _ => body.into_owned(),
    }
}

async fn publish(agent: &mut Agent, client: &mut Client, plan: FanoutPlan) -> Result<(), Gone> {
    declare(client, plan.queues).await?;
    let in_transactions = agent.random.random_bool(0.5);
    if in_transactions {
        client.select_transactions().await?;
    } else {
        client.select_confirms().await?;
    }
    let publishers = PRIORITIES.map(|_| agent.world.oracle.lock().number());
    let mut bursts = Bursts { plan, publishers, last: 0, unconfirmed: BTreeMap::new() };
    for _ in 0..agent.random.random_range(1..=3) {
        if agent.world.phase() != Phase::Work {
            break;
        }
        for _ in 0..agent.random.random_range(2..=plan.burst_max) {
            bursts.push(agent, client);
        }
        agent.event(format_args!("publishes to many queues up to {} (transaction: {in_transactions})", bursts.last));
        if in_transactions {
            client.call(tx::Commit {}, |method| matches!(method, Method::TxCommitOk(_))).await?;
            bursts.answered(agent, bursts.last, true, true);
        }
        while !bursts.unconfirmed.is_empty() {
            match client.hear(CONFIRM_TIMEOUT).await?.ok_or(Gone::Silence)?.method {
                Method::BasicAck(ack) => bursts.answered(agent, ack.delivery_tag, ack.multiple, true),
                Method::BasicNack(nack) => bursts.answered(agent, nack.delivery_tag, nack.multiple, false),
                other => agent.event(format_args!("hears {other:?}")),
            }
        }
        tokio::time::sleep(Duration::from_millis(agent.random.random_range(500..2_500))).await;
    }
    Ok(())
}

/// Declares and binds the queues, spread over all groups.
async fn declare(client: &mut Client, queues: usize) -> Result<(), Gone> {
    let arguments = FieldTable(vec![(short("x-queue-leader-locator"), FieldValue::LongStr("balanced".into()))]);
    for number in 0..queues {
        let queue = short(&queue_name(number));
        let declare = queue::Declare { queue: queue.clone(), arguments: arguments.clone(), ..Default::default() };
        client.send(queue::Declare { durable: true, no_wait: true, ..declare });
        for key in ["all.*".to_owned(), format!("{}.*", number % PARTS)] {
            let (queue, exchange, routing_key) = (queue.clone(), short(EXCHANGE), short(&key));
            client.send(queue::Bind { queue, exchange, routing_key, no_wait: true, ..Default::default() });
        }
    }
    client.declare(&queue_name(0), arguments).await.map(drop)
}

fn queue_name(number: usize) -> String {
    format!("f{number}")
}

impl Bursts {
    /// Adds one message to what the client sends next.
    fn push(&mut self, agent: &mut Agent, client: &mut Client) {
        self.last += 1;
        let random = &mut agent.random;
        let part = random.random_bool(0.4).then(|| random.random_range(0..PARTS));
        let key = part.map_or_else(|| "all".to_owned(), |part| part.to_string());
        let routing_key = short(&format!("{key}.{}", random.random_range(0..3)));
        let level = random.random_range(0..PRIORITIES.len());
        let expiration = random.random_bool(0.4).then(|| short(&(EXPIRATION_MS + self.last).to_string()));
        let properties = BasicProperties { priority: PRIORITIES[level], expiration, ..BasicProperties::default() };
        let (publisher, seq) = (self.publishers[level], self.last);
        let queues = (0..self.plan.queues).filter(|number| part.is_none_or(|part| number % PARTS == part));
        let copy = |number| MessageId { queue: QueueKey { name: queue_name(number), generation: 0 }, publisher, seq };
        let copies: Vec<_> = queues.map(copy).collect();
        copies.iter().for_each(|id| agent.world.oracle.lock().attempted(id.clone()));
        self.unconfirmed.insert(seq, copies);
        let publish = basic::Publish { exchange: short(EXCHANGE), routing_key, mandatory: false, immediate: false };
        client.push_message(&publish, &properties, &format!("0/{publisher}/{seq}"));
    }

    /// Takes the answer to one publish, or to all up to it.
    fn answered(&mut self, agent: &Agent, tag: u64, multiple: bool, is_confirmed: bool) {
        agent.event(format_args!("hears of {tag} (multiple: {multiple}, confirmed: {is_confirmed})"));
        let first = if multiple { 0 } else { tag };
        let tags: Vec<u64> = self.unconfirmed.range(first..=tag).map(|(tag, _)| *tag).collect();
        if tags.is_empty() {
            agent.world.violation(format!("{} got a second answer to publish {tag}", agent.who()));
        }
        if !is_confirmed && self.plan.is_undisturbed {
            agent.world.violation(format!("publish {tag} of {} was refused without any fault", agent.who()));
        }
        for id in tags.iter().filter_map(|tag| self.unconfirmed.remove(tag)).flatten() {
            if is_confirmed {
                agent.world.oracle.lock().confirmed(&id);
            }
        }
    }
}

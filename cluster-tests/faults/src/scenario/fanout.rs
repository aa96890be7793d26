//! S32: small messages with changing routing keys, priorities and expirations go to many queues at once, with confirms
//! and in transactions. Other clients must keep getting confirms meanwhile.

mod bystander;

use std::{
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

use amqp_codec::{
    Method,
    methods::{basic, queue, tx},
    properties::{BasicProperties, PERSISTENT},
};
use anyhow::{Context, Result, anyhow, bail, ensure};
use types::{FieldTable, FieldValue, ShortStr};

use self::bystander::Bystander;
use super::{Scenario, bounds};
use crate::{
    amqp::{ANSWER_TIME_MAX, Client, Incoming},
    check::Finding,
    host::Need,
    stage::Stage,
};

pub(super) const MIXED: Scenario =
    Scenario::new("S32-mixed", "mixed messages go to 300 queues", Need::Processes, |stage| bursts(stage, SMALL))
        .quick();
pub(super) const WIDE: Scenario =
    Scenario::new("S32-wide", "mixed messages go to 5,000 queues", Need::Processes, |stage| bursts(stage, LARGE))
        .with_defaults();
pub(super) const KILLS: Scenario =
    Scenario::new("S32-kill", "mixed messages go to 300 queues while a leader is killed", Need::Processes, kills);

const SMALL: Fanout = Fanout { queues: 300, messages: 600 };
/// Listing the queues of each message would make a command of this size larger than a message between nodes may be.
const LARGE: Fanout = Fanout { queues: 5000, messages: 2400 };

const EXCHANGE: &str = "amq.topic";
/// The longest time that the queues of the plan may be without confirms while a burst is stored.
const GAP_MAX: Duration = Duration::from_secs(2);
/// How long it may take until all messages of a burst are confirmed or committed.
const BURST_TIME_MAX: Duration = Duration::from_secs(60);
/// How many queues are declared and bound before the client waits for an answer.
const DECLARED_AT_ONCE: usize = 100;
/// How many queues are read message by message after each burst; of the others the messages are counted.
const QUEUES_READ: usize = 4;
/// The priorities that messages have in turn.
const PRIORITIES: [Option<u8>; 3] = [None, Some(9), Some(1)];

/// The number of queues on the exchange, and of messages in a burst.
#[derive(Clone, Copy, Debug)]
struct Fanout {
    queues: usize,
    messages: usize,
}

/// How a publisher learns that its messages are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Confirms,
    Transaction,
}

fn bursts(stage: &mut Stage, fanout: Fanout) -> Result<()> {
    let addresses: Vec<_> = stage.world.all().into_iter().map(|node| stage.world.amqp(node)).collect();
    fanout.declare(addresses[0])?;
    loop {
        for mode in [Mode::Confirms, Mode::Transaction] {
            let node = stage.any_node();
            let address = stage.world.amqp(node);
            let name = format!("node{node} takes {} messages for {} queues ({mode:?})", fanout.messages, fanout.queues);
            stage.fault(name, GAP_MAX, |stage| {
                let bystander = Bystander::start(address, &addresses)?;
                let published = fanout.publish(address, mode);
                stage.findings.extend(bystander.finish());
                published
            })?;
            stage.findings.extend(fanout.check(address)?);
        }
        if !stage.goes_on() {
            return Ok(());
        }
    }
}

fn kills(stage: &mut Stage) -> Result<()> {
    SMALL.declare(stage.world.amqp(1))?;
    while stage.goes_on() {
        for mode in [Mode::Confirms, Mode::Transaction] {
            let leader = stage.leader_of(&queue_name(0))?;
            let address = stage.world.amqp(stage.world.others(&[leader])[0]);
            let after = stage.random_ms(0, 100);
            stage.fault(
                format!("node{leader} is killed during a burst ({mode:?})"),
                bounds::KILL + GAP_MAX,
                |stage| {
                    let publisher = thread::spawn(move || SMALL.publish(address, mode));
                    stage.work_for(after);
                    stage.world.kill(&[leader])?;
                    publisher.join().map_err(|_| anyhow!("the publisher panicked"))??;
                    stage.world.restart(&[leader])
                },
            )?;
            stage.findings.extend(SMALL.check(address)?);
        }
    }
    Ok(())
}

impl Fanout {
    /// Declares the queues, spread over all groups. All are bound to `all.*`, and every other one to `even.*`.
    fn declare(self, address: SocketAddr) -> Result<()> {
        let mut client = Client::open(address, "fanout")?;
        let locator = (ShortStr::from_static("x-queue-leader-locator"), FieldValue::LongStr("balanced".into()));
        let arguments = FieldTable(vec![locator]);
        for number in 0..self.queues {
            let queue = ShortStr::copy_from(&queue_name(number))?;
            let declare = queue::Declare { queue: queue.clone(), arguments: arguments.clone(), ..Default::default() };
            client.push(&queue::Declare { durable: true, no_wait: true, ..declare });
            for key in ["all.*", "even.*"].into_iter().take(2 - number % 2) {
                let (exchange, routing_key) = (ShortStr::from_static(EXCHANGE), ShortStr::from_static(key));
                let bind = queue::Bind { queue: queue.clone(), exchange, routing_key, ..Default::default() };
                client.push(&queue::Bind { no_wait: true, ..bind });
            }
            if (number + 1).is_multiple_of(DECLARED_AT_ONCE) || number + 1 == self.queues {
                client.declare(&queue_name(number), FieldTable::default(), true)?;
            }
        }
        client.close()
    }

    /// Publishes one burst, and waits until all of it is confirmed or committed.
    fn publish(self, address: SocketAddr, mode: Mode) -> Result<()> {
        let mut client = Client::open(address, "fanout")?;
        match mode {
            Mode::Confirms => client.confirm_select()?,
            Mode::Transaction => client.tx_select()?,
        }
        for number in 0..self.messages {
            let key = format!("{}.{}", if is_for_all(number) { "all" } else { "even" }, number % 7);
            client.publish_to((EXCHANGE, &key), false, &properties(number), number.to_string().as_bytes())?;
        }
        if mode == Mode::Transaction {
            client.push(&tx::Commit);
        }
        let deadline = Instant::now() + BURST_TIME_MAX;
        let mut unconfirmed: Vec<u64> = (1..).take(self.messages).collect();
        while !unconfirmed.is_empty() {
            match client.next(deadline)?.with_context(|| format!("the burst is not stored after {BURST_TIME_MAX:?}"))? {
                Incoming::Method(Method::TxCommitOk(_)) => unconfirmed.clear(),
                Incoming::Method(Method::BasicAck(ack)) => {
                    unconfirmed.retain(|tag| *tag > ack.delivery_tag || (*tag < ack.delivery_tag && !ack.multiple));
                }
                Incoming::Method(Method::ConnectionBlocked(_) | Method::ConnectionUnblocked(_)) => {}
                other => bail!("the publisher of the burst got {other:?}"),
            }
        }
        client.close()
    }

    /// Empties all queues after a burst. Each must have exactly the messages whose keys it is bound to.
    fn check(self, address: SocketAddr) -> Result<Option<Finding>> {
        let mut wrong = Vec::new();
        for number in 0..QUEUES_READ {
            wrong.extend(self.read(address, number).err().map(|error| format!("{}: {error:#}", queue_name(number))));
        }
        let mut client = Client::open(address, "fanout")?;
        for number in 0..self.queues {
            let expected = if number < QUEUES_READ { 0 } else { self.messages_of(number).count() };
            let found = usize::try_from(client.purge(&queue_name(number))?)?;
            if found != expected {
                wrong.push(format!("{} has {found} messages instead of {expected}", queue_name(number)));
            }
        }
        client.close()?;
        let count = wrong.len();
        Ok(wrong.into_iter().next().map(|text| Finding { invariant: "I1", count, text }))
    }

    /// Consumes one queue's messages, which must have their own properties, and their order within each priority.
    fn read(self, address: SocketAddr, queue: usize) -> Result<()> {
        let mut client = Client::open(address, "fanout")?;
        client.tx_select()?;
        client.consume(&queue_name(queue), 0, FieldTable::default())?;
        let mut due = [0, 1, 2].map(|at| self.messages_of(queue).filter(move |number| number % PRIORITIES.len() == at));
        for _ in self.messages_of(queue) {
            let incoming = client.next(Instant::now() + ANSWER_TIME_MAX)?.context("a message is missing")?;
            let Incoming::Content { properties: found, body, .. } = incoming else { bail!("{incoming:?} came") };
            let number: usize = std::str::from_utf8(&body)?.parse()?;
            let next = due[number % PRIORITIES.len()].next();
            ensure!(next == Some(number), "message {number} came when {next:?} was due");
            let (found, sent) = (BasicProperties::decode(found)?, properties(number));
            let is_same = (found.priority, &found.expiration) == (sent.priority, &sent.expiration);
            ensure!(is_same, "message {number} has the properties {found:?}");
        }
        client.push(&basic::Ack { delivery_tag: 0, multiple: true });
        client.fence()?;
        client.close()
    }

    /// The numbers of the messages of a burst that a queue gets.
    fn messages_of(self, queue: usize) -> impl Iterator<Item = usize> {
        (0..self.messages).filter(move |number| is_for_all(*number) || queue.is_multiple_of(2))
    }
}

fn queue_name(number: usize) -> String {
    format!("fanout{number}")
}

fn is_for_all(message: usize) -> bool {
    !message.is_multiple_of(4)
}

/// Neighbouring messages differ in their priorities, and every tenth has an expiration of its own, of about a day.
fn properties(message: usize) -> BasicProperties {
    BasicProperties {
        delivery_mode: Some(PERSISTENT),
        priority: PRIORITIES[message % PRIORITIES.len()],
        expiration: message.is_multiple_of(10).then(|| ShortStr::truncated(&(86_400_000 + message).to_string())),
        ..BasicProperties::default()
    }
}

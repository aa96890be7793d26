//! A publisher and its subscriber, with the session state that MQTT 5 §4.3 and §4.4 require of clients.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
};

use anyhow::Result;
use mqtt_codec::{Ack, AckKind, Packet, Publish, Qos};

use super::{
    client::{Client, unexpected},
    ledger::Ledger,
};

/// A publisher has few packet ids, so that the broker sees each again soon.
const PACKET_IDS: usize = 32;
/// One in this many messages is retained. Each has its own topic, so that no later one hides its loss.
const RETAIN_EVERY: usize = 5;

#[derive(Debug)]
pub(super) struct Pair {
    pub(super) name: String,
    pub(super) qos: Qos,
    pub(super) ledger: Mutex<Ledger>,
}

impl Pair {
    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn filter(&self) -> String {
        format!("data/{}/+", self.name)
    }

    pub(super) fn message(&self, number: usize) -> Publish {
        Publish {
            qos: self.qos,
            retain: number.is_multiple_of(RETAIN_EVERY),
            topic: format!("data/{}/{number}", self.name).into(),
            id: packet_id(number),
            payload: format!("{number} of {}", self.name).into(),
            ..Publish::default()
        }
    }

    /// Returns the number of a delivery, if it is an unchanged message of this publisher.
    pub(super) fn number_of(&self, delivery: &Publish) -> Option<usize> {
        let number = str::from_utf8(&delivery.payload).ok()?.split(' ').next()?.parse().ok()?;
        let message = self.message(number);
        (message.topic == delivery.topic && message.payload == delivery.payload).then_some(number)
    }
}

fn packet_id(number: usize) -> u16 {
    u16::try_from(number % PACKET_IDS + 1).expect("there are few ids")
}

/// The state of a client that outlives its connections.
pub(super) trait Session: Send + 'static {
    /// Repeats unfinished exchanges on a new connection.
    fn resume(&self, _pair: &Pair, _client: &mut Client) {}
    /// Begins an exchange, if it has a free packet id.
    fn publish(&mut self, _pair: &Pair, _client: &mut Client) {}
    fn take(&mut self, pair: &Pair, client: &mut Client, packet: &Packet) -> Result<()>;
}

/// The messages in flight, in order, each with the packet that it waits for.
#[derive(Debug, Default)]
pub(super) struct Publisher(Vec<(usize, AckKind)>);

impl Session for Publisher {
    fn resume(&self, pair: &Pair, client: &mut Client) {
        pair.ledger().resent += self.0.len();
        for &(number, awaited) in &self.0 {
            if awaited == AckKind::PubComp {
                client.acknowledge(AckKind::PubRel, packet_id(number));
            } else {
                client.push(&Packet::Publish(Publish { dup: true, ..pair.message(number) }));
            }
        }
    }

    fn publish(&mut self, pair: &Pair, client: &mut Client) {
        let mut ledger = pair.ledger();
        if self.0.iter().all(|(number, _)| packet_id(*number) != packet_id(ledger.sent)) {
            client.push(&Packet::Publish(pair.message(ledger.sent)));
            self.0.push((ledger.sent, if pair.qos == Qos::ExactlyOnce { AckKind::PubRec } else { AckKind::PubAck }));
            ledger.sent += 1;
        }
    }

    fn take(&mut self, pair: &Pair, client: &mut Client, packet: &Packet) -> Result<()> {
        let &Packet::Ack(Ack { kind, id, reason, .. }) = packet else { return Err(unexpected(packet)) };
        let place = self.0.iter().position(|&(number, awaited)| (packet_id(number), awaited) == (id, kind));
        let (place, mut ledger) = (place.ok_or_else(|| unexpected(packet))?, pair.ledger());
        if !reason.is_failure() {
            ledger.acknowledged.insert(self.0[place].0);
        }
        if kind == AckKind::PubRec && !reason.is_failure() {
            self.0[place].1 = AckKind::PubComp;
            client.acknowledge(AckKind::PubRel, id);
        } else {
            self.0.remove(place);
            ledger.completed += 1;
        }
        Ok(())
    }
}

/// The packet ids of the deliveries at QoS 2 that are not released yet.
#[derive(Debug, Default)]
pub(super) struct Subscriber(BTreeSet<u16>);

impl Session for Subscriber {
    fn take(&mut self, pair: &Pair, client: &mut Client, packet: &Packet) -> Result<()> {
        match packet {
            Packet::Publish(delivery) if delivery.qos == pair.qos => {
                let number = pair.number_of(delivery).ok_or_else(|| unexpected(packet))?;
                let is_qos1 = pair.qos == Qos::AtLeastOnce;
                if is_qos1 || self.0.insert(delivery.id) {
                    *pair.ledger().delivered.entry(number).or_default() += 1;
                }
                client.acknowledge(if is_qos1 { AckKind::PubAck } else { AckKind::PubRec }, delivery.id);
            }
            Packet::Ack(Ack { kind: AckKind::PubRel, id, .. }) => {
                self.0.remove(id);
                client.acknowledge(AckKind::PubComp, *id);
            }
            _ => return Err(unexpected(packet)),
        }
        Ok(())
    }
}

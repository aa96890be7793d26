//! A persistent session that publishes at QoS 1 and 2, partly retained, and repeats its unfinished exchanges on each connection.

use std::time::Duration;

use mqtt_codec::{Ack, AckKind, Packet, Publish, Qos, Reason};
use rand::RngExt;

use super::{Context, Stage, device::Role, ledger::Ledger, subscriber, watcher};
use crate::oracle::Verdict;

/// The longest pause between two batches. It decides what a seed costs.
const PAUSE_MAX: Duration = Duration::from_millis(700);
const BATCH_MAX: usize = 5;
/// The number of packet ids. With few, a stale record of one soon meets a new message.
const IDS: u16 = 10;
/// The number of messages that must be acknowledged after the last fault.
const MESSAGES_AFTER_FAULTS: usize = 5;

#[derive(Debug, Default)]
pub(super) struct Publisher {
    /// In the order of their first PUBLISH.
    flights: Vec<Flight>,
    publishes_at: Duration,
    acknowledged_after_faults: usize,
}

#[derive(Debug)]
struct Flight {
    number: usize,
    publish: Publish,
    awaits: AckKind,
}

impl Publisher {
    /// Returns a new message, if a packet id is free.
    fn draw(&self, context: &mut Context<'_>) -> Option<Flight> {
        let id = (1..=IDS).find(|id| self.flights.iter().all(|flight| flight.publish.id != *id))?;
        let qos = if context.random.random_ratio(1, 3) { Qos::AtLeastOnce } else { Qos::ExactlyOnce };
        let state_topic = watcher::draw_topic(context);
        // With two values in flight, a repetition of the first may rightly replace the second.
        let is_free = self.flights.iter().all(|flight| flight.publish.topic != state_topic);
        let retain = is_free && context.random.random_ratio(1, 4);
        let topic = if retain { state_topic } else { subscriber::draw_topic(context) };
        let number = context.ledger.add(Some(context.device), &topic, qos);
        let payload = number.to_string().into();
        Some(Flight {
            number,
            publish: Publish { qos, retain, topic: topic.into(), id, payload, ..Publish::default() },
            awaits: if qos == Qos::ExactlyOnce { AckKind::PubRec } else { AckKind::PubAck },
        })
    }
}

fn release(id: u16) -> Packet {
    Packet::Ack(Ack::new(AckKind::PubRel, id, Reason::SUCCESS))
}

impl Role for Publisher {
    fn is_persistent(&self) -> bool {
        true
    }

    fn on_connected(&mut self, _: &mut Context<'_>, output: &mut Vec<Packet>) {
        output.extend(self.flights.iter().map(|flight| match flight.awaits {
            AckKind::PubComp => release(flight.publish.id),
            _ => Packet::Publish(Publish { dup: true, ..flight.publish.clone() }),
        }));
    }

    fn on_packet(&mut self, context: &mut Context<'_>, packet: Packet, output: &mut Vec<Packet>) -> Verdict {
        let Packet::Ack(ack) = packet else { return Err(format!("unexpected {packet:?}")) };
        let at = self.flights.iter().position(|flight| flight.publish.id == ack.id && flight.awaits == ack.kind);
        let at = at.ok_or_else(|| format!("no exchange waits for {ack:?}"))?;
        let flight = &mut self.flights[at];
        let is_stored = ack.kind != AckKind::PubComp && !ack.reason.is_failure();
        if is_stored {
            self.acknowledged_after_faults += usize::from(context.stage != Stage::Working);
            context.ledger.require(flight.number)?;
            if flight.publish.retain {
                context.ledger.retain(flight.number);
            }
        }
        if is_stored && ack.kind == AckKind::PubRec {
            flight.awaits = AckKind::PubComp;
            output.push(release(ack.id));
        } else {
            self.flights.remove(at);
        }
        Ok(())
    }

    fn act(&mut self, context: &mut Context<'_>, is_leaving: bool, output: &mut Vec<Packet>) {
        let is_due = context.now >= self.publishes_at || (is_leaving && context.random.random());
        if !is_due || self.acknowledged_after_faults >= MESSAGES_AFTER_FAULTS {
            return;
        }
        self.publishes_at = context.next_action_at(PAUSE_MAX);
        for _ in 0..context.random.random_range(1..=BATCH_MAX) {
            let Some(flight) = self.draw(context) else { break };
            output.push(Packet::Publish(flight.publish.clone()));
            self.flights.push(flight);
        }
    }

    fn unfinished(&self, _: &Ledger) -> Option<String> {
        if let Some(flight) = self.flights.first() {
            return Some(format!("waits for the {:?} of message {}", flight.awaits, flight.number));
        }
        (self.acknowledged_after_faults < MESSAGES_AFTER_FAULTS).then(|| "has not published again".to_owned())
    }
}

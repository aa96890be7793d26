//! Records the messages and wills of the devices, and checks their deliveries. A payload is the number of its message.
//!
//! - A persistent session is resumed, and gets every acknowledged message that was sent after its SUBACK.
//! - Messages at QoS 2 and wills arrive once, and acknowledged messages at QoS 2 in their publisher's order, except in
//!   seeds in which the only good copies are away.
//! - A will arrives after an abnormal end, unless it has a delay within which the session is resumed.
//! - A new subscriber gets no retained message older than the last acknowledged one, and ends with that or a later one.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use mqtt_codec::{Publish, Qos};

use super::client_id;
use crate::{invariants::Invariant, oracle::Verdict};

/// The topic of all wills.
pub(super) const WILL_TOPIC: &str = "wills";

/// All messages of a run.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    messages: Vec<Message>,
    /// The persistent sessions that have a SUBACK for each topic.
    subscribers: BTreeMap<String, BTreeSet<usize>>,
    /// The last acknowledged message of each retained topic.
    retained: BTreeMap<String, usize>,
    deliveries: u64,
    /// Set if messages are lost on all replicas and found again. Those may arrive late, and twice.
    has_outage: bool,
}

#[derive(Debug)]
struct Message {
    /// `None` for a will.
    publisher: Option<usize>,
    topic: String,
    qos: Qos,
    delivery: Delivery,
    /// The sessions that had subscribed before it was first sent.
    subscribers: BTreeSet<usize>,
    /// The sessions that have got it, each with the serial number of the first delivery.
    arrivals: BTreeMap<usize, u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    /// The message is unanswered or refused, or a will whose outcome is unknown.
    Optional,
    Required,
    Forbidden,
}

/// The values of the retained topics that one connection has got.
#[derive(Debug, Default)]
pub(super) struct RetainedView {
    /// The values that were acknowledged before it subscribed.
    earlier: BTreeMap<String, usize>,
    last: BTreeMap<String, usize>,
}

impl Message {
    /// Returns the serial number of its delivery to a session, if that has to follow its publisher's order.
    fn ordered_arrival(&self, device: usize) -> Option<u64> {
        let is_ordered = self.publisher.is_some()
            && self.qos == Qos::ExactlyOnce
            && self.delivery == Delivery::Required
            && self.subscribers.contains(&device);
        self.arrivals.get(&device).copied().filter(|_| is_ordered)
    }
}

impl Ledger {
    pub(super) fn new(has_outage: bool) -> Self {
        Ledger { has_outage, ..Ledger::default() }
    }

    /// Notes that a persistent session's subscription is granted.
    pub(super) fn subscribed(&mut self, device: usize, topic: String) {
        self.subscribers.entry(topic).or_default().insert(device);
    }

    /// Returns the number of a new message, or without a publisher that of a new will.
    pub(super) fn add(&mut self, publisher: Option<usize>, topic: &str, qos: Qos) -> usize {
        self.messages.push(Message {
            publisher,
            topic: topic.to_owned(),
            qos,
            delivery: Delivery::Optional,
            subscribers: self.subscribers.get(topic).cloned().unwrap_or_default(),
            arrivals: BTreeMap::new(),
        });
        self.messages.len() - 1
    }

    /// Notes that a message is acknowledged, or that a will's connection has ended abnormally.
    pub(super) fn require(&mut self, number: usize) -> Verdict {
        self.messages[number].delivery = Delivery::Required;
        self.check(number)
    }

    /// Notes that a will must not be published.
    pub(super) fn forbid(&mut self, number: usize) -> Verdict {
        self.messages[number].delivery = Delivery::Forbidden;
        self.check(number)
    }

    /// Notes that a retained message is acknowledged.
    pub(super) fn retain(&mut self, number: usize) {
        self.retained.insert(self.messages[number].topic.clone(), number);
    }

    /// Checks a message that a persistent session passes to its application.
    pub(super) fn arrived(&mut self, device: usize, publish: &Publish) -> Verdict {
        let number = self.identify(publish)?;
        let message = &mut self.messages[number];
        // Until its SUBACK, a subscription has no granted QoS.
        if publish.qos != message.qos && message.subscribers.contains(&device) {
            return Err(format!("message {number} has arrived at QoS {}", publish.qos.number()));
        }
        if publish.qos == Qos::ExactlyOnce && message.arrivals.contains_key(&device) && !self.has_outage {
            return Err(Invariant::MqttExactlyOnce
                .broken(format_args!("message {number} of '{}' has arrived twice at QoS 2", message.topic)));
        }
        self.deliveries += 1;
        message.arrivals.entry(device).or_insert(self.deliveries);
        self.check(number)
    }

    /// Describes the first required message that a subscriber has not got.
    pub(super) fn missing(&self) -> Option<String> {
        let mut required = self.messages.iter().enumerate().filter(|(_, one)| one.delivery == Delivery::Required);
        required.find_map(|(number, message)| {
            let device = message.subscribers.iter().find(|device| !message.arrivals.contains_key(device))?;
            Some(format!("{} has not got message {number} of '{}'", client_id(*device), message.topic))
        })
    }

    /// Returns the view of a connection that is about to subscribe.
    pub(super) fn retained_view(&self) -> RetainedView {
        RetainedView { earlier: self.retained.clone(), last: BTreeMap::new() }
    }

    pub(super) fn summary(&self) -> String {
        let required = || self.messages.iter().filter(|message| message.delivery == Delivery::Required);
        let wills = required().filter(|message| message.publisher.is_none()).count();
        let acknowledged = required().count() - wills;
        let retained = self.retained.len();
        format!(
            "{wills} wills, {acknowledged} acknowledged, {} deliveries, {retained} retained topics",
            self.deliveries
        )
    }

    fn identify(&self, publish: &Publish) -> Result<usize, String> {
        let number = String::from_utf8_lossy(&publish.payload).parse::<usize>().ok();
        number
            .filter(|number| self.messages.get(*number).is_some_and(|message| publish.topic == message.topic))
            .ok_or_else(|| format!("no device has sent {publish:?}"))
    }

    /// Checks a message after each change, since it may arrive before its outcome is known.
    fn check(&self, number: usize) -> Verdict {
        let message = &self.messages[number];
        if message.delivery == Delivery::Forbidden && !message.arrivals.is_empty() {
            return Err(Invariant::MqttNoFalseWill.broken(format_args!(
                "the will of connection {number} is published despite its DISCONNECT or its delay"
            )));
        }
        for device in message.arrivals.keys().filter(|_| !self.has_outage) {
            let Some(arrival) = message.ordered_arrival(*device) else { continue };
            for (other, sibling) in
                self.messages.iter().enumerate().filter(|(_, one)| one.publisher == message.publisher)
            {
                if sibling.ordered_arrival(*device).is_some_and(|at| at.cmp(&arrival) != other.cmp(&number)) {
                    return Err(format!(
                        "{} has got the messages {number} and {other} out of order",
                        client_id(*device)
                    ));
                }
            }
        }
        Ok(())
    }
}

impl RetainedView {
    /// Checks a retained message or an update.
    pub(super) fn arrived(&mut self, ledger: &Ledger, publish: &Publish) -> Verdict {
        let number = ledger.identify(publish)?;
        let topic = &ledger.messages[number].topic;
        if let Some(earlier) = self.earlier.get(topic).filter(|earlier| publish.retain && number < **earlier) {
            return Err(format!("'{topic}' retains message {number}, although {earlier} was acknowledged"));
        }
        self.last.insert(topic.clone(), number);
        Ok(())
    }

    /// Describes a topic whose last value is missing, or older than the last acknowledged one.
    pub(super) fn outdated(&self, ledger: &Ledger) -> Option<String> {
        ledger.retained.iter().find_map(|(topic, acknowledged)| {
            let last = self.last.get(topic);
            (last < Some(acknowledged)).then(|| format!("has {last:?} of '{topic}' instead of message {acknowledged}"))
        })
    }
}

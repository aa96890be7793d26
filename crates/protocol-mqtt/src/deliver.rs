//! Makes PUBLISH packets of deliveries and retained messages.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
};

use broker_core::{
    Delivery, OUTPUT_HIGH, TimeSlice,
    request::{Disposition, Request, Scan, Settled, StateCall},
};
use bytes::Bytes;
use message::mqtt::Head;
use mqtt_codec::{Error, Properties, Property, Publish, Qos, Version, properties::Value};
use types::{MessageRecord, SeqRange, ShortStr, Timestamp};

use crate::{
    MqttConnection,
    progress::{Pending, state},
    subscriptions::{SubscribeParams, Subscription, hides},
};

/// The most that a topic alias adds to a packet, with the lengths before it. Unit: bytes.
const ALIAS_BYTES: usize = 5;
/// The most further filters whose retained messages one call looks for.
const FILTERS_PER_SCAN: usize = 128;
/// The number of messages between two readings of the clock.
const MESSAGES_PER_READING: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Outbound {
    /// The binding keys whose retained messages are still to be read, each with the start of its next page. Deliveries wait
    /// for them, so that no retained message follows a newer one.
    pub(crate) scans: VecDeque<(ShortStr, ShortStr)>,
    /// The time in which the next page is not asked for, because one of its messages is being repaired.
    pub(crate) scan_pause: Option<Range<Timestamp>>,
    pub(crate) aliases_max: u16,
    aliases: BTreeMap<Bytes, u32>,
    ready: VecDeque<Outgoing>,
}

/// A message for the client.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// With the packet id that it prefers.
    pub(crate) publish: Publish,
    /// Its delivery, if a queue holds it until it is acknowledged.
    pub(crate) held: Option<Settled>,
}

/// The parameters of all subscriptions that get a message.
#[derive(Debug, Default)]
struct Matches {
    /// `None` without any.
    qos: Option<Qos>,
    retain_as_published: bool,
    ids: Vec<u32>,
    /// Set if a subscription does not get it because of No Local.
    is_own: bool,
}

impl Outbound {
    pub(crate) fn trim(&mut self) {
        self.ready.shrink_to_fit();
        self.scans.shrink_to_fit();
    }
}

impl Matches {
    fn add(&mut self, SubscribeParams { options, id }: SubscribeParams, is_own: bool) {
        if options.no_local && is_own {
            self.is_own = true;
        } else {
            self.qos = self.qos.max(Some(options.qos));
            self.retain_as_published |= options.retain_as_published;
            self.ids.extend(id);
        }
    }
}

impl MqttConnection {
    /// Sends as much as the client takes. Returns whether a call has begun or is due.
    pub(crate) fn send_messages(&mut self, slice: &mut TimeSlice) -> Result<bool, Error> {
        let (mut unlocated, mut count) = (Vec::new(), 0_usize);
        while !self.driver.has_ended
            && !self.driver.is_behind
            && self.wire.output.bytes() < OUTPUT_HIGH
            && !self.update.is_full()
        {
            count += 1;
            let was_slow = std::mem::take(&mut self.rights.has_searched);
            self.driver.is_behind = (was_slow || count.is_multiple_of(MESSAGES_PER_READING)) && slice.is_over();
            if let Some(next) = self.outbound.ready.pop_front() {
                let Some(next) = self.start_delivery(next, &mut unlocated)? else { continue };
                self.outbound.ready.push_front(next);
                break;
            }
            if self.outbound.scan_pause.is_some() {
                break;
            }
            if !self.outbound.scans.is_empty() {
                if unlocated.is_empty() && !self.update.is_due() {
                    self.scan();
                }
                self.locate(unlocated);
                return Ok(true);
            }
            let waiting = self.rights.waiting.take().map(|waiting| (waiting.queue, waiting.delivery));
            let Some((queue, delivery)) = waiting.or_else(|| self.driver.inbox.next_delivery()) else { break };
            if let Some(delivery) = self.authorize(&queue, delivery)? {
                self.prepare_delivery(&queue, delivery);
            } else if self.rights.waiting.is_some() {
                if unlocated.is_empty() && !self.update.is_due() {
                    self.ask_about_delivery();
                }
                break;
            }
        }
        self.locate(unlocated);
        Ok(self.pending.is_some() || self.update.is_due())
    }

    pub(crate) fn on_retained(&mut self, messages: Vec<MessageRecord>, next: Option<ShortStr>) {
        let Some((pattern, _)) = self.outbound.scans.pop_front() else { return };
        let Some(params) = self.subscriptions.own.get(&pattern).map(|subscription| subscription.params) else { return };
        for message in messages.into_iter().filter(|message| !hides(pattern.as_bytes(), message.routing_key.as_bytes()))
        {
            let (head, mut matches) = (Head::decode(&message.properties).unwrap_or_default(), Matches::default());
            matches.add(params, head.publisher == self.session.publisher);
            let publish = self.packet(message, head, &matches);
            self.outbound
                .ready
                .extend(publish.map(|publish| Outgoing { publish: Publish { retain: true, ..publish }, held: None }));
        }
        if let Some(from) = next {
            self.outbound.scans.push_front((pattern, from));
        }
    }

    pub(crate) fn send_publish(&mut self, mut publish: Publish) {
        let (Outbound { aliases, aliases_max, .. }, version) = (&mut self.outbound, self.wire.version);
        if *aliases_max > 0 && self.wire.fits(publish.size(version) + ALIAS_BYTES) {
            let known = aliases.get(&publish.topic).copied().inspect(|_| publish.topic.clear());
            let free = u32::try_from(aliases.len() + 1).ok().filter(|alias| *alias <= (*aliases_max).into());
            if let Some(alias) =
                known.or_else(|| free.inspect(|alias| _ = aliases.insert(publish.topic.clone(), *alias)))
            {
                publish.properties =
                    publish.properties.iter().chain([(Property::TopicAlias, Value::Number(alias))]).collect();
            }
        }
        publish.encode_head(version, self.wire.output.buffer());
        self.wire.output.put_body(publish.payload);
    }

    pub(crate) fn settle(&mut self, held: Option<Settled>, disposition: Disposition) {
        if let Some(held) = held {
            self.driver.request(Request::Settle { disposition, deliveries: [held].into(), transactional: false });
        }
    }

    fn scan(&mut self) {
        let Some((pattern, from)) = self.outbound.scans.front().cloned() else { return };
        let Some(subscription) = self.subscriptions.own.get(&pattern) else {
            return self.on_retained(Vec::new(), None);
        };
        let queue_of = |subscription: &Subscription| self.session.queues.own_for(subscription.params.options.qos);
        let queue = queue_of(subscription).clone();
        let later = self.outbound.scans.iter().skip(1).take(FILTERS_PER_SCAN).map(|(pattern, _)| pattern.clone());
        let more =
            later.take_while(|pattern| self.subscriptions.own.get(pattern).map(queue_of) == Some(&queue)).collect();
        self.call(
            state(StateCall::Scan(Scan { exchange: self.config.exchange.clone(), pattern, queue, from, more })),
            Pending::Scan,
        );
    }

    fn prepare_delivery(&mut self, queue: &ShortStr, delivery: Delivery) {
        let Delivery { consumer, seq, no_ack, redelivered, message, .. } = delivery;
        let held = (!no_ack).then(|| Settled { consumer, queue: delivery.queue, range: SeqRange::one(seq) });
        let (head, key, mut matches) =
            (Head::decode(&message.properties).unwrap_or_default(), message.routing_key.as_bytes(), Matches::default());
        if let Some(lowest) = self.session.queues.qos_of(queue) {
            self.subscriptions.for_each_match(key, &mut |_, params| {
                if params.options.qos.min(Qos::AtLeastOnce) == lowest {
                    matches.add(params, head.publisher == self.session.publisher);
                }
            });
            // Without a match, it came before an UNSUBSCRIBE, or by an operator's binding.
            if matches.qos.is_none() && !matches.is_own && !hides(b"#", key) {
                matches.qos = Some(if !no_ack && self.inflight.has_interrupted() { Qos::ExactlyOnce } else { lowest });
            }
        } else if let Some((pattern, params)) = self.subscriptions.shared.get(queue) {
            if !hides(pattern.as_bytes(), key) {
                matches.add(*params, false);
            }
        } else {
            return self.settle(held, Disposition::Requeue { failed: false });
        }
        match self.packet(message, head, &matches) {
            Some(publish) => self.outbound.ready.push_back(Outgoing {
                publish: Publish { dup: redelivered && publish.qos == Qos::AtLeastOnce, ..publish },
                held,
            }),
            // A message that is too large for the client goes to the queue's dead letter exchange, if it has one.
            None => self.settle(held, if matches.qos.is_some() { Disposition::Discard } else { Disposition::Ack }),
        }
    }

    /// Returns `None` if no subscription gets the message, or it is larger than the client takes.
    fn packet(&self, message: MessageRecord, head: Head, matches: &Matches) -> Option<Publish> {
        let publish = Publish {
            dup: false,
            qos: head.qos.min(matches.qos?),
            retain: head.retain && matches.retain_as_published,
            topic: message::mqtt::topic(message.routing_key.as_bytes()),
            id: head.serial,
            properties: if self.wire.version == Version::V5 {
                properties(head, &matches.ids)
            } else {
                Properties::default()
            },
            payload: message.body,
        };
        self.wire.fits(publish.size(self.wire.version)).then_some(publish)
    }
}

/// Returns a message's properties with subscription identifiers, and with what is left of its expiry.
fn properties(head: Head, ids: &[u32]) -> Properties {
    let waited_s = head.received_at.map_or(0, |at| broker_core::wall_clock().0.saturating_sub(at.0) / 1000);
    if waited_s == 0 && ids.is_empty() {
        return head.properties;
    }
    let age = |property| match property {
        (name @ Property::MessageExpiry, Value::Number(s)) => {
            (name, Value::Number(s.saturating_sub(waited_s.try_into().unwrap_or(u32::MAX))))
        }
        other => other,
    };
    head.properties.iter().map(age).chain(ids.iter().map(|id| (Property::SubscriptionId, Value::Number(*id)))).collect()
}

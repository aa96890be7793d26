//! The client's PUBLISH packets, and their answers.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
};

use broker_core::request::{Forward, ForwardId, Publish};
use bytes::Bytes;
use message::{Format, mqtt::Head};
use mqtt_codec::{Ack, AckKind, Error, Packet, Property, Qos, Reason, Version, topic};
use types::{SeqRange, ShortStr};

use crate::{
    MqttConnection,
    notes::{Note, Received},
    update::Action,
};

/// The unfinished publishes that a client of MQTT 5 may have. Only those at QoS 2 are counted, since reading pauses for the rest.
pub(crate) const RECEIVE_MAXIMUM: u16 = 1024;
/// The number of unanswered publishes at which reading pauses.
const UNANSWERED_MAX: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct Inbound {
    /// In the order of the publishes, which MQTT demands of their answers.
    unanswered: VecDeque<Unanswered>,
    /// The number of publishes that were answered. The core's numbers count from 1.
    answered: u64,
    /// The publishes at QoS 2 without PUBREL, by packet id. Those that an earlier connection left in doubt have their id.
    unreleased: BTreeMap<u16, Option<ForwardId>>,
    aliases: BTreeMap<u32, ShortStr>,
    serial: Option<u16>,
}

#[derive(Debug)]
struct Unanswered {
    id: u16,
    qos: Qos,
    is_unroutable: bool,
    outcome: Option<Result<(), Box<Error>>>,
}

impl Inbound {
    pub(crate) fn is_full(&self) -> bool {
        self.unanswered.len() >= UNANSWERED_MAX
    }

    pub(crate) fn unconfirmed(&self) -> u64 {
        self.unanswered.len().try_into().unwrap_or(u64::MAX)
    }

    pub(crate) fn restore(&mut self, id: u16, received: Received) {
        self.unreleased.insert(id, if let Received::InDoubt(first) = received { Some(first) } else { None });
    }

    pub(crate) fn confirm(&mut self, numbers: SeqRange, is_accepted: bool) {
        let refusal = || {
            Error::new(
                Reason::IMPLEMENTATION_SPECIFIC_ERROR,
                "a queue is full or has no majority, and has not confirmed the message",
            )
        };
        for number in numbers.first..=numbers.last {
            self.conclude(number, if is_accepted { Ok(()) } else { Err(refusal()) });
        }
    }

    pub(crate) fn note_unroutable(&mut self, number: u64) {
        self.get_mut(number).into_iter().for_each(|one| one.is_unroutable = true);
    }

    pub(crate) fn trim(&mut self) {
        self.unanswered.shrink_to_fit();
    }

    fn conclude(&mut self, number: u64, outcome: Result<(), Error>) {
        if let Some(one) = self.get_mut(number) {
            one.outcome = Some(outcome.map_err(Box::new));
        }
    }

    fn get_mut(&mut self, number: u64) -> Option<&mut Unanswered> {
        self.unanswered.get_mut(number.checked_sub(self.answered + 1)?.try_into().ok()?)
    }
}

pub(crate) fn routing_key(topic: &[u8]) -> Result<ShortStr, Error> {
    let key = message::mqtt::routing_key(topic).filter(|_| topic::is_name(topic));
    key.ok_or_else(|| Error::new(Reason::TOPIC_NAME_INVALID, "a topic has 1 to 255 bytes, and no wildcards"))
}

/// Returns an id by which queues take a message only once. All clients of a process are one source, since groups remember few.
fn new_forward_id() -> ForwardId {
    static SOURCE: LazyLock<u64> = LazyLock::new(rand::random);
    static NEXT: AtomicU64 = AtomicU64::new(0);
    ForwardId { source: *SOURCE, position: NEXT.fetch_add(1, Ordering::Relaxed) }
}

impl MqttConnection {
    pub(crate) fn on_publish(&mut self, mut packet: mqtt_codec::Publish) -> Result<(), Error> {
        let key = self.resolve_topic(&mut packet)?;
        let mqtt_codec::Publish { qos, retain, id, properties, payload, .. } = packet;
        let serial =
            *self.inbound.serial.insert(self.inbound.serial.map_or_else(rand::random, |last| last.wrapping_add(1)));
        let received_at = properties.number(Property::MessageExpiry).map(|_| broker_core::wall_clock());
        let mut publish = self.message(
            key,
            &Head { qos, retain, publisher: self.session.publisher, serial, received_at, properties },
            payload,
        )?;
        let (inbound, is_v5, mut note) = (&mut self.inbound, self.wire.version == Version::V5, None);
        let earlier = (qos == Qos::ExactlyOnce).then(|| inbound.unreleased.insert(id, None)).flatten();
        let is_repeated = earlier == Some(None);
        if qos != Qos::AtMostOnce {
            inbound.unanswered.push_back(Unanswered {
                id,
                qos,
                is_unroutable: false,
                outcome: is_repeated.then_some(Ok(())),
            });
            (publish.confirm_seq, publish.mandatory) = (Some(inbound.answered + inbound.unconfirmed()), is_v5);
        }
        if is_repeated {
            return self.send_acks();
        }
        if qos == Qos::ExactlyOnce {
            if is_v5 && earlier.is_none() && inbound.unreleased.len() > RECEIVE_MAXIMUM.into() {
                return Err(Error::new(
                    Reason::RECEIVE_MAXIMUM_EXCEEDED,
                    format!("more than {RECEIVE_MAXIMUM} messages at QoS 2 are not released"),
                ));
            }
            let once = earlier.flatten().or_else(|| self.session.is_persistent().then(new_forward_id));
            publish.forward = once.map(|id| Box::new(Forward { id: Some(id), ..Forward::default() }));
            note = once.map(|once| Note::Received(id, Some(Received::InDoubt(once))));
        }
        if note.is_some() && self.session.is_persistent() {
            self.update.require_right(&publish);
        }
        if retain {
            note.iter().for_each(|note| self.note(note));
            self.update.retain(publish);
        } else {
            self.after(note, Action::Route(publish, None));
        }
        Ok(())
    }

    /// The client may use the packet id again after PUBCOMP, so its note has to be gone by then.
    pub(crate) fn on_release(&mut self, id: u16) {
        let note = self.inbound.unreleased.remove(&id).map(|_| Note::Received(id, None));
        let reason = if note.is_some() { Reason::SUCCESS } else { Reason::PACKET_IDENTIFIER_NOT_FOUND };
        self.after(note, Action::Ack(Ack::new(AckKind::PubComp, id, reason)));
    }

    /// Returns the error if it ends the connection at once.
    pub(crate) fn refuse_publish(&mut self, number: Option<u64>, error: Error) -> Result<(), Error> {
        match (number, error.reason == Reason::NOT_AUTHORIZED) {
            (_, true) if self.config.disconnects_unauthorized => return Err(error),
            (Some(number), _) => self.inbound.conclude(number, Err(error)),
            (None, true) => {}
            (None, false) => return Err(error),
        }
        Ok(())
    }

    /// Answers the oldest publishes, as far as their outcome is known.
    pub(crate) fn send_acks(&mut self) -> Result<(), Error> {
        while let Some(outcome) = self.inbound.unanswered.front_mut().and_then(|first| first.outcome.take())
            && let Some(Unanswered { id, qos, is_unroutable, .. }) = self.inbound.unanswered.pop_front()
        {
            self.inbound.answered += 1;
            let kind = if qos == Qos::ExactlyOnce { AckKind::PubRec } else { AckKind::PubAck };
            let ack = match outcome {
                Ok(()) => {
                    Ack::new(kind, id, if is_unroutable { Reason::NO_MATCHING_SUBSCRIBERS } else { Reason::SUCCESS })
                }
                Err(error) if self.wire.version != Version::V5 => return Err(*error),
                Err(error) => Ack {
                    kind,
                    id,
                    reason: error.reason,
                    properties: self.wire.explain((!self.wire.is_terse).then_some(&*error), 1),
                },
            };
            if kind == AckKind::PubAck {
                self.wire.send(&Packet::Ack(ack));
            } else if ack.reason.is_failure() {
                self.inbound.unreleased.remove(&id);
                self.after(Some(Note::Received(id, None)), Action::Ack(ack));
            } else if self.inbound.unreleased.contains_key(&id) {
                self.note(&Note::Received(id, Some(Received::Routed)));
                self.wire.send(&Packet::Ack(ack));
            }
        }
        Ok(())
    }

    /// Returns a message for the core.
    pub(crate) fn message(&self, routing_key: ShortStr, head: &Head, payload: Bytes) -> Result<Publish, Error> {
        if head.properties.number(Property::SubscriptionId).is_some() {
            return Err(Error::protocol("a client's PUBLISH may not have a subscription identifier"));
        }
        if head.properties.bytes(Property::ResponseTopic).is_some_and(|topic| !topic::is_name(&topic)) {
            return Err(Error::protocol("a response topic may not be empty or contain wildcards"));
        }
        Ok(Publish {
            exchange: self.config.exchange.clone(),
            routing_key,
            mandatory: false,
            format: Format::Mqtt,
            properties: head.encode(),
            body: payload.into(),
            confirm_seq: None,
            transactional: false,
            forward: None,
        })
    }

    /// Returns the routing key of a packet, and removes its topic alias.
    fn resolve_topic(&mut self, packet: &mut mqtt_codec::Publish) -> Result<ShortStr, Error> {
        let Some(alias) = packet.properties.number(Property::TopicAlias) else {
            if packet.topic.is_empty() {
                return Err(Error::protocol("a PUBLISH needs a topic or a topic alias"));
            }
            return routing_key(&packet.topic);
        };
        let most = self.config.topic_aliases_max;
        if alias == 0 || alias > most.into() {
            return Err(Error::new(Reason::TOPIC_ALIAS_INVALID, format!("a topic alias must be between 1 and {most}")));
        }
        packet.properties = packet.properties.without(Property::TopicAlias);
        if !packet.topic.is_empty() {
            self.inbound.aliases.insert(alias, routing_key(&packet.topic)?);
        }
        self.inbound
            .aliases
            .get(&alias)
            .cloned()
            .ok_or_else(|| Error::protocol(format!("the topic alias {alias} was not set")))
    }
}

//! Checks the client's messages, and passes them to the core.

use amqp10_codec::{Error, Outcome, Value, address::Address, condition};
use amqp10_connection::{LinkId, Message};
use broker_core::{
    Failure,
    request::{Call, DeclareQueue, Publish, Request},
};
use bytes::Bytes;
use message::{
    Format,
    amqp10::{Section, SectionKind},
};
use types::{SeqRange, ShortStr, limits::NAME_BYTES_MAX};

use crate::{
    Amqp10Connection,
    anonymous::with_tag,
    errors,
    link::{Role, Step},
    names::Node,
    target::TOPICS,
};

/// The size of the messages that a client may publish under an alarm, with the credit that it still has. Later ones are
/// rejected, since a socket that is not read would stop the client's consumers, too. Unit: bytes.
const BLOCKED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The state of a link on which the client publishes.
#[derive(Debug)]
pub(crate) struct Publisher {
    /// `None` for the anonymous terminus, where each message names its own.
    pub(crate) destination: Option<Destination>,
}

/// The exchange and the routing key of messages.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    pub(crate) exchange: ShortStr,
    /// `None` if it is the `subject` of each message.
    pub(crate) routing_key: Option<ShortStr>,
    /// Set for a topic of JMS, which accepts a message that no subscription wants.
    is_topic: bool,
}

/// The handling of a message whose queue or exchange does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IfMissing {
    /// It is up to the core and the link's target.
    Route,
    /// The queue is declared, as JMS expects.
    Declare,
    /// The error names the delivery.
    Report,
}

/// The parts of a message that publishing needs.
struct Parts<'a> {
    /// The header and the message annotations.
    head: Bytes,
    bare: Bytes,
    annotations: Option<Section<'a>>,
    to: Value<'a>,
    subject: Value<'a>,
}

impl Destination {
    pub(crate) fn queue(queue: ShortStr) -> Self {
        Destination { exchange: ShortStr::EMPTY, routing_key: Some(queue), is_topic: false }
    }

    pub(crate) fn topic(topic: ShortStr) -> Self {
        Destination { exchange: TOPICS, routing_key: Some(topic), is_topic: true }
    }

    /// Returns `None` for `/management`.
    pub(crate) fn of(address: Address, is_topic: bool) -> Option<Self> {
        let (exchange, routing_key) = match address {
            Address::Name(topic) if is_topic => return Some(Destination::topic(topic)),
            Address::Queue(queue) | Address::DeclaredQueue(queue) | Address::Name(queue) => {
                return Some(Destination::queue(queue));
            }
            Address::Exchange { exchange, routing_key } => (exchange, Some(routing_key)),
            Address::BySubject(exchange) => (exchange, None),
            Address::Management => return None,
        };
        Some(Destination { exchange, routing_key, is_topic })
    }

    /// Returns the queue, if all messages go to one through the default exchange.
    pub(crate) fn only_queue(&self) -> Option<&ShortStr> {
        self.routing_key.as_ref().filter(|_| self.exchange.is_empty())
    }

    /// Returns the destination in `to`, and what to do if it is missing.
    fn named_by(connection: &Amqp10Connection, message: &Parts<'_>) -> Result<(Self, IfMissing), Error> {
        let refused = |why: &str| Error::new(condition::PRECONDITION_FAILED, format!("invalid field 'to': {why}"));
        let to = message.to.as_bytes().and_then(|to| str::from_utf8(to).ok());
        let to = to.ok_or_else(|| refused("a message to the anonymous terminus needs an address"))?;
        // Qpid JMS writes 0 for a queue, 1 for a topic, and 3 for a temporary topic.
        let [kind] = Section::items(message.annotations).lookup(["x-opt-jms-dest"]).unwrap_or_default();
        let kind = kind.and_then(Value::as_integer::<u8>);
        let node = connection.node(to, matches!(kind, Some(1 | 3)));
        let Node { address, mut is_topic, .. } = node.map_err(|invalid| refused(&invalid.to_string()))?;
        // Quarkus and SmallRye send a bare name without saying what it is.
        if let Address::Name(name) = &address
            && kind.is_none()
            && !is_topic
            && *name == to
        {
            is_topic = connection.is_only_topic(name);
        }
        let if_missing = match address {
            Address::Name(_) | Address::DeclaredQueue(_) if kind == Some(0) && !is_topic => IfMissing::Declare,
            // RabbitMQ's clients expect `released`.
            Address::Queue(_) | Address::DeclaredQueue(_) => IfMissing::Route,
            Address::Exchange { ref exchange, .. } | Address::BySubject(ref exchange) if exchange.is_empty() => {
                IfMissing::Route
            }
            _ => IfMissing::Report,
        };
        let destination = Destination::of(address, is_topic);
        Ok((destination.ok_or_else(|| refused("/management needs a link pair"))?, if_missing))
    }
}

impl<'a> Parts<'a> {
    /// Checks all of a message but the content of its body, since the broker acts on it and converts it.
    #[inline]
    fn read(payload: &'a Bytes) -> Result<Self, Error> {
        let malformed =
            |why: &dyn std::fmt::Display| Error::new(condition::DECODE_ERROR, format!("invalid message: {why}"));
        let (mut found, mut last) = ([None; 4], None);
        for section in Section::all(payload) {
            let section = section.map_err(|error| malformed(&error))?;
            if !may_follow(last.replace(section.kind), section.kind) {
                return Err(malformed(&"its sections are out of order, or repeated"));
            }
            let place = match section.kind {
                SectionKind::Header => Some(0),
                SectionKind::DeliveryAnnotations => Some(1),
                SectionKind::MessageAnnotations => Some(2),
                SectionKind::Properties => Some(3),
                SectionKind::ApplicationProperties | SectionKind::Footer => None,
                SectionKind::Data | SectionKind::Sequence | SectionKind::Value => continue,
            };
            section.value.validate().map_err(|error| malformed(&error))?;
            place.into_iter().for_each(|place| found[place] = Some(section));
        }
        let [header, for_this_hop, annotations, properties] = found;
        let [_, user_id, to, subject] = Section::items(properties).fields().map_err(|error| malformed(&error))?;
        if user_id != Value::Null && user_id.as_bytes().is_none_or(|user| user.len() > NAME_BYTES_MAX) {
            return Err(Error::new(condition::UNAUTHORIZED_ACCESS, "the user-id of a message is no user's name"));
        }
        let [header_bytes, hop_bytes, annotation_bytes] = [header, for_this_hop, annotations].map(Section::encoding);
        let bare_at = header_bytes.len() + hop_bytes.len() + annotation_bytes.len();
        let head = if hop_bytes.is_empty() {
            payload.slice(..bare_at)
        } else {
            [header_bytes, annotation_bytes].concat().into()
        };
        Ok(Parts { head, bare: payload.slice(bare_at..), annotations, to, subject })
    }
}

fn may_follow(last: Option<SectionKind>, next: SectionKind) -> bool {
    match (last, next) {
        (Some(last @ (SectionKind::Data | SectionKind::Sequence)), _) => next == last || next == SectionKind::Footer,
        _ => last.is_none_or(|last| last < next),
    }
}

impl Publisher {
    /// Returns the request for a message, and what to do if its destination is missing.
    #[inline]
    fn publish(&self, connection: &Amqp10Connection, message: &Message) -> Result<(Publish, IfMissing), Error> {
        let parts = Parts::read(&message.payload)?;
        let (Destination { exchange, routing_key, is_topic }, if_missing) = match &self.destination {
            Some(destination) => (destination.clone(), IfMissing::Route),
            None => Destination::named_by(connection, &parts).map_err(|error| with_tag(error, &message.tag))?,
        };
        let routing_key = match routing_key {
            Some(key) => key,
            None => ShortStr::from_bytes(Bytes::copy_from_slice(parts.subject.as_bytes().unwrap_or_default()))
                .map_err(|_| errors::invalid("a subject that is the routing key has at most 255 bytes"))?,
        };
        let transactional = message.txn_id.is_some();
        let publish = Publish {
            exchange,
            routing_key,
            mandatory: !is_topic,
            format: Format::Amqp10,
            properties: parts.head,
            body: parts.bare.into(),
            confirm_seq: message.seq.filter(|_| !transactional),
            transactional,
            forward: None,
        };
        Ok((publish, if_missing))
    }
}

impl Amqp10Connection {
    #[inline]
    pub(crate) fn on_message(&mut self, message: Message) {
        let id = message.link;
        let Some(link) = self.links.get(&id) else { return };
        let step = match (&link.role, link.channel) {
            (Role::Publisher(publisher), channel) => {
                let publish = publisher.publish(self, &message);
                match (self.check_alarm(&message).and(publish), &message.txn_id, channel) {
                    (publish, Some(txn_id), _) => self.publish_in_transaction(&message, txn_id, publish),
                    (Ok(publish), None, Some(number)) => {
                        if let Some(channel) = self.wire.channel_mut(number) {
                            channel.unconfirmed += u64::from(message.seq.is_some());
                        }
                        if publish.1 == IfMissing::Report {
                            self.note_unknown_target(number, &message, &publish.0);
                        }
                        match self.publish(number, publish) {
                            Ok(()) => return,
                            failed => failed,
                        }
                    }
                    // The link is being detached with the failure of its session.
                    (Ok(_), None, None) => return,
                    (Err(error), None, _) => {
                        self.core.client().note_error();
                        self.reject(id, message.seq, error)
                    }
                }
            }
            (Role::Coordinator(_), _) => self.on_control(&message),
            (Role::Requests(_), _) => self.on_request(&message),
            (Role::Attaching | Role::Consumer(_) | Role::Direct(_), _) => return,
        };
        self.proceed(id, step);
    }

    /// Returns the address that a message to the anonymous terminus names.
    pub(crate) fn address_in<'m>(&self, message: &'m Message) -> Option<&'m str> {
        let Role::Publisher(Publisher { destination: None }) = self.links.get(&message.link)?.role else { return None };
        str::from_utf8(Parts::read(&message.payload).ok()?.to.as_bytes()?).ok()
    }

    /// Passes a message to the session of a link, behind the declaration of its queue if that is wanted and missing.
    #[inline]
    pub(crate) fn publish(&mut self, channel: u16, (publish, if_missing): (Publish, IfMissing)) -> Step {
        if if_missing == IfMissing::Declare && !self.has_queue(&publish.routing_key) {
            let queue = publish.routing_key.clone();
            let mut declare = DeclareQueue { queue, durable: true, no_wait: true, ..DeclareQueue::default() };
            self.limit_deliveries(channel, &mut declare)?;
            // A failure ends the session, and with it the link or the transaction.
            self.core.request(&mut self.wire, channel, Request::Call(Call::DeclareQueue(declare)));
        }
        self.core.request(&mut self.wire, channel, Request::Publish(publish));
        Ok(())
    }

    /// Keeps the tag of a message if this node does not know its queue or exchange.
    fn note_unknown_target(&mut self, channel: u16, message: &Message, publish: &Publish) {
        let (metadata, vhost) = (self.broker.read_metadata(), self.core.client().vhost().as_bytes());
        let (name, is_known) = if publish.exchange.is_empty() {
            (&publish.routing_key, metadata.queue(vhost, publish.routing_key.as_bytes()).is_some())
        } else {
            (&publish.exchange, metadata.exchange(vhost, publish.exchange.as_bytes()).is_some())
        };
        if !is_known && let Some(channel) = self.wire.channel_mut(channel) {
            channel.unknown_targets.insert(message.seq, name.clone(), message.tag);
        }
    }

    /// Refuses a message if the client has used too much of its remaining credit under an alarm.
    #[inline]
    fn check_alarm(&mut self, message: &Message) -> Step {
        if let Some(reason) = self.core.client().block_reason() {
            if self.blocked_bytes >= BLOCKED_BYTES_MAX {
                return Err(errors::over_limit(format!(
                    "publishers are blocked ({reason}); send the message again later"
                )));
            }
            self.blocked_bytes += message.payload.len();
        }
        Ok(())
    }

    /// Rejects one message. One that was sent settled can have no outcome, so its link ends with the error.
    pub(crate) fn reject(&mut self, id: LinkId, seq: Option<u64>, error: Error) -> Step {
        let Some(seq) = seq else { return Err(error) };
        self.wire.conn.confirm(id, SeqRange::one(seq), Outcome::rejected(error).into());
        Ok(())
    }

    /// Rejects a message that the core has refused. A link with a fixed target also ends if that is gone or forbidden.
    pub(crate) fn on_refused(&mut self, id: LinkId, seq: Option<u64>, failure: &Failure) -> Step {
        let (mut error, Some(link)) = (errors::of_failure(failure), self.links.get(&id)) else { return Ok(()) };
        let unknown = link.channel.and_then(|channel| self.wire.channel(channel)?.unknown_targets.get(seq));
        if let Some((_, tag)) = unknown.filter(|_| error.condition == condition::NOT_FOUND) {
            error = with_tag(error, tag);
        }
        let is_anonymous = matches!(link.role, Role::Publisher(Publisher { destination: None }));
        let (Some(seq), Some(channel)) = (seq, link.channel) else { return Err(error) };
        self.wire.conclude(channel, SeqRange::one(seq), Outcome::rejected(error.clone()));
        let concerns_target = failure.is_denial() || error.condition == condition::NOT_FOUND;
        if concerns_target && !is_anonymous { Err(error) } else { Ok(()) }
    }
}

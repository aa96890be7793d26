//! Bare names: the forms that frameworks use with other brokers, and the queues that links declare for them.

use amqp10_codec::address::{Address, InvalidAddress};
use amqp10_codec::{Role, TargetKind};
use amqp10_connection::{Event, LinkId};
use broker_core::{
    QueueDescription,
    request::{Call, DeclareQueue, Request},
};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{Amqp10Connection, errors, link::Step, subscription::bind, target::TOPICS};

const TOPIC_PREFIX: &str = "topic://";
const QUEUE_PREFIX: &str = "queue://";
/// Marks a queue `TOPIC::QUEUE` that a link has declared, which its consumers bind to the topic. Older queues of such names are not bound.
const TOPIC_ARGUMENT: &str = "x-subscribes-to-topic";

/// An address, with all that a bare name says about its node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) address: Address,
    pub(crate) is_topic: bool,
    pub(crate) qualified: Option<Qualified>,
}

/// A name of the form `TOPIC::QUEUE`. Artemis means the queue `QUEUE` by it, and other brokers a queue with the whole name.
///
/// The first such name that uses an existing `QUEUE` claims it, by a binding whose key is the whole name. Others keep off it then.
#[derive(Debug)]
pub(crate) struct Qualified {
    whole: ShortStr,
    topic: ShortStr,
    queue: ShortStr,
}

impl Qualified {
    /// Returns the arguments with which a link declares a missing queue.
    pub(crate) fn arguments(name: Option<&Self>, queue: &ShortStr) -> FieldTable {
        let mut arguments = FieldTable::default();
        if name.is_some_and(|name| name.whole == *queue) {
            arguments.push(ShortStr::from_static(TOPIC_ARGUMENT), FieldValue::Bool(true));
        }
        arguments
    }

    /// Returns the keys by which a link binds the queue that it has found.
    pub(crate) fn keys(self, queue: &QueueDescription, is_consumer: bool) -> Vec<ShortStr> {
        let is_short = queue.name != self.whole;
        let subscribes =
            if is_short { queue.name != self.topic } else { queue.arguments.get(TOPIC_ARGUMENT).is_some() };
        let mut keys = Vec::new();
        keys.extend((is_consumer && subscribes).then_some(self.topic));
        keys.extend(is_short.then_some(self.whole));
        keys
    }
}

impl Amqp10Connection {
    /// Reads an address. `is_topic` says whether the client has called it a topic.
    pub(crate) fn node(&self, text: &str, is_topic: bool) -> Result<Node, InvalidAddress> {
        let mut node = Node { address: Address::parse(text)?, is_topic, qualified: None };
        let Address::Name(whole) = &node.address else { return Ok(node) };
        if !text.contains(':') {
            return Ok(node);
        }
        let is_existing = !is_topic && self.has_queue(whole);
        let whole = whole.to_string_lossy();
        let name =
            |part: &str| if part.is_empty() { Err(InvalidAddress::EmptyName) } else { Ok(ShortStr::truncated(part)) };
        if let Some(topic) = whole.strip_prefix(TOPIC_PREFIX).filter(|_| !is_existing) {
            // Stored subscriptions may have the prefix in their keys.
            let keeps_prefix = self.has_other_subscribers(whole.as_bytes(), topic.as_bytes());
            let key = if keeps_prefix { &whole } else { topic };
            return Ok(Node { address: Address::Name(name(key)?), is_topic: true, qualified: None });
        }
        if is_topic {
            return Ok(node);
        }
        let whole = whole.strip_prefix(QUEUE_PREFIX).filter(|_| !is_existing).unwrap_or(&whole);
        node.address = Address::Name(name(whole)?);
        let parts = whole.split_once("::").filter(|(topic, queue)| !topic.is_empty() && !queue.is_empty());
        if let Some((topic, queue)) = parts {
            let qualified = Qualified { whole: name(whole)?, topic: name(topic)?, queue: name(queue)? };
            if self.means_short_queue(&qualified) {
                node.address = Address::Name(qualified.queue.clone());
            }
            node.qualified = Some(qualified);
        }
        Ok(node)
    }

    /// Returns whether an event has to wait for a login back end, because what its qualified name means depends on the user's rights.
    pub(crate) fn learns_rights_for(&mut self, event: &Event) -> bool {
        let address = match event {
            Event::Message(message) => self.address_in(message),
            Event::Attach(_, attach) => {
                let target = match &attach.target {
                    Some(TargetKind::Node(target)) => target.address.as_deref(),
                    Some(TargetKind::Coordinator(_)) | None => None,
                };
                let source = attach.source.as_ref().and_then(|source| source.address.as_deref());
                if attach.role == Role::Sender { target } else { source }
            }
            _ => None,
        };
        let name = address.and_then(|address| self.node(address, false).ok()?.qualified);
        let Some(name) = name.filter(|name| !self.has_queue(&name.whole)) else { return false };
        self.core.client_mut().learn_rights(&TOPICS, [&name.queue, &name.whole]);
        self.core.client().is_learning()
    }

    fn means_short_queue(&self, name: &Qualified) -> bool {
        let queue = &name.queue;
        if self.has_queue(&name.whole) || self.core.client().lacks_queue(queue) {
            return false;
        }
        let Some(keys) = self.broker.binding_keys(self.core.client().vhost(), &TOPICS, queue) else {
            return name.topic == *queue;
        };
        let ending = [b"::", queue.as_bytes()].concat();
        if keys.contains(&name.whole) || keys.contains(&name.topic) {
            return true;
        }
        let client = self.core.client();
        // Without a claim, the next name would take the queue too.
        let is_safe = name.topic == *queue || !client.lacks_binding(&TOPICS, queue) || client.lacks_queue(&name.whole);
        is_safe && !keys.iter().any(|key| key.as_bytes().ends_with(&ending))
    }

    /// Binds a queue to topics, as far as the user may, and then continues. A user may have rights to nothing but the queue.
    pub(crate) fn bind_if_allowed(
        &mut self,
        id: LinkId,
        queue: ShortStr,
        mut keys: Vec<ShortStr>,
        then: impl FnOnce(&mut Self) -> Step + Send + 'static,
    ) -> Step {
        let Some(key) = keys.pop().filter(|_| !self.core.client().lacks_binding(&TOPICS, &queue)) else {
            return then(self);
        };
        self.try_call(id, bind(TOPICS, key, queue.clone()), move |this, result| match result {
            Err(failed) if !failed.failure.is_denial() => Err(failed.into()),
            Ok(_) | Err(_) => this.bind_if_allowed(id, queue, keys, then),
        })
    }

    /// Returns whether a name that a message does not call a queue or a topic has only subscribers. The broker's own
    /// names are left out, so that the replies for a temporary queue that is gone reach nobody else.
    pub(crate) fn is_only_topic(&self, name: &ShortStr) -> bool {
        if name.as_bytes().starts_with(b"amq.") || self.has_queue(name) {
            return false;
        }
        // A subscriber of all topics does not make a topic of every missing queue.
        let any_name: Vec<u8> = name.as_bytes().iter().map(|byte| if *byte == b'.' { b'.' } else { 0 }).collect();
        self.has_other_subscribers(name.as_bytes(), &any_name)
    }

    /// Returns whether a topic has subscribers that another has not.
    fn has_other_subscribers(&self, topic: &[u8], other: &[u8]) -> bool {
        let subscribers = |key| self.broker.queues_for_key(self.core.client().vhost(), &TOPICS, key);
        let of_topic = subscribers(topic);
        !of_topic.is_empty() && !of_topic.is_subset(&subscribers(other))
    }

    pub(crate) fn has_queue(&self, name: &ShortStr) -> bool {
        self.broker.read_metadata().queue(self.core.client().vhost().as_bytes(), name.as_bytes()).is_some()
    }

    /// Adds the configured delivery limit to a durable queue that a session is about to declare, and has the session declare its
    /// dead letter queue first.
    pub(crate) fn limit_deliveries(&mut self, channel: u16, declare: &mut DeclareQueue) -> Step {
        let Some(limit) = self.config.delivery_limit.as_ref().filter(|_| declare.durable) else { return Ok(()) };
        let Some(target) = limit.dead_letter_queue_of(&declare.queue.to_string_lossy()) else { return Ok(()) };
        let target = ShortStr::copy_from(&target)
            .map_err(|_| errors::invalid("the name of the queue is too long for that of its dead letter queue"))?;
        let text = |text: &'static str| FieldValue::LongStr(text.into());
        let arguments = [
            ("x-delivery-limit", FieldValue::I64(limit.redeliveries_max.into())),
            ("x-dead-letter-exchange", text("")),
            ("x-dead-letter-routing-key", FieldValue::LongStr(target.bytes())),
            ("x-dead-letter-strategy", text("at-least-once")),
            ("x-overflow", text("reject-publish")),
        ];
        for (name, value) in arguments {
            declare.arguments.push(ShortStr::from_static(name), value);
        }
        if !self.has_queue(&target) {
            let declare = DeclareQueue { queue: target, durable: true, no_wait: true, ..DeclareQueue::default() };
            self.core.request(&mut self.wire, channel, Request::Call(Call::DeclareQueue(declare)));
        }
        Ok(())
    }
}

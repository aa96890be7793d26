//! Bare names: the forms that frameworks use with other brokers, and the queues that links declare for them.

use amqp10_codec::address::{Address, InvalidAddress};
use broker_core::request::{Call, DeclareQueue, Request};
use capabilities::Capability;
use types::{FieldValue, ShortStr};

use crate::{Amqp10Connection, errors, link::Step, target::TOPICS};

const TOPIC_PREFIX: &str = "topic://";
const QUEUE_PREFIX: &str = "queue://";

/// An address, with all that a bare name says about its node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) address: Address,
    pub(crate) is_topic: bool,
    /// For `TOPIC::QUEUE`, the topic to which a consumer binds the queue.
    pub(crate) topic_of_queue: Option<ShortStr>,
}

impl Amqp10Connection {
    /// Reads an address. `is_topic` says whether the client has called it a topic.
    pub(crate) fn node(&self, text: &str, is_topic: bool) -> Result<Node, InvalidAddress> {
        let mut node = Node { address: Address::parse(text)?, is_topic, topic_of_queue: None };
        let Address::Name(whole) = &node.address else { return Ok(node) };
        if !text.contains(':') || (!is_topic && self.has_queue(whole)) {
            return Ok(node);
        }
        let whole = whole.to_string_lossy();
        let name =
            |part: &str| if part.is_empty() { Err(InvalidAddress::EmptyName) } else { Ok(ShortStr::truncated(part)) };
        if let Some(topic) = whole.strip_prefix(TOPIC_PREFIX) {
            // Older versions keep the prefix in the keys of their messages and subscriptions.
            let has_old_nodes = is_topic && !self.broker.read_metadata().has(Capability::BareTopicNames);
            let keeps_prefix = has_old_nodes || self.has_other_subscribers(whole.as_bytes(), topic.as_bytes());
            let key = if keeps_prefix { &whole } else { topic };
            return Ok(Node { address: Address::Name(name(key)?), is_topic: true, topic_of_queue: None });
        }
        if is_topic {
            return Ok(node);
        }
        let queue = whole.strip_prefix(QUEUE_PREFIX).unwrap_or(&whole);
        let parts = queue.split_once("::").filter(|_| !self.has_queue(&ShortStr::truncated(queue)));
        match parts.filter(|(topic, queue)| !topic.is_empty() && !queue.is_empty()) {
            Some((topic, queue)) => {
                node.address = Address::Name(name(queue)?);
                node.topic_of_queue = (topic != queue).then(|| ShortStr::truncated(topic));
            }
            None => node.address = Address::Name(name(queue)?),
        }
        Ok(node)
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

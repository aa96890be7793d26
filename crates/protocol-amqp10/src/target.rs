//! Attaches the links on which the client sends.

use amqp10_codec::{
    Attach, Error, SenderSettleMode, Symbol, Target, TargetKind,
    address::{self, Address},
    condition,
};
use amqp10_connection::{LinkId, LinkOptions};
use broker_core::{
    QueueDescription, Response,
    request::{Call, DeclareQueue, FindQueue, Purpose, TEMPORARY_TOPIC},
};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    Amqp10Connection, dynamic, errors,
    link::{Role, Step},
    names::{Node, Qualified},
    publish::{Destination, Publisher},
};

/// The exchange whose routing keys are the topics of JMS.
pub(crate) const TOPICS: ShortStr = ShortStr::from_static("amq.topic");
/// The start of the names of direct reply-to queues, which no metadata has.
pub(crate) const REPLY_TO: &str = "amq.rabbitmq.reply-to";

/// Returns whether a terminus has this capability.
pub(crate) fn has(capabilities: &[Symbol], name: &str) -> bool {
    capabilities.iter().any(|capability| capability == name)
}

/// Returns whether a terminus is a topic of JMS.
pub(crate) fn is_topic(capabilities: &[Symbol]) -> bool {
    has(capabilities, "topic") || has(capabilities, "temporary-topic")
}

impl Amqp10Connection {
    pub(crate) fn attach_target(&mut self, id: LinkId, attach: Box<Attach>) -> Step {
        let mut target = match attach.target.clone() {
            Some(TargetKind::Coordinator(_)) => return self.attach_coordinator(id, &attach),
            Some(TargetKind::Node(target)) => target,
            None => return Err(errors::invalid("a link on which the client sends needs a target")),
        };
        let is_topic = is_topic(&target.capabilities);
        if target.dynamic && target.address.is_some() {
            return Err(errors::invalid("a dynamic target must not have an address"));
        }
        if target.dynamic {
            target.dynamic_node_properties = dynamic::actual_properties(&target.dynamic_node_properties)?;
            // A temporary topic is the key that is named like the queue, and exists as long as that does.
            return self.declare_temporary(id, is_topic, move |this, queue| {
                let (address, destination) = if is_topic {
                    (address::of_exchange(&TOPICS, &queue), Destination::topic(queue))
                } else {
                    (address::of_queue(&queue), Destination::queue(queue))
                };
                target.address = Some(address);
                this.accept_publisher(id, &attach, target, Some(destination))
            });
        }
        let Some(address) = target.address.as_deref().filter(|address| !address.is_empty()) else {
            return self.accept_publisher(id, &attach, target, None);
        };
        let Node { address, is_topic, qualified } = self.node(address, is_topic).map_err(errors::invalid)?;
        let may_declare = matches!(address, Address::DeclaredQueue(_) | Address::Name(_));
        let Some(destination) = Destination::of(address, is_topic) else { return self.attach_requests(id, &attach) };
        let is_temporary = destination.exchange == TOPICS && has(&target.capabilities, "temporary-topic");
        let queue = if is_temporary { destination.routing_key.as_ref() } else { destination.only_queue() }.cloned();
        let (exchange, may_declare) = (destination.exchange.clone(), may_declare && !is_temporary);
        let accept = move |this: &mut Self| this.accept_publisher(id, &attach, target, Some(destination));
        match queue.filter(|queue| !queue.as_bytes().starts_with(REPLY_TO.as_bytes())) {
            Some(queue) => {
                let find = FindQueue { queue, purpose: Purpose::Publish };
                let arguments = Qualified::arguments(qualified.as_ref(), &find.queue);
                self.find_queue(id, find, may_declare.then_some(arguments), move |this, queue| {
                    let keys = qualified.map(|name| name.keys(&queue, false)).unwrap_or_default();
                    this.bind_if_allowed(id, queue.name, keys, accept)
                })
            }
            None => self.call(id, Call::CheckExchange(exchange), |this, _| accept(this)),
        }
    }

    /// Continues with a queue that exists. With `arguments`, one that is missing is declared, and is durable.
    pub(crate) fn find_queue(
        &mut self,
        id: LinkId,
        find: FindQueue,
        arguments: Option<FieldTable>,
        then: impl FnOnce(&mut Self, Box<QueueDescription>) -> Step + Send + 'static,
    ) -> Step {
        self.call(id, Call::FindQueue(find.clone()), move |this, response| match response {
            Response::Queue(Some(queue)) => then(this, queue),
            Response::Queue(None) => {
                let arguments = arguments.ok_or_else(|| this.no_queue(&find.queue))?;
                let mut declare =
                    DeclareQueue { queue: find.queue.clone(), durable: true, arguments, ..DeclareQueue::default() };
                let channel = this.session(id)?;
                this.limit_deliveries(channel, &mut declare)?;
                this.call(id, Call::DeclareQueue(declare), move |this, _| {
                    this.call(id, Call::FindQueue(find.clone()), move |this, response| match response {
                        Response::Queue(Some(queue)) => then(this, queue),
                        _ => Err(this.no_queue(&find.queue)),
                    })
                })
            }
            _ => Err(this.no_queue(&find.queue)),
        })
    }

    /// Continues with the name of a new exclusive queue that ends with the link.
    pub(crate) fn declare_temporary(
        &mut self,
        id: LinkId,
        is_topic: bool,
        then: impl FnOnce(&mut Self, ShortStr) -> Step + Send + 'static,
    ) -> Step {
        let mut declare = DeclareQueue { exclusive: true, ..DeclareQueue::default() };
        if is_topic {
            declare.arguments.push(ShortStr::from_static(TEMPORARY_TOPIC), FieldValue::Bool(true));
        }
        self.call(id, Call::DeclareQueue(declare), move |this, response| {
            let Response::QueueDeclared { queue, .. } = response else { return Err(errors::unexpected_response()) };
            this.change(id, |link| link.owned_queue = Some(queue.clone()));
            then(this, queue)
        })
    }

    pub(crate) fn no_queue(&self, queue: &ShortStr) -> Error {
        Error::new(condition::NOT_FOUND, format!("no queue '{queue}' in vhost '{}'", self.core.client().vhost()))
    }

    fn accept_publisher(&mut self, id: LinkId, attach: &Attach, target: Target, to: Option<Destination>) -> Step {
        let (number, queue) = (self.session(id)?, to.as_ref().and_then(Destination::only_queue).cloned());
        if let Some(channel) = self.wire.channel_mut(number) {
            channel.has_queue_target = queue.is_some();
            channel.confirms = attach.snd_settle_mode != SenderSettleMode::Settled;
        }
        self.change(id, |link| {
            link.description.set_node(target.address.as_deref(), queue);
            link.role = Role::Publisher(Publisher { destination: to });
        });
        // Under an alarm, a new link gets no credit at all.
        self.core.note_publisher(&mut self.wire);
        self.follow_back_pressure();
        let source = Some(attach.source.clone().unwrap_or_default());
        self.wire.conn.accept_link(id, LinkOptions { source, target: Some(target.into()), ..LinkOptions::default() });
        Ok(())
    }
}

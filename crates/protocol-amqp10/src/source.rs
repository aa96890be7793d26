//! Attaches the links on which the client receives.

use amqp10_codec::{
    Attach, SenderSettleMode, Source, Symbol, Target,
    address::{self, Address},
    condition,
};
use amqp10_connection::{LinkId, LinkOptions};
use broker_core::{
    QueueDescription, Response,
    request::{Browse, Call, FindQueue, Purpose, Subscribe},
};
use types::ShortStr;

use crate::{
    Amqp10Connection,
    consume::Consumer,
    direct::Direct,
    dynamic, errors,
    filters::Filters,
    handshake::table_of,
    link::{Role, Step},
    names::Qualified,
    target::{REPLY_TO, TOPICS, has, is_topic},
};

/// The link properties that are arguments of a consumer, each with its name as such.
const ARGUMENTS: [(&str, &str); 3] = [
    ("rabbitmq:priority", "x-priority"),
    ("rabbitmq:consumer-timeout", "x-consumer-timeout"),
    ("x-sender-identity", "x-sender-identity"),
];

/// The outcomes that a receiver may give.
const OUTCOMES: [&str; 4] = ["amqp:accepted:list", "amqp:rejected:list", "amqp:released:list", "amqp:modified:list"];
/// The start of the names that the broker gives to queues, and so to temporary topics.
const TEMPORARY_PREFIX: &[u8] = b"amq.gen-";

/// A link on which the client wants to receive, until it is answered.
#[derive(Debug)]
pub(crate) struct Receiving {
    pub(crate) id: LinkId,
    pub(crate) attach: Box<Attach>,
    /// The source with which the link is answered.
    pub(crate) source: Source,
    pub(crate) filters: Filters,
    /// Set if it has to be its queue's only consumer.
    pub(crate) is_exclusive: bool,
    /// Set if it [contests](crate::takeover) the queue's exclusive consumer.
    pub(crate) takes_over: bool,
    /// The extensions that the answer offers.
    pub(crate) offers: Vec<Symbol>,
}

impl Receiving {
    pub(crate) fn new(
        connection: &mut Amqp10Connection,
        id: LinkId,
        attach: Box<Attach>,
        source: Source,
    ) -> Result<Self, amqp10_codec::Error> {
        let client = connection.core.client_mut();
        let charge = client.charge(broker_core::Holding::Subscriptions, Filters::bytes_of(&source.filter));
        client.check_holdings().map_err(|failure| errors::of_failure(&failure))?;
        connection.links.entry(id).and_modify(|link| link.charge = Some(charge));
        let filters = Filters::read(&source.filter)?;
        Ok(Receiving { id, attach, source, filters, is_exclusive: false, takes_over: false, offers: Vec::new() })
    }

    /// Refuses the filters that only a stream has, and a binding key that no exchange has taken.
    pub(crate) fn check_filters(&self, is_stream: bool) -> Step {
        if self.filters.binding_key.is_some() {
            Err(errors::not_implemented("a binding filter needs an exchange as the source"))
        } else if !is_stream && !self.filters.stream_arguments.is_empty() {
            Err(errors::not_implemented("offsets and bloom filters need a stream as the source"))
        } else {
            Ok(())
        }
    }

    /// Leaves the selector to the queue, which keeps the other messages.
    fn select_in_queue(&mut self) -> Step {
        self.check_filters(false)?;
        if self.filters.has_expressions || self.filters.no_local {
            let description = "a consumer of a queue can have a JMS selector, but no other filter; use a topic, a stream or a browser";
            return Err(errors::not_implemented(description));
        }
        self.filters.selects_in_queue = !self.filters.jms_selector.is_empty();
        Ok(())
    }
}

impl Amqp10Connection {
    pub(crate) fn attach_source(&mut self, id: LinkId, mut attach: Box<Attach>) -> Step {
        let Some(source) = attach.source.take() else { return self.resume_subscription(id, attach) };
        let mut link = Receiving::new(self, id, attach, source)?;
        if link.source.dynamic {
            return self.attach_dynamic_source(link);
        }
        let address = link.source.address.as_deref().ok_or_else(|| errors::invalid("a source needs an address"))?;
        let node = self.node(address, is_topic(&link.source.capabilities)).map_err(errors::invalid)?;
        let (queue, may_declare) = match node.address {
            Address::Management => return self.attach_replies(link),
            Address::Name(topic) if node.is_topic => return self.subscribe(link, TOPICS, topic),
            Address::Exchange { exchange, routing_key } => {
                let key = link.filters.binding_key.take().unwrap_or(routing_key);
                if exchange == TOPICS && key.as_bytes().starts_with(TEMPORARY_PREFIX) {
                    // Only the connection that owns a temporary topic's queue may subscribe, and only while that exists.
                    let find = FindQueue { queue: key.clone(), purpose: Purpose::Consume };
                    return self.find_queue(id, find, None, |this, _| this.subscribe(link, exchange, key));
                }
                return self.subscribe(link, exchange, key);
            }
            Address::BySubject(exchange) => {
                let key = link.filters.binding_key.take().unwrap_or_default();
                return self.subscribe(link, exchange, key);
            }
            Address::Queue(queue) => (queue, false),
            Address::DeclaredQueue(queue) | Address::Name(queue) => (queue, true),
        };
        let find = FindQueue { queue, purpose: Purpose::Consume };
        let arguments = Qualified::arguments(node.qualified.as_ref(), &find.queue);
        self.find_queue(id, find, may_declare.then_some(arguments), move |this, queue| {
            let keys = node.qualified.map(|name| name.keys(&queue, true)).unwrap_or_default();
            this.bind_if_allowed(id, queue.name.clone(), keys, |this| this.attach_to_queue(link, *queue))
        })
    }

    fn attach_to_queue(&mut self, mut link: Receiving, queue: QueueDescription) -> Step {
        link.check_filters(queue.is_stream)?;
        let is_copy = link.source.distribution_mode.as_ref().is_some_and(|mode| mode == "copy");
        let mode = if is_copy || queue.is_stream { "copy" } else { "move" };
        link.source.distribution_mode = Some(Symbol::from_static(mode));
        if queue.is_stream {
            link.offers = ["AMQP_FILTEX_PROP_V1_0", "AMQP_FILTEX_SQL_V1_0"].map(Symbol::from_static).into();
        } else if is_copy {
            let browse = Browse { queue: queue.name.clone(), from: 0, selector: link.filters.selector() };
            self.accept_receiver(link, Some(queue.name), Role::Direct(Direct::browser(browse)));
            return Ok(());
        } else {
            link.select_in_queue()?;
        }
        self.consume(link, queue.name)
    }

    fn attach_dynamic_source(&mut self, mut link: Receiving) -> Step {
        link.select_in_queue()?;
        if link.source.address.is_some() {
            return Err(errors::invalid("a dynamic source must not have an address"));
        }
        link.source.dynamic_node_properties = dynamic::actual_properties(&link.source.dynamic_node_properties)?;
        if !has(&link.source.capabilities, "rabbitmq:volatile-queue") {
            return self.declare_temporary(link.id, false, |this, queue| {
                link.source.address = Some(address::of_queue(&queue));
                this.consume(link, queue)
            });
        }
        if link.filters.selects_in_queue {
            return Err(errors::not_implemented("a link for direct replies cannot have a selector"));
        }
        if link.attach.snd_settle_mode != SenderSettleMode::Settled {
            return Err(errors::invalid("a link for direct replies needs the snd-settle-mode settled"));
        }
        self.consume(link, ShortStr::from_static(REPLY_TO))
    }

    /// Adds the link's consumer to a queue or a stream, and then accepts the link.
    pub(crate) fn consume(&mut self, mut link: Receiving, queue: ShortStr) -> Step {
        let (id, properties) = (link.id, table_of(&link.attach.properties));
        let mut arguments = std::mem::take(&mut link.filters.stream_arguments);
        for (property, argument) in ARGUMENTS {
            arguments.0.extend(properties.get(property).map(|value| (ShortStr::from_static(argument), value.clone())));
        }
        if link.filters.selects_in_queue {
            arguments.push(
                ShortStr::from_static("x-selector"),
                types::FieldValue::LongStr(link.filters.jms_selector.clone()),
            );
        }
        let subscribe = Subscribe {
            queue: queue.clone(),
            consumer_tag: ShortStr::truncated(&link.attach.name),
            no_ack: link.attach.snd_settle_mode == SenderSettleMode::Settled,
            exclusive: link.is_exclusive,
            takes_over: link.takes_over,
            arguments,
            no_wait: false,
            explicit_credit: true,
            lease: None,
            is_of_topic: false,
            has_text_headers: false,
            selector: link.filters.selector(),
        };
        self.try_call(id, Call::Subscribe(subscribe), move |this, result| {
            let tag = match result.map_err(amqp10_codec::Error::from) {
                Ok(Response::Subscribed(tag)) => tag,
                Ok(_) => return Err(errors::unexpected_response()),
                Err(error) if link.takes_over && error.condition == condition::RESOURCE_LOCKED => {
                    return this.contest_again(link, queue, error);
                }
                Err(error) => return Err(error),
            };
            this.takeovers.forget(id);
            let channel = this.session(id)?;
            let reply_queue = this.core.reply_queue(channel);
            if let Some(queue) = &reply_queue {
                link.source.address = Some(address::of_queue(queue));
            }
            this.accept_receiver(link, reply_queue.or(Some(queue)), Role::Consumer(Consumer::new(tag)));
            Ok(())
        })
    }

    pub(crate) fn accept_receiver(&mut self, link: Receiving, queue: Option<ShortStr>, role: Role) {
        let Receiving { id, attach, mut source, filters, offers, is_exclusive, .. } = link;
        if source.outcomes.is_empty() {
            source.outcomes = OUTCOMES.map(Symbol::from_static).into();
        }
        self.change(id, |link| {
            link.description.set_node(source.address.as_deref(), queue);
            link.description.filters = filters.listed;
            link.owned_queue.take_if(|queue| link.subscription.as_ref() == Some(queue));
            link.is_only_taker = is_exclusive || link.owned_queue.is_some();
            link.role = role;
        });
        let is_paired = attach.properties.get("paired").is_some();
        let options = LinkOptions {
            source: Some(source),
            target: Some(attach.target.unwrap_or_else(|| Target::default().into())),
            capabilities: offers,
            properties: if is_paired { crate::management::paired() } else { Default::default() },
            always_has_credit: false,
        };
        self.wire.conn.accept_link(id, options);
    }
}

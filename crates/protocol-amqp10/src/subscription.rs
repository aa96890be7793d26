//! Subscriptions: links whose source is a topic or an exchange, each served by a queue that is bound to it.
//!
//! A subscription with a name keeps its definition in the arguments of its queue, so that a change is noticed on any node.

use amqp10_codec::{Attach, Durability, Error, ExpiryPolicy, Map, Source, Symbol, address, condition};
use amqp10_connection::LinkId;
use broker_core::{
    Response,
    request::{Binding, Call, DeclareQueue, DeleteQueue, Destination, FindQueue, Purpose},
    subscriptions::ARGUMENT,
};
use bytes::{BufMut, Bytes, BytesMut};
use message::amqp10::{Value, put};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    Amqp10Connection, errors,
    link::Step,
    source::Receiving,
    target::{TOPICS, has},
};

const IN_NAME: &AsciiSet = &CONTROLS.add(b'%');
const IN_CONTAINER_ID: &AsciiSet = &IN_NAME.add(b'.');
/// The longest selector that is kept in the arguments of a queue. Unit: bytes.
const SELECTOR_BYTES_MAX: usize = 16 * 1024;
/// The time after which the queue of a shared subscription that is not durable is deleted if no consumer has come.
/// Unit: milliseconds.
const UNUSED_MS: i64 = 60_000;

/// The messages that a subscription with a name gets.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Definition {
    exchange: ShortStr,
    key: ShortStr,
    selector: Bytes,
    no_local: bool,
    is_shared: bool,
}

impl Definition {
    fn argument(&self) -> FieldValue {
        let fields = [
            ("exchange", FieldValue::LongStr(self.exchange.bytes())),
            ("key", FieldValue::LongStr(self.key.bytes())),
            ("no-local", FieldValue::Bool(self.no_local)),
            ("selector", FieldValue::LongStr(self.selector.clone())),
            ("shared", FieldValue::Bool(self.is_shared)),
        ];
        FieldValue::Table(FieldTable(fields.map(|(name, value)| (ShortStr::from_static(name), value)).into()))
    }

    fn of(arguments: &FieldTable) -> Option<Self> {
        let FieldValue::Table(fields) = arguments.get(ARGUMENT)? else { return None };
        let text = |name| if let FieldValue::LongStr(text) = fields.get(name)? { Some(text.clone()) } else { None };
        let is_set = |name| fields.get(name) == Some(&FieldValue::Bool(true));
        Some(Definition {
            exchange: ShortStr::from_bytes(text("exchange")?).ok()?,
            key: ShortStr::from_bytes(text("key")?).ok()?,
            selector: text("selector")?,
            no_local: is_set("no-local"),
            is_shared: is_set("shared"),
        })
    }

    /// Returns the source of a durable subscription, as a client would have sent it.
    fn source(&self) -> Source {
        let described = |code: u64, value: Value<'_>| {
            let mut out = BytesMut::new();
            out.put_u8(0);
            put(&mut out, Value::Ulong(code));
            put(&mut out, value);
            out
        };
        let selector = described(0x0000_468C_0000_0004, Value::String(&self.selector));
        let no_local = described(0x0000_468C_0000_0003, Value::List(Default::default()));
        let filters = [("jms-selector", &selector, !self.selector.is_empty()), ("no-local", &no_local, self.no_local)];
        let filters = filters.into_iter().filter(|(.., is_set)| *is_set);
        let is_bare_name = self.exchange == TOPICS && self.key.as_bytes().first().is_some_and(|first| *first != b'/');
        Source {
            address: Some(if is_bare_name {
                self.key.to_string()
            } else {
                address::of_exchange(&self.exchange, &self.key)
            }),
            durable: Durability::UnsettledState,
            expiry_policy: ExpiryPolicy::Never,
            filter: Map::of_symbols(
                filters.filter_map(|(name, bytes, _)| Some((name, Value::read(&mut &bytes[..]).ok()?))),
            ),
            capabilities: ["topic"]
                .into_iter()
                .chain(self.is_shared.then_some("shared"))
                .map(Symbol::from_static)
                .collect(),
            ..Source::default()
        }
    }
}

impl Amqp10Connection {
    /// Attaches a link whose source is an exchange.
    pub(crate) fn subscribe(&mut self, mut link: Receiving, exchange: ShortStr, key: ShortStr) -> Step {
        link.check_filters(false)?;
        if exchange.is_empty() {
            return Err(errors::invalid("the default exchange cannot be a source; use /queues/QUEUE"));
        }
        let capabilities = &link.source.capabilities;
        let (is_shared, is_global) = (has(capabilities, "shared"), has(capabilities, "global"));
        let is_durable = link.source.durable != Durability::None && link.source.expiry_policy == ExpiryPolicy::Never;
        if !is_durable && !is_shared {
            return self
                .declare_temporary(link.id, false, |this, queue| this.bind_and_consume(link, exchange, key, queue));
        }
        let (selector, no_local) = (link.filters.jms_selector.clone(), link.filters.no_local);
        if link.filters.has_expressions || selector.len() > SELECTOR_BYTES_MAX || (no_local && is_shared) {
            return Err(errors::not_implemented(format!(
                "a durable or shared subscription takes only a JMS selector of at most {SELECTOR_BYTES_MAX} bytes, \
                 and a shared one no no-local filter"
            )));
        }
        let queue = self.subscription_queue(&link.attach.name, is_shared, is_global, is_durable)?;
        let (id, definition) = (link.id, Definition { exchange, key, selector, no_local, is_shared });
        link.is_exclusive = !is_shared;
        self.change(id, |link| link.is_volatile = !is_durable);
        let find = FindQueue { queue: queue.clone(), purpose: Purpose::Consume };
        self.call(id, Call::FindQueue(find), move |this, response| {
            let Response::Queue(found) = response else { return Err(errors::unexpected_response()) };
            match found.map(|found| Definition::of(&found.arguments)) {
                None => this.create_subscription(link, definition, queue, is_durable),
                Some(Some(old)) if old == definition => {
                    link.takes_over = !is_shared && !is_global && this.may_take_over(&queue);
                    this.change(id, |link| link.subscription = is_durable.then(|| queue.clone()));
                    this.bind_and_consume(link, definition.exchange, definition.key, queue)
                }
                // JMS replaces a subscription whose topic or selector has changed, unless it is in use.
                Some(Some(old)) if old.is_shared == is_shared => {
                    let delete = DeleteQueue { queue: queue.clone(), if_unused: true, ..DeleteQueue::default() };
                    this.call(id, Call::DeleteQueue(delete), move |this, _| {
                        this.create_subscription(link, definition, queue, is_durable)
                    })
                }
                Some(_) => {
                    let description =
                        format!("queue '{queue}' belongs to another kind of subscription; choose another name");
                    Err(Error::new(condition::PRECONDITION_FAILED, description))
                }
            }
        })
    }

    /// Attaches a link without a source to the durable subscription of its name. JMS unsubscribes by closing such a link.
    pub(crate) fn resume_subscription(&mut self, id: LinkId, attach: Box<Attach>) -> Step {
        let is_global = has(&attach.desired_capabilities, "global");
        let queue = self.subscription_queue(&attach.name, is_global, is_global, true)?;
        let find = FindQueue { queue: queue.clone(), purpose: Purpose::Consume };
        self.call(id, Call::FindQueue(find), move |this, response| {
            let found = if let Response::Queue(found) = response { found } else { None };
            let Some(definition) = found.and_then(|found| Definition::of(&found.arguments)) else {
                let description =
                    format!("the link has no source, and there is no durable subscription '{}'", attach.name);
                return Err(Error::new(condition::NOT_FOUND, description));
            };
            let link = Receiving {
                is_exclusive: !definition.is_shared,
                ..Receiving::new(this, id, attach, definition.source())?
            };
            this.change(id, |link| link.subscription = Some(queue.clone()));
            this.consume(link, queue)
        })
    }

    /// Returns the name of a subscription's queue. The links of a shared one differ behind a `|` in their names.
    fn subscription_queue(
        &self,
        link: &str,
        is_shared: bool,
        is_global: bool,
        is_durable: bool,
    ) -> Result<ShortStr, Error> {
        let name = if is_shared { link.split_once('|').map_or(link, |(name, _)| name) } else { link };
        let owner = utf8_percent_encode(&self.container_id, IN_CONTAINER_ID).to_string();
        let (kind, owner) = (if is_durable { "" } else { "%volatile." }, if is_global { "%global" } else { &owner });
        ShortStr::copy_from(&format!("subscription.{kind}{owner}.{}", utf8_percent_encode(name, IN_NAME))).map_err(
            |_| {
                errors::invalid(
                    "the container id and the name of a subscription are too long for the name of its queue",
                )
            },
        )
    }

    fn create_subscription(
        &mut self,
        link: Receiving,
        definition: Definition,
        queue: ShortStr,
        is_durable: bool,
    ) -> Step {
        let mut arguments = FieldTable(vec![(ShortStr::from_static(ARGUMENT), definition.argument())]);
        if !is_durable {
            arguments.push(ShortStr::from_static("x-expires"), FieldValue::I64(UNUSED_MS));
        }
        let (durable, auto_delete) = (is_durable, !is_durable);
        let mut declare =
            DeclareQueue { queue: queue.clone(), durable, auto_delete, arguments, ..DeclareQueue::default() };
        let channel = self.session(link.id)?;
        self.limit_deliveries(channel, &mut declare)?;
        self.call(link.id, Call::DeclareQueue(declare), move |this, _| {
            // Until the link is accepted, a refusal deletes the new queue again.
            let kept = is_durable.then(|| queue.clone());
            this.change(link.id, |link| (link.subscription, link.owned_queue) = (kept.clone(), kept));
            this.bind_and_consume(link, definition.exchange, definition.key, queue)
        })
    }

    fn bind_and_consume(&mut self, link: Receiving, source: ShortStr, routing_key: ShortStr, queue: ShortStr) -> Step {
        self.call(link.id, bind(source, routing_key, queue.clone()), |this, _| this.consume(link, queue))
    }

    /// Returns whether a durable subscriber may contest its predecessor, whose connection may be dead (part 2, section 2.6.1).
    fn may_take_over(&self, queue: &ShortStr) -> bool {
        self.links.values().all(|link| link.subscription.as_ref() != Some(queue))
    }
}

/// Returns the call that binds a queue to an exchange.
pub(crate) fn bind(source: ShortStr, routing_key: ShortStr, queue: ShortStr) -> Call {
    let destination = Destination::Queue(queue);
    Call::Bind(Binding { source, destination, routing_key, arguments: FieldTable::default(), no_wait: false })
}

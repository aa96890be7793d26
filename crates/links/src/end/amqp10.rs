//! An AMQP 1.0 connection with one sender or one receiver, without IO.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use amqp10_client::{
    self as client, Client, Config, LinkId, Settling,
    codec::{self, Map, Role, Value, condition},
};
use broker_core::request::{Call, ForwardId};
use bytes::{Bytes, BytesMut};
use message::{
    Format, Stored,
    amqp10::{Section, SectionKind, head_len, put},
};
use routing::Site;
use types::{FieldTable, FieldValue, MessageRecord, ShortStr};

use super::{
    Delivery, Error, Event, Events, NOT_FOUND, Outcome, PRECONDITION_FAILED, Requests,
    remote::{EndWire, FRAME_BYTES_MAX, OUTPUT_HIGH, Wire, WireSettings},
};
use crate::{
    spec::{Source, Spec, Target},
    uri::Login,
};

const OFFSET_FILTER: &str = "rabbitmq:stream-offset-spec";
/// The room for the sections beside the largest body. Unit: bytes.
const SECTIONS_BYTES_MAX: usize = 256 * 1024;

pub(super) struct Amqp10 {
    spec: Arc<Spec>,
    client: Client,
    output: BytesMut,
    /// The memory in which a message is put together.
    payload: Vec<u8>,
    is_open: bool,
    payload_bytes_max: usize,
    sender: Option<LinkId>,
    receiver: Option<LinkId>,
    is_attached: bool,
    /// Zero while the receiver is paused.
    prefetch: u16,
    /// The numbers of the deliveries that are not settled.
    held: VecDeque<u64>,
}

impl Amqp10 {
    pub(super) fn new(WireSettings { name, spec, uri, heartbeat_s, message_bytes_max }: WireSettings<'_>) -> Self {
        let login = match uri.login.clone() {
            Login::Default => client::Login::Anonymous,
            Login::Plain { user, password } => client::Login::Plain { user, password },
            Login::External => client::Login::External,
        };
        let (name, idle_timeout_ms) = (name.to_owned(), u32::from(heartbeat_s) * 1000);
        let mut client =
            Client::new(Config { name, login, idle_timeout_ms, frame_bytes_max: FRAME_BYTES_MAX, ..Config::default() });
        client.set_hostname(match &uri.options.hostname {
            Some(hostname) => hostname.clone(),
            None if uri.vhost == "/" => uri.host.clone(),
            None => format!("vhost:{}", uri.vhost),
        });
        Amqp10 {
            spec: Arc::clone(spec),
            client,
            output: BytesMut::new(),
            payload: Vec::new(),
            is_open: false,
            payload_bytes_max: message_bytes_max + SECTIONS_BYTES_MAX,
            sender: None,
            receiver: None,
            is_attached: false,
            prefetch: 0,
            held: VecDeque::new(),
        }
    }

    fn on_event(&mut self, event: client::Event) -> Option<Event> {
        Some(match event {
            client::Event::Opened => {
                self.is_open = true;
                Event::Opened(Site::default())
            }
            client::Event::Attached(_) => {
                self.is_attached = true;
                self.grant_credit();
                if self.receiver.is_some() { Event::Subscribed } else { Event::Done }
            }
            client::Event::Delivery(delivery) => {
                self.held.push_back(delivery.number);
                Event::Delivery(received(delivery.number, delivery.payload))
            }
            client::Event::Outcome(numbers, outcome) => Event::Confirm(numbers, self.outcome(outcome)),
            client::Event::Closed => Event::Closed,
            client::Event::Flow(_) | client::Event::Settled(_) | client::Event::Detached(_) => return None,
        })
    }

    fn outcome(&self, outcome: codec::Outcome) -> Outcome {
        match outcome {
            codec::Outcome::Released(_) if self.spec.is_mandatory => Outcome::Unroutable,
            codec::Outcome::Accepted(_) | codec::Outcome::Released(_) => Outcome::Accepted,
            codec::Outcome::Rejected(codec::Rejected { error: Some(error) })
                if error.condition != condition::RESOURCE_LIMIT_EXCEEDED =>
            {
                Outcome::Refused(error.to_string())
            }
            _ => Outcome::Rejected,
        }
    }

    fn grant_credit(&mut self) {
        if let Some(receiver) = self.receiver.filter(|_| self.is_attached) {
            let credit = self.prefetch.saturating_sub(self.held.len().try_into().unwrap_or(u16::MAX));
            self.client.session().set_credit(receiver, credit.into(), false);
        }
    }

    fn settle(&mut self, up_to: u64, outcome: &codec::Outcome) {
        let Some(receiver) = self.receiver else { return };
        for number in self.held.drain(..self.held.partition_point(|number| *number <= up_to)) {
            self.client.session().settle(receiver, number, outcome.clone());
        }
    }
}

impl Wire for Amqp10 {
    fn receive(&mut self, input: &mut BytesMut, events: &mut Events) -> Result<(), Error> {
        self.client.receive(input);
        input.clear();
        while let Some(event) = self.client.poll_event().map_err(|error| classified(&error, self.receiver.is_some()))? {
            events.extend(self.on_event(event));
        }
        if self
            .receiver
            .or(self.sender)
            .is_some_and(|link| self.client.session().partial_bytes(link) > self.payload_bytes_max)
        {
            events.push_back(Event::Delivery(Delivery { is_too_large: true, ..received(u64::MAX, Bytes::new()) }));
        }
        if self.output().len() > 2 * (self.payload_bytes_max + OUTPUT_HIGH) {
            return Err(Error::lost("the broker asks for answers and does not read them"));
        }
        Ok(())
    }

    fn output(&mut self) -> &mut BytesMut {
        self.client.transmit(&mut self.output);
        &mut self.output
    }

    fn heartbeat(&mut self) -> Option<Duration> {
        if !self.is_open {
            return Some(Duration::ZERO);
        }
        if self.output.is_empty() {
            self.client.heartbeat();
        }
        self.client.heartbeat_interval()
    }
}

impl EndWire for Amqp10 {
    fn requests(&mut self) -> &mut dyn Requests {
        self
    }
}

impl Requests for Amqp10 {
    fn call(&mut self, call: Call) {
        unreachable!("an address needs no {:?}", call.kind());
    }

    fn subscribe(&mut self, _: &ShortStr, arguments: FieldTable, prefetch: u16) {
        self.prefetch = prefetch;
        self.grant_credit();
        if let (None, Source::Address(address)) = (self.receiver, &self.spec.source) {
            let filter = arguments.get("x-stream-offset").and_then(offset_filter).unwrap_or_default();
            // Every session has room for its first link.
            self.receiver =
                self.client.session().attach_filtered(Role::Receiver, address, Settling::First, filter).ok();
        }
    }

    fn cancel(&mut self) {
        self.prefetch = 0;
        self.grant_credit();
    }

    fn ack(&mut self, tag: u64) {
        self.settle(tag, &codec::Outcome::ACCEPTED);
        self.grant_credit();
    }

    fn begin_publishing(&mut self) {
        if let Target::Address(address) = &self.spec.target {
            self.sender = self.client.session().attach(Role::Sender, address, Settling::First).ok();
        }
    }

    fn can_publish(&mut self) -> bool {
        self.output().len() < OUTPUT_HIGH && self.sender.is_some_and(|sender| self.client.session().can_send(sender))
    }

    fn publish(&mut self, stored: &Stored, _: Option<ForwardId>) {
        let Some(sender) = self.sender else { return };
        self.payload.extend_from_slice(&stored.message.properties);
        self.payload.extend_from_slice(&stored.message.body);
        self.client.session().send(sender, &self.payload);
        self.payload.clear();
        self.payload.shrink_to(OUTPUT_HIGH);
    }

    fn close(&mut self) {
        if self.is_attached {
            self.cancel();
            self.settle(u64::MAX, &codec::Outcome::RELEASED);
        }
        self.is_open = false;
        self.client.close();
    }
}

fn classified(error: &client::Error, is_source: bool) -> Error {
    let client::Error::Closed { cause: Some(cause), .. } = error else { return Error::lost(error) };
    if [condition::CONNECTION_FORCED, condition::DETACH_FORCED].contains(&cause.condition) {
        return Error::lost(error);
    }
    if is_source && cause.condition == condition::RESOURCE_DELETED {
        return Error::Cancelled(error.to_string());
    }
    // RabbitMQ reports an offset for a queue that is no stream as an internal error.
    let text = error.to_string();
    if cause.condition == condition::INTERNAL_ERROR && !text.contains("x-stream-offset") {
        return Error::Lost(text);
    }
    Error::Refused { code: if cause.condition == condition::NOT_FOUND { NOT_FOUND } else { PRECONDITION_FAILED }, text }
}

/// Splits a message as it is stored, without the annotations that were meant for this hop.
fn received(tag: u64, mut body: Bytes) -> Delivery {
    let mut properties = body.split_to(head_len(&body));
    let sections = || Section::all(&properties).map_while(Result::ok);
    if sections().any(|section| section.kind == SectionKind::DeliveryAnnotations) {
        let kept = sections().filter(|section| section.kind != SectionKind::DeliveryAnnotations);
        properties = kept.flat_map(|section| Section::encoding(Some(section))).copied().collect();
    }
    let message = MessageRecord { exchange: ShortStr::EMPTY, routing_key: ShortStr::EMPTY, properties, body };
    let mut stored = Stored::new(Format::Amqp10, message);
    [stored.message.exchange, stored.message.routing_key] = stored
        .find_headers(["x-exchange", "x-routing-key"])
        .map(|name| name.and_then(|name| ShortStr::copy_from(name.as_str()?).ok()).unwrap_or_default());
    Delivery { tag, stored, is_redelivered: false, id: None, is_too_large: false }
}

fn offset_filter(offset: &FieldValue) -> Option<Map> {
    let value = match offset {
        FieldValue::LongStr(text) => Value::String(text),
        FieldValue::Timestamp(seconds) => Value::Timestamp(seconds.checked_mul(1000)?.try_into().ok()?),
        number => Value::Ulong(number.as_i64()?.max(0).unsigned_abs()),
    };
    // A described value: a zero, the descriptor, the value.
    let mut described = BytesMut::zeroed(1);
    put(&mut described, Value::Symbol(OFFSET_FILTER.as_bytes()));
    put(&mut described, value);
    Some(Map::of_symbols([(OFFSET_FILTER, Value::read(&mut &described[..]).ok()?)]))
}

//! Translates between an end's requests and events and the AMQP 0-9-1 client.

mod calls;

use std::{sync::Arc, time::Duration};

use amqp_codec::{
    EncodeMethod, Method,
    methods::{basic, channel, confirm},
};
use amqp091_client::{self as client, Client, Config, Message};
use broker_core::request::{Call, ForwardId};
use bytes::BytesMut;
use message::{Format, Stored};
use routing::Site;
use types::{FieldTable, MessageRecord, ShortStr};

use super::{
    Delivery, Error, Event, Events, Outcome, Requests, client_properties,
    remote::{OUTPUT_HIGH, Wire, WireSettings},
};
use crate::{spec::Spec, uri::Login};

/// The largest frame that is read. Brokers send properties in one frame, whatever size was agreed. Unit: bytes.
const READ_FRAME_BYTES_MAX: u32 = 16 * 1024 * 1024;

pub(super) struct Amqp091 {
    spec: Arc<Spec>,
    output: BytesMut,
    client: Client,
    vhost: ShortStr,
    /// Set once `connection.close` is sent.
    is_closing: bool,
    is_consuming: bool,
    /// The tag of the last delivery, while that is not acknowledged.
    last_unacked: Option<u64>,
}

impl Amqp091 {
    pub(super) fn new(WireSettings { name, spec, uri, heartbeat_s, message_bytes_max }: WireSettings<'_>) -> Self {
        let login = match uri.login.clone() {
            Login::Default => client::Login::guest(),
            Login::Plain { user, password } => client::Login::Plain { user, password },
            Login::External => client::Login::External,
        };
        let config = Config {
            login,
            vhost: uri.vhost.clone(),
            properties: client_properties(name),
            heartbeat_s,
            frame_max: None,
            read_frame_max: Some(READ_FRAME_BYTES_MAX),
            body_bytes_max: message_bytes_max,
        };
        let mut output = BytesMut::new();
        let client = Client::new(config, &mut output);
        Amqp091 {
            spec: Arc::clone(spec),
            output,
            client,
            vhost: uri.vhost.clone(),
            is_closing: false,
            is_consuming: false,
            last_unacked: None,
        }
    }

    fn send(&mut self, method: &impl EncodeMethod) {
        client::send(&mut self.output, method);
    }

    fn on_event(&mut self, event: client::Event) -> Result<Option<Event>, Error> {
        match event {
            client::Event::Opened(opened) => {
                self.send(&channel::Open);
                let text = |name| Some(opened.server_properties.get(name)?.as_str()?.chars().take(255).collect());
                let cluster_name = text("cluster_name").unwrap_or_default();
                let site = Site { cluster_name, cluster_id: text("cluster_id"), vhost: self.vhost.to_string() };
                Ok(Some(Event::Opened(site)))
            }
            client::Event::Method(method) => self.on_method(method),
            client::Event::Message(message) => self.on_message(message, false).map(Some),
            client::Event::Oversized(message) => self.on_message(message, true).map(Some),
            client::Event::ChannelClosed(reason) => {
                self.send(&channel::Open);
                self.is_consuming = false;
                self.last_unacked = None;
                Err(Error::of_code(reason.code, reason.text))
            }
        }
    }

    fn on_method(&mut self, method: Method) -> Result<Option<Event>, Error> {
        let numbers = |tag, multiple| if multiple { 1..=if tag == 0 { u64::MAX } else { tag } } else { tag..=tag };
        Ok(Some(match method {
            Method::BasicAck(ack) => Event::Confirm(numbers(ack.delivery_tag, ack.multiple), Outcome::Accepted),
            Method::BasicNack(nack) => Event::Confirm(numbers(nack.delivery_tag, nack.multiple), Outcome::Rejected),
            Method::BasicConsumeOk(_) => Event::Subscribed,
            Method::BasicCancel(_) => {
                return Err(Error::Cancelled("the broker cancelled the consumer; its queue may be deleted".to_owned()));
            }
            Method::QueueDeclareOk(ok) => {
                Event::Depth { messages: ok.message_count.into(), consumers: ok.consumer_count }
            }
            Method::ConnectionBlocked(blocked) => Event::Blocked(Some(blocked.reason.to_string())),
            Method::ConnectionUnblocked(_) => Event::Blocked(None),
            Method::ConnectionCloseOk(_) => Event::Closed,
            // Only now has RabbitMQ acted on the last acknowledgements.
            Method::ChannelCloseOk(_) if !self.is_closing => {
                self.is_closing = true;
                client::close(&mut self.output);
                return Ok(None);
            }
            Method::ChannelOpenOk(_) | Method::BasicQosOk(_) | Method::BasicCancelOk(_) => return Ok(None),
            _ => Event::Done,
        }))
    }

    fn on_message(&mut self, message: Message, is_too_large: bool) -> Result<Event, Error> {
        let Message { method, properties, body } = message;
        match method {
            Method::BasicDeliver(basic::Deliver { delivery_tag: tag, redelivered, exchange, routing_key, .. }) => {
                self.last_unacked = Some(tag);
                let stored = Stored::new(Format::Amqp091, MessageRecord { exchange, routing_key, properties, body });
                Ok(Event::Delivery(Delivery { tag, stored, is_redelivered: redelivered, id: None, is_too_large }))
            }
            Method::BasicReturn(basic::Return { exchange, routing_key, .. }) => {
                Ok(Event::Returned { exchange, routing_key })
            }
            other => Err(client::Error::Violation(format!("unexpected {}", other.name())).into()),
        }
    }
}

impl Wire for Amqp091 {
    fn receive(&mut self, input: &mut BytesMut, events: &mut Events) -> Result<(), Error> {
        while let Some(event) = self.client.poll_event(input, &mut self.output)? {
            events.extend(self.on_event(event)?);
            if matches!(events.back(), Some(Event::Delivery(delivery)) if delivery.is_too_large) {
                break;
            }
        }
        Ok(())
    }

    fn output(&mut self) -> &mut BytesMut {
        &mut self.output
    }

    fn heartbeat(&mut self) -> Option<Duration> {
        if !self.is_closing {
            self.client.heartbeat(&mut self.output);
        }
        None
    }
}

impl Requests for Amqp091 {
    fn call(&mut self, call: Call) {
        self.send(&calls::method(call));
    }

    fn subscribe(&mut self, queue: &ShortStr, arguments: FieldTable, prefetch: u16) {
        self.is_consuming = true;
        self.send(&basic::Qos { prefetch_count: prefetch, ..basic::Qos::default() });
        let (queue, consumer_tag) = (queue.clone(), self.spec.consumer_tag.clone());
        self.send(&basic::Consume { queue, consumer_tag, arguments, ..basic::Consume::default() });
    }

    fn cancel(&mut self) {
        if std::mem::take(&mut self.is_consuming) {
            self.send(&basic::Cancel { consumer_tag: self.spec.consumer_tag.clone(), no_wait: false });
        }
    }

    fn ack(&mut self, tag: u64) {
        self.last_unacked.take_if(|last| *last == tag);
        self.send(&basic::Ack { delivery_tag: tag, multiple: true });
    }

    fn begin_publishing(&mut self) {
        self.send(&confirm::Select::default());
    }

    fn can_publish(&mut self) -> bool {
        self.output.len() < OUTPUT_HIGH
    }

    fn publish(&mut self, stored: &Stored, _: Option<ForwardId>) {
        let MessageRecord { exchange, routing_key, properties, body } = &stored.message;
        let (exchange, routing_key) = (exchange.as_bytes(), routing_key.as_bytes());
        let method = basic::PublishRef { exchange, routing_key, mandatory: self.spec.is_mandatory, immediate: false };
        self.client.publish(&mut self.output, &method, properties, body);
    }

    fn requeue(&mut self) {
        // In Quorate and RabbitMQ 4.3 a nack, unlike a closed channel, does not count towards the delivery limit.
        if let Some(delivery_tag) = self.last_unacked.take() {
            self.send(&basic::Nack { delivery_tag, multiple: true, requeue: true });
        }
    }

    fn close(&mut self) {
        self.cancel();
        self.requeue();
        self.send(&channel::Close { reply_code: 200, ..channel::Close::default() });
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        match error {
            client::Error::Closed(reason) => Error::of_code(reason.code, reason.text),
            other => Error::lost(other),
        }
    }
}

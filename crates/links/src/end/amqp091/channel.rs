//! Translates between an end's requests and events and the methods of one AMQP 0-9-1 channel.

use std::sync::Arc;

use amqp_codec::{
    EncodeMethod, Method,
    content::{Content, encode_message},
    frame::{FRAME_MIN_SIZE, encode_method},
    methods::{basic, channel, confirm},
};
use amqp091_client::{self as client, Message};
use broker_core::request::{Call, ForwardId};
use bytes::BytesMut;
use message::{Format, Stored};
use routing::Site;
use types::{FieldTable, MessageRecord, ShortStr};

use super::calls;
use crate::{
    end::{Delivery, Error, Event, Outcome, Requests, remote::OUTPUT_HIGH},
    spec::Spec,
};

pub(in crate::end) struct Channel {
    pub(in crate::end) number: u16,
    pub(in crate::end) output: BytesMut,
    /// Set once `channel.close` is in the output.
    pub(in crate::end) is_closing: bool,
    spec: Arc<Spec>,
    vhost: ShortStr,
    frame_max: u32,
    is_consuming: bool,
    /// The tag of the last delivery, while that is not acknowledged.
    last_unacked: Option<u64>,
}

impl Channel {
    /// Returns a channel that opens when it is given [`client::Event::Opened`].
    pub(in crate::end) fn new(number: u16, spec: &Arc<Spec>, vhost: &ShortStr) -> Self {
        Channel {
            number,
            output: BytesMut::new(),
            is_closing: false,
            spec: Arc::clone(spec),
            vhost: vhost.clone(),
            frame_max: FRAME_MIN_SIZE,
            is_consuming: false,
            last_unacked: None,
        }
    }

    pub(in crate::end) fn on_event(&mut self, event: client::Event) -> Result<Option<Event>, Error> {
        match event {
            client::Event::Opened(opened) => {
                self.frame_max = opened.frame_max;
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

    fn send(&mut self, method: &impl EncodeMethod) {
        encode_method(&mut self.output, self.number, method);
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
            Method::ChannelCloseOk(_) | Method::ConnectionCloseOk(_) => Event::Closed,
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

impl Requests for Channel {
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
        let content = Content { properties, body: &[&body[..]] };
        encode_message(&mut self.output, self.number, self.frame_max, &method, &content);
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
        self.is_closing = true;
        self.send(&channel::Close { reply_code: 200, ..channel::Close::default() });
    }
}

//! The client side of an AMQP 0-9-1 connection with one channel, without IO.

mod calls;

use std::{sync::Arc, time::Duration};

use amqp_codec::{
    EncodeMethod, Method,
    content::{self, Content, ContentHeader},
    frame::{self, FRAME_MIN_SIZE, FrameKind, RawFrame},
    methods::{basic, channel, confirm, connection},
};
use broker_core::request::{Call, ForwardId};
use bytes::{Bytes, BytesMut};
use message::{Format, Stored};
use routing::Site;
use types::{FieldTable, FieldValue, MessageRecord, ShortStr};

use super::{
    Delivery, Error, Event, Events, Outcome, Requests, client_properties,
    remote::{FRAME_BYTES_MAX, OUTPUT_HIGH, Wire},
};
use crate::{
    run::Link,
    spec::Spec,
    tables,
    uri::{Login, Uri},
};

const CHANNEL: u16 = 1;
/// The largest frame that is read. Brokers send properties in one frame, whatever size was agreed. Unit: bytes.
const READ_FRAME_BYTES_MAX: u32 = 16 * 1024 * 1024;
const CAPABILITIES: [&str; 5] = [
    "publisher_confirms",
    "basic.nack",
    "consumer_cancel_notify",
    "connection.blocked",
    "authentication_failure_close",
];

pub(super) struct Amqp091 {
    spec: Arc<Spec>,
    output: BytesMut,
    /// The login, until it is sent.
    start_ok: Option<connection::StartOk>,
    vhost: ShortStr,
    site: Site,
    is_open: bool,
    heartbeat_s: u16,
    frame_max: u32,
    message_bytes_max: usize,
    incoming: Option<Incoming>,
    is_consuming: bool,
    /// The tag of the last delivery, while that is not acknowledged.
    last_unacked: Option<u64>,
}

/// A delivery whose content is arriving.
struct Incoming {
    method: basic::Deliver,
    /// The properties and the size of the body.
    header: Option<(Bytes, usize)>,
    body: BytesMut,
}

impl Amqp091 {
    pub(super) fn new(link: &Link, uri: &Uri, heartbeat_s: u16) -> Self {
        let mut client_properties = client_properties(link);
        let capabilities = tables::of(CAPABILITIES.map(|name| (name, FieldValue::Bool(true))));
        tables::set(&mut client_properties, "capabilities", FieldValue::Table(capabilities));
        let (mechanism, response) = match &uri.login {
            Login::Default => ("PLAIN", "\0guest\0guest".into()),
            Login::Plain { user, password } => ("PLAIN", format!("\0{user}\0{password}").into()),
            Login::External => ("EXTERNAL", Bytes::new()),
        };
        let [mechanism, locale] = [mechanism, "en_US"].map(ShortStr::from_static);
        Amqp091 {
            spec: Arc::clone(&link.spec),
            output: BytesMut::from(&b"AMQP\0\0\x09\x01"[..]),
            start_ok: Some(connection::StartOk { client_properties, mechanism, response, locale }),
            vhost: uri.vhost.clone(),
            site: Site::default(),
            is_open: false,
            heartbeat_s,
            frame_max: FRAME_BYTES_MAX,
            message_bytes_max: link.node.config.message_bytes_max,
            incoming: None,
            is_consuming: false,
            last_unacked: None,
        }
    }

    fn send(&mut self, channel: u16, method: &impl EncodeMethod) {
        frame::encode_method(&mut self.output, channel, method);
    }

    fn on_method(&mut self, method: Method) -> Result<Option<Event>, Error> {
        let numbers = |tag, multiple| if multiple { 1..=if tag == 0 { u64::MAX } else { tag } } else { tag..=tag };
        Ok(Some(match method {
            Method::BasicDeliver(method) => {
                // A later acknowledgement would cover the message that was cut short.
                let unfinished = self.incoming.replace(Incoming { method, header: None, body: BytesMut::new() });
                return unfinished.map_or(Ok(None), |_| Err(violation("a message is not complete")));
            }
            Method::BasicAck(ack) => Event::Confirm(numbers(ack.delivery_tag, ack.multiple), Outcome::Accepted),
            Method::BasicNack(nack) => Event::Confirm(numbers(nack.delivery_tag, nack.multiple), Outcome::Rejected),
            Method::BasicReturn(basic::Return { exchange, routing_key, .. }) => {
                Event::Returned { exchange, routing_key }
            }
            Method::BasicConsumeOk(_) => Event::Subscribed,
            Method::BasicCancel(_) => {
                return Err(Error::lost("the broker cancelled the consumer; its queue may be deleted"));
            }
            Method::QueueDeclareOk(ok) => {
                Event::Depth { messages: ok.message_count.into(), consumers: ok.consumer_count }
            }
            Method::ConnectionBlocked(blocked) => Event::Blocked(Some(blocked.reason.to_string())),
            Method::ConnectionUnblocked(_) => Event::Blocked(None),
            Method::ConnectionCloseOk(_) => Event::Closed,
            Method::ConnectionClose(close) => {
                return Err(Error::of_code(close.reply_code, close.reply_text.to_string()));
            }
            Method::ChannelClose(close) => {
                self.send(CHANNEL, &channel::CloseOk);
                self.send(CHANNEL, &channel::Open);
                (self.is_consuming, self.last_unacked) = (false, None);
                return Err(Error::of_code(close.reply_code, close.reply_text.to_string()));
            }
            // Only now has RabbitMQ acted on the last acknowledgements.
            Method::ChannelCloseOk(_) if std::mem::take(&mut self.is_open) => {
                self.send(0, &connection::Close { reply_code: 200, ..connection::Close::default() });
                return Ok(None);
            }
            Method::ChannelOpenOk(_) | Method::BasicQosOk(_) | Method::BasicCancelOk(_) => return Ok(None),
            method if !self.is_open => return self.on_handshake(method),
            _ => Event::Done,
        }))
    }

    fn on_handshake(&mut self, method: Method) -> Result<Option<Event>, Error> {
        match (method, self.start_ok.take()) {
            (Method::ConnectionStart(start), Some(start_ok)) => {
                let text = |name| Some(start.server_properties.get(name)?.as_str()?.chars().take(255).collect());
                let cluster_name = text("cluster_name").unwrap_or_default();
                self.site = Site { cluster_name, cluster_id: text("cluster_id"), vhost: self.vhost.to_string() };
                self.send(0, &start_ok);
            }
            (Method::ConnectionTune(tune), None) if self.output.is_empty() => {
                if tune.frame_max != 0 {
                    self.frame_max = tune.frame_max.max(FRAME_MIN_SIZE);
                }
                self.send(
                    0,
                    &connection::TuneOk {
                        channel_max: CHANNEL,
                        frame_max: self.frame_max,
                        heartbeat: self.heartbeat_s,
                    },
                );
                self.send(0, &connection::Open { virtual_host: self.vhost.clone() });
            }
            (Method::ConnectionOpenOk(_), None) => {
                self.is_open = true;
                self.send(CHANNEL, &channel::Open);
                return Ok(Some(Event::Opened(std::mem::take(&mut self.site))));
            }
            (other, _) => return Err(violation(format_args!("unexpected {}", other.name()))),
        }
        Ok(None)
    }

    /// Adds a frame to the delivery that is arriving. The content of a returned message is ignored.
    fn on_content(&mut self, RawFrame { kind, payload, .. }: RawFrame) -> Result<Option<Event>, Error> {
        let Some(incoming) = &mut self.incoming else { return Ok(None) };
        let body = match (kind, &incoming.header) {
            (FrameKind::Header, None) => {
                let header = ContentHeader::decode(payload).map_err(violation)?;
                let size = usize::try_from(header.body_size).unwrap_or(usize::MAX);
                incoming.header = Some((header.properties, size));
                (size == 0 || size > self.message_bytes_max).then(Bytes::new)
            }
            (FrameKind::Body, Some((_, size))) if incoming.body.is_empty() && payload.len() == *size => Some(payload),
            (FrameKind::Body, Some((_, size))) if incoming.body.len() + payload.len() <= *size => {
                incoming.body.reserve(size - incoming.body.len());
                incoming.body.extend_from_slice(&payload);
                (incoming.body.len() == *size).then(|| incoming.body.split().freeze())
            }
            _ => return Err(violation("the frames of a message do not fit together")),
        };
        Ok(body.and_then(|body| self.complete(body)).map(Event::Delivery))
    }

    fn complete(&mut self, body: Bytes) -> Option<Delivery> {
        let Incoming { method, header, .. } = self.incoming.take()?;
        let (basic::Deliver { delivery_tag: tag, redelivered, exchange, routing_key, .. }, (properties, size)) =
            (method, header?);
        self.last_unacked = Some(tag);
        let is_too_large = body.len() < size;
        let stored = Stored::new(Format::Amqp091, MessageRecord { exchange, routing_key, properties, body });
        Some(Delivery { tag, stored, is_redelivered: redelivered, id: None, is_too_large })
    }
}

impl Wire for Amqp091 {
    fn receive(&mut self, input: &mut BytesMut, events: &mut Events) -> Result<(), Error> {
        if self.start_ok.is_some() && input.first().is_some_and(|kind| *kind != FrameKind::Method.octet()) {
            return Err(Error::lost("the answer is not AMQP 0-9-1; check the port, and whether it needs amqps"));
        }
        while let Some(frame) = frame::decode_frame(input, READ_FRAME_BYTES_MAX).map_err(violation)? {
            events.extend(match frame.kind {
                FrameKind::Method => self.on_method(Method::decode(frame.payload).map_err(violation)?)?,
                FrameKind::Header | FrameKind::Body => self.on_content(frame)?,
                FrameKind::Heartbeat => None,
            });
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
        if self.is_open && self.output.is_empty() {
            frame::encode_heartbeat(&mut self.output);
        }
        None
    }
}

impl Requests for Amqp091 {
    fn call(&mut self, call: Call) {
        self.send(CHANNEL, &calls::method(call));
    }

    fn subscribe(&mut self, queue: &ShortStr, arguments: FieldTable, prefetch: u16) {
        self.is_consuming = true;
        self.send(CHANNEL, &basic::Qos { prefetch_count: prefetch, ..basic::Qos::default() });
        let (queue, consumer_tag) = (queue.clone(), self.spec.consumer_tag.clone());
        self.send(CHANNEL, &basic::Consume { queue, consumer_tag, arguments, ..basic::Consume::default() });
    }

    fn cancel(&mut self) {
        if std::mem::take(&mut self.is_consuming) {
            self.send(CHANNEL, &basic::Cancel { consumer_tag: self.spec.consumer_tag.clone(), no_wait: false });
        }
    }

    fn ack(&mut self, tag: u64) {
        self.last_unacked.take_if(|last| *last == tag);
        self.send(CHANNEL, &basic::Ack { delivery_tag: tag, multiple: true });
    }

    fn begin_publishing(&mut self) {
        self.send(CHANNEL, &confirm::Select::default());
    }

    fn can_publish(&mut self) -> bool {
        self.output.len() < OUTPUT_HIGH
    }

    fn publish(&mut self, stored: &Stored, _: Option<ForwardId>) {
        let MessageRecord { exchange, routing_key, properties, body } = &stored.message;
        let (exchange, routing_key) = (exchange.as_bytes(), routing_key.as_bytes());
        let method = basic::PublishRef { exchange, routing_key, mandatory: self.spec.is_mandatory, immediate: false };
        let content = Content { properties, body: std::slice::from_ref(body) };
        content::encode_message(&mut self.output, CHANNEL, self.frame_max, &method, &content);
    }

    fn close(&mut self) {
        self.cancel();
        // In Quorate and RabbitMQ 4.3 a nack, unlike a closed channel, does not count towards the delivery limit.
        if let Some(delivery_tag) = self.last_unacked.take() {
            self.send(CHANNEL, &basic::Nack { delivery_tag, multiple: true, requeue: true });
        }
        self.send(CHANNEL, &channel::Close { reply_code: 200, ..channel::Close::default() });
    }
}

fn violation(why: impl std::fmt::Display) -> Error {
    Error::Lost(format!("the broker violated AMQP 0-9-1: {why}"))
}

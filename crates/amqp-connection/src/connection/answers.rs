//! The calls with which the broker answers a client. What it sends on a channel that is not open (any more) is dropped.

use std::slice;

use amqp_codec::{
    EncodeMethod, ReplyCode,
    content::Content,
    frame,
    methods::{basic, connection},
    properties,
};
use bytes::Bytes;
use types::{FieldValue, SeqRange, ShortStr};

use super::Connection;
use crate::{Delivery, Publish, channel::Channel, fault::Fault};

/// The limits that client and server have agreed on; zero means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tuning {
    /// Largest frame. Unit: bytes.
    pub frame_max: u32,
    /// Most channels at once.
    pub channel_max: u16,
    /// Heartbeat interval. Unit: seconds.
    pub heartbeat_s: u16,
}

/// The largest frame before both sides have agreed on one; as RabbitMQ's `initial_frame_max`. Unit: bytes.
const INITIAL_FRAME_MAX: u32 = 8192;
/// The same where passwords may be tokens, which can list hundreds of roles. Unit: bytes.
const LONG_LOGIN_FRAME_MAX: u32 = 64 * 1024;

impl Tuning {
    /// The limits that hold before `connection.tune-ok`.
    pub(super) const INITIAL: Tuning = Tuning { frame_max: INITIAL_FRAME_MAX, channel_max: 0, heartbeat_s: 0 };
}

impl Connection {
    /// Lets the frames of the login have 64 KiB. To be called before the first bytes are handed in.
    pub fn allow_long_login(&mut self) {
        self.tuning.frame_max = LONG_LOGIN_FRAME_MAX;
    }

    /// The limits that client and server have agreed on, or those that hold before they do.
    pub fn tuning(&self) -> Tuning {
        self.tuning
    }

    /// Sends a method on a channel. `method` is a method's struct or a `Method`.
    pub fn send(&mut self, channel: u16, method: impl EncodeMethod) {
        if self.channel_if_open(channel).is_some() {
            self.transaction_answered(channel, &method);
            self.write(channel, &method);
        }
    }

    /// Delivers a message to a consumer. The client holds the delivery until it settles it, unless [`Delivery::no_ack`]
    /// is set.
    pub fn deliver(&mut self, channel: u16, delivery: &Delivery) {
        let Some(delivery_tag) = self.tag(channel, delivery) else { return };
        let method = basic::DeliverRef {
            consumer_tag: delivery.consumer_tag.as_bytes(),
            delivery_tag,
            redelivered: delivery.redelivered,
            exchange: delivery.message.exchange.as_bytes(),
            routing_key: delivery.message.routing_key.as_bytes(),
        };
        self.write_delivery(channel, &method, delivery);
    }

    /// Answers `basic.get` with a message; `message_count` more are ready in the queue.
    pub fn get_ok(&mut self, channel: u16, delivery: &Delivery, message_count: u32) {
        let Some(delivery_tag) = self.tag(channel, delivery) else { return };
        let method = basic::GetOkRef {
            delivery_tag,
            redelivered: delivery.redelivered,
            exchange: delivery.message.exchange.as_bytes(),
            routing_key: delivery.message.routing_key.as_bytes(),
            message_count,
        };
        self.write_delivery(channel, &method, delivery);
    }

    /// Returns a message to its publisher with `basic.return`. To be called before the message is confirmed.
    pub fn return_message(&mut self, channel: u16, code: ReplyCode, publish: &Publish) {
        if self.channel_if_open(channel).is_none() {
            return;
        }
        let method = basic::ReturnRef {
            reply_code: code.code(),
            reply_text: code.name().as_bytes(),
            exchange: publish.exchange.as_bytes(),
            routing_key: publish.routing_key.as_bytes(),
        };
        let content = Content { properties: &publish.properties, body: publish.body.pieces() };
        self.output.push_message(channel, self.tuning.frame_max, &method, &content);
    }

    /// Answers publishes by their numbers: `ok` says that the broker has taken them (`basic.ack`), otherwise it has not
    /// (`basic.nack`). The answers are gathered and sent in as few frames as possible with the next
    /// [`Connection::poll_transmit`].
    pub fn confirm(&mut self, channel: u16, range: SeqRange, ok: bool) {
        let Some(Channel::Open(open)) = self.channels.get_mut(&channel) else { return };
        let Some(confirms) = &mut open.confirms else { return };
        let was_pending = confirms.is_pending();
        confirms.settle(range, ok);
        if !was_pending && confirms.is_pending() {
            self.unflushed.push(channel);
        }
    }

    /// Tells the client that the broker has ended a consumer, if the client announced `consumer_cancel_notify`.
    pub fn cancel_consumer(&mut self, channel: u16, consumer_tag: &ShortStr) {
        if self.capabilities.has("consumer_cancel_notify") {
            self.send(channel, basic::Cancel { consumer_tag: consumer_tag.clone(), no_wait: true });
        }
    }

    /// Tells a client that has held a delivery for longer than `timeout_ms` that the broker has ended the consumer. If
    /// the client would not understand that, closes the channel instead, and
    /// [`Event::ChannelClosed`](crate::Event::ChannelClosed) follows.
    pub fn consumer_timed_out(&mut self, channel: u16, consumer_tag: &ShortStr, timeout_ms: u64) {
        if self.client_has_capability("consumer_cancel_notify") {
            self.cancel_consumer(channel, consumer_tag);
        } else if self.channel_if_open(channel).is_some() {
            self.fail_channel(channel, Fault::consumer_timeout(channel, timeout_ms));
        }
    }

    /// Closes a channel because of an error that the broker found. On the wire `text` follows the code's name.
    /// `class_id` and `method_id` are those of the method that caused the error, or zero. A code that is a hard error
    /// closes the connection, as [`Connection::hard_error`] does.
    pub fn soft_error(&mut self, channel: u16, code: ReplyCode, text: &str, class_id: u16, method_id: u16) {
        if self.channel_if_open(channel).is_some() {
            self.fail_channel(channel, Fault::new(code, text).of_ids(class_id, method_id));
        }
    }

    /// Notes that an alarm blocks publishing (`low on memory`, `low on disk`). A client that announced
    /// `connection.blocked` is told as soon as it has published something.
    pub fn blocked(&mut self, reason: ShortStr) {
        self.blocked.reason = Some(reason);
        self.tell_blocked();
    }

    /// Notes that no alarm blocks publishing any more, and tells a client that knew of the alarm.
    pub fn unblocked(&mut self) {
        self.blocked.reason = None;
        if std::mem::take(&mut self.blocked.is_told) && self.phase.is_open() {
            self.write(0, &connection::Unblocked {});
        }
    }

    /// Notes that the client publishes. The first time, it is told if an alarm blocks publishing.
    pub(super) fn has_published(&mut self) {
        if !self.blocked.has_published {
            self.blocked.has_published = true;
            self.tell_blocked();
        }
    }

    fn tell_blocked(&mut self) {
        let is_due = self.blocked.has_published && !self.blocked.is_told && self.phase.is_open();
        let is_wanted = is_due && self.capabilities.has("connection.blocked");
        if let Some(reason) = self.blocked.reason.clone().filter(|_| is_wanted) {
            self.write(0, &connection::Blocked { reason });
            self.blocked.is_told = true;
        }
    }

    /// Writes the confirms that were gathered.
    pub(super) fn flush_confirms(&mut self) {
        let mut numbers = std::mem::take(&mut self.unflushed);
        for number in numbers.drain(..) {
            let Some(Channel::Open(open)) = self.channels.get_mut(&number) else { continue };
            let Some(confirms) = &mut open.confirms else { continue };
            let buf = self.output.buffer();
            confirms.flush(|answer| {
                let (delivery_tag, multiple) = (answer.seq, answer.multiple);
                if answer.ok {
                    frame::encode_method(buf, number, &basic::Ack { delivery_tag, multiple });
                } else {
                    frame::encode_method(buf, number, &basic::Nack { delivery_tag, multiple, requeue: false });
                }
            });
        }
        self.unflushed = numbers;
    }

    /// The next delivery tag of an open channel, for that delivery.
    fn tag(&mut self, channel: u16, delivery: &Delivery) -> Option<u64> {
        let held = &mut self.channel_if_open(channel)?.held;
        Some(if delivery.no_ack { held.skip() } else { held.hold(delivery.origin) })
    }

    fn write_delivery(&mut self, channel: u16, method: &impl EncodeMethod, delivery: &Delivery) {
        let counted = with_delivery_count(delivery);
        let properties = counted.as_ref().unwrap_or(&delivery.message.properties);
        let content = Content { properties, body: slice::from_ref(&delivery.message.body) };
        self.output.push_message(channel, self.tuning.frame_max, method, &content);
    }
}

/// The properties with the header `x-delivery-count`, if deliveries have failed before.
fn with_delivery_count(delivery: &Delivery) -> Option<Bytes> {
    const NAME: ShortStr = ShortStr::from_static("x-delivery-count");
    if delivery.delivery_count == 0 {
        return None;
    }
    let count = FieldValue::I64(delivery.delivery_count.into());
    // Only properties that did not come from `Event::Publish` can be damaged; they go out as they are.
    properties::set_header(&delivery.message.properties, &NAME, &count).ok()
}

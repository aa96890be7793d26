//! Makes MESSAGE frames of deliveries.

use broker_core::Delivery;
use message::BasicProperties;
use stomp_codec::{Command, Version};
use types::{FieldValue, ShortStr};

use crate::{acks::AckMode, destination, error::Error, subscribe::ID_TAG, wire::Wire};

impl Wire {
    pub(crate) fn send_message(&mut self, tag: &ShortStr, delivery: Delivery) -> Result<(), Error> {
        let properties = BasicProperties::decode(delivery.message.properties.clone());
        let (Some(subscription), Ok(mut properties)) = (self.subscriptions.get(tag), properties) else {
            return Err(Error::new("internal_error", format!("a message for '{tag}' cannot be delivered")));
        };
        if delivery.delivery_count > 0 {
            let count = (ShortStr::from_static("x-delivery-count"), FieldValue::U32(delivery.delivery_count));
            properties.headers.get_or_insert_default().0.insert(0, count);
        }
        let id = self.deliveries.add(tag, subscription.mode, &delivery);
        let destination =
            destination::of_message(&delivery.message, &self.topic_exchange, subscription.has_plain_slash);
        let has_ack = subscription.mode != AckMode::Auto && self.writer.version == Version::V12;
        self.writer.frame(Command::Message, Some(delivery.message.body), |head| {
            if let Some(subscription) = tag.as_bytes().strip_prefix(ID_TAG) {
                head.header("subscription", subscription);
            }
            head.header("destination", destination);
            head.header("message-id", &id);
            head.header("redelivered", if delivery.redelivered { "true" } else { "false" });
            if has_ack {
                head.header("ack", id);
            }
            for (name, value) in message::stomp::to_headers(properties) {
                head.header(&name, if name == "reply-to" { destination::of_reply_to(value) } else { value });
            }
        });
        Ok(())
    }
}

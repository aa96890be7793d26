//! The firehose: in virtual hosts with tracing, each message that is published or delivered goes to
//! `amq.rabbitmq.trace`, too, with headers that tell what happened, as in RabbitMQ. The copy is always a message of
//! AMQP 0-9-1, since its headers have a table.

use bytes::Bytes;
use message::{BasicProperties, Format, View};
use types::{FieldValue, MessageRecord, QueueId, ShortStr, limits::NAME_BYTES_MAX};

use super::{request::Publish, shared::Shared};
use crate::{
    events::Fields,
    message::route::{Route, RoutePart},
    services::announcer::Target,
};

const EXCHANGE: ShortStr = ShortStr::from_static("amq.rabbitmq.trace");

/// A message as its client has published it.
struct Traced<'a> {
    exchange: &'a ShortStr,
    routing_key: &'a ShortStr,
    message: View<'a>,
}

impl Shared {
    /// Publishes a copy of a message that was published, if the virtual host is traced.
    pub(crate) fn tap_in(&self, channel: u16, publish: &Publish, route: &Route) {
        let (exchange, routing_key) = (&publish.exchange, &publish.routing_key);
        let traced = Traced { exchange, routing_key, message: publish.view() };
        self.tap("publish", exchange, &traced, |fields| {
            fields.text("vhost", &self.client.vhost);
            self.origin(fields, channel);
            let queues = route.parts.iter().flat_map(RoutePart::destinations);
            let names = queues.filter_map(|queue| self.queue_name(queue));
            fields.push(
                "routed_queues",
                FieldValue::Array(names.map(|name| FieldValue::LongStr(name.bytes())).collect()),
            );
        });
    }

    /// Publishes a copy of a message that was delivered, if the virtual host is traced.
    pub(crate) fn tap_out(
        &self,
        channel: u16,
        queue: QueueId,
        redelivered: bool,
        format: Format,
        message: &MessageRecord,
    ) {
        let Some(name) = self.queue_name(queue) else { return };
        let MessageRecord { exchange, routing_key, properties, body } = message;
        let traced =
            Traced { exchange, routing_key, message: View::new(format, properties, std::slice::from_ref(body)) };
        self.tap("deliver", &name, &traced, |fields| {
            fields.push("redelivered", FieldValue::I32(i32::from(redelivered)));
            fields.text("vhost", &self.client.vhost);
            self.origin(fields, channel);
        });
    }

    fn tap(&self, verb: &str, of: &ShortStr, traced: &Traced<'_>, more: impl FnOnce(&mut Fields)) {
        // What is traced is not traced again. Events need a tag, and traces do not.
        if *traced.exchange == EXCHANGE
            || crate::names::is_event_exchange(&self.client.vhost, traced.exchange)
            || !self.client.services.traced_vhosts().has(&self.client.vhost)
        {
            return;
        }
        let mut key = [verb.as_bytes(), b".", of.as_bytes()].concat();
        // A key has at most 255 bytes; RabbitMQ would fail to encode a longer one.
        key.truncate(NAME_BYTES_MAX);
        let routing_key = &Bytes::from(key);
        let target = Target { vhost: &self.client.vhost, exchange: &EXCHANGE, routing_key };
        self.client.services.announcer().publish(
            self.client.services.backend(),
            target,
            &traced.message.payload(),
            || {
                let mut fields = Fields::default();
                describe(&mut fields, traced);
                fields.text("node", &self.client.services.config().node_name);
                more(&mut fields);
                BasicProperties { headers: Some(fields.into_table()), ..BasicProperties::default() }.to_bytes()
            },
        );
    }

    fn origin(&self, fields: &mut Fields, channel: u16) {
        fields.string("connection", &self.client.listing.name());
        fields.push("channel", FieldValue::I32(i32::from(channel)));
        fields.text("user", &self.client.user_name());
    }

    fn queue_name(&self, queue: QueueId) -> Option<ShortStr> {
        self.client.services.metadata().read().queue_by_id(queue).map(|queue| queue.name.clone())
    }
}

fn describe(fields: &mut Fields, traced: &Traced<'_>) {
    let keys = std::iter::once(traced.routing_key.clone()).chain(traced.message.cc_keys());
    fields.text("exchange_name", traced.exchange);
    fields.push("routing_keys", FieldValue::Array(keys.map(|key| FieldValue::LongStr(key.bytes())).collect()));
    fields.push("properties", FieldValue::Table(traced.message.to_table()));
}

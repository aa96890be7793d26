//! What clients of this node do, as events.

use bytes::Bytes;
use types::{QueueId, ShortStr};

use super::Client;
use crate::{
    events::{Fields, milliseconds},
    listing,
};

/// The details of a consumer that its events have.
#[derive(Debug)]
pub(crate) struct ConsumerDetails<'a> {
    pub(crate) tag: &'a ShortStr,
    pub(crate) queue: QueueId,
    pub(crate) exclusive: bool,
    pub(crate) no_ack: bool,
    pub(crate) prefetch: u32,
    /// Encoded.
    pub(crate) arguments: &'a Bytes,
}

impl Client {
    /// Tells that a login succeeded, or did not.
    pub(crate) fn tell_login(&self, user: &ShortStr, mechanism: &ShortStr, error: Option<&str>) {
        let event = if error.is_some() { "user.authentication.failure" } else { "user.authentication.success" };
        self.services.tell(event, |fields| {
            fields.text("name", user);
            fields.string("connection_type", "network");
            self.addresses(fields);
            fields.string("protocol", self.protocol.name);
            fields.text("auth_mechanism", mechanism);
            self.tls(fields);
            if let Some(error) = error {
                fields.string("error", error);
            }
        });
    }

    /// Tells that a virtual host was opened.
    pub(crate) fn tell_connection_created(&self) {
        self.services.tell("connection.created", |fields| {
            self.connection(fields);
            fields.string("type", "network");
            self.addresses(fields);
            fields.text("user", &self.user_name());
            fields.text("vhost", &self.vhost);
            fields.string("protocol", self.protocol.name);
            fields.text("auth_mechanism", &self.mechanism);
            self.tls(fields);
            fields.number("connected_at", milliseconds(self.connected_at));
            fields.table("client_properties", listing::decoded(&self.client_properties));
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    /// Tells that the connection is over.
    pub(crate) fn tell_connection_closed(&self) {
        self.services.tell("connection.closed", |fields| {
            self.connection(fields);
            fields.table("client_properties", listing::decoded(&self.client_properties));
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    /// Tells that a channel was opened.
    pub(crate) fn tell_channel_created(&self, channel: u16) {
        self.services.tell("channel.created", |fields| {
            self.channel(fields, channel);
            self.connection_name(fields);
            fields.text("user", &self.user_name());
            fields.text("vhost", &self.vhost);
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    /// Tells that a channel is over.
    pub(crate) fn tell_channel_closed(&self, channel: u16) {
        self.services.tell("channel.closed", |fields| {
            self.channel(fields, channel);
            self.connection_name(fields);
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    /// Tells that a consumer has begun.
    pub(crate) fn tell_consumer_created(&self, channel: u16, consumer: &ConsumerDetails<'_>) {
        self.services.tell("consumer.created", |fields| {
            fields.text("consumer_tag", consumer.tag);
            fields.flag("exclusive", consumer.exclusive);
            fields.flag("ack_required", !consumer.no_ack);
            self.channel_name(fields, channel);
            self.queue(fields, consumer.queue);
            fields.number("prefetch_count", consumer.prefetch);
            fields.table("arguments", listing::decoded(consumer.arguments));
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    /// Tells that a consumer is over.
    pub(crate) fn tell_consumer_deleted(&self, channel: u16, consumer: &ConsumerDetails<'_>) {
        self.services.tell("consumer.deleted", |fields| {
            fields.text("consumer_tag", consumer.tag);
            self.channel_name(fields, channel);
            self.queue(fields, consumer.queue);
            fields.text("user_who_performed_action", &self.user_name());
        });
    }

    fn connection(&self, fields: &mut Fields) {
        fields.string("name", &self.listing.name());
        fields.text("node", &self.services.config().node_name);
    }

    fn connection_name(&self, fields: &mut Fields) {
        fields.string("connection", &self.listing.name());
    }

    fn channel(&self, fields: &mut Fields, channel: u16) {
        fields.string("name", &format!("{} ({channel})", self.listing.name()));
        fields.number("number", channel);
    }

    fn channel_name(&self, fields: &mut Fields, channel: u16) {
        fields.string("channel", &format!("{} ({channel})", self.listing.name()));
    }

    fn queue(&self, fields: &mut Fields, queue: QueueId) {
        let name = self.services.metadata().read().queue_by_id(queue).map(|queue| queue.name.clone());
        fields.text("queue", &name.unwrap_or_default());
        fields.text("vhost", &self.vhost);
    }

    /// RabbitMQ's fields.
    fn tls(&self, fields: &mut Fields) {
        fields.flag("ssl", self.secured.is_some());
        let Some(secured) = &self.secured else { return };
        fields.string("ssl_protocol", &secured.protocol);
        fields.string("ssl_key_exchange", &secured.key_exchange);
        fields.string("ssl_cipher", &secured.cipher);
        fields.string("ssl_hash", &secured.hash);
        if let Some(certificate) = &secured.certificate {
            fields.string("peer_cert_subject", &certificate.subject);
            fields.string("peer_cert_issuer", &certificate.issuer);
            fields.string("peer_cert_validity", &certificate.validity);
        }
    }

    fn addresses(&self, fields: &mut Fields) {
        fields.string("peer_host", &self.peer.ip().to_string());
        fields.number("peer_port", self.peer.port());
        fields.string("host", &self.local.ip().to_string());
        fields.number("port", self.local.port());
    }
}

//! What a connection notes of itself for operators, once per batch: of its channels, only those that have done something.

use amqp_connection::Connection;

use super::{ConnectionHandler, channel::Channel, consuming::consumer::Consumer, endpoint::Endpoint, shared::Shared};
use crate::listing::{LiveChannel, LiveConsumer, Login};

impl ConnectionHandler {
    /// Notes how the connection stands after a batch.
    pub(super) fn note(&mut self, conn: &Connection) {
        let shared = &mut self.shared;
        if shared.touched.is_empty() {
            return;
        }
        shared.client.note_state(shared.has_published, shared.has_too_much_under_way());
        let mut touched = std::mem::take(&mut shared.touched);
        for number in touched.drain(..) {
            if let Some(channel) = self.channels.get_mut(&number) {
                channel.note(&self.shared, conn);
            }
        }
        self.shared.touched = touched;
    }
}

impl Shared {
    /// Notes that the virtual host is open.
    pub(super) fn note_login(&self, conn: &Connection) {
        self.client.note_login(Login {
            user: self.user_name(),
            vhost: self.vhost.clone(),
            mechanism: self.mechanism.clone(),
            properties: self.client_properties.clone(),
            tuning: conn.tuning(),
        });
    }
}

impl Channel {
    /// Has the channel noted after this batch.
    pub(super) fn touch(&mut self, touched: &mut Vec<u16>) {
        if !self.is_touched {
            self.is_touched = true;
            touched.push(self.endpoint.number);
        }
    }

    fn note(&mut self, shared: &Shared, conn: &Connection) {
        self.is_touched = false;
        let number = self.endpoint.number;
        let Some(stats) = conn.channel_stats(number) else { return shared.client.forget_channel(number) };
        shared.client.note_channel(number, |live: &mut LiveChannel| {
            live.prefetch = self.consuming.prefetch;
            live.shared_prefetch = self.consuming.shared_prefetch;
            live.unacknowledged = stats.unacknowledged;
            live.unconfirmed = stats.unconfirmed;
            live.confirm = stats.confirm;
            live.transactional = stats.transactional;
            live.uncommitted_publishes = self.publishing.transaction.len();
            live.uncommitted_acks = stats.uncommitted_acks;
            live.pending_batches = self.endpoint.pending.len();
            live.activity = self.activity;
            live.is_busy = true;
            for number in self.consuming.consumers.take_changed() {
                let consumer = self.consuming.consumers.get(number);
                live.note_consumer(number, consumer.map(|consumer| live_consumer(&self.endpoint, number, consumer)));
            }
        });
    }
}

fn live_consumer(endpoint: &Endpoint, number: u32, consumer: &Consumer) -> LiveConsumer {
    LiveConsumer {
        key: endpoint.key(number),
        tag: consumer.tag.clone(),
        queue: consumer.queue,
        ack_required: !consumer.no_ack,
        exclusive: consumer.exclusive,
        has_begun: consumer.is_active,
        prefetch: consumer.prefetch,
        timeout_ms: consumer.timeout_ms,
        held: consumer.unacked.clone(),
        arguments: consumer.arguments.clone(),
    }
}

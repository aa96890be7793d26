//! What a connection notes of itself for operators, once per batch: of its channels, only those that have done something.

use super::{Connection, Protocol, consuming::consumer::Consumer, endpoint::Endpoint, order::Session, shared::Shared};
use crate::listing::{LiveChannel, LiveConsumer};

impl Connection {
    /// Notes how the connection stands after a batch.
    pub(super) fn note(&mut self, protocol: &impl Protocol) {
        let shared = &mut self.shared;
        if shared.touched.is_empty() {
            return;
        }
        shared.client.note_state();
        let mut touched = std::mem::take(&mut shared.touched);
        for number in touched.drain(..) {
            if let Some(channel) = self.channels.get_mut(&number) {
                channel.note(&self.shared, protocol);
            }
        }
        self.shared.touched = touched;
    }
}

impl Session {
    /// Has the channel noted after this batch.
    pub(super) fn touch(&mut self, touched: &mut Vec<u16>) {
        if !self.is_touched {
            self.is_touched = true;
            touched.push(self.endpoint.number);
        }
    }

    fn note(&mut self, shared: &Shared, protocol: &impl Protocol) {
        self.is_touched = false;
        let number = self.endpoint.number;
        let Some(stats) = protocol.stats(number) else { return shared.client.listing.forget_channel(number) };
        shared.client.listing.note_channel(number, |live: &mut LiveChannel| {
            live.prefetch = self.consuming.prefetch;
            live.shared_prefetch = self.consuming.shared_prefetch;
            live.unacknowledged = stats.unacknowledged;
            live.unconfirmed = stats.unconfirmed;
            live.confirm = stats.confirm;
            live.transactional = stats.transactional;
            live.uncommitted_publishes = self.publishing.uncommitted();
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
        position: consumer.reader.as_ref().map(|reader| reader.position.clone()),
        arguments: consumer.arguments.clone(),
    }
}

//! Hands a consumer's messages to the connection: each at once, or gathered when they share the work of a view.

use bytes::{Bytes, BytesMut};
use message::{Format, Stored, set_stream_offset};
use origin::Stamped;
use replication::DeliveredRecord;
use tracing::error;
use types::MessageRecord;

use super::{
    super::{
        Delivery, Protocol,
        shared::{Context, OUTPUT_HIGH},
    },
    consumer::{Consumer, Waiting},
};
use crate::{failure::Failure, statistics::Count};

/// The most that a view adds to a message, as a rule. Unit: bytes.
const VIEW_BYTES: usize = 800;
/// The most keys in [`Delivery::more_keys`]. Each is matched with the client's filters.
const MORE_KEYS_MAX: usize = 256;

/// Messages on their way to one consumer.
pub(super) struct Sending {
    channel: u16,
    number: u32,
    has_view: bool,
    /// Room for properties with offsets.
    room: BytesMut,
    envelopes: Vec<Envelope>,
    messages: Vec<Stamped>,
    /// The size of what is gathered. Unit: bytes.
    pub(super) bytes: usize,
}

struct Envelope {
    seq: u64,
    redelivered: bool,
    delivery_count: u32,
    format: Format,
    more_keys: Box<[Bytes]>,
}

impl Sending {
    pub(super) fn new(cx: &Context<'_, impl Protocol>, channel: u16, number: u32, consumer: &mut Consumer) -> Self {
        let has_view = consumer.view.refresh(cx.shared, consumer.queue);
        let count = if has_view { consumer.waiting.len().min(OUTPUT_HIGH / VIEW_BYTES) } else { 0 };
        Sending {
            channel,
            number,
            has_view,
            room: BytesMut::new(),
            envelopes: Vec::with_capacity(count),
            messages: Vec::with_capacity(count),
            bytes: 0,
        }
    }

    /// Sends a message, now or with [`Sending::finish`].
    #[inline]
    pub(super) fn push<P: Protocol>(
        &mut self,
        cx: &mut Context<'_, P>,
        consumer: &Consumer,
        waiting: Waiting,
    ) -> Result<(), Failure> {
        let Waiting { seq, message: DeliveredRecord { record, redelivered, delivery_count, is_interrupted, .. } } =
            waiting;
        // JMS takes a message for redelivered only by its count.
        let delivery_count = delivery_count.saturating_add(u32::from(is_interrupted && P::FORMAT == Format::Amqp10));
        let is_kept = P::ALSO_TAKES_AMQP10 && !self.has_view && Format::of(&record) == Ok(Format::Amqp10);
        let format = if is_kept { Format::Amqp10 } else { P::FORMAT };
        let mut envelope = Envelope { seq, redelivered, delivery_count, format, more_keys: Box::default() };
        let unreadable = |_| {
            error!(queue_id = %consumer.queue, seq, "a stored message cannot be read");
            Failure::unreadable()
        };
        let is_plain = P::FORMAT == Format::Amqp091 && Format::of(&record) == Ok(Format::Amqp091);
        // Behind a gathered message the others are gathered, too, and so keep their order.
        if self.has_view || !self.messages.is_empty() || !is_plain {
            self.bytes += record.len() + VIEW_BYTES;
            let format = consumer.view.input_format(format);
            let stored = Stored::decode(record).map_err(unreadable)?;
            if P::FORMAT == Format::Mqtt {
                envelope.more_keys = more_keys(&stored);
            }
            let mut stamped = stored.into_format(format, &consumer.view.queue).map_err(unreadable)?;
            self.add_offset(consumer, seq, format, &mut stamped.message)?;
            self.messages.push(stamped);
            self.envelopes.push(envelope);
        } else {
            let mut message = MessageRecord::decode(record).map_err(unreadable)?;
            self.add_offset(consumer, seq, Format::Amqp091, &mut message)?;
            self.send(cx, consumer, envelope, message);
        }
        Ok(())
    }

    /// Sends what was gathered.
    pub(super) fn finish<P: Protocol>(mut self, cx: &mut Context<'_, P>, consumer: &Consumer) -> Result<(), Failure> {
        let mut messages = std::mem::take(&mut self.messages);
        consumer.view.show(cx.shared, &mut messages, P::FORMAT)?;
        for (envelope, stamped) in std::mem::take(&mut self.envelopes).into_iter().zip(messages) {
            self.send(cx, consumer, envelope, stamped.message);
        }
        Ok(())
    }

    /// Tells a consumer of a stream the offset. A signature covers it, too.
    #[inline]
    fn add_offset(
        &mut self,
        consumer: &Consumer,
        seq: u64,
        format: Format,
        message: &mut MessageRecord,
    ) -> Result<(), Failure> {
        if consumer.reader.is_none() {
            return Ok(());
        }
        set_stream_offset(format, message, seq - 1, &mut self.room).map_err(|_| Failure::unreadable())
    }

    #[inline]
    fn send<P: Protocol>(
        &self,
        cx: &mut Context<'_, P>,
        consumer: &Consumer,
        envelope: Envelope,
        message: MessageRecord,
    ) {
        let Envelope { seq, redelivered, delivery_count, format, more_keys } = envelope;
        if cx.shared.client.services.traced_vhosts().are_any() {
            cx.shared.tap_out(self.channel, consumer.queue, redelivered, format, &message);
        }
        let delivery = Delivery {
            consumer: self.number,
            queue: consumer.queue,
            seq,
            no_ack: consumer.no_ack,
            redelivered,
            delivery_count: super::count::shown(cx.shared, consumer.queue, format, delivery_count),
            format,
            message,
            more_keys,
        };
        let what = if consumer.no_ack { Count::DeliverNoAck } else { Count::Deliver };
        cx.shared.client.tally.delivered += 1;
        let counts = cx.shared.client.tally.with_queue(self.channel, consumer.queue);
        counts.add(what, 1);
        counts.add(Count::Redeliver, u64::from(redelivered));
        cx.protocol.deliver(self.channel, &consumer.tag, delivery);
    }
}

/// Returns the routing keys that a message has beside its first, unless they are too many.
fn more_keys(stored: &Stored) -> Box<[Bytes]> {
    let view = stored.view();
    if stored.format == Format::Mqtt
        || !view.may_have_options()
        || view.key_bytes() > MORE_KEYS_MAX * size_of::<Bytes>()
    {
        return Box::default();
    }
    // A message with invalid options was not routed by them.
    let keys = view.options().unwrap_or_default().more_keys;
    if keys.len() > MORE_KEYS_MAX { Box::default() } else { keys.into() }
}

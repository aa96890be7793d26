//! Hands a consumer's messages to the connection: each at once, or gathered when they share the work of a view.

use amqp_codec::properties::PropertiesView;
use bytes::BytesMut;
use origin::Stamped;
use replication::DeliveredRecord;
use stream_codec::record::Form;
use tracing::error;
use types::MessageRecord;

use super::{
    super::{
        Delivery, Protocol,
        shared::{Context, OUTPUT_HIGH},
    },
    consumer::{Consumer, Waiting},
};
use crate::{failure::Failure, message::streamed, statistics::Count};

/// The most that a view adds to a message, as a rule. Unit: bytes.
const VIEW_BYTES: usize = 800;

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
    pub(super) fn push(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        consumer: &Consumer,
        waiting: Waiting,
    ) -> Result<(), Failure> {
        let Waiting { seq, message: DeliveredRecord { record, redelivered, delivery_count } } = waiting;
        let envelope = Envelope { seq, redelivered, delivery_count };
        let unreadable = |_| {
            error!(queue_id = %consumer.queue, seq, "a stored message cannot be read");
            Failure::unreadable()
        };
        let is_streamed = consumer.reader.is_some() && Form::of(&record) != Form::Amqp;
        // Behind a gathered message the others are gathered, too, and so keep their order.
        if self.has_view || !self.messages.is_empty() || is_streamed {
            self.bytes += record.len() + VIEW_BYTES;
            let mut stamped = Stamped::decode(record).map_err(unreadable)?;
            if is_streamed {
                streamed::as_amqp(&mut stamped, &consumer.view.queue);
            }
            self.add_offset(consumer, seq, &mut stamped.message)?;
            self.messages.push(stamped);
            self.envelopes.push(envelope);
        } else {
            let mut message = MessageRecord::decode(record).map_err(unreadable)?;
            self.add_offset(consumer, seq, &mut message)?;
            self.send(cx, consumer, &envelope, message);
        }
        Ok(())
    }

    /// Sends what was gathered.
    pub(super) fn finish(mut self, cx: &mut Context<'_, impl Protocol>, consumer: &Consumer) -> Result<(), Failure> {
        let mut messages = std::mem::take(&mut self.messages);
        consumer.view.show(cx.shared, &mut messages)?;
        for (envelope, stamped) in self.envelopes.iter().zip(messages) {
            self.send(cx, consumer, envelope, stamped.message);
        }
        Ok(())
    }

    /// Tells a consumer of a stream the offset. A signature covers it, too.
    fn add_offset(&mut self, consumer: &Consumer, seq: u64, message: &mut MessageRecord) -> Result<(), Failure> {
        if consumer.reader.is_none() {
            return Ok(());
        }
        // An entry of a field table: the name's length, the name, the type, eight bytes.
        let mut entry = *b"\x0fx-stream-offsetl........";
        entry[17..].copy_from_slice(&(seq - 1).to_be_bytes());
        self.room.reserve(message.properties.len() + 2 * entry.len());
        PropertiesView::new(&message.properties)
            .and_then(|view| view.replace_headers(|name| name == b"x-stream-offset", &entry, &mut self.room))
            .map_err(|_| Failure::unreadable())?;
        message.properties = self.room.split().freeze();
        Ok(())
    }

    fn send(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        consumer: &Consumer,
        envelope: &Envelope,
        message: MessageRecord,
    ) {
        let Envelope { seq, redelivered, delivery_count } = *envelope;
        if cx.shared.client.services.traced_vhosts().are_any() {
            cx.shared.tap_out(self.channel, consumer.queue, redelivered, &message);
        }
        let delivery = Delivery {
            consumer: self.number,
            queue: consumer.queue,
            seq,
            no_ack: consumer.no_ack,
            redelivered,
            delivery_count,
            message,
        };
        let what = if consumer.no_ack { Count::DeliverNoAck } else { Count::Deliver };
        cx.shared.client.tally.delivered += 1;
        let counts = cx.shared.client.tally.with_queue(self.channel, consumer.queue);
        counts.add(what, 1);
        counts.add(Count::Redeliver, u64::from(redelivered));
        cx.protocol.deliver(self.channel, &consumer.tag, delivery);
    }
}

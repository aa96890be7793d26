//! Reads pages for subscriptions, and hands each batch of a page to the protocol, as far as credit allows.

use std::sync::Arc;

use bytes::Bytes;
use queue::StreamStart;
use replication::StreamBatches;
use types::{QueueId, Timestamp};

use super::{
    Streams,
    gateway::{Gateway, Task},
    subscribe::Subscription,
};
use crate::{Client, statistics::Count};

/// Records with consecutive offsets that came to a stream together, for one subscription.
#[derive(Clone, Copy, Debug)]
pub struct Batch<'a> {
    /// The subscription's id.
    pub subscription: u32,
    /// The stream.
    pub stream: QueueId,
    /// The offset of the first record.
    pub offset: u64,
    /// The time at which the stream took the records.
    pub time: Timestamp,
    /// The records. With a filter, the first and the last are wanted; those between them may not be.
    pub records: &'a [Bytes],
    /// The offset at which the stream's last batch begins.
    pub last_batch: u64,
}

/// How much of a [`Batch`] the protocol has sent. The rest is offered again.
#[derive(Clone, Copy, Debug)]
pub struct Sent {
    /// The number of records from its start; at least one.
    pub records: usize,
    /// The number of messages in them. If there are any, that costs one credit.
    pub messages: u32,
}

/// The place of a subscription in its stream. It holds one page at most.
#[derive(Debug)]
pub(super) struct Cursor {
    /// The place of the next page.
    next: StreamStart,
    reading: Option<Task>,
    /// The last page, and the number of its records that are sent.
    page: Option<(StreamBatches, usize)>,
    charge: Option<crate::Charge>,
}

impl Cursor {
    pub(super) fn at(next: StreamStart) -> Self {
        Cursor { next, reading: None, page: None, charge: None }
    }

    /// Returns the offset, the time and the records of the rest of a batch, and the offset of the stream's last batch.
    fn batch(&self) -> Option<(u64, Timestamp, &[Bytes], u64)> {
        let (StreamBatches { page, ends, last_batch, .. }, sent) = self.page.as_ref()?;
        let offset = page.offset + u64::try_from(*sent).ok()?;
        let rest = page.records.get(*sent..)?;
        let (end, time) =
            ends.get(ends.partition_point(|(end, _)| *end <= offset)).unwrap_or(&(u64::MAX, Timestamp(0)));
        let records = usize::try_from(end - offset).ok().and_then(|count| rest.get(..count)).unwrap_or(rest);
        Some((offset, *time, records, *last_batch))
    }

    /// Returns the place of the next record.
    fn position(&self) -> StreamStart {
        self.batch().map_or(self.next, |(offset, ..)| StreamStart::Offset(offset))
    }

    fn advance(&mut self, records: usize) {
        let Some((batches, sent)) = &mut self.page else { return };
        *sent += records;
        if *sent >= batches.page.records.len() {
            self.next = StreamStart::Offset(batches.page.offset + u64::try_from(*sent).unwrap_or_default());
            self.page = None;
            self.charge = None;
        }
    }
}

impl Subscription {
    /// Asks for the next page when the last one is sent.
    fn read_on(&mut self, gateway: &Arc<Gateway>, id: u32) {
        let Some(Cursor { next, reading: reading @ None, page: None, .. }) = &mut self.cursor else { return };
        let (number, place) = (self.number, *next);
        let page = gateway.services.groups().read_stream_batches(self.stream.group, self.stream.id, place);
        *reading = Some(gateway.later(page, move |streams, client, page| {
            let cursor = streams.subscription(id, number).and_then(|subscription| subscription.cursor.as_mut());
            if let Some(cursor) = cursor.filter(|cursor| cursor.next == place && cursor.page.is_none()) {
                cursor.charge =
                    Some(client.charge(crate::Holding::Deliveries, page.page.records.iter().map(Bytes::len).sum()));
                (cursor.reading, cursor.page) = (None, Some((page, 0)));
            }
        }));
    }

    fn is_due(&self) -> bool {
        self.credit > 0 && self.cursor.as_ref().is_some_and(|cursor| cursor.page.is_some())
    }

    /// Skips or sends the next records. The offsets of a batch have no gaps, so a filter only leaves out the messages at
    /// its ends.
    fn serve(&mut self, client: &mut Client, id: u32, send: impl FnOnce(Batch<'_>) -> Option<Sent>) -> Option<()> {
        let Subscription { cursor, filter, credit, stream, live, .. } = self;
        let cursor = cursor.as_mut()?;
        let (offset, time, records, last_batch) = cursor.batch()?;
        let unwanted = records.iter().take_while(|record| !filter.wants(record)).count();
        if unwanted > 0 {
            cursor.advance(unwanted);
            return Some(());
        }
        let records = &records[..=records.iter().rposition(|record| filter.wants(record))?];
        let sent = send(Batch { subscription: id, stream: stream.id, offset, time, records, last_batch })?;
        let messages = u64::from(sent.messages);
        cursor.advance(sent.records);
        *credit -= u32::from(messages > 0);
        live.note_consumed(messages);
        client.tally.delivered += messages;
        client.tally.with_queue(0, stream.id).add(Count::DeliverNoAck, messages);
        Some(())
    }
}

impl Streams {
    /// Offers the subscriptions a batch each, round-robin, until none can have one or `send` returns `None`. To be
    /// called after each batch of requests or mail, and when output was written.
    pub fn deliver(&mut self, client: &mut Client, mut send: impl FnMut(Batch<'_>) -> Option<Sent>) {
        loop {
            let from = self.last_served.wrapping_add(1);
            let mut round = self.subscriptions.range(from..).chain(self.subscriptions.range(..from));
            let Some((&id, _)) = round.find(|(_, one)| one.is_due()) else { break };
            if self.subscriptions.get_mut(&id).and_then(|one| one.serve(client, id, &mut send)).is_none() {
                break;
            }
            self.last_served = id;
        }
        for (id, subscription) in &mut self.subscriptions {
            subscription.read_on(&self.gateway, *id);
            subscription.live.note_state(subscription.credit, subscription.cursor.as_ref().map(Cursor::position));
        }
    }
}

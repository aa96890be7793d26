//! Reads pages for subscriptions, and sends each batch of a page as a chunk, as far as credit and the socket allow.

use std::sync::Arc;

use bytes::Bytes;
use queue::StreamStart;
use replication::StreamBatches;
use stream_codec::{ChunkHead, Code};
use tracing::error;
use types::Timestamp;

use super::{
    StreamSession,
    line::{Line, Task},
    subscribe::Subscription,
};
use crate::{
    connection::{Context, OUTPUT_HIGH},
    statistics::Count,
};

/// The place of a subscription in its stream. It holds one page at most.
#[derive(Debug)]
pub(super) struct Cursor {
    /// The place of the next page.
    next: StreamStart,
    reading: Option<Task>,
    /// The last page, and the number of its records that are sent.
    page: Option<(StreamBatches, usize)>,
}

impl Cursor {
    pub(super) fn at(next: StreamStart) -> Self {
        Cursor { next, reading: None, page: None }
    }

    /// Returns the offset, the time and the records of the rest of a batch, and the offset of the stream's last batch.
    fn batch(&self) -> Option<(u64, Timestamp, &[Bytes], u64)> {
        let (StreamBatches { page, ends, last_batch, .. }, sent) = self.page.as_ref()?;
        let offset = page.offset + u64::try_from(*sent).ok()?;
        let rest = page.records.get(*sent..)?;
        // A leader of an older version tells of no batches.
        let (end, time) =
            ends.get(ends.partition_point(|(end, _)| *end <= offset)).unwrap_or(&(u64::MAX, Timestamp(0)));
        let records = usize::try_from(end - offset).ok().and_then(|count| rest.get(..count)).unwrap_or(rest);
        Some((offset, *time, records, *last_batch))
    }

    fn advance(&mut self, records: usize) {
        let Some((batches, sent)) = &mut self.page else { return };
        *sent += records;
        if *sent >= batches.page.records.len() {
            self.next = StreamStart::Offset(batches.page.offset + u64::try_from(*sent).unwrap_or_default());
            self.page = None;
        }
    }
}

impl Subscription {
    /// Asks for the next page when the last one is sent.
    fn read_on(&mut self, line: &Arc<Line>, id: u8) {
        let Some(Cursor { next, reading: reading @ None, page: None }) = &mut self.cursor else { return };
        let (number, place) = (self.number, *next);
        let page = line.services.groups().read_stream_batches(self.stream.group, self.stream.id, place);
        *reading = Some(line.later(page, move |session, _, page| {
            let cursor = session.subscription(id, number).and_then(|subscription| subscription.cursor.as_mut());
            if let Some(cursor) = cursor.filter(|cursor| cursor.next == place && cursor.page.is_none()) {
                (cursor.reading, cursor.page) = (None, Some((page, 0)));
            }
        }));
    }
}

impl StreamSession {
    /// Gives the subscriptions a chunk each, in turn, until none can have one or the client has enough to read.
    pub(super) fn deliver(&mut self, cx: &mut Context<'_>) {
        let is_due = |one: &Subscription| one.credit > 0 && one.cursor.as_ref().is_some_and(|at| at.page.is_some());
        while self.output.bytes() < OUTPUT_HIGH && !cx.conn.is_ending() {
            let from = self.served.wrapping_add(1);
            let mut round = self.subscriptions.range(from..).chain(self.subscriptions.range(..from));
            let Some((&id, _)) = round.find(|(_, one)| is_due(one)) else { break };
            self.served = id;
            if self.send_chunk(cx, id).is_none() {
                self.fail(cx, Code::INTERNAL_ERROR, "a stored message cannot be read");
            }
        }
        self.subscriptions.iter_mut().for_each(|(id, subscription)| subscription.read_on(&self.line, *id));
    }

    /// The offsets of a chunk have no gaps, so a filter only leaves out the messages at the ends of a batch.
    fn send_chunk(&mut self, cx: &mut Context<'_>, id: u8) -> Option<()> {
        let Subscription { cursor, filter, credit, stream, .. } = self.subscriptions.get_mut(&id)?;
        let cursor = cursor.as_mut()?;
        let (offset, time, records, last_batch) = cursor.batch()?;
        let unwanted = records.iter().take_while(|record| !filter.wants(record)).count();
        if unwanted > 0 {
            cursor.advance(unwanted);
            return Some(());
        }
        let records = &records[..=records.iter().rposition(|record| filter.wants(record))?];
        let head = ChunkHead {
            subscription: id,
            offset,
            time,
            last_chunk: self.handshake.takes_deliver_v2.then_some(last_batch),
        };
        let sent = self.output.deliver(head, records, cx.conn.tuning().frame_max);
        let unreadable = |_: &_| error!(queue_id = %stream.id, offset, "a stored message cannot be read");
        let (taken, messages) = sent.inspect_err(unreadable).ok()?;
        cursor.advance(taken);
        *credit -= u32::from(messages > 0);
        cx.shared.tally.delivered += u64::from(messages);
        cx.shared.tally.with_queue(0, stream.id).add(Count::DeliverNoAck, messages.into());
        Some(())
    }
}

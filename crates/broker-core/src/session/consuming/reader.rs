//! A consumer of a stream. It keeps its own place and reads page by page, as its client makes room by acknowledging.

use std::sync::Arc;

use bytes::Bytes;
use queue::StreamStart;
use replication::{DeliveredRecord, StreamPage, clock};
use telemetry::TaskKind;
use tokio::task::JoinHandle;
use types::{FieldValue, Timestamp};

use super::{
    super::{endpoint::Endpoint, request::Subscribe, shared::Shared},
    Consuming,
    consumer::{Consumer, Waiting},
};
use crate::{failure::Failure, listing::Position, message::streamed::Filter, services::mailbox::Mail};

/// The place of a consumer in its stream, and the messages that it wants.
#[derive(Debug)]
pub(crate) struct Reader {
    next: StreamStart,
    pub(super) filter: Filter,
    /// The number of messages that the last page has brought. The next is read when no earlier ones wait.
    last_page: usize,
    reading: Option<JoinHandle<()>>,
    /// Its place, as operators see it.
    pub(crate) position: Position,
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.reading.iter().for_each(JoinHandle::abort);
    }
}

impl Reader {
    /// Checks a new consumer of the stream that `named` describes.
    pub(super) fn new(consume: &Subscribe, prefetch: u16, named: &str) -> Result<Box<Self>, Failure> {
        if prefetch == 0 && !consume.explicit_credit {
            return Err(Failure::precondition(format!("consumer prefetch count is not set for stream {named}")));
        }
        if consume.no_ack && !consume.explicit_credit {
            return Err(Failure::not_implemented(format!("automatic acknowledgement not supported by stream {named}")));
        }
        let (arguments, invalid) = (&consume.arguments, |name, why| Failure::invalid_argument(name, named, why));
        let next = start(arguments.get("x-stream-offset"));
        let next = next.ok_or_else(|| invalid("x-stream-offset", "invalid_stream_offset_arg"))?;
        let filter = arguments.get("x-stream-filter").map(|filter| {
            let values = if let FieldValue::Array(values) = filter { values } else { std::slice::from_ref(filter) };
            let values = values.iter().map(|value| Some(Bytes::copy_from_slice(value.as_str()?.as_bytes())));
            values.collect::<Option<_>>().ok_or_else(|| invalid("x-stream-filter", "\"expected strings\""))
        });
        let matches_unfiltered = arguments.get("x-stream-match-unfiltered") == Some(&FieldValue::Bool(true));
        let filter = Filter { values: filter.transpose()?, matches_unfiltered };
        Ok(Box::new(Reader { next, filter, last_page: 0, reading: None, position: Position::new() }))
    }

    /// Returns whether the messages before that offset are read. A start by time has no offset until a page has come,
    /// and none comes if no message is that new.
    pub(super) fn has_read(&self, offset: u64) -> bool {
        match self.next {
            StreamStart::Offset(next) => next >= offset,
            StreamStart::Time { end, .. } => offset <= end,
            _ => offset == 0,
        }
    }

    /// Notes the offset at which the stream ended when the consumer was attached.
    pub(super) fn attached_at(&mut self, next_offset: u64) {
        self.next = self.next.before(next_offset);
    }
}

impl Consumer {
    /// Asks for the next page of a stream, if there is room for it.
    pub(super) fn read_on(&mut self, shared: &Shared, endpoint: &Endpoint, number: u32) {
        let Some(reader) = &mut self.reader else { return };
        reader.position.set(self.waiting.front().map_or(reader.next, |first| StreamStart::Offset(first.seq - 1)));
        if reader.reading.is_none() && self.waiting.len() <= reader.last_page {
            let page = shared.client.services.groups().read_stream_or_gap(self.group, self.queue, reader.next);
            let (mailbox, to) = (Arc::clone(&shared.client.mailbox), endpoint.address());
            let read = async move { mailbox.push(Mail::Page { to, number, page: page.await }) };
            reader.reading = Some(telemetry::spawn(TaskKind::Connection, "stream-reader", read));
        }
    }
}

impl Consuming {
    /// Takes a page for a consumer of a stream. The delivery number of a message is its offset and one.
    pub(crate) fn page_came(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32, page: &StreamPage) {
        let Some(consumer) = self.consumers.get_mut(number) else { return };
        let Some(reader) = &mut consumer.reader else { return };
        (reader.reading, reader.last_page) = (None, 0);
        reader.next = StreamStart::Offset(page.offset);
        for (seq, record) in (page.offset + 1..).zip(page.records.iter()) {
            reader.next = StreamStart::Offset(seq);
            let selector = consumer.selector.as_ref();
            if reader.filter.wants(record) && selector.is_none_or(|selector| shared.selects(selector, record)) {
                let message = DeliveredRecord { record: record.clone(), ..DeliveredRecord::default() };
                consumer.supply.add(record.len());
                consumer.waiting_charge.set(consumer.supply.bytes());
                consumer.waiting.push_back(Waiting { seq, message });
                reader.last_page += 1;
            }
        }
        self.waiting += reader.last_page;
        consumer.read_on(shared, endpoint, number);
        self.consumers.update_ready(number);
        endpoint.has_work(shared);
    }
}

/// Reads `x-stream-offset`. A negative offset is before the start of the stream. The end is not known yet.
fn start(argument: Option<&FieldValue>) -> Option<StreamStart> {
    let end = u64::MAX;
    let since = |ms| StreamStart::Time { since: Timestamp(ms), end };
    let text = match argument {
        Some(FieldValue::LongStr(text) | FieldValue::Bytes(text)) => str::from_utf8(text).ok(),
        _ => None,
    };
    Some(match (argument, text) {
        (None, _) | (_, Some("next")) => StreamStart::Offset(end),
        (_, Some("first")) => StreamStart::Offset(0),
        (_, Some("last")) => StreamStart::Last { end },
        (_, Some(interval)) => since(clock::now().0.saturating_sub(metadata::interval_ms(interval)?)),
        (Some(FieldValue::Timestamp(seconds)), _) => since(seconds.saturating_mul(1000)),
        (Some(number), _) => StreamStart::Offset(number.as_i64()?.max(0).unsigned_abs()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_negative_offset_is_the_start() {
        for offset in [FieldValue::I8(-1), FieldValue::I32(-1), FieldValue::I64(i64::MIN)] {
            assert_eq!(start(Some(&offset)), Some(StreamStart::Offset(0)), "{offset:?}");
        }
        assert_eq!(start(Some(&FieldValue::I64(7))), Some(StreamStart::Offset(7)));
    }

    #[test]
    fn a_byte_array_is_read_like_a_string() {
        let of = |bytes: &'static [u8]| start(Some(&FieldValue::Bytes(Bytes::from_static(bytes))));
        assert_eq!(of(b"first"), Some(StreamStart::Offset(0)));
        assert_eq!(of(b"last"), Some(StreamStart::Last { end: u64::MAX }));
        assert_eq!(of(b"next"), start(None));
        assert!(matches!(of(b"1h"), Some(StreamStart::Time { .. })));
        assert_eq!((of(b"yesterday"), of(b"\xff")), (None, None));
    }
}

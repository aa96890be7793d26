//! Reads a stream of this cluster, and keeps its consumers' offsets.

use std::{collections::BTreeMap, time::Duration};

use broker_core::Broker;
use bytes::{Buf, Bytes, BytesMut};
use message::{Format, Stored};
use origin::Copied;
use stream::{EntryKind, Key, Name, PAGE_MAX, StreamStart};
use tokio::time::timeout;
use types::{GroupId, QueueId, RecordError};

use super::{
    ANSWER_TIMEOUT, Pair,
    entry::{Entry, Filter, Page, Pages},
};
use crate::end::Error;

pub(super) struct Local<'a> {
    broker: &'a Broker,
    group: GroupId,
    pub(super) id: QueueId,
    copy: u64,
    /// The stream's end when its leader was last asked.
    end: u64,
}

impl<'a> Local<'a> {
    pub(super) fn find(broker: &'a Broker, pair: &Pair) -> Result<Self, Error> {
        let machine = broker.read_metadata();
        let found = machine.queue(pair.vhost.as_bytes(), pair.local.as_bytes()).filter(|queue| queue.is_stream());
        let stream = found.ok_or_else(|| Error::Lost(format!("this cluster has no stream '{}'", pair.local)))?;
        Ok(Local { broker, group: stream.group, id: stream.id, copy: pair.id(), end: 0 })
    }

    /// Asks the leader for the stream's next offset.
    async fn end(&mut self) -> Result<u64, Error> {
        self.end = self.broker.stream_state(self.id).await.map_err(Error::lost)?.next_offset;
        Ok(self.end)
    }

    /// Waits until the stream has a message at this offset, or the time is over.
    pub(super) async fn wait_for(&self, offset: u64, wait: Duration) {
        if offset >= self.end {
            timeout(wait, self.broker.groups().read_stream(self.group, self.id, StreamStart::Offset(offset)))
                .await
                .ok();
        }
    }

    pub(super) async fn stored_offsets(&self) -> Result<BTreeMap<Name, u64>, Error> {
        let mut offsets = BTreeMap::new();
        let mut after = None;
        loop {
            let page = self.broker.stream_entries(self.id, EntryKind::Offset, after, PAGE_MAX).await;
            let page = page.map_err(Error::lost)?;
            for entry in page.entries {
                if let Key::Name(name) = entry.key {
                    offsets.insert(name, entry.value);
                }
            }
            after = page.next;
            if after.is_none() {
                return Ok(offsets);
            }
        }
    }

    pub(super) async fn store_offset(&self, name: Name, offset: u64) -> Result<(), Error> {
        self.broker.store_stream_offset(self.id, name, offset).await.map_err(Error::lost)
    }

    /// Returns the entry that ends with a record; `None` for a placeholder.
    fn entry(&self, offset: u64, record: &Bytes) -> Result<Option<Entry>, RecordError> {
        let stored = Stored::decode(record.clone())?;
        let mut entry = Entry::message(offset, stored.message.body.clone());
        match stored.format {
            Format::Placeholder => return Ok(None),
            Format::CompressedSubEntry => {
                entry.is_compressed = true;
                entry.count = entry.data.get(1..3).ok_or(RecordError)?.get_u16();
                entry.offset = (offset + 1).checked_sub(entry.count.into()).ok_or(RecordError)?;
            }
            Format::Amqp091 | Format::Amqp10 | Format::Mqtt => {
                let mut data = BytesMut::new();
                stored.put_amqp10(&mut data)?;
                entry.data = data.freeze();
            }
        }
        entry.filter = stored.filter_value()?.map_or(Filter::None, Filter::Value);
        entry.origin = Copied::of(&stored.stamp).filter(|copied| copied.copy == self.copy).map(|copied| copied.offset);
        Ok(Some(entry))
    }
}

impl Pages for Local<'_> {
    async fn read(&mut self, offset: u64) -> Result<Option<Page>, Error> {
        if offset >= self.end && offset >= self.end().await? {
            return Ok(None);
        }
        tokio::task::yield_now().await;
        let reading = self.broker.groups().read_stream_or_gap(self.group, self.id, StreamStart::Offset(offset));
        let read = timeout(ANSWER_TIMEOUT, reading).await;
        let read = read.map_err(|_| Error::lost("the stream in this cluster cannot be read: no replica answers"))?;
        let mut page = Page { entries: Vec::new(), end: read.offset };
        for record in read.records.iter() {
            let damaged = |_| Error::Lost(format!("the message at offset {} in this cluster is damaged", page.end));
            page.entries.extend(self.entry(page.end, record).map_err(damaged)?);
            page.end += 1;
        }
        Ok(Some(page))
    }
}

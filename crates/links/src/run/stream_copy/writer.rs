//! Appends copies to a stream of this cluster, as a client for which permissions and alarms hold.

use std::sync::Arc;

use broker_core::{
    Client, ClientEvent,
    listing::Tuning,
    streams::{AppendError, StreamEvent, StreamRequest, StreamResponse, Streams},
};
use bytes::Bytes;
use message::{FILTER_HEADER, Format, Stored, StreamRecords};
use origin::{Copied, Sender};
use types::{BlobBuilder, FieldValue, MessageRecord, ShortStr};

use super::{
    Pair,
    connection::size,
    entry::{Entry, Filter},
};
use crate::{
    State,
    end::{Error, local_client},
    run::{Control, Link},
};

const PUBLISHER: u32 = 0;

pub(super) struct Writer<'a> {
    streams: Streams,
    client: Client,
    control: &'a Control,
    pair: &'a Pair,
    message_bytes_max: usize,
    unconfirmed: usize,
    response: Option<StreamResponse>,
}

impl<'a> Writer<'a> {
    pub(super) async fn open(link: &Link, control: &'a Control, pair: &'a Pair) -> Result<Self, Error> {
        let client = local_client(link);
        let streams = Streams::new(&link.node.broker, &client);
        let message_bytes_max = link.node.config.message_bytes_max;
        let mut writer = Writer { streams, client, control, pair, message_bytes_max, unconfirmed: 0, response: None };
        writer.wait_until(|writer| writer.client.is_open()).await?;
        let name = pair.publisher.clone().into();
        writer.call(StreamRequest::AddPublisher { id: PUBLISHER, stream: pair.local.bytes(), name }).await?;
        Ok(writer)
    }

    /// Returns the publisher's last id, or 0.
    pub(super) async fn publishing_id(&mut self) -> Result<u64, Error> {
        let name = self.pair.publisher.clone().into();
        match self.call(StreamRequest::QueryPublishingId { stream: self.pair.local.bytes(), name }).await? {
            Some(StreamResponse::PublishingId(Some(id))) => Ok(id),
            _ => Ok(0),
        }
    }

    /// Appends entries, and waits until all are confirmed.
    pub(super) async fn append(&mut self, mut entries: &[Entry]) -> Result<(), Error> {
        let copy = self.pair.id();
        while let Some((entry, rest)) = entries.split_first() {
            tokio::task::coop::consume_budget().await;
            if entry.data.len() > self.message_bytes_max {
                let offset = entry.offset;
                return Err(Error::Lost(format!("the message at offset {offset} exceeds limits.message_bytes_max")));
            }
            if !self.client.wants_input() {
                self.wait_until(|writer| writer.client.wants_input()).await?;
            }
            match self.streams.appender(&mut self.client, PUBLISHER) {
                Ok(mut appender) => {
                    appender.push(entry.end(), std::slice::from_ref(&entry.data), |blob, sizes, client| {
                        store(entry, copy, &Sender::of(client.next_stamp()), blob);
                        sizes.extend((1..entry.count).map(|_| 0));
                        sizes.push(size(entry.data.len()));
                    });
                    self.unconfirmed += 1;
                    entries = rest;
                }
                Err(AppendError::Blocked) => self.wait_until(|writer| writer.unconfirmed == 0).await?,
                Err(AppendError::NoSuchPublisher) => return Err(closed()),
            }
        }
        self.wait_until(|writer| writer.unconfirmed == 0).await
    }

    async fn call(&mut self, request: StreamRequest) -> Result<Option<StreamResponse>, Error> {
        self.streams.request(&mut self.client, request);
        self.wait_until(|writer| writer.response.is_some()).await?;
        Ok(self.response.take())
    }

    async fn wait_until(&mut self, is_done: fn(&Self) -> bool) -> Result<(), Error> {
        let mailbox = Arc::clone(self.client.mailbox());
        loop {
            self.streams.on_mail(&mut self.client);
            self.streams.advance(&mut self.client);
            self.take_events()?;
            self.streams.flush(&mut self.client);
            if is_done(self) {
                return Ok(());
            }
            mailbox.arrived().await;
        }
    }

    fn take_events(&mut self) -> Result<(), Error> {
        while let Some(event) = self.client.poll_event() {
            match event {
                ClientEvent::LoggedIn => self.client.open(&self.pair.vhost, Tuning::default()),
                ClientEvent::LoginRefused => return Err(Error::lost("the user who started the link cannot log in")),
                ClientEvent::OpenRefused(failure) => return Err(Error::lost(failure)),
                ClientEvent::ForceClose(reason) => return Err(Error::Lost(reason)),
                ClientEvent::Blocked(alarm) => {
                    self.control.report(State::Blocked, Some(format!("the destination blocks publishers: {alarm}")));
                }
                _ => {}
            }
        }
        while let Some(event) = self.streams.poll_event() {
            match event {
                StreamEvent::Response(response) => self.response = Some(response.map_err(Error::lost)?),
                StreamEvent::Confirmed { publishing_ids, .. } => self.unconfirmed -= publishing_ids.len(),
                StreamEvent::Closed(_) => return Err(closed()),
                _ => {}
            }
        }
        Ok(())
    }
}

/// Adds an entry's records to a blob. RabbitMQ has put the route and the filter value of an AMQP client's message into its
/// annotations.
fn store(entry: &Entry, copy: u64, sender: &Sender<'_>, blob: &mut BlobBuilder) {
    let mut copied = Copied { copy, offset: entry.end() - 1, has_unknown_filter: false };
    if entry.is_compressed {
        let records = StreamRecords::new(None);
        return records.push_compressed(blob, &entry.data, entry.count, &copied.stamp(sender));
    }
    let message = MessageRecord {
        exchange: ShortStr::EMPTY,
        routing_key: ShortStr::EMPTY,
        properties: Bytes::new(),
        body: entry.data.clone(),
    };
    let mut stored = Stored::new(Format::Amqp10, message);
    let [exchange, key, mut filter] =
        stored.find_headers(["x-exchange", "x-routing-key", FILTER_HEADER]).map(short_text);
    if key.is_some() && filter.is_none() {
        // Before version 3.13, the header became an application property.
        let converted = Stored::new(Format::Amqp091, stored.to_amqp091(&ShortStr::EMPTY, &[]));
        [filter] = converted.find_headers([FILTER_HEADER]).map(short_text);
    }
    copied.has_unknown_filter = entry.filter == Filter::Unknown && filter.is_none();
    stored.message.exchange = exchange.unwrap_or_default();
    stored.message.routing_key = key.unwrap_or_default();
    let stamp = copied.stamp(sender);
    let mut meta = stored.meta(&stamp);
    meta.filter = filter.as_ref().map(ShortStr::as_bytes);
    blob.push_with_meta(&stored.parts(), &meta);
}

fn short_text(value: Option<FieldValue>) -> Option<ShortStr> {
    match value? {
        FieldValue::LongStr(text) | FieldValue::Bytes(text) => ShortStr::from_bytes(text).ok(),
        _ => None,
    }
}

fn closed() -> Error {
    Error::lost("the stream in this cluster was deleted, or has no majority")
}

//! A stream of RabbitMQ, with at most one subscription and one publisher.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::{Buf, BufMut, Bytes};
use stream_codec::Code;

use super::{
    Pair,
    chunk::Chunk,
    connection::{Connection, Frame, check, key, properties, size, string, take_string},
    entry::{Entry, Filter},
};
use crate::{end::Error, run::Link, spec::Endpoint, uri::Uri};

/// The id of the subscription and of the publisher.
const ID: u8 = 0;
/// The chunks that may be in flight. They wait in the socket, not in this node's memory.
const CREDIT: u16 = 256;
/// The type of an offset specification that is a number.
const AT_OFFSET: u16 = 4;
/// The first version of RabbitMQ that takes filter values.
const FILTERS_SINCE: &[u32] = &[3, 13];

pub(super) struct Remote<'a> {
    connection: Connection,
    pair: &'a Pair,
    used_credit: u16,
}

impl<'a> Remote<'a> {
    /// Connects to the stream's leader, since a replica may lag. If the address that the leader advertises does not work,
    /// as behind a load balancer, it stays with the node that it has asked.
    pub(super) async fn open(link: &Link, end: &Endpoint, pair: &'a Pair) -> Result<Self, Error> {
        let mut remote = Remote { connection: Connection::open(link, &end.uris).await?, pair, used_credit: 0 };
        let leader = remote.leader().await?;
        if leader != remote.connection.uri {
            match Connection::open(link, &[leader]).await {
                Ok(connection) => remote.connection = connection,
                Err(error) => tracing::debug!(%error, "cannot reach the leader of a stream, trying a replica"),
            }
        }
        Ok(remote)
    }

    async fn leader(&mut self) -> Result<Uri, Error> {
        self.connection.request(key::METADATA, &[&1_u32.to_be_bytes()[..], &self.name()].concat()).await?;
        let mut response = self.connection.response().await?;
        let mut nodes = BTreeMap::new();
        for _ in 0..response.try_get_u32()? {
            nodes.insert(response.try_get_u16()?, (take_string(&mut response)?, response.try_get_u32()?));
        }
        let _streams = response.try_get_u32()?;
        let _name = take_string(&mut response)?;
        check(Code(response.try_get_u16()?))?;
        let mut leader = self.connection.uri.clone();
        if let Some((host, port)) = nodes.remove(&response.try_get_u16()?) {
            leader.host = host;
            leader.port = port.try_into().map_err(Error::lost)?;
        }
        Ok(leader)
    }

    /// Subscribes from the chunk that has this offset.
    pub(super) async fn subscribe(&mut self, offset: u64) -> Result<(), Error> {
        let mut request = vec![ID];
        request.extend(self.name());
        request.put_u16(AT_OFFSET);
        request.put_u64(offset);
        request.put_u16(CREDIT);
        request.extend(properties(&[["chunk_selector", "all"]]));
        self.used_credit = 0;
        self.connection.call(key::SUBSCRIBE, &request).await.map(drop)
    }

    pub(super) async fn unsubscribe(&mut self) -> Result<(), Error> {
        self.connection.call(key::UNSUBSCRIBE, &[ID]).await.map(drop)
    }

    /// Returns the next chunk. `None` means that the broker has no more: after `wait` it has answered a request, which
    /// it does only after sending the chunks for which it has credit.
    pub(super) async fn next_chunk(&mut self, wait: Duration) -> Result<Option<Chunk>, Error> {
        while let Some(frame) = self.connection.receive(wait).await? {
            if let Frame::Other { key: key::DELIVER, content } = frame {
                return self.delivered(content).await.map(Some);
            }
        }
        self.connection.request(key::QUERY_OFFSET, &self.reference(self.pair.publisher.as_bytes())).await?;
        loop {
            match self.connection.expect().await? {
                Frame::Other { key: key::DELIVER, content } => return self.delivered(content).await.map(Some),
                Frame::Other { .. } => {}
                Frame::Response(_) => return Ok(None),
            }
        }
    }

    async fn delivered(&mut self, mut content: Bytes) -> Result<Chunk, Error> {
        self.used_credit += 1;
        if self.used_credit >= CREDIT / 4 {
            let mut credit = vec![ID];
            credit.put_u16(std::mem::take(&mut self.used_credit));
            self.connection.send(key::CREDIT, 1, &credit).await?;
        }
        let _subscription = content.try_get_u8()?;
        Chunk::decode(content, &self.pair.publisher)
    }

    pub(super) async fn declare_publisher(&mut self) -> Result<(), Error> {
        let mut request = vec![ID];
        request.extend(self.reference(self.pair.publisher.as_bytes()));
        self.connection.call(key::DECLARE_PUBLISHER, &request).await.map(drop)
    }

    /// Returns the publisher's last id, or 0.
    pub(super) async fn publishing_id(&mut self) -> Result<u64, Error> {
        let request = self.reference(self.pair.publisher.as_bytes());
        Ok(self.connection.call(key::QUERY_PUBLISHER_SEQUENCE, &request).await?.try_get_u64()?)
    }

    /// Publishes entries, and waits until all are confirmed.
    pub(super) async fn append(&mut self, entries: &[Entry]) -> Result<(), Error> {
        for entry in entries {
            self.publish(entry).await?;
        }
        let mut unconfirmed: BTreeSet<_> = entries.iter().map(Entry::end).collect();
        while !unconfirmed.is_empty() {
            let frame = self.connection.expect().await?;
            let Frame::Other { key: key @ (key::PUBLISH_CONFIRM | key::PUBLISH_ERROR), mut content } = frame else {
                continue;
            };
            let _publisher = content.try_get_u8()?;
            for _ in 0..content.try_get_u32()? {
                unconfirmed.remove(&content.try_get_u64()?);
                if key == key::PUBLISH_ERROR {
                    check(Code(content.try_get_u16()?))?;
                }
            }
        }
        Ok(())
    }

    async fn publish(&mut self, entry: &Entry) -> Result<(), Error> {
        let mut version = 1;
        let mut content = vec![ID];
        content.put_u32(1);
        content.put_u64(entry.end());
        if !entry.is_compressed {
            if let Filter::Value(value) = &entry.filter
                && *self.connection.version >= *FILTERS_SINCE
            {
                version = 2;
                content.extend(string(value));
            }
            content.put_u32(size(entry.data.len()));
        }
        content.put_slice(&entry.data);
        self.connection.send(key::PUBLISH, version, &content).await
    }

    pub(super) async fn stored_offset(&mut self, name: &[u8]) -> Result<Option<u64>, Error> {
        match self.connection.call(key::QUERY_OFFSET, &self.reference(name)).await {
            Ok(mut response) => Ok(Some(response.try_get_u64()?)),
            Err(Error::Refused { code, .. }) if Code(code) == Code::NO_OFFSET => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Stores an offset. The protocol does not confirm that.
    pub(super) async fn store_offset(&mut self, name: &[u8], offset: u64) -> Result<(), Error> {
        let mut request = self.reference(name);
        request.put_u64(offset);
        self.connection.send(key::STORE_OFFSET, 1, &request).await
    }

    fn name(&self) -> Vec<u8> {
        string(self.pair.remote.as_bytes())
    }

    /// Encodes the name of a publisher or a consumer, and that of the stream.
    fn reference(&self, name: &[u8]) -> Vec<u8> {
        [string(name), self.name()].concat()
    }
}

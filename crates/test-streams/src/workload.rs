//! The clients of a stream, as the simulation and the fault tests run them. Each function uses one connection, and the
//! caller connects again when it returns. The [`Oracle`] has all state that outlives a connection.

use std::{collections::BTreeSet, fmt, time::Duration};

use crate::{Client, Entry, Error, Frame, Oracle, Request, Start, Transport};

/// The id of a connection's only publisher or subscription.
const ID: u8 = 0;
/// The number of chunks that may be in flight to a subscription.
const CREDIT: u16 = 2;
/// The number of unconfirmed messages at which a publisher waits.
const WINDOW: usize = 16;
/// The largest number of new messages in a `Publish` frame.
const BATCH_MAX: u64 = 4;
/// The number of chunks after which a member of the group stores its offset again.
const CHUNKS_PER_STORE: u64 = 4;

/// The settings of one connection to a stream.
#[derive(Clone, Copy)]
pub struct Workload<'a> {
    /// The stream's name.
    pub stream: &'a str,
    /// The stream's oracle.
    pub oracle: &'a Oracle,
    /// The time between two batches of a publisher, and between two calls of `goes_on`.
    pub pause: Duration,
    /// The number of batches or chunks after which the client disconnects, whatever is in flight.
    pub batches: u64,
    /// Returns `false` when the client is to finish.
    pub goes_on: &'a dyn Fn() -> bool,
}

impl Workload<'_> {
    /// The name of the consumer group, and of the offset that its members store.
    pub const GROUP: &'static str = "group";

    /// Publishes under a name. It first resends what is unconfirmed, and some messages that are confirmed. When it is
    /// to finish, it waits for all confirms.
    ///
    /// # Errors
    /// When the connection or the publisher ends.
    pub async fn publish(&self, client: &mut Client<impl Transport>, name: &str) -> Result<(), Error> {
        self.check_publishing_id(client, name).await?;
        client.call(Request::DeclarePublisher { id: ID, name, stream: self.stream }).await?;
        let mut unconfirmed = BTreeSet::new();
        send(client, name, self.oracle.to_resend(name), &mut unconfirmed)?;
        let mut batches = 0;
        loop {
            let goes_on = (self.goes_on)();
            if goes_on && unconfirmed.len() < WINDOW {
                let numbers = (0..=batches % BATCH_MAX).map(|_| self.oracle.next_number(name)).collect();
                send(client, name, numbers, &mut unconfirmed)?;
                batches += 1;
                if batches == self.batches {
                    return Ok(());
                }
                while let Some(frame) = client.receive(self.pause).await? {
                    self.on_confirm(frame, name, &mut unconfirmed)?;
                }
            } else if unconfirmed.is_empty() {
                return Ok(());
            } else {
                self.on_confirm(client.expect().await?, name, &mut unconfirmed)?;
            }
        }
    }

    /// Reads on from the reader's position.
    ///
    /// # Errors
    /// When the connection or the subscription ends.
    pub async fn read(&self, client: &mut Client<impl Transport>, reader: &str) -> Result<(), Error> {
        self.subscribe(client, Start::Offset(self.oracle.position(reader)), &[]).await?;
        let mut chunks = 0;
        while (self.goes_on)() && chunks < self.batches {
            if let Some(frame) = client.receive(self.pause).await? {
                self.on_chunk(client, frame, reader)?;
                chunks += 1;
            }
        }
        Ok(())
    }

    /// Is a member of a single-active-consumer group. While active, it reads on behind the group's stored offset, and
    /// stores its position every few chunks.
    ///
    /// # Errors
    /// When the connection or the subscription ends.
    pub async fn consume_in_group(&self, client: &mut Client<impl Transport>, node: usize) -> Result<(), Error> {
        let member = self.oracle.join(node);
        let reader = member.to_string();
        self.subscribe(client, Start::Next, &[("single-active-consumer", "true"), ("name", Self::GROUP)]).await?;
        let mut chunks = 0_u64;
        while (self.goes_on)() && chunks < self.batches {
            match client.receive(self.pause).await? {
                None => {}
                Some(Frame::ConsumerUpdate { correlation, is_active, .. }) => {
                    member.set_active(is_active);
                    let mut start = None;
                    if is_active {
                        let next = self.stored_offset(client, Self::GROUP).await?.map_or(0, |offset| offset + 1);
                        self.oracle.seek(&reader, next);
                        start = Some(Start::Offset(next));
                    }
                    client.send(Request::ConsumerUpdateResponse { correlation, start })?;
                }
                Some(frame) => {
                    self.on_chunk(client, frame, &reader)?;
                    member.received();
                    if chunks.is_multiple_of(CHUNKS_PER_STORE) {
                        self.store_offset(client, Self::GROUP, self.oracle.position(&reader).saturating_sub(1)).await?;
                    }
                    chunks += 1;
                }
            }
        }
        Ok(())
    }

    /// Stores an offset, and returns the one that is read back.
    ///
    /// # Errors
    /// When the connection ends, or the query is refused.
    pub async fn store_offset(
        &self,
        client: &mut Client<impl Transport>,
        name: &str,
        offset: u64,
    ) -> Result<Option<u64>, Error> {
        self.oracle.storing(name, offset);
        client.send(Request::StoreOffset { name, stream: self.stream, offset })?;
        self.stored_offset(client, name).await
    }

    /// Queries all publishing ids and stored offsets, reads the whole stream, and has the oracle check that nothing is
    /// missing. Publishers must have finished.
    ///
    /// # Errors
    /// When the connection ends, or the client is to finish before it has reached the stream's end.
    pub async fn audit(&self, client: &mut Client<impl Transport>, reader: &str) -> Result<(), Error> {
        for name in self.oracle.named_publishers() {
            self.check_publishing_id(client, &name).await?;
        }
        for name in self.oracle.offset_names() {
            self.stored_offset(client, &name).await?;
        }
        let resolve = |start| Request::ResolveOffsetSpec { stream: self.stream, start };
        let known = self.oracle.end();
        let end = client.query(resolve(Start::Next)).await?.unwrap_or(0);
        self.oracle.seek(reader, 0);
        self.subscribe(client, Start::First, &[]).await?;
        while self.oracle.position(reader) < end {
            if !(self.goes_on)() {
                return Err(Error::Timeout);
            }
            if let Some(frame) = client.receive(self.pause).await? {
                self.on_chunk(client, frame, reader)?;
            } else if client.query(resolve(Start::First)).await? >= Some(end) {
                self.oracle.skip(reader, end);
            }
        }
        self.oracle.check_complete(known, end);
        Ok(())
    }

    async fn check_publishing_id(&self, client: &mut Client<impl Transport>, name: &str) -> Result<(), Error> {
        let confirmed = self.oracle.last_confirmed(name);
        let found = client.query(Request::QueryPublisherSequence { name, stream: self.stream }).await?;
        self.oracle.publishing_id(name, confirmed, found.unwrap_or(0));
        Ok(())
    }

    async fn stored_offset(&self, client: &mut Client<impl Transport>, name: &str) -> Result<Option<u64>, Error> {
        let query = self.oracle.begin_query();
        let found = client.query(Request::QueryOffset { name, stream: self.stream }).await?;
        self.oracle.stored_offset(query, name, found);
        Ok(found)
    }

    async fn subscribe(
        &self,
        client: &mut Client<impl Transport>,
        start: Start,
        properties: &[(&str, &str)],
    ) -> Result<(), Error> {
        let subscribe = Request::Subscribe { id: ID, stream: self.stream, start, credit: CREDIT, properties };
        client.call(subscribe).await.map(drop)
    }

    fn on_confirm(&self, frame: Frame, name: &str, unconfirmed: &mut BTreeSet<u64>) -> Result<(), Error> {
        match frame {
            Frame::PublishConfirm { publisher: ID, ids } if ids.iter().all(|id| unconfirmed.contains(id)) => {
                for id in ids {
                    unconfirmed.remove(&id);
                    self.oracle.confirmed(name, id);
                }
                Ok(())
            }
            Frame::PublishError { errors, .. } if !errors.is_empty() => Err(Error::Refused(errors[0].1)),
            other => Err(Error::Unexpected(Box::new(other))),
        }
    }

    fn on_chunk(&self, client: &mut Client<impl Transport>, frame: Frame, reader: &str) -> Result<(), Error> {
        match frame {
            Frame::Deliver(chunk) => {
                chunk.messages().for_each(|(offset, body)| self.oracle.read(reader, offset, body));
                client.send(Request::Credit { id: ID, credit: 1 })
            }
            other => Err(Error::Unexpected(Box::new(other))),
        }
    }
}

impl fmt::Debug for Workload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Workload").field("stream", &self.stream).finish_non_exhaustive()
    }
}

/// Publishes the messages with these numbers, which are also their publishing ids.
fn send(
    client: &mut Client<impl Transport>,
    name: &str,
    numbers: Vec<u64>,
    unconfirmed: &mut BTreeSet<u64>,
) -> Result<(), Error> {
    if numbers.is_empty() {
        return Ok(());
    }
    let entries: Vec<_> = numbers.iter().map(|number| Entry::new(*number, &Oracle::body(name, *number))).collect();
    unconfirmed.extend(numbers);
    client.send(Request::Publish { publisher: ID, entries: &entries })
}

//! Adds messages from a backup to a queue.

use std::{net::SocketAddr, sync::Arc};

use bytes::Bytes;
use capabilities::Capability;
use message::Stored;
use types::{MessageRecord, ShortStr};

use super::{Broker, ClientError};
use crate::{
    failure::Failure,
    session::request::{Forward, ForwardId, Publish, Request},
};

impl Broker {
    /// Adds stored message records to a queue, with all rights and without routing, and waits for their confirms.
    /// They are numbered from `first` on, and the queue skips those that it has taken before.
    ///
    /// # Errors
    /// When a record is malformed, the queue does not take all, or publishers are blocked.
    pub async fn restore_messages(
        self: &Arc<Self>,
        peer: SocketAddr,
        (vhost, queue): (&ShortStr, &ShortStr),
        first: ForwardId,
        records: Vec<Bytes>,
    ) -> Result<(), ClientError> {
        let refused = |why: String| ClientError::from(&Failure::precondition(why));
        let decode = |record| {
            let stored = Stored::decode(record).map_err(|why| why.to_string())?;
            stored.validate().map(|()| stored)
        };
        let messages: Result<Vec<_>, String> = records.into_iter().map(decode).collect();
        let messages = messages.map_err(|why| refused(format!("cannot restore a message: {why}")))?;
        let mut client =
            self.open_local(peer, vhost, |client, properties| client.log_in_for_link(None, properties)).await?;
        if let Some(reason) = client.connection.client().services.alarm() {
            return Err(ClientError::Blocked(reason));
        }
        let needs_room = self.read_metadata().has(Capability::RoomForMoves);
        for Stored { format, message: MessageRecord { exchange, routing_key, properties, body }, .. } in messages {
            let id = Some(ForwardId { position: first.position.saturating_add(client.last_publish), ..first });
            client.last_publish += 1;
            client.request(Request::Publish(Publish {
                exchange,
                routing_key,
                mandatory: true,
                format,
                properties,
                body: body.into(),
                confirm_seq: Some(client.last_publish),
                transactional: false,
                forward: Some(Box::new(Forward { queue: Some(queue.clone()), id, needs_room })),
            }));
        }
        client.wait(|client| (client.results.confirms >= client.last_publish).then_some(())).await?;
        if client.results.has_misses { Err(ClientError::Rejected) } else { Ok(()) }
    }
}

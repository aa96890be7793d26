//! Creates, deletes and looks up streams and super streams for a client.

use std::sync::Arc;

use auth::{Access, Kind};
use bytes::Bytes;
use routing::{Message, RouteOutcome, Routes};
use telemetry::TaskKind;
use tracing::info;
use types::{FieldTable, ShortStr};

use super::{
    Stream, StreamResponse, Streams,
    dispatch::{IsCurrent, Obstacle, Served, missing},
};
use crate::{Client, NewQueue, NewSuperStream, StreamError, broker::super_streams::new_name};

impl Streams {
    pub(super) fn create(&mut self, client: &mut Client, name: &Bytes, arguments: &FieldTable) -> Served {
        let (new, broker) = (NewQueue::stream(&client.vhost, name, arguments)?, Arc::clone(&self.broker));
        client.check(Access::Configure, Kind::Queue, &new.name)?;
        Ok(self.change(async move { broker.create_stream(new).await }))
    }

    pub(super) fn delete(&mut self, client: &mut Client, name: &Bytes) -> Served {
        let (stream, broker) = (Stream::find(client, Access::Configure, name)?, Arc::clone(&self.broker));
        Ok(self.change(async move { Ok(broker.delete_queue(stream.id, false, false).await.map(drop)?) }))
    }

    pub(super) fn create_super_stream(
        &mut self,
        client: &mut Client,
        name: &Bytes,
        partitions: &[(Bytes, Bytes)],
        arguments: &FieldTable,
    ) -> Served {
        let (new, broker) =
            (NewSuperStream::new(&client.vhost, name, partitions, arguments)?, Arc::clone(&self.broker));
        client.check(Access::Configure, Kind::Exchange, new.name())?;
        client.check(Access::Read, Kind::Exchange, new.name())?;
        for partition in new.partitions() {
            client.check(Access::Configure, Kind::Queue, partition)?;
            client.check(Access::Write, Kind::Queue, partition)?;
        }
        let new = new.created_by(Some(client.creator()));
        Ok(self.change(async move { broker.create_super_stream(new).await }))
    }

    pub(super) fn delete_super_stream(&mut self, client: &mut Client, name: &Bytes) -> Served {
        let (name, vhost, broker) = (new_name(name)?, client.vhost.clone(), Arc::clone(&self.broker));
        client.check(Access::Configure, Kind::Exchange, &name)?;
        let partitions = broker.partitions_to_delete(&vhost, name.as_bytes()).ok_or(Obstacle::Missing)?;
        partitions.iter().try_for_each(|(_, stream)| client.check(Access::Configure, Kind::Queue, stream))?;
        // Only the partitions that were checked are deleted.
        let streams = partitions.into_iter().map(|(id, _)| id).collect();
        Ok(self.change(async move { broker.delete_partitions(&vhost, &name, streams).await }))
    }

    pub(super) fn partitions(&self, client: &Client, name: &Bytes) -> Served {
        let partitions = self.broker.partitions(&client.vhost, name).ok_or(Obstacle::Missing)?;
        Ok(Some(StreamResponse::Streams(partitions.into_iter().map(|(_, name)| name).collect())))
    }

    pub(super) fn route(client: &Client, name: &Bytes, key: &Bytes) -> Served {
        let too_long = |_| StreamError::Invalid("the routing key is longer than 255 bytes".to_owned());
        let (key, mut routes) = (ShortStr::from_bytes(key.clone()).map_err(too_long)?, Routes::new());
        let message = Message::with_key(key.as_bytes());
        let outcome = client.services.tables().read().route(client.vhost.as_bytes(), name, &message, &mut routes);
        if outcome == RouteOutcome::NoSuchExchange {
            return Err(Obstacle::Missing);
        }
        let machine = client.services.metadata().read();
        let streams = routes.queues().iter().filter_map(|target| Stream::of(machine.queue_by_id(target.queue)?));
        Ok(Some(StreamResponse::Streams(streams.map(|stream| stream.name).collect())))
    }

    pub(super) fn find(client: &Client, names: &[Bytes], is_current: IsCurrent) -> Served {
        let found = |name: &Bytes| match client.services.metadata().read().queue(client.vhost.as_bytes(), name) {
            Some(queue) if queue.is_stream() => Some(Ok(())),
            _ => is_current.map(missing).map(Err),
        };
        let streams: Option<_> = names.iter().map(|name| Some((name.clone(), found(name)?))).collect();
        let has_replicas = client.services.groups().has_peers();
        Ok(Some(StreamResponse::Found { streams: streams.ok_or(Obstacle::Missing)?, has_replicas }))
    }

    /// Responds when a change is done. It is not left half-way if the client leaves.
    fn change(
        &mut self,
        work: impl Future<Output = Result<(), StreamError>> + Send + 'static,
    ) -> Option<StreamResponse> {
        let (sender, done) = tokio::sync::oneshot::channel();
        telemetry::spawn(TaskKind::Connection, "stream-change", async move {
            let outcome = work.await;
            // A protocol may have no room for the reason.
            if let Err(error @ (StreamError::Invalid(_) | StreamError::Undecided)) = &outcome {
                info!(reason = error.to_string(), "request of a stream client refused");
            }
            sender.send(outcome).ok();
        });
        self.respond_later(async { done.await.unwrap_or(Err(StreamError::Undecided)).map(|()| StreamResponse::Done) })
    }
}

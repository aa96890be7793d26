//! Sends requests for administration, and dispatches those of other nodes. Replication answers the ones about Raft itself.

use std::{
    future::ready,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use prost::Message as _;
use proto::requests::PeerRequest;
use replication_core::api::{AskError, BoxFuture, PeerAsk, RequestHandlers};
use types::{GroupId, NodeId};

use super::{Inner, Replication, backup, disks, recovery};

struct Dispatcher {
    inner: Weak<Inner>,
    handlers: RequestHandlers,
}

impl Replication {
    /// Begins to answer the requests of other nodes. Until then they are refused, because the node is starting. A second call
    /// changes nothing.
    pub fn serve_requests(&self, handlers: RequestHandlers) {
        let dispatcher = Dispatcher { inner: Arc::downgrade(&self.0), handlers };
        self.0.host.asking.dispatch_with(Box::new(move |from, request| dispatcher.answer(from, request)));
    }
}

impl PeerAsk for Replication {
    fn nodes(&self) -> Vec<NodeId> {
        self.0.host.members.nodes()
    }

    fn request(&self, node: NodeId, request: PeerRequest, limit: Duration) -> BoxFuture<Result<Bytes, AskError>> {
        let asking = Arc::clone(&self.0.host.asking);
        Box::pin(async move { asking.request(node, request, limit).await })
    }
}

impl Dispatcher {
    fn answer(&self, from: NodeId, request: PeerRequest) -> BoxFuture<Bytes> {
        self.handle(request).unwrap_or_else(|| {
            tracing::warn!(peer = %from, "cannot answer a request from another node, its version may be newer");
            Box::pin(ready(Bytes::new()))
        })
    }

    /// Returns `None` for a request that has no handler, or is of a later version.
    fn handle(&self, request: PeerRequest) -> Option<BoxFuture<Bytes>> {
        let Some(inner) = self.inner.upgrade() else { return Some(Box::pin(ready(Bytes::new()))) };
        Some(match request {
            PeerRequest::CaughtUp(_) => Box::pin(ready(inner.caught_up_reply().encode_to_vec().into())),
            PeerRequest::Log(group) => Box::pin(ready(inner.log_reply(GroupId(group)).encode_to_vec().into())),
            PeerRequest::Backup(request) => Box::pin(backup::answer(inner, request)),
            PeerRequest::Disk(request) => Box::pin(disks::answer(Arc::clone(&inner.disks), request.kind?)),
            PeerRequest::Recovery(request) => Box::pin(recovery::answer(Arc::clone(&inner.recovery), request)),
            PeerRequest::Secret(key) => self.handlers.secret.as_ref()?.handle(key),
            PeerRequest::Link(request) => self.handlers.links.as_ref()?.handle(request.kind?),
            PeerRequest::Management(request) => self.handlers.management.as_ref()?.handle(request.kind?),
        })
    }
}

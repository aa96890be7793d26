//! Sends requests for administration, and dispatches those of other nodes. Replication answers the ones about Raft itself.

use std::{
    future::ready,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use prost::Message as _;
use proto::requests::{PeerRequest, released};
use replication_core::{
    api::{AskError, BoxFuture, PeerAsk, RequestHandlers},
    peers::ask::{Dispatch, Question},
};
use types::{GroupId, NodeId};

use super::{Inner, Replication, backup, disks, recovery};

struct Dispatcher {
    inner: Weak<Inner>,
    handlers: RequestHandlers,
    /// Gets the questions that nothing else answers.
    fallback: Dispatch,
}

impl Replication {
    /// Begins to answer the requests of other nodes. Until then they are refused, because the node is starting. A second call
    /// changes nothing.
    pub fn serve_requests(&self, handlers: RequestHandlers) {
        self.dispatch(
            handlers,
            Box::new(|from, _| {
                tracing::warn!(peer = %from, "cannot answer a request from another node, its version may be newer");
                Box::pin(ready(Bytes::new()))
            }),
        );
    }

    /// Does as [`Replication::serve_requests`], and passes all requests that are not about Raft to `answers`.
    #[deprecated(note = "use `serve_requests`")]
    #[expect(deprecated, reason = "the trait is as old")]
    pub fn answer_with(&self, answers: Arc<dyn crate::PeerAnswer>) {
        let fallback = move |from, question| match question {
            Question::Typed(request) => answers.answer(from, released::encode(&request)),
            Question::Released(question) => answers.answer(from, question),
        };
        self.dispatch(RequestHandlers::default(), Box::new(fallback));
    }

    fn dispatch(&self, handlers: RequestHandlers, fallback: Dispatch) {
        let dispatcher = Dispatcher { inner: Arc::downgrade(&self.0), handlers, fallback };
        self.0.host.asking.dispatch_with(Box::new(move |from, question| dispatcher.answer(from, question)));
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

    fn ask(&self, node: NodeId, question: Bytes, limit: Duration) -> BoxFuture<Result<Bytes, AskError>> {
        let asking = Arc::clone(&self.0.host.asking);
        Box::pin(async move { asking.ask(node, Question::Released(question), limit).await })
    }
}

impl Dispatcher {
    fn answer(&self, from: NodeId, question: Question) -> BoxFuture<Bytes> {
        let answer = match &question {
            Question::Typed(request) => self.handle(request.clone()),
            Question::Released(question) => self.handle_released(question),
        };
        answer.unwrap_or_else(|| (self.fallback)(from, question))
    }

    fn handle_released(&self, question: &[u8]) -> Option<BoxFuture<Bytes>> {
        let request = released::decode(question)?;
        let answer = self.handle(request.clone())?;
        Some(Box::pin(async move { released::encode_answer(&request, answer.await) }))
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

//! What only programs that were written against earlier releases use.
#![expect(deprecated, reason = "it serves those programs")]

use std::sync::Arc;

use bytes::Bytes;
use replication::{
    BoxFuture, PeerAnswer,
    requests::{PeerRequest, released},
};
use types::NodeId;

use super::Links;

struct Answers {
    links: Arc<Links>,
    others: Arc<dyn PeerAnswer>,
}

impl Links {
    /// Returns an answerer of the other nodes' questions about links, which passes the rest to `others`.
    #[deprecated(note = "use `request_handler`")]
    pub fn answering(self: &Arc<Self>, others: Arc<dyn PeerAnswer>) -> Arc<dyn PeerAnswer> {
        Arc::new(Answers { links: Arc::clone(self), others })
    }
}

impl PeerAnswer for Answers {
    fn answer(&self, from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        if let Some(PeerRequest::Link(request)) = released::decode(&question)
            && let Some(request) = request.kind
        {
            return self.links.request_handler().handle(request);
        }
        self.others.answer(from, question)
    }
}

//! What only programs that were written against earlier releases use.
#![expect(deprecated, reason = "it serves those programs")]

use std::sync::Arc;

use broker_core::Broker;
use bytes::Bytes;
use replication::{
    BoxFuture, PeerAnswer, RequestHandler,
    requests::{PeerRequest, released},
};
use types::NodeId;

use super::PeerRequestHandler;
use crate::{definitions::turn::ImportProgress, statistics::Statistics};

/// Answers the questions of other nodes for this one.
#[deprecated(note = "use `PeerRequestHandler`")]
#[derive(Debug)]
pub struct Answers {
    /// Name of this node.
    pub name: String,
    /// The broker of this node.
    pub broker: Arc<Broker>,
    /// Where this node is with its definitions.
    pub turn: Arc<ImportProgress>,
}

/// Answers the questions of other nodes for this one, those for its statistics included.
#[deprecated(note = "use `PeerRequestHandler`")]
#[derive(Debug)]
pub struct Informed {
    /// Answers all others.
    pub answers: Answers,
    /// What this node has counted.
    pub statistics: Arc<Statistics>,
}

impl Answers {
    fn answer_with(&self, statistics: Option<Arc<Statistics>>, question: &[u8]) -> BoxFuture<Bytes> {
        if let Some(PeerRequest::Management(request)) = released::decode(question)
            && let Some(request) = request.kind
        {
            let (name, broker, turn) = (self.name.clone(), Arc::clone(&self.broker), Arc::clone(&self.turn));
            return PeerRequestHandler { name, broker, turn, statistics }.handle(request);
        }
        Box::pin(std::future::ready(Bytes::new()))
    }
}

impl PeerAnswer for Answers {
    fn answer(&self, _from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        self.answer_with(None, &question)
    }
}

impl PeerAnswer for Informed {
    fn answer(&self, _from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        self.answers.answer_with(Some(Arc::clone(&self.statistics)), &question)
    }
}

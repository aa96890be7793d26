//! Questions that nodes ask each other for administration. Each is one unary call, on a connection that is used for
//! nothing else, so that a long listing holds up neither heartbeats nor messages.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    generated::peer::{self as p, AskRequest, BodiesReply, BodiesRequest},
    requests::PeerRequest,
};
use tokio::sync::Semaphore;
use tonic::{Code, Request, transport::Channel};
use types::{GroupId, NodeId};

use crate::{
    api::{ASK_BYTES_MAX, AskError, BoxFuture},
    peers::{Peers, ask_client, ask_endpoint, hello, liveness::Liveness},
};

/// Most questions of other nodes that are answered at the same time: answers are large.
const ANSWERING_MAX: usize = 16;

/// Answers the questions to this node.
pub type Dispatch = Box<dyn Fn(NodeId, PeerRequest) -> BoxFuture<Bytes> + Send + Sync>;

/// Asks other nodes, and answers their questions.
pub struct Asking {
    peers: Arc<Peers>,
    liveness: Arc<Liveness>,
    /// Connections to other nodes with the addresses that they go to, opened when they are first needed.
    channels: Mutex<BTreeMap<NodeId, (String, Channel)>>,
    dispatch: OnceLock<Dispatch>,
    answering: Semaphore,
}

impl Asking {
    pub(crate) fn new(peers: Arc<Peers>, liveness: Arc<Liveness>) -> Self {
        let (channels, dispatch) = (Mutex::default(), OnceLock::new());
        Asking { peers, liveness, channels, dispatch, answering: Semaphore::new(ANSWERING_MAX) }
    }

    /// Sets what answers the questions to this node. A second call changes nothing.
    pub fn dispatch_with(&self, dispatch: Dispatch) {
        drop(self.dispatch.set(dispatch));
    }

    /// See [`PeerAsk::request`](crate::api::PeerAsk::request).
    pub async fn request(&self, node: NodeId, question: PeerRequest, limit: Duration) -> Result<Bytes, AskError> {
        let asking = async {
            if question.encoded_len() > ASK_BYTES_MAX {
                Err(AskError::TooLarge)
            } else if node == self.peers.local().node {
                self.answer(node, question).await
            } else {
                self.ask_peer(node, question, limit).await
            }
        };
        tokio::time::timeout(limit, asking).await.unwrap_or(Err(AskError::Timeout))
    }

    async fn ask_peer(&self, node: NodeId, question: PeerRequest, limit: Duration) -> Result<Bytes, AskError> {
        let channel = self.channel(node)?;
        let message = AskRequest {
            hello: Some(hello(self.peers.local(), node)),
            request: Some(p::Request { kind: Some(question) }),
        };
        let mut request = Request::new(message);
        request.set_timeout(limit);
        match ask_client(channel).ask(request).await {
            Ok(reply) => Ok(reply.into_inner().answer),
            Err(status) => Err(match status.code() {
                Code::OutOfRange => AskError::TooLarge,
                Code::DeadlineExceeded | Code::Cancelled => AskError::Timeout,
                _ => AskError::Refused(status.message().to_owned()),
            }),
        }
    }

    /// Asks a peer for the message bodies of committed entries, and waits for at most `limit`.
    pub(crate) async fn bodies(
        &self,
        node: NodeId,
        group: GroupId,
        indexes: Vec<u64>,
        limit: Duration,
    ) -> Result<BodiesReply, AskError> {
        let mut client = ask_client(self.channel(node)?);
        let request = BodiesRequest { hello: Some(hello(self.peers.local(), node)), group: group.0, indexes };
        match tokio::time::timeout(limit, client.bodies(request)).await {
            Ok(Ok(reply)) => Ok(reply.into_inner()),
            Ok(Err(status)) => Err(AskError::Refused(status.message().to_owned())),
            Err(_) => Err(AskError::Timeout),
        }
    }

    fn channel(&self, node: NodeId) -> Result<Channel, AskError> {
        let address = self.peers.address(node).ok_or(AskError::NoSuchNode)?;
        if !self.liveness.is_up(node) {
            return Err(AskError::Down);
        }
        let mut channels = self.channels.lock();
        if let Some((_, channel)) = channels.get(&node).filter(|(known, _)| *known == address) {
            return Ok(channel.clone());
        }
        let endpoint = ask_endpoint(&address).map_err(|error| AskError::Refused(error.to_string()))?;
        let channel = self.peers.network().connect_lazily(&endpoint);
        channels.insert(node, (address, channel.clone()));
        Ok(channel)
    }

    /// Answers a question of another node.
    pub(crate) async fn answer(&self, from: NodeId, question: PeerRequest) -> Result<Bytes, AskError> {
        let refused = |why: &str| AskError::Refused(why.to_owned());
        let dispatch = self.dispatch.get().ok_or_else(|| refused("it is starting"))?;
        let _permit = self.answering.acquire().await.map_err(|_| refused("it is stopping"))?;
        let answer = dispatch(from, question).await;
        if answer.len() > ASK_BYTES_MAX { Err(AskError::TooLarge) } else { Ok(answer) }
    }

    /// Answers as [`Asking::answer`] does, in a future that borrows nothing.
    pub fn answering(self: Arc<Self>, from: NodeId, question: PeerRequest) -> BoxFuture<Result<Bytes, AskError>> {
        Box::pin(async move { self.answer(from, question).await })
    }
}

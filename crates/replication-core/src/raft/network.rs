//! The network that openraft uses. It carries each follower's append stream, votes and transfers of leadership over the
//! links between the nodes, which all groups share, and sends snapshots on connections of their own.

mod append;
mod gather;
mod vote;

use std::{
    collections::BTreeMap,
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{Stream, future::BoxFuture, stream::BoxStream};
use openraft::{
    AnyError, OptionalSend, RaftNetworkFactory,
    errors::{RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption},
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
    type_config::alias::SnapshotOf,
};
use parking_lot::Mutex;
use proto::generated::peer::{self as p, message::Kind};
use tokio::sync::{mpsc, oneshot};
use types::{GroupId, NodeId};

use self::append::AppendStream;
pub(crate) use self::{gather::Gathering, vote::VoteClient};
use crate::{
    peers::{Peers, health::Health, link::LinkKind, snapshot, wire},
    raft::{copies::Copies, follower::Follower, lease::Lease},
    raft_types::{C, SnapshotData, Vote},
    rounds::Rounds,
};

/// How long a stream waits for its link before it reports that the peer cannot be reached.
const LINK_WAIT: Duration = Duration::from_millis(200);
/// Pause before a stream that was refused or not answered begins anew.
const BACKOFF: Duration = Duration::from_millis(50);
/// Pause after a snapshot that the peer did not take.
const SNAPSHOT_PAUSE: Duration = Duration::from_millis(500);

type Rpc<T> = Result<T, RPCError<C>>;

/// The requests on this node's links that are not answered yet.
#[derive(Debug, Default)]
pub(crate) struct Asked {
    next: AtomicU64,
    streams: Mutex<BTreeMap<u64, mpsc::Sender<p::AppendReply>>>,
    votes: Mutex<BTreeMap<u64, (NodeId, oneshot::Sender<p::VoteReply>)>>,
    transfers: Mutex<BTreeMap<u64, (NodeId, oneshot::Sender<p::TransferReply>)>>,
    owners: Mutex<BTreeMap<u64, (NodeId, LinkKind)>>,
}

impl Asked {
    fn number(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Passes an answer on to whoever waits for it.
    pub(crate) fn answer(&self, kind: Kind) {
        match kind {
            Kind::AppendReply(reply) => {
                let sender = self.streams.lock().get(&reply.stream).cloned();
                if let Some(sender) = sender {
                    // Never more answers than requests, and the channel holds as many.
                    sender.try_send(reply).ok();
                }
            }
            Kind::VoteReply(reply) => {
                if let Some((_, sender)) = self.votes.lock().remove(&reply.seq) {
                    sender.send(reply).ok();
                }
            }
            Kind::TransferReply(reply) => {
                if let Some((_, sender)) = self.transfers.lock().remove(&reply.seq) {
                    sender.send(reply).ok();
                }
            }
            _ => {}
        }
    }

    /// Ends all requests on a link that broke: they will not be answered.
    pub(crate) fn broken(&self, peer: NodeId, kind: LinkKind) {
        let gone: Vec<u64> = {
            let mut owners = self.owners.lock();
            let gone = owners.iter().filter(|(_, owner)| **owner == (peer, kind)).map(|(id, _)| *id).collect();
            owners.retain(|_, owner| *owner != (peer, kind));
            gone
        };
        let mut streams = self.streams.lock();
        for stream in gone {
            streams.remove(&stream);
        }
        drop(streams);
        if kind == LinkKind::Control {
            self.votes.lock().retain(|_, (node, _)| *node != peer);
            self.transfers.lock().retain(|_, (node, _)| *node != peer);
        }
    }
}

/// Creates the clients of one group, one for each peer and kind of link.
#[derive(Clone, Debug)]
pub(crate) struct Factory {
    pub group: GroupId,
    pub peers: Arc<Peers>,
    pub asked: Arc<Asked>,
    pub health: Arc<Health>,
    pub votes: Arc<VoteClient>,
    /// Learns who has heard this node as the leader.
    pub lease: Arc<Lease>,
    /// Learns who has which entries.
    pub copies: Arc<Copies>,
    /// The position of the group's thread.
    pub lane: u8,
    /// `None` in a group whose followers all need everything at once.
    pub gathering: Option<Arc<Gathering>>,
    pub rounds: Rounds,
    /// Access to the blobs that the machine needs now, for snapshots.
    pub live: snapshot::Live,
}

impl RaftNetworkFactory<C> for Factory {
    type Network = Client;

    async fn new_client(&mut self, target: u64, _: &openraft::impls::EmptyNode) -> Client {
        self.client(target, LinkKind::Raft)
    }

    async fn new_heartbeat_client(&mut self, target: u64, _: &openraft::impls::EmptyNode) -> Client {
        self.client(target, LinkKind::Control)
    }
}

impl Factory {
    fn client(&self, target: u64, kind: LinkKind) -> Client {
        Client { target: NodeId(target), kind, shared: self.clone() }
    }
}

/// The requests of one group to one peer.
#[derive(Debug)]
pub(crate) struct Client {
    target: NodeId,
    kind: LinkKind,
    shared: Factory,
}

#[derive(Debug, thiserror::Error)]
#[error("link to node {0} is down")]
struct LinkDown(NodeId);

fn unreachable(target: NodeId) -> RPCError<C> {
    RPCError::Unreachable(Unreachable::new(&LinkDown(target)))
}

impl NetStreamAppend<C> for Client {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<C>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<C>> + OptionalSend + Unpin + 'static,
    {
        let (target, mut kind) = (self.target, self.kind);
        let lane = LinkKind::Lane(self.shared.lane);
        let mut awaited = self.shared.peers.outbox(target, lane).filter(|_| kind == LinkKind::Raft);
        if awaited.take_if(|outbox| outbox.is_open()).is_some() {
            kind = lane;
        }
        let outbox = self.shared.peers.outbox(target, kind);
        Box::pin(async move {
            let outbox = outbox.ok_or_else(|| unreachable(target))?;
            // A link that comes back is used at once, and nothing is read for one that is down. Heartbeats come by themselves.
            if kind == LinkKind::Raft && tokio::time::timeout(LINK_WAIT, outbox.opened()).await.is_err() {
                return Err(unreachable(target));
            }
            let follower = Follower::new(target, Arc::clone(&self.shared.health));
            let state = AppendStream::open(self, kind, outbox, awaited, input);
            let answers = futures_util::stream::unfold(state, move |mut state| {
                follower.scope(async move { state.next().await.map(|answer| (answer, state)) })
            });
            let answers: BoxStream<'s, Rpc<AppendResult<C>>> = Box::pin(answers);
            Ok(answers)
        })
    }
}

impl Client {
    async fn ask_vote(&self, request: VoteRequest<C>, pre_vote: bool, option: &RPCOption) -> Rpc<VoteResponse<C>> {
        let answer = self.shared.votes.ask(self.target, &request, pre_vote, option.soft_ttl()).await;
        answer.ok_or_else(|| unreachable(self.target))
    }

    fn control(&self, kind: Kind) -> bool {
        let outbox = self.shared.peers.outbox(self.target, LinkKind::Control);
        outbox.is_some_and(|outbox| outbox.push(wire::message(kind)))
    }
}

impl NetVote<C> for Client {
    async fn vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<VoteResponse<C>> {
        self.ask_vote(rpc, false, &option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<VoteResponse<C>> {
        self.ask_vote(rpc, true, &option).await
    }
}

impl NetTransferLeader<C> for Client {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<C>> {
        use p::transfer_reply::Result as R;
        let asked = &self.shared.asked;
        let seq = asked.number();
        let (sender, answer) = oneshot::channel();
        asked.transfers.lock().insert(seq, (self.target, sender));
        let message = p::TransferRequest {
            group: self.shared.group.0,
            seq,
            from: Some(wire::vote(request.from_leader())),
            to: *request.to_node_id(),
            last: request.last_log_id().map(wire::log_id),
        };
        let sent = self.control(Kind::Transfer(message));
        let reply = if sent { tokio::time::timeout(option.soft_ttl(), answer).await.ok() } else { None };
        asked.transfers.lock().remove(&seq);
        let failed = || unreachable(self.target);
        let reply = reply.and_then(Result::ok).ok_or_else(failed)?;
        Ok(match reply.result() {
            R::Done => Ok(()),
            R::VoteChanged => Err(TransferLeaderError::VoteChanged {
                expected: *request.from_leader(),
                actual: wire::vote_from(reply.actual_vote).map_err(|_| failed())?,
            }),
            R::LogNotFlushed => Err(TransferLeaderError::LogNotFlushed {
                expected: request.last_log_id().copied(),
                actual: reply.actual_log.map(wire::log_id_from),
            }),
            R::Failed => return Err(failed()),
        })
    }
}

impl NetBackoff<C> for Client {
    /// openraft's own doubles up to a second, and goes on after the link is back.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}

impl NetSnapshot<C> for Client {
    type SnapshotData = SnapshotData;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<C, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        let shared = &self.shared;
        let sending = snapshot::send(&shared.peers, self.target, shared.group, vote, snapshot, &shared.live);
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sending => match sent {
                Ok(vote) => Ok(SnapshotResponse::new(vote)),
                Err(error) => {
                    let peer = shared.peers.name(self.target);
                    tracing::warn!(group_id = %shared.group, peer, %error, "cannot send a snapshot to a peer, trying again");
                    tokio::time::sleep(SNAPSHOT_PAUSE).await;
                    Err(StreamingError::Unreachable(Unreachable::new(&AnyError::error(error))))
                }
            },
        }
    }
}

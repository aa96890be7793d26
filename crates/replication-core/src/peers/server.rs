//! The server for other nodes: accepts the streams that they dial, and passes their requests to the groups.

use std::{collections::BTreeMap, net::IpAddr, pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use capabilities::Level;
use futures_util::{Stream, StreamExt};
use openraft::{
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
    type_config::alias::SnapshotOf,
};
use proto::{
    DecodeError,
    generated::peer::{
        self as p, Batch, Hello, Message,
        message::Kind,
        peer_server::{Peer, PeerServer},
    },
    requests::PeerRequest,
};
use telemetry::task::TaskKind;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use types::{GroupId, NodeId};

use crate::peers::{
    Local, MESSAGE_BYTES_MAX, VERSION,
    history::History,
    link::{self, EXPELLED, LinkKind},
    outbox::Outbox,
    snapshot, wire,
};
use crate::{
    api::{ASK_BYTES_MAX, AskError, BoxFuture},
    environment::{Listening, PeerCertificate},
    peers::announcement::Announcement,
    raft_types::{C, SnapshotData, Vote},
};

/// The refusal that peers get until this node has opened its groups. It tells them that the process has just begun.
pub(crate) const STARTING: &str = "this node belongs to no cluster yet";

/// The requests that the server passes to one group, whichever machine the group has.
pub trait Port: Send + Sync + 'static {
    /// Appends a stream of entries, and answers each request in order.
    fn stream_append(
        self: Arc<Self>,
        requests: ReceiverStream<AppendEntriesRequest<C>>,
    ) -> Pin<Box<dyn Stream<Item = Option<AppendResult<C>>> + Send>>;
    /// Takes a leader's request without entries.
    fn heartbeat(self: Arc<Self>, request: AppendEntriesRequest<C>) -> BoxFuture<Option<AppendResult<C>>>;
    /// Answers a candidate.
    fn vote(self: Arc<Self>, request: VoteRequest<C>, kind: VoteKind) -> BoxFuture<Option<VoteResponse<C>>>;
    /// Takes over the leadership that its holder offers.
    fn transfer(&self, request: TransferLeaderRequest<C>) -> BoxFuture<Option<TransferLeaderResponse<C>>>;
    /// Returns whether the replica has applied this entry, and so has the bodies that are still needed up to it.
    fn has_applied(&self, index: u64) -> bool;
    /// Notes that the part of a snapshot with this number, counted from 1, has arrived.
    fn snapshot_part(&self, number: u64);
    /// Installs a snapshot that has arrived completely.
    fn install(self: Arc<Self>, vote: Vote, snapshot: SnapshotOf<C, SnapshotData>) -> BoxFuture<Result<Vote, String>>;
    /// Stores blobs of a snapshot ahead of its installation; waits while too many bytes wait for the disk.
    fn put_blobs(&self, blobs: Vec<(u64, Bytes)>) -> BoxFuture<Intake>;
    /// Has the blobs of an installed snapshot checked. `unsent` are those that the sender named, and then left out.
    fn check_blobs(&self, unsent: Vec<u64>);
}

/// What a replica does with message bodies that other replicas have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intake {
    /// It stores them.
    Stored,
    /// Its disk is full, and it goes on without them: it has to take the acknowledgements and purges that free space.
    Skipped,
    /// It has no vote yet, and they would raise its node's disk alarm.
    Refused,
}

/// What a candidate asks for.
#[derive(Clone, Copy, Debug)]
pub struct VoteKind {
    /// It only asks whether it would get the vote.
    pub(crate) is_pre_vote: bool,
    /// It succeeds a leader that has resigned or whose process has ended, so that leader's lease does not count.
    pub(crate) is_transfer: bool,
}

/// A group's port.
pub type PortBox = Arc<dyn Port>;

/// The requests that the server passes to the node itself, not to one of its groups.
pub trait Node: Send + Sync + 'static {
    /// Returns the port of this node's replica of a group.
    fn port(&self, group: GroupId) -> Option<PortBox>;
    /// Returns what this node and its peers remember of each other; `None` until the node opens its groups.
    fn history(&self) -> Option<&History>;
    /// Handles a message from a peer's forward link.
    fn forwarded(&self, from: NodeId, message: Message);
    /// Notes which of a peer's alarms stand.
    fn alarms(&self, from: NodeId, alarms: p::Alarms);
    /// Notes what a peer counts.
    fn counts(&self, from: NodeId, counts: p::Counts);
    /// Notes what a peer reports of its clock, disk, replicas and clients.
    fn health(&self, from: NodeId, health: p::Health);
    /// Answers a request for administration.
    fn ask(&self, from: NodeId, question: PeerRequest) -> BoxFuture<Result<Bytes, AskError>>;
    /// Reads message bodies for a peer that lacks them; `None` when this node has no replica of the group.
    fn bodies(&self, group: GroupId, indexes: Vec<u64>) -> BoxFuture<Option<p::BodiesReply>>;
    /// Says whether the cluster can do without the store of a member.
    fn replaceable(&self, request: p::ReplaceableRequest) -> BoxFuture<p::ReplaceableReply>;
    /// Notes that a node of any cluster dials this one as a member.
    fn dialled(&self, hello: &Hello, from: Option<IpAddr>);
    /// Notes that this incarnation of a peer has dialled this node.
    fn seen(&self, peer: NodeId, boot: u64, announced: Announcement);
    /// Notes that this incarnation of a peer has opened a stream to this node, or that such a stream has ended.
    fn stream(&self, peer: NodeId, boot: u64, is_open: bool);
    /// Answers a node that wants to found the cluster.
    fn found(&self, request: p::FoundRequest) -> p::FoundReply;
    /// Answers a node that wants to join the cluster.
    fn join(&self, request: p::JoinRequest) -> BoxFuture<p::JoinReply>;
    /// Returns a member's name and where it is reached, as `host:port`; `None` when there is no such member.
    fn whereabouts(&self, peer: NodeId) -> Option<(String, String)>;
    /// Returns whether that node was a member and is no longer one.
    fn is_gone(&self, peer: NodeId) -> bool;
}

/// The gRPC service of one node.
pub struct Service {
    /// This node's identity; `None` until it belongs to a cluster. Until then only requests about founding are
    /// answered.
    pub local: Arc<parking_lot::RwLock<Option<Local>>>,
    /// Handles what arrives.
    pub node: Arc<dyn Node>,
}

/// Starts the task that serves peers. Its end stops the node.
pub fn start_server(service: Service, listener: Box<dyn Listening>, shutdown: &telemetry::Shutdown) {
    telemetry::spawn(TaskKind::Critical(shutdown.clone()), "peer server", async move {
        if let Err(error) = serve(service, listener).await {
            tracing::error!(%error, "the server for other nodes failed");
        }
    });
}

async fn serve(service: Service, listener: Box<dyn Listening>) -> Result<(), tonic::transport::Error> {
    let service = PeerServer::new(service)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let router = tonic::transport::Server::builder()
        .initial_stream_window_size(link::STREAM_WINDOW)
        .initial_connection_window_size(link::CONNECTION_WINDOW)
        .max_frame_size(link::FRAME_BYTES)
        .http2_keepalive_interval(Some(Duration::from_secs(5)))
        .http2_keepalive_timeout(Some(Duration::from_secs(3)))
        .add_service(service);
    listener.serve(router).await
}

/// The certificate of the node that asks.
fn certificate<T>(request: &Request<T>) -> PeerCertificate {
    request.extensions().get::<PeerCertificate>().cloned().unwrap_or_default()
}

fn not_itself(why: String) -> Status {
    tracing::warn!(reason = why, "refused a peer that claims another node's identity");
    Status::permission_denied(why)
}

type BatchStream = Pin<Box<dyn Stream<Item = Result<Batch, Status>> + Send>>;

impl Service {
    fn local(&self) -> Result<Local, Status> {
        self.local.read().clone().ok_or_else(|| Status::unavailable(STARTING))
    }

    fn history(&self) -> Result<&History, Status> {
        self.node.history().ok_or_else(|| Status::unavailable(STARTING))
    }

    fn check(&self, local: &Local, hello: &Hello, certificate: &PeerCertificate) -> Result<NodeId, Status> {
        if hello.version != VERSION {
            return Err(Status::failed_precondition(format!(
                "protocol version {} is not supported here",
                hello.version
            )));
        }
        if hello.cluster_id != local.cluster_id {
            return Err(Status::permission_denied("this node belongs to another cluster"));
        }
        // With the status of an expulsion, it would leave the cluster.
        Level::new(hello.features).check_peer().map_err(Status::failed_precondition)?;
        if hello.to != local.node.0 {
            return Err(Status::permission_denied(format!("this is node {}, not node {}", local.node, hello.to)));
        }
        let peer = NodeId(hello.node);
        if self.node.is_gone(peer) {
            return Err(Status::new(EXPELLED, format!("node {peer} is no longer a member of the cluster")));
        }
        if let Some((name, address)) = self.node.whereabouts(peer) {
            certificate.speaks_for(&name, &address).map_err(not_itself)?;
        }
        let history = self.history()?;
        history.verify(peer, &hello.remembered);
        if history.is_reverted() {
            return Err(Status::unavailable("this node runs on an old copy of its data"));
        }
        self.node.seen(peer, hello.boot, Announcement::of(hello));
        Ok(peer)
    }

    /// Takes the first batch, checks who speaks, and starts the task that handles the rest.
    async fn open(&self, request: Request<Streaming<Batch>>, kind: LinkKind) -> Result<Response<BatchStream>, Status> {
        let certificate = certificate(&request);
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|batch| batch.messages.into_iter().next());
        let Some(Message { kind: Some(Kind::Hello(hello)) }) = first else {
            return Err(Status::invalid_argument("a stream starts with a hello"));
        };
        self.node.dialled(&hello, certificate.from);
        let local = self.local()?;
        let peer = self.check(&local, &hello, &certificate)?;
        let outbox = Arc::new(Outbox::default());
        outbox.open();
        let remembered = self.history()?.of(peer);
        outbox.push(wire::message(Kind::Hello(Hello { remembered, ..link::hello(&local, peer) })));
        let replies = outbox.batches(kind).map(Ok);
        let (node, boot) = (Arc::clone(&self.node), hello.boot);
        node.stream(peer, boot, true);
        let stream = Incoming { peer, boot, node, outbox, streams: BTreeMap::new(), kind };
        telemetry::task::spawn(TaskKind::Background, format!("stream from node {peer}"), stream.run(requests));
        Ok(Response::new(Box::pin(replies)))
    }
}

#[tonic::async_trait]
impl Peer for Service {
    type RaftStream = BatchStream;
    type ControlStream = BatchStream;
    type ForwardStream = BatchStream;

    async fn raft(&self, request: Request<Streaming<Batch>>) -> Result<Response<BatchStream>, Status> {
        self.open(request, LinkKind::Raft).await
    }

    async fn control(&self, request: Request<Streaming<Batch>>) -> Result<Response<BatchStream>, Status> {
        self.open(request, LinkKind::Control).await
    }

    async fn forward(&self, request: Request<Streaming<Batch>>) -> Result<Response<BatchStream>, Status> {
        self.open(request, LinkKind::Forward).await
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<p::SnapshotPart>>,
    ) -> Result<Response<p::SnapshotDone>, Status> {
        let (local, certificate) = (self.local()?, certificate(&request));
        let mut parts = request.into_inner();
        let start = snapshot::start(&mut parts).await?;
        self.check(&local, &start.hello.clone().unwrap_or_default(), &certificate)?;
        let group = GroupId(start.group);
        let port = self
            .node
            .port(group)
            .ok_or_else(|| Status::not_found(format!("this node has no replica of group {group}")))?;
        let vote = snapshot::receive(start, parts, port).await?;
        Ok(Response::new(p::SnapshotDone { vote: Some(wire::vote(&vote)) }))
    }

    async fn found(&self, request: Request<p::FoundRequest>) -> Result<Response<p::FoundReply>, Status> {
        Ok(Response::new(self.node.found(request.into_inner())))
    }

    async fn join(&self, request: Request<p::JoinRequest>) -> Result<Response<p::JoinReply>, Status> {
        let certificate = certificate(&request);
        let request = request.into_inner();
        if let Err(refused) = certificate.speaks_for(&request.name, &request.address) {
            return Ok(Response::new(p::JoinReply { refused, ..p::JoinReply::default() }));
        }
        Ok(Response::new(self.node.join(request).await))
    }

    async fn bodies(&self, request: Request<p::BodiesRequest>) -> Result<Response<p::BodiesReply>, Status> {
        let (local, certificate) = (self.local()?, certificate(&request));
        let p::BodiesRequest { hello, group, indexes } = request.into_inner();
        self.check(&local, &hello.unwrap_or_default(), &certificate)?;
        let reply = self.node.bodies(GroupId(group), indexes).await;
        reply.map(Response::new).ok_or_else(|| Status::not_found(format!("this node has no replica of group {group}")))
    }

    async fn replaceable(
        &self,
        request: Request<p::ReplaceableRequest>,
    ) -> Result<Response<p::ReplaceableReply>, Status> {
        self.local()?;
        let certificate = certificate(&request);
        let request = request.into_inner();
        certificate.speaks_for(&request.name, &request.address).map_err(not_itself)?;
        Ok(Response::new(self.node.replaceable(request).await))
    }

    async fn ask(&self, request: Request<p::AskRequest>) -> Result<Response<p::AskReply>, Status> {
        let (local, certificate) = (self.local()?, certificate(&request));
        let p::AskRequest { hello, request } = request.into_inner();
        let peer = self.check(&local, &hello.unwrap_or_default(), &certificate)?;
        // Otherwise it is one of a later version.
        let Some(question) = request.and_then(|request| request.kind) else {
            return Ok(Response::new(p::AskReply::default()));
        };
        if question.encoded_len() > ASK_BYTES_MAX {
            return Err(Status::out_of_range(AskError::TooLarge.to_string()));
        }
        match self.node.ask(peer, question).await {
            Ok(answer) => Ok(Response::new(p::AskReply { answer })),
            Err(AskError::TooLarge) => Err(Status::out_of_range(AskError::TooLarge.to_string())),
            Err(AskError::Refused(why)) => Err(Status::unavailable(why)),
            Err(error @ (AskError::NoSuchNode | AskError::Down | AskError::Timeout)) => {
                Err(Status::unavailable(error.to_string()))
            }
        }
    }
}

pub(crate) fn invalid(error: DecodeError) -> Status {
    Status::invalid_argument(error.to_string())
}

/// One stream that a peer dialled.
struct Incoming {
    peer: NodeId,
    boot: u64,
    node: Arc<dyn Node>,
    outbox: Arc<Outbox>,
    streams: BTreeMap<(u32, u64), mpsc::Sender<AppendEntriesRequest<C>>>,
    kind: LinkKind,
}

impl Drop for Incoming {
    fn drop(&mut self) {
        self.node.stream(self.peer, self.boot, false);
    }
}

/// Most requests of one append stream that wait for their group. The peer leaves no more than half of that unanswered.
const APPENDS_MAX: usize = 64;

impl Incoming {
    async fn run(mut self, mut requests: Streaming<Batch>) {
        while let Ok(Some(batch)) = requests.message().await {
            // Who was removed while its stream was open learns that when it dials again.
            if self.node.is_gone(self.peer) {
                break;
            }
            for message in batch.messages {
                self.handle(message);
            }
        }
        self.outbox.close();
    }

    fn handle(&mut self, message: Message) {
        if self.kind == LinkKind::Forward {
            self.node.forwarded(self.peer, message);
            return;
        }
        match message.kind {
            Some(Kind::Append(append)) => self.append(append),
            Some(Kind::StreamEnd(end)) => drop(self.streams.remove(&(end.group, end.stream))),
            Some(Kind::Vote(vote)) => self.vote(vote),
            Some(Kind::Transfer(transfer)) => self.transfer(transfer),
            Some(Kind::Alarms(alarms)) => self.node.alarms(self.peer, alarms),
            Some(Kind::Counts(counts)) => self.node.counts(self.peer, counts),
            Some(Kind::Health(health)) => self.node.health(self.peer, health),
            _ => tracing::debug!(peer = %self.peer, "ignored a message of an unknown kind"),
        }
    }

    fn append(&mut self, append: p::AppendRequest) {
        let (group, stream, seq) = (append.group, append.stream, append.seq);
        let failed = || answer_to_wire(group, stream, seq, None);
        let (Some(port), Ok(request)) = (self.node.port(GroupId(group)), append_from_wire(append)) else {
            self.outbox.push(failed());
            return;
        };
        if self.kind == LinkKind::Control {
            let (answer, outbox) = (port.heartbeat(request), Arc::clone(&self.outbox));
            telemetry::task::spawn(TaskKind::Background, "heartbeat", async move {
                outbox.push(answer_to_wire(group, stream, seq, answer.await));
            });
            return;
        }
        let sender = self.streams.entry((group, stream)).or_insert_with(|| {
            let (sender, requests) = mpsc::channel(APPENDS_MAX);
            let answers = port.stream_append(ReceiverStream::new(requests));
            let outbox = Arc::clone(&self.outbox);
            telemetry::task::spawn(TaskKind::Background, "append stream", async move {
                answer_appends(answers, &outbox, group, stream).await;
            });
            sender
        });
        if sender.try_send(request).is_err() {
            self.streams.remove(&(group, stream));
            self.outbox.push(failed());
        }
    }

    fn vote(&self, vote: p::VoteRequest) {
        let seq = vote.seq;
        let failed = p::VoteReply { seq, failed: true, ..p::VoteReply::default() };
        let (Some(port), Ok(candidate)) = (self.node.port(GroupId(vote.group)), wire::vote_from(vote.vote)) else {
            self.outbox.push(wire::message(Kind::VoteReply(failed)));
            return;
        };
        let request = VoteRequest::new(candidate, vote.last.map(wire::log_id_from));
        let answer = port.vote(request, VoteKind { is_pre_vote: vote.pre_vote, is_transfer: vote.leadership_transfer });
        let outbox = Arc::clone(&self.outbox);
        telemetry::task::spawn(TaskKind::Background, "vote", async move {
            let reply = match answer.await {
                Some(response) => p::VoteReply {
                    seq,
                    vote: Some(wire::vote(&response.vote)),
                    granted: response.vote_granted,
                    last: response.last_log_id.as_ref().map(wire::log_id),
                    failed: false,
                },
                None => failed,
            };
            outbox.push(wire::message(Kind::VoteReply(reply)));
        });
    }

    fn transfer(&self, transfer: p::TransferRequest) {
        use openraft::raft::TransferLeaderError as E;
        use p::transfer_reply::Result as R;
        let seq = transfer.seq;
        let mut reply = p::TransferReply { seq, ..p::TransferReply::default() };
        reply.set_result(R::Failed);
        let (Some(port), Ok(from)) = (self.node.port(GroupId(transfer.group)), wire::vote_from(transfer.from)) else {
            self.outbox.push(wire::message(Kind::TransferReply(reply)));
            return;
        };
        let request = TransferLeaderRequest::new(from, transfer.to, transfer.last.map(wire::log_id_from));
        let answer = port.transfer(request);
        let outbox = Arc::clone(&self.outbox);
        telemetry::task::spawn(TaskKind::Background, "transfer of leadership", async move {
            match answer.await {
                Some(Ok(())) => reply.set_result(R::Done),
                Some(Err(E::VoteChanged { actual, .. })) => {
                    reply.set_result(R::VoteChanged);
                    reply.actual_vote = Some(wire::vote(&actual));
                }
                Some(Err(E::LogNotFlushed { actual, .. })) => {
                    reply.set_result(R::LogNotFlushed);
                    reply.actual_log = actual.as_ref().map(wire::log_id);
                }
                None => {}
            }
            outbox.push(wire::message(Kind::TransferReply(reply)));
        });
    }
}

async fn answer_appends(
    mut answers: Pin<Box<dyn Stream<Item = Option<AppendResult<C>>> + Send>>,
    outbox: &Outbox,
    group: u32,
    stream: u64,
) {
    let mut seq = 0;
    while let Some(answer) = answers.next().await {
        seq += 1;
        outbox.push(answer_to_wire(group, stream, seq, answer));
    }
}

fn answer_to_wire(group: u32, stream: u64, seq: u64, answer: Option<AppendResult<C>>) -> Message {
    use p::append_reply::Result as R;
    let mut reply = p::AppendReply { group, stream, seq, ..p::AppendReply::default() };
    match answer {
        Some(Ok(matched)) => {
            reply.set_result(R::Partial);
            reply.log_id = matched.as_ref().map(wire::log_id);
        }
        Some(Err(AppendError::Conflict { .. })) => reply.set_result(R::Conflict),
        Some(Err(AppendError::HigherVote(vote))) => {
            reply.set_result(R::HigherVote);
            reply.vote = Some(wire::vote(&vote));
        }
        None => reply.set_result(R::Failed),
    }
    wire::message(Kind::AppendReply(reply))
}

pub(crate) fn append_to_wire(
    group: GroupId,
    stream: u64,
    seq: u64,
    request: &AppendEntriesRequest<C>,
) -> p::AppendRequest {
    p::AppendRequest {
        group: group.0,
        stream,
        seq,
        vote: Some(wire::vote(&request.vote)),
        prev: request.prev_log_id.as_ref().map(wire::log_id),
        commit: request.leader_commit.as_ref().map(wire::log_id),
        entries: request.entries.iter().map(wire::entry).collect(),
    }
}

fn append_from_wire(append: p::AppendRequest) -> Result<AppendEntriesRequest<C>, DecodeError> {
    Ok(AppendEntriesRequest {
        vote: wire::vote_from(append.vote)?,
        prev_log_id: append.prev.map(wire::log_id_from),
        leader_commit: append.commit.map(wire::log_id_from),
        entries: append.entries.into_iter().map(wire::entry_from).collect::<Result<_, _>>()?,
    })
}

/// An append as it is understood, written anew.
#[cfg(feature = "fuzzing")]
pub(crate) fn append_again(append: p::AppendRequest) -> Option<p::AppendRequest> {
    let (group, stream, seq) = (GroupId(append.group), append.stream, append.seq);
    Some(append_to_wire(group, stream, seq, &append_from_wire(append).ok()?))
}

//! A link: one stream to one peer, which is dialled again and again until the node stops or the peer goes.

use std::{error::Error as _, fmt, io, sync::Arc, time::Duration};

use capabilities::Level;
use futures_util::{StreamExt, stream};
use proto::generated::peer::{
    Batch, FoundReply, FoundRequest, Hello, JoinReply, JoinRequest, Message, message::Kind, peer_client::PeerClient,
};
use telemetry::{Shutdown, task::TaskKind};
use tonic::{
    Code, Streaming,
    transport::{Channel, Endpoint},
};
use types::NodeId;

use crate::peers::{Local, MESSAGE_BYTES_MAX, VERSION, history::History, outbox::Outbox, server::STARTING, wire};
use crate::{environment::Network, peers::announcement::Announcement};

/// How long one attempt to connect may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node may take to let another one join: it has to write that down in the metadata.
const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// Pause after the first failed attempt; doubles up to the maximum.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// HTTP/2 windows: large and fixed, so that one append of 1 MiB never waits for a window update.
pub(crate) const STREAM_WINDOW: u32 = 8 * 1024 * 1024;
/// See [`STREAM_WINDOW`].
pub(crate) const CONNECTION_WINDOW: u32 = 32 * 1024 * 1024;

/// Largest HTTP/2 frame. Each is a write of its own, which the default of 16 KiB makes 64 for one append.
pub(crate) const FRAME_BYTES: u32 = 256 * 1024;

/// What a link is for. Each kind has a connection of its own, so that votes never wait behind bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkKind {
    Raft,
    /// The appends of the Raft thread at that position, after the first. They take `Raft` while it is down (ADR 0082).
    Lane(u8),
    Control,
    Forward,
}

/// The status with which a peer refuses a node that is no longer a member.
pub(crate) const EXPELLED: Code = Code::Unauthenticated;

/// The reason why a link is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Down {
    /// Nothing listens at the peer's address, or only a process that is still starting: the process that was there is
    /// gone.
    Refused,
    /// The peer says that this node is no member of its cluster any more.
    Expelled,
    /// The peer runs a release that this one does not talk to. The text says what to do.
    TooOld(&'static str),
    /// Anything else: slow, cut off, or another node than the one that was meant.
    Unreachable,
}

impl fmt::Display for Down {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Down::Refused => "its address refuses connections, or it is still starting",
            Down::Expelled => "it says that this node is not a member of its cluster",
            Down::TooOld(advice) => advice,
            Down::Unreachable => "it does not answer",
        })
    }
}

/// Hears what happens on links. Calls must not block.
pub(crate) trait LinkEvents: Send + Sync + 'static {
    fn up(&self, peer: NodeId, kind: LinkKind, boot: u64, announced: Announcement);
    fn down(&self, peer: NodeId, kind: LinkKind, why: Down);
    fn message(&self, peer: NodeId, message: Message);
}

pub(crate) struct Link {
    pub network: Arc<dyn Network>,
    pub local: Local,
    pub history: Arc<History>,
    pub peer: NodeId,
    /// The peer's name, for logs.
    pub name: String,
    pub address: String,
    pub kind: LinkKind,
    pub outbox: Arc<Outbox>,
    pub events: Arc<dyn LinkEvents>,
    /// Ends the link for good.
    pub stop: Shutdown,
}

impl Link {
    /// Starts the link's task.
    pub(crate) fn spawn(self) {
        let name = format!("{:?} link to {}", self.kind, self.name);
        telemetry::task::spawn(TaskKind::Background, name, self.run());
    }

    async fn run(self) {
        tokio::select! {
            () = self.dial() => {}
            () = self.stop.triggered() => {}
        }
        self.outbox.close();
    }

    async fn dial(&self) {
        let mut backoff = BACKOFF_MIN;
        loop {
            let why = match self.connect().await {
                Ok((replies, (boot, announced))) => {
                    backoff = BACKOFF_MIN;
                    self.outbox.open();
                    self.events.up(self.peer, self.kind, boot, announced);
                    if let Some(error) = self.receive(replies).await {
                        tracing::warn!(peer = self.name, error, "the connection to a peer failed, reconnecting");
                    }
                    self.outbox.close();
                    Down::Unreachable
                }
                Err(why) => why,
            };
            self.events.down(self.peer, self.kind, why);
            tokio::time::sleep(backoff).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    async fn connect(&self) -> Result<(Streaming<Batch>, (u64, Announcement)), Down> {
        let endpoint = endpoint(&self.address).map_err(|_| Down::Unreachable)?;
        let connecting = match self.kind {
            LinkKind::Lane(lane) => self.network.connect_lane(endpoint, lane),
            LinkKind::Raft | LinkKind::Control | LinkKind::Forward => self.network.connect(endpoint),
        };
        let channel = connecting.await.map_err(|error| why(&error))?;
        let mut client = client(channel);
        let hello = Hello { remembered: self.history.of(self.peer), ..hello(&self.local, self.peer) };
        let first = Batch { messages: vec![wire::message(Kind::Hello(hello))] };
        let requests = stream::iter([first]).chain(self.outbox.batches(self.kind));
        let opening = async {
            let reply = match self.kind {
                LinkKind::Raft | LinkKind::Lane(_) => client.raft(requests).await,
                LinkKind::Control => client.control(requests).await,
                LinkKind::Forward => client.forward(requests).await,
            };
            let mut replies = reply?.into_inner();
            let hello = replies.message().await?;
            Ok::<_, tonic::Status>((replies, hello))
        };
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, opening).await.map_err(|_| Down::Unreachable)?;
        let (replies, hello) = opened.map_err(|status| {
            tracing::debug!(peer = %self.peer, kind = ?self.kind, %status, "peer refused the link");
            match status.code() {
                EXPELLED => Down::Expelled,
                Code::Unavailable if status.message() == STARTING => Down::Refused,
                _ => Down::Unreachable,
            }
        })?;
        let hello = hello.and_then(hello_of).ok_or(Down::Unreachable)?;
        Level::new(hello.features).check_peer().map_err(Down::TooOld)?;
        self.history.verify(self.peer, &hello.remembered);
        if self.history.is_reverted() {
            return Err(Down::Unreachable);
        }
        Ok((replies, (hello.boot, Announcement::of(&hello))))
    }

    /// Receives until the stream ends. Returns the error, if there was one; when the connection was merely lost, returns
    /// `None`, since the link is then reported as down anyway.
    async fn receive(&self, mut replies: Streaming<Batch>) -> Option<String> {
        loop {
            match replies.message().await {
                Ok(Some(batch)) => batch.messages.into_iter().for_each(|m| self.events.message(self.peer, m)),
                Ok(None) => return None,
                // With a source it is the connection that was lost.
                Err(status) => return status.source().is_none().then(|| status.message().to_owned()),
            }
        }
    }
}

/// Returns the message with which this node introduces itself to a peer.
pub(crate) fn hello(local: &Local, to: NodeId) -> Hello {
    let Local { cluster_name, cluster_id, node, boot, .. } = local.clone();
    Hello {
        cluster_name,
        cluster_id,
        node: node.0,
        boot,
        version: VERSION,
        to: to.0,
        ..Announcement::own(local).hello()
    }
}

fn hello_of(batch: Batch) -> Option<Hello> {
    match batch.messages.into_iter().next()?.kind? {
        Kind::Hello(hello) => Some(hello),
        _ => None,
    }
}

/// Returns the endpoint for a peer's address (`host:port`).
pub(crate) fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_keep_alive_interval(Duration::from_secs(5))
        .keep_alive_timeout(Duration::from_secs(3))
        .keep_alive_while_idle(true))
}

/// Returns the endpoint for a connection that is used now and then, and not kept alive while idle.
pub(crate) fn ask_endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(endpoint(address)?.keep_alive_while_idle(false))
}

/// Returns a client with the size limit of messages between nodes.
pub(crate) fn client(channel: Channel) -> PeerClient<Channel> {
    PeerClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// Asks the node at an address who it is and which cluster it belongs to; `None` when it does not answer in time.
pub async fn found_at(network: &dyn Network, address: &str, request: FoundRequest) -> Option<FoundReply> {
    let asking = async {
        let channel = network.connect(endpoint(address).ok()?).await.ok()?;
        Some(client(channel).found(request).await.ok()?.into_inner())
    };
    tokio::time::timeout(CONNECT_TIMEOUT, asking).await.ok().flatten()
}

/// Asks a node whether its cluster can do without the store of this one; `None` when it does not answer in time, or does not
/// know the question.
pub async fn replaceable_at(
    network: &dyn Network,
    address: &str,
    request: proto::generated::peer::ReplaceableRequest,
) -> Option<proto::generated::peer::ReplaceableReply> {
    let asking = async {
        let channel = network.connect(endpoint(address).ok()?).await.ok()?;
        Some(client(channel).replaceable(request).await.ok()?.into_inner())
    };
    tokio::time::timeout(JOIN_TIMEOUT, asking).await.ok().flatten()
}

/// Asks a node to let this one join its cluster; `None` when it does not answer in time. The node may have to wait for
/// a majority.
pub async fn join_at(network: &dyn Network, address: &str, request: JoinRequest) -> Option<JoinReply> {
    let asking = async {
        let channel = network.connect(endpoint(address).ok()?).await.ok()?;
        Some(client(channel).join(request).await.ok()?.into_inner())
    };
    tokio::time::timeout(JOIN_TIMEOUT, asking).await.ok().flatten()
}

fn why(error: &tonic::transport::Error) -> Down {
    let mut source = error.source();
    while let Some(cause) = source {
        if cause.downcast_ref::<io::Error>().is_some_and(|io| io.kind() == io::ErrorKind::ConnectionRefused) {
            return Down::Refused;
        }
        source = cause.source();
    }
    Down::Unreachable
}

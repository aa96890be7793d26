//! Answers the requests of other nodes: about founding from the start, and all others as soon as this node has opened
//! its groups.

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use parking_lot::RwLock;
use proto::generated::peer::{
    Alarms, BodiesReply, Counts, FoundReply, FoundRequest, Health, Hello, JoinReply, JoinRequest, Message,
    ReplaceableReply, ReplaceableRequest,
};
use proto::requests::PeerRequest;
use replication_core::{
    api::{AskError, BoxFuture},
    blocking,
    peers::announcement::Announcement,
    peers::{Local, Node, PortBox, history::History},
    queues::repair::supply,
};
use types::{GroupId, NodeId};

use super::Inner;
use crate::cluster::founding::Founding;

/// Answers the requests of other nodes. `inner` and `local` are set while the node starts.
pub(super) struct PeerService {
    pub(super) founding: Arc<Founding>,
    pub(super) local: Arc<RwLock<Option<Local>>>,
    pub(super) inner: OnceLock<Arc<Inner>>,
}

impl std::fmt::Debug for PeerService {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PeerService")
    }
}

impl PeerService {
    pub(super) fn new(founding: Founding) -> Self {
        PeerService { founding: Arc::new(founding), local: Arc::default(), inner: OnceLock::new() }
    }
}

impl Node for PeerService {
    fn port(&self, group: GroupId) -> Option<PortBox> {
        self.inner.get()?.host.port(group)
    }

    fn history(&self) -> Option<&History> {
        Some(self.inner.get()?.host.peers.history())
    }

    fn forwarded(&self, from: NodeId, message: Message) {
        if let Some(inner) = self.inner.get() {
            inner.host.receive(from, message);
        }
    }

    fn alarms(&self, from: NodeId, alarms: Alarms) {
        if let Some(inner) = self.inner.get() {
            inner.host.alarms.heard(from, alarms);
        }
    }

    fn counts(&self, from: NodeId, counts: Counts) {
        if let Some(inner) = self.inner.get() {
            inner.host.counts.heard(from, counts);
        }
    }

    fn health(&self, from: NodeId, health: Health) {
        if let Some(inner) = self.inner.get() {
            inner.host.health.heard(from, &health);
            let durable = health.replicas.iter().filter_map(|replica| replica.durable.as_ref());
            inner.host.peers.history().remember(from, durable);
        }
    }

    fn ask(&self, from: NodeId, question: PeerRequest) -> BoxFuture<Result<Bytes, AskError>> {
        match self.inner.get() {
            Some(inner) => Arc::clone(&inner.host.asking).answering(from, question),
            None => Box::pin(async { Err(AskError::Refused("it is starting".to_owned())) }),
        }
    }

    fn bodies(&self, group: GroupId, indexes: Vec<u64>) -> BoxFuture<Option<BodiesReply>> {
        let replica = self.inner.get().and_then(|inner| inner.host.shards.read().get(&group).cloned());
        Box::pin(async move {
            let replica = replica?;
            blocking::read(replica.bodies.store.is_in_memory(), move || supply::read(&replica, &indexes)).await.ok()
        })
    }

    fn replaceable(&self, request: ReplaceableRequest) -> BoxFuture<ReplaceableReply> {
        let inner = self.inner.get().cloned();
        Box::pin(async move {
            match inner {
                Some(inner) => inner.judge_replaceable(&request).await,
                None => ReplaceableReply {
                    reason: "the other nodes are starting".to_owned(),
                    ..ReplaceableReply::default()
                },
            }
        })
    }

    fn dialled(&self, hello: &Hello, from: Option<IpAddr>) {
        self.founding.dialled(hello, from);
    }

    fn seen(&self, peer: NodeId, boot: u64, announced: Announcement) {
        if let Some(inner) = self.inner.get() {
            inner.host.liveness.seen(peer, boot, announced);
        }
    }

    fn stream(&self, peer: NodeId, boot: u64, is_open: bool) {
        match self.inner.get() {
            Some(inner) if is_open => inner.host.liveness.stream_opened(peer, boot),
            Some(inner) => inner.host.liveness.stream_closed(peer, boot),
            None => {}
        }
    }

    fn found(&self, request: FoundRequest) -> FoundReply {
        self.founding.answer(&request)
    }

    fn join(&self, request: JoinRequest) -> BoxFuture<JoinReply> {
        match self.inner.get() {
            Some(inner) => {
                let inner = Arc::clone(inner);
                Box::pin(async move { inner.let_in(request).await })
            }
            None => {
                let refused = "it is starting itself".to_owned();
                Box::pin(async move { JoinReply { refused, ..JoinReply::default() } })
            }
        }
    }

    fn whereabouts(&self, peer: NodeId) -> Option<(String, String)> {
        let member = self.inner.get()?.host.members.get(peer)?;
        Some((member.name.to_string_lossy(), member.address))
    }

    fn is_gone(&self, peer: NodeId) -> bool {
        self.inner.get().is_some_and(|inner| inner.host.members.is_refused(peer))
    }
}

//! Passes the requests of other nodes to a group's replica, as far as its disk and its promises allow.

use std::{pin::Pin, sync::Arc};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::{
    raft::{
        AppendEntriesRequest, StreamAppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
    type_config::alias::SnapshotOf,
};
use tokio_stream::wrappers::ReceiverStream;

use super::{Group, PAUSE, STORE_QUEUED_MAX};
use crate::{
    BoxFuture,
    machine::Machine,
    peers::Port,
    raft_types::{C, SnapshotData, Vote},
};

/// A follower takes in nothing more when its disk has synced nothing for this long. Unit: milliseconds. A slow sync
/// takes less.
const STALLED_MS: u64 = 1_000;

impl<M: Machine> Port for Group<M> {
    fn stream_append(
        &self,
        requests: ReceiverStream<AppendEntriesRequest<C>>,
    ) -> Pin<Box<dyn Stream<Item = Option<StreamAppendResult<C>>> + Send>> {
        // A disk that hangs takes nothing in: what is taken in waits in memory. Nor does a full one, which would stop the node: this
        // replica is behind then, and the others go on.
        let store = Arc::clone(&self.store);
        let requests = requests.then(move |request| {
            let store = Arc::clone(&store);
            async move {
                while store.queued_bytes() > STORE_QUEUED_MAX || store.stalled_ms() > STALLED_MS || store.is_full() {
                    tokio::time::sleep(PAUSE).await;
                }
                request
            }
        });
        Box::pin(self.raft.stream_append(Box::pin(requests)).map(Result::ok))
    }

    fn vote(&self, request: VoteRequest<C>, pre_vote: bool) -> BoxFuture<Option<VoteResponse<C>>> {
        if request.leadership_transfer && request.last_log_id < self.log.last_log_id() {
            self.outdone.send_replace(request.vote.leader_id.term);
        }
        if !self.promise.allows(request.last_log_id) {
            let refusal =
                VoteResponse::new(self.log.vote().unwrap_or_else(|| Vote::new(0, 0)), self.promise.last, false);
            return Box::pin(std::future::ready(Some(refusal)));
        }
        let raft = self.raft.clone();
        Box::pin(
            async move { if pre_vote { raft.pre_vote(request).await.ok() } else { raft.vote(request).await.ok() } },
        )
    }

    fn transfer(&self, request: TransferLeaderRequest<C>) -> BoxFuture<Option<TransferLeaderResponse<C>>> {
        let is_here = request.to_node_id() == self.raft.node_id();
        if is_here && (self.health.is_stalled() || !self.keeps_promise()) {
            return Box::pin(async { None }); // It could not even note its vote, or may not stand.
        }
        let raft = self.raft.clone();
        Box::pin(async move { raft.handle_transfer_leader(request).await.ok() })
    }

    fn install(&self, vote: Vote, snapshot: SnapshotOf<C, SnapshotData>) -> BoxFuture<Result<Vote, String>> {
        let raft = self.raft.clone();
        Box::pin(async move {
            raft.install_full_snapshot(vote, snapshot).await.map(|done| done.vote).map_err(|error| error.to_string())
        })
    }

    fn put_blobs(&self, blobs: Vec<(u64, Bytes)>) -> BoxFuture<()> {
        let (store, group) = (Arc::clone(&self.store), self.id);
        Box::pin(async move {
            while store.queued_bytes() > STORE_QUEUED_MAX {
                tokio::time::sleep(PAUSE).await;
            }
            store.put_blobs(group, blobs);
        })
    }
}

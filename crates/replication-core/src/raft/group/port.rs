//! Passes the requests of other nodes to a group's replica, as far as its disk and its promises allow.

use std::{pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::{
    raft::{
        AppendEntriesRequest, AppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
    },
    type_config::alias::SnapshotOf,
};
use tokio_stream::wrappers::ReceiverStream;
use types::{Blob, NodeId};

use super::{Group, PAUSE, STORE_QUEUED_MAX, highest_position};
use crate::{
    api::BoxFuture,
    machine::Machine,
    peers::{
        Port,
        history::Position,
        room::COPY_ROOM_MIN,
        server::{Intake, VoteKind},
    },
    raft_types::{C, Payload, SnapshotData, Vote},
};

/// A follower takes in nothing more when its disk has synced nothing for this long, beyond what its recent syncs took.
const STALLED_AFTER: Duration = Duration::from_secs(1);

impl<M: Machine> Group<M> {
    /// Returns whether entries may be taken in. A disk that hangs takes none, since they would wait in memory.
    fn accepts_entries(&self) -> bool {
        let waited = Duration::from_millis(self.store.stalled_ms());
        let hangs = waited > STALLED_AFTER
            && (self.health.is_stalled() || waited > STALLED_AFTER + self.health.delays.sync.read());
        !hangs && self.store.queued_bytes() <= STORE_QUEUED_MAX
    }

    /// Returns what becomes of the bodies of committed entries, which a majority has without this replica.
    fn intake(&self) -> Intake {
        let lacks_room = self.health.disk.lock().room.is_some_and(|room| room < COPY_ROOM_MIN);
        if lacks_room && !self.voters().contains(&self.node) {
            Intake::Refused
        } else if self.store.is_full() {
            Intake::Skipped
        } else {
            Intake::Stored
        }
    }

    /// Returns whether a request may be appended now, and takes out the bodies that do not fit. The repair fetches those
    /// that are not consumed when there is space again.
    fn admits(&self, request: &mut AppendEntriesRequest<C>) -> bool {
        if !self.accepts_entries() {
            return false;
        }
        let committed = request.leader_commit.map(|id| id.index);
        for entry in request.entries.iter_mut().filter(|entry| Some(entry.log_id.index) <= committed) {
            if let Payload::Normal(batch) = &mut entry.payload
                && batch.blob.slot_count() > 0
            {
                match self.intake() {
                    Intake::Stored => break,
                    Intake::Skipped => batch.blob = Blob::default(),
                    Intake::Refused => return false,
                }
            }
        }
        true
    }

    /// Answers a heartbeat without waiting for the disk. The answer only says that this replica has voted for no later leader.
    async fn answer_heartbeat(&self, request: AppendEntriesRequest<C>) -> Option<AppendResult<C>> {
        let (leader, acknowledged) = (request.vote, request.prev_log_id);
        let is_current = self.hear(leader).await;
        if is_current {
            // A heartbeat names the last entry that this replica has acknowledged to the leader.
            let found = highest_position(&self.log, self.promise);
            let reported = Position { log: acknowledged, ..found };
            self.history.compare(self.id, NodeId(leader.leader_id.node_id), reported, found);
        }
        // A replica that can write nothing must not count towards the leader's majority.
        if self.history.is_reverted() || self.health.is_stalled() || self.failure().is_some() {
            return None;
        }
        if !is_current || !request.entries.is_empty() {
            return self.raft.append_entries(request).await.ok();
        }
        // openraft learns what is committed. If it cannot take the request now, the next one tells it.
        self.raft.append_entries(request).now_or_never();
        Some(Ok(acknowledged))
    }

    async fn install_snapshot(&self, vote: Vote, snapshot: SnapshotOf<C, SnapshotData>) -> Result<Vote, String> {
        if self.history.is_reverted() {
            return Err("this node runs on an old copy of its data".to_owned());
        }
        if self.hear(vote).await {
            self.snapshots.installing();
        }
        let answer = self.raft.install_full_snapshot(vote, snapshot).await.map_err(|error| error.to_string())?;
        self.snapshots.installed();
        Ok(answer.vote)
    }
}

impl<M: Machine> Port for Group<M> {
    fn stream_append(
        self: Arc<Self>,
        requests: ReceiverStream<AppendEntriesRequest<C>>,
    ) -> Pin<Box<dyn Stream<Item = Option<AppendResult<C>>> + Send>> {
        // A stream must not keep a replica that is deleted.
        let group = Arc::downgrade(&self);
        let admit = move |mut request: AppendEntriesRequest<C>| {
            let group = group.clone();
            async move {
                while !group.upgrade()?.admits(&mut request) {
                    tokio::time::sleep(PAUSE).await;
                }
                let group = group.upgrade().filter(|group| !group.history.is_reverted())?;
                group.hear(request.vote).await;
                Some(request)
            }
        };
        let requests = tokio_stream::StreamExt::map_while(requests.then(admit), |request| request);
        Box::pin(self.raft.stream_append(Box::pin(requests)).map(Result::ok))
    }

    fn heartbeat(self: Arc<Self>, request: AppendEntriesRequest<C>) -> BoxFuture<Option<AppendResult<C>>> {
        Box::pin(async move { self.answer_heartbeat(request).await })
    }

    fn vote(self: Arc<Self>, request: VoteRequest<C>, kind: VoteKind) -> BoxFuture<Option<VoteResponse<C>>> {
        Box::pin(async move {
            if self.history.is_reverted() || self.failure().is_some() {
                return None;
            }
            if kind.is_transfer && request.last_log_id < self.log.last_log_id() {
                self.outdone.send_replace(request.vote.leader_id.term);
            }
            if !self.promise.allows(request.last_log_id) {
                return Some(VoteResponse::new(self.current_vote(), self.promise.last, false));
            }
            if kind.is_pre_vote {
                Some(self.answer_pre_vote(&request))
            } else {
                self.answer_vote(request, kind.is_transfer).await
            }
        })
    }

    fn transfer(&self, request: TransferLeaderRequest<C>) -> BoxFuture<Option<TransferLeaderResponse<C>>> {
        let leader = *request.from_leader();
        self.voter.resigned(leader);
        if *request.to_node_id() == self.node.0 {
            if self.health.is_stalled() || !self.keeps_promise() || self.history.is_reverted() || !self.may_stamp() {
                return Box::pin(async { None }); // It could not even write its vote, or may not stand.
            }
            if leader == self.current_vote() {
                self.votes.succeed_in(leader.leader_id.term + 1);
            }
        }
        let raft = self.raft.clone();
        Box::pin(async move { raft.handle_transfer_leader(request).await.ok() })
    }

    fn has_applied(&self, index: u64) -> bool {
        self.machine.lock().is_referenced(index).is_some()
    }

    fn snapshot_part(&self, number: u64) {
        self.snapshots.received(number);
    }

    fn install(self: Arc<Self>, vote: Vote, snapshot: SnapshotOf<C, SnapshotData>) -> BoxFuture<Result<Vote, String>> {
        // In a task, so that the end of the installation is noted also when the sender has given up.
        let (sender, done) = tokio::sync::oneshot::channel();
        let work = async move { drop(sender.send(self.install_snapshot(vote, snapshot).await)) };
        telemetry::task::spawn(telemetry::task::TaskKind::Background, "installation of a snapshot", work);
        Box::pin(async move { done.await.map_err(|error| error.to_string())? })
    }

    fn check_blobs(&self, unsent: Vec<u64>) {
        self.bodies.installed_snapshot(unsent);
    }

    fn put_blobs(&self, blobs: Vec<(u64, Bytes)>) -> BoxFuture<Intake> {
        let (store, group) = (Arc::clone(&self.store), self.id);
        let intake = if blobs.is_empty() { Intake::Stored } else { self.intake() };
        Box::pin(async move {
            while store.queued_bytes() > STORE_QUEUED_MAX {
                tokio::time::sleep(PAUSE).await;
            }
            if intake == Intake::Stored {
                store.put_blobs(group, blobs);
            }
            intake
        })
    }
}

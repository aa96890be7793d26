//! One replicated group on this node: openraft around a machine, the task that proposes entries, and the requests of
//! other nodes ([`port`]).

mod election;
mod leadership;
mod port;
mod progress;
mod pulse;
mod restart;
mod take_over;
mod voter;

use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use futures_util::{FutureExt, StreamExt, future::OptionFuture, stream::FuturesUnordered};
use openraft::{
    Raft,
    errors::{ClientWriteError, Fatal},
    impls::ProgressResponder,
    storage::RaftLogStorage,
};
use parking_lot::Mutex;
use storage::LogStore;
use telemetry::{Shutdown, task::TaskKind};
use tokio::{
    sync::{oneshot, watch},
    time::Instant,
};
use types::{GroupId, NodeId, QueueId};

use self::{progress::SnapshotProgress, voter::Voter};
use crate::{
    blocking,
    bodies::BodyStore,
    config::{Config, Timers},
    machine::Machine,
    peers::{
        Live, Peers,
        health::Health,
        history::{History, Position},
    },
    raft::{
        batcher::Batcher,
        entry_cache::EntryCache,
        latency::Latency,
        lease::Lease,
        log_store::GroupLog,
        network::{Asked, Factory, Gathering, VoteClient},
        retained_vote::Promise,
        state_machine::{Panicked, StateMachine},
    },
    raft_types::{Batch, C},
    rounds::Rounds,
    witness::Witness,
};

/// Pause after a refused proposal, before the nodes are asked to send again what is unanswered.
const REFUSED_PAUSE: Duration = Duration::from_millis(100);

/// Number of bytes waiting for the disk above which nothing more is proposed or taken in.
const STORE_QUEUED_MAX: usize = 64 * 1024 * 1024;
/// How long to wait before looking again at a full queue.
const PAUSE: Duration = Duration::from_millis(5);
/// How long a group's tasks may take to release its machine when the replica is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of references to the machine that remain when all tasks of a group have ended: the group's own.
const MACHINE_OWNERS: usize = 1;

/// What the groups of this node share.
#[derive(Clone)]
pub struct Context {
    pub(crate) node: NodeId,
    pub(crate) config: Config,
    /// The node's store.
    pub store: Arc<dyn LogStore>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) asked: Arc<Asked>,
    pub(crate) health: Arc<Health>,
    pub(crate) rounds: Rounds,
    /// The position of the group's thread, and of its connections.
    pub(crate) lane: u8,
    /// Ends the node; in the context of one group, ends that group.
    pub shutdown: Shutdown,
}

/// One replicated group.
pub struct Group<M: Machine> {
    /// The group's id.
    pub id: GroupId,
    node: NodeId,
    /// openraft's handle.
    pub raft: Raft<C, StateMachine<M>>,
    /// The replicated state.
    pub machine: Arc<Mutex<M>>,
    /// The chunks that wait for an entry.
    pub batcher: Arc<Batcher>,
    /// The replica's log.
    pub log: GroupLog,
    /// The replica's message bodies.
    pub bodies: Arc<BodyStore>,
    /// The nodes' health reports: disks, clocks and replicas.
    pub health: Arc<Health>,
    store: Arc<dyn LogStore>,
    /// The promises of earlier replicas of the group on this node.
    promise: Promise,
    witness: Option<Arc<dyn Witness>>,
    panicked: Panicked,
    /// How long its proposals take.
    pub latency: Latency,
    leadership: Arc<Lease>,
    /// Set while the replica sends no heartbeats and does not stand for election, because its disk hangs.
    pub(crate) is_silent: AtomicBool,
    /// The last term in which a node that lacks entries of this replica has tried to take the group over.
    outdone: watch::Sender<u64>,
    voter: Voter,
    votes: Arc<VoteClient>,
    /// Set while the replica hears no leader, though other voters follow one and have more of the log.
    is_left_behind: AtomicBool,
    snapshots: SnapshotProgress,
    history: Arc<History>,
    opened_at: Instant,
    timers: Timers,
    /// Ends the group's tasks.
    life: Shutdown,
}

/// Returns the highest position that this node has had in a group, as far as its store shows.
fn highest_position(log: &GroupLog, promise: Promise) -> Position {
    let highest = promise.and(log.vote(), log.highest_log_id());
    Position { term: highest.vote.map_or(0, |vote| vote.leader_id.term), log: highest.last }
}

impl<M: Machine> Group<M> {
    /// Opens the group from the store and starts it. With the `founding` voters, a group that has no data yet is
    /// created.
    pub(crate) async fn open(
        context: &Context,
        id: GroupId,
        machine: M,
        batcher: Arc<Batcher>,
        cache: Arc<EntryCache>,
        founding: Option<BTreeSet<NodeId>>,
    ) -> Result<Arc<Self>, io::Error> {
        context.health.forget_failure(id);
        let (log, promise) = Self::open_log(context, id, cache).await?;
        let gathering = machine.urgency().map(|urgency| Arc::new(Gathering::new(urgency)));
        let machine = Arc::new(Mutex::new(machine));
        let bodies = Self::open_bodies(context, id, &machine, &log);
        let log = log.with_bodies(Arc::clone(&bodies));
        let witness = context.config.environment.witness.clone();
        let state_machine = {
            let (node, store, log) = (context.node, Arc::clone(&context.store), log.clone());
            let (machine, witness) = (Arc::clone(&machine), witness.clone());
            let restore = move || StateMachine::open(id, node, store, log, machine, witness);
            blocking::read(context.store.is_in_memory(), restore).await??
        };
        let panicked = state_machine.panicked();
        let of_machine = Arc::clone(&machine);
        let live = Live { indexes: Arc::new(move || of_machine.lock().live()), bodies: Arc::clone(&bodies) };
        let (peers, asked, health) = (&context.peers, &context.asked, &context.health);
        let network = Factory {
            group: id,
            peers: Arc::clone(peers),
            asked: Arc::clone(asked),
            health: Arc::clone(health),
            votes: Arc::new(VoteClient::new(id, Arc::clone(peers), Arc::clone(asked), Arc::clone(health))),
            lease: state_machine.lease(),
            copies: Arc::clone(log.copies()),
            lane: context.lane,
            gathering,
            rounds: context.rounds,
            live,
        };
        let (leadership, votes) = (Arc::clone(&network.lease), Arc::clone(&network.votes));
        let config = context.config.timers.raft(&context.config.cluster_name).map_err(io::Error::other)?;
        let raft = Raft::new(context.node.0, Arc::new(config), network, log.clone(), state_machine).await;
        let group = Group {
            id,
            node: context.node,
            raft: raft.map_err(io::Error::other)?,
            machine,
            batcher,
            log,
            bodies,
            health: Arc::clone(health),
            store: Arc::clone(&context.store),
            promise,
            witness,
            panicked,
            latency: Latency::default(),
            leadership,
            is_silent: AtomicBool::new(false),
            outdone: watch::Sender::new(0),
            voter: Voter::default(),
            votes,
            is_left_behind: AtomicBool::new(false),
            snapshots: SnapshotProgress::default(),
            history: Arc::clone(peers.history()),
            opened_at: Instant::now(),
            timers: context.config.timers,
            life: context.shutdown.clone(),
        };
        // Once openraft has answered, its metrics show the stored state.
        let is_initialized = group.raft.is_initialized().await.map_err(io::Error::other)?;
        // Metadata that is replayed may call a group new of which this node has had and deleted a replica.
        let is_initialized = is_initialized || promise != Promise::default();
        if let Some(voters) = founding.filter(|voters| !is_initialized && voters.contains(&context.node)) {
            group.initialize(&voters).await?;
        }
        let group = Arc::new(group);
        group.start(context);
        Ok(group)
    }

    fn start(self: &Arc<Self>, context: &Context) {
        let (id, shutdown) = (self.id, || context.shutdown.clone());
        if !context.config.environment.threads.is_empty() {
            let group = Arc::downgrade(self);
            self.batcher
                .check_acks_with(Box::new(move |queues| group.upgrade().is_some_and(|group| group.may_defer(queues))));
        }
        let proposing = Arc::clone(self).propose(shutdown());
        telemetry::task::spawn(TaskKind::Critical(shutdown()), format!("batcher of group {id}"), proposing);
        let pulse = Arc::clone(self).pulse(context.rounds);
        telemetry::task::spawn(TaskKind::Critical(shutdown()), format!("pulse of group {id}"), pulse);
    }

    fn open_bodies(context: &Context, id: GroupId, machine: &Arc<Mutex<M>>, log: &GroupLog) -> Arc<BodyStore> {
        let bodies =
            machine.lock().bodies().unwrap_or_else(|| Arc::new(BodyStore::new(id, Arc::clone(&context.store))));
        let machine = Arc::downgrade(machine);
        let is_referenced = Box::new(move |index| machine.upgrade()?.lock().is_referenced(index));
        bodies.attach(is_referenced, Arc::clone(&context.health.findings), log.last_log_id().map_or(0, |id| id.index));
        bodies
    }

    /// Reads the group's log and the promises of its earlier replicas, and compares them with what the peers remember.
    async fn open_log(
        context: &Context,
        id: GroupId,
        cache: Arc<EntryCache>,
    ) -> Result<(GroupLog, Promise), io::Error> {
        let (store, sync) = (Arc::clone(&context.store), Arc::clone(&context.health.delays.sync));
        let read = move || {
            let log = GroupLog::open(id, Arc::clone(&store), cache)?.measured_by(sync);
            Ok::<_, io::Error>((log, Promise::read(&store, id).map_err(io::Error::other)?))
        };
        let (mut log, promise) = blocking::read(context.store.is_in_memory(), read).await??;
        if let Some(vote) = promise.vote.filter(|vote| log.vote() < Some(*vote)) {
            log.save_vote(&vote).await?;
        }
        let watched = log.clone();
        context.peers.history().open(id, move || highest_position(&watched, promise));
        Ok((log, promise))
    }

    async fn initialize(&self, voters: &BTreeSet<NodeId>) -> Result<(), io::Error> {
        let voters: BTreeSet<u64> = voters.iter().map(|voter| voter.0).collect();
        match self.raft.initialize(voters).await {
            Ok(()) => Ok(()),
            // Another founder was faster and its first entry is here already.
            Err(openraft::errors::RaftError::APIError(openraft::errors::InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    /// Returns whether this replica has as much of the log as earlier replicas of this node have acknowledged.
    pub(crate) fn keeps_promise(&self) -> bool {
        self.promise.allows(self.log.last_log_id())
    }

    /// Proposes what the batcher gathers, until the node stops or the group fails.
    async fn propose(self: Arc<Self>, shutdown: Shutdown) {
        let mut proposals = FuturesUnordered::new();
        let mut has_delivered = false;
        loop {
            let due = self.batcher.set_timer(Instant::now(), std::mem::take(&mut has_delivered));
            let deferral = OptionFuture::from(due.map(tokio::time::sleep_until));
            tokio::select! {
                () = self.batcher.woken() => {}
                Some(()) = deferral => {}
                Some((term, since, has_messages, result)) = proposals.next(), if !proposals.is_empty() => {
                    has_delivered = has_messages;
                    let since: Instant = since;
                    if let Ok(Ok(_)) = result {
                        self.latency.note(since.elapsed());
                    }
                    if let Ok(Err(ClientWriteError::ForwardToLeader(_))) = result {
                        tokio::select! {
                            () = tokio::time::sleep(REFUSED_PAUSE) => {}
                            () = shutdown.triggered() => return,
                        }
                        // Whatever else was refused meanwhile is asked for again, too.
                        proposals.clear();
                        self.lead_again(term);
                    }
                }
                () = shutdown.triggered() => return,
            }
            self.review_deferral();
            while let Some(batch) = self.next_batch().await {
                // Asked after the batch was taken: a later term has dropped it, and everybody sends again.
                let Some(term) = self.batcher.leading() else { break };
                let (responder, result) = ProgressResponder::complete_only();
                let since = Instant::now();
                let has_messages = batch.blob.slot_count() > 0;
                proposals.push(async move { (term, since, has_messages, result.await) });
                if let Err(error) = self.raft.client_write_ff(batch, Some(responder)).await {
                    tracing::error!(group_id = %self.id, %error, "the group's replica on this node stopped accepting writes");
                    self.batcher.follow();
                    shutdown.triggered().await;
                    return;
                }
            }
        }
    }

    /// Makes the machine announce its leadership again, after a proposal was refused though this node leads in that
    /// term: its lease had run out for a while, or a transfer of leadership failed. The refused proposals are lost, and
    /// the announcement makes all nodes send again what is not answered.
    fn lead_again(&self, term: u64) {
        let mut machine = self.machine.lock();
        // Who leads no more is told so by its machine under the same lock.
        if self.batcher.leading() == Some(term) && self.raft.is_leader() {
            machine.lead(term);
        }
    }

    /// Releases the deferred acks that must not wait any longer.
    fn review_deferral(&self) {
        if !self.batcher.is_deferring() {
            return;
        }
        let horizon = self.batcher.deferral_horizon(self.health.time());
        let machine = self.machine.lock();
        self.batcher.review_deferral(Instant::now(), |queue| !machine.may_defer(queue, horizon));
    }

    /// Returns whether acks for these queues may wait; `false` while the machine is in use.
    fn may_defer(&self, queues: &[QueueId]) -> bool {
        let horizon = self.batcher.deferral_horizon(self.health.time());
        self.machine.try_lock().is_some_and(|machine| queues.iter().all(|queue| machine.may_defer(*queue, horizon)))
    }

    /// Returns the next entry to propose. Waits while too many bytes wait for the disk.
    async fn next_batch(&self) -> Option<Batch> {
        while self.store.queued_bytes() > STORE_QUEUED_MAX {
            tokio::time::sleep(PAUSE).await;
        }
        self.batcher.note_pauses(self.health.pauses.count());
        self.batcher.next(|| self.health.cluster_time())
    }

    /// The leader that this node's replica knows of.
    pub fn leader(&self) -> Option<NodeId> {
        use openraft::async_runtime::WatchReceiver;
        self.raft.metrics().borrow_watched().current_leader.map(NodeId)
    }

    /// The last entry that this node's replica has applied.
    pub fn applied(&self) -> u64 {
        use openraft::async_runtime::WatchReceiver;
        self.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index)
    }

    /// Its voters, as this node's replica knows them.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.raft.voter_ids().map(NodeId).collect()
    }

    /// Returns the other nodes that have a replica, with or without a vote, as this replica knows them.
    pub(crate) fn other_replicas(&self) -> Vec<NodeId> {
        use openraft::async_runtime::WatchReceiver;
        let membership = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
        membership.nodes().map(|(node, _)| NodeId(*node)).filter(|node| *node != self.node).collect()
    }

    /// Ends the replica and deletes its data.
    pub(crate) async fn close(self: Arc<Self>) {
        self.life.request("the group's replica on this node is being removed");
        self.history.close(self.id);
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(group_id = %self.id, %error, "the group's replica did not shut down cleanly");
        }
        // Whoever still works with the machine may write.
        let idle = async {
            while Arc::strong_count(&self.machine) > MACHINE_OWNERS {
                tokio::time::sleep(PAUSE).await;
            }
        };
        if tokio::time::timeout(CLOSE_TIMEOUT, idle).await.is_err() {
            tracing::warn!(group_id = %self.id, "the group's replica was shut down, but is still in use");
        }
        if let Err(error) = self.keep_promise().await {
            tracing::error!(group_id = %self.id, %error, "cannot save the vote of the group's replica, its data is not deleted");
            return;
        }
        let (sender, done) = oneshot::channel();
        self.store.forget(self.id, Box::new(move |result| drop(sender.send(result))));
        match done.await {
            Ok(Ok(())) => {
                tracing::info!(group_id = %self.id, "deleted the group's replica on this node");
                self.witness.iter().for_each(|witness| witness.deleted(self.id));
            }
            Ok(Err(error)) => {
                tracing::error!(group_id = %self.id, %error, "cannot delete the data of the group's replica")
            }
            // The store has failed, which it says itself.
            Err(_) => {}
        }
        self.health.forget_failure(self.id);
    }

    /// Stores what the next replica of this group on this node has to know: the last vote and the last log id.
    async fn keep_promise(&self) -> Result<(), io::Error> {
        let promise = self.promise.and(self.log.vote(), self.log.last_log_id());
        let (store, group) = (Arc::clone(&self.store), self.id);
        blocking::read(store.is_in_memory(), move || promise.keep(&store, group)).await?.map_err(io::Error::other)
    }

    /// Returns up to which index each replica has the log. Only a leader knows that.
    pub(crate) fn matched(&self) -> Vec<(u64, u64)> {
        use openraft::async_runtime::WatchReceiver;
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let all = now.replication.iter().flatten();
        all.map(|(node, matched)| (*node, matched.as_ref().map_or(0, |id| id.index))).collect()
    }

    /// Returns why the replica has failed; `None` while it works, or when it was shut down.
    pub(crate) fn failure(&self) -> Option<String> {
        use openraft::async_runtime::WatchReceiver;
        if self.panicked.is_so() {
            return Some("a panic while an entry was applied".to_owned());
        }
        let mut metrics = self.raft.metrics();
        let state = metrics.borrow_and_update().running_state.clone();
        match state {
            Err(Fatal::Stopped) => None,
            Err(error) => Some(error.to_string()),
            // Who writes there has ended without saying why.
            Ok(()) if matches!(metrics.changed().now_or_never(), Some(Err(_))) => {
                Some("a panic in Raft's core".to_owned())
            }
            Ok(()) => None,
        }
    }

    /// The term that this replica is in.
    pub fn term(&self) -> u64 {
        use openraft::async_runtime::WatchReceiver;
        self.raft.metrics().borrow_watched().current_term
    }

    /// Stops or resumes heartbeats and elections. A replica that is the group's only voter goes on, since no other can
    /// replace it.
    pub fn be_silent(&self, silent: bool) {
        self.is_silent.store(silent && self.voters().len() != 1, std::sync::atomic::Ordering::Relaxed);
    }

    /// Whether this node's replica leads.
    pub fn is_leader(&self) -> bool {
        self.batcher.leading().is_some() && self.raft.is_leader()
    }
}

#[cfg(test)]
mod tests;

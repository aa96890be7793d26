//! openraft's state machine around a [`Machine`]: applied log id, membership, leadership, checkpoints, snapshots.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftStateMachine, Snapshot},
    type_config::alias::SnapshotOf,
};
use parking_lot::Mutex;
use storage::{Checkpoint, InstalledSnapshot, LogStore};
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};
use types::{GroupId, NodeId};

use crate::{
    blocking, log_codec,
    machine::{Encoded, EntryAt, Frozen, Machine, leader_of},
    metrics,
    raft::{lease::Lease, log_store::GroupLog, long_work, rest},
    raft_types::{C, LogId, SnapshotData, SnapshotMeta, StoredMembership},
    witness::{EntryId, MachineState, Witness},
};

/// How long a replaced leader still acts on its own entries, so that a leadership transfer loses none of their outcomes. A
/// partition takes longer than this to time out a link, and with it the node's consumers.
const HANDOVER_GRACE: Duration = Duration::from_secs(1);

/// Applies a group's committed entries to its machine, as openraft's state machine.
#[derive(Debug)]
pub struct StateMachine<M> {
    group: GroupId,
    node: NodeId,
    store: Arc<dyn LogStore>,
    log: GroupLog,
    machine: Arc<Mutex<M>>,
    applied: Option<LogId>,
    membership: StoredMembership,
    /// Entries of terms up to this one were proposed before this process started.
    past_term: u64,
    leading: Option<u64>,
    lease: Arc<Lease>,
    witness: Option<Arc<dyn Witness>>,
    rest: rest::Rest,
    guard: Guard,
}

/// Whether the task that applies entries has panicked. openraft notices no earlier than with the next entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Panicked(Arc<AtomicBool>);

impl Panicked {
    pub(crate) fn is_so(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Dropped with the machine.
#[derive(Debug, Default)]
struct Guard(Panicked);

impl Drop for Guard {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.0.store(true, Ordering::Relaxed);
        }
    }
}

impl<M: Machine> StateMachine<M> {
    /// Loads the group's checkpoint into the machine.
    pub(crate) fn open(
        group: GroupId,
        node: NodeId,
        store: Arc<dyn LogStore>,
        log: GroupLog,
        machine: Arc<Mutex<M>>,
        witness: Option<Arc<dyn Witness>>,
    ) -> Result<Self, io::Error> {
        let past_term = log.vote().map_or(0, |vote| vote.leader_id.term);
        let mut this = StateMachine {
            group,
            node,
            store,
            log,
            machine,
            applied: None,
            membership: StoredMembership::default(),
            past_term,
            leading: None,
            lease: Arc::default(),
            witness,
            rest: rest::Rest::default(),
            guard: Guard::default(),
        };
        if let Some(checkpoint) = this.store.read_checkpoint(group).map_err(io::Error::other)? {
            let (meta, notes) = log_codec::checkpoint_meta(checkpoint.meta).map_err(io::Error::other)?;
            this.log.set_state_bytes(state_bytes(&checkpoint.segments));
            metrics::checkpoint_size(group, this.log.state_bytes());
            this.machine.lock().restore(checkpoint.segments).map_err(io::Error::other)?;
            this.machine.lock().restore_notes(&notes);
            this.applied = meta.last_log_id;
            this.membership = meta.last_membership;
            this.tell_restored();
        }
        Ok(this)
    }

    pub(crate) fn panicked(&self) -> Panicked {
        self.guard.0.clone()
    }

    /// Returns the lease in which the group has to record its followers' answers.
    pub(crate) fn lease(&self) -> Arc<Lease> {
        Arc::clone(&self.lease)
    }

    /// Returns whether a later term has begun, and this node lost the majority of its own more than [`HANDOVER_GRACE`] ago.
    ///
    /// A leader that was cut off applies its last entries only when it is back. By then its successor may have given their
    /// messages to other consumers, so it must not deliver them.
    fn is_deposed(&self, term: u64) -> bool {
        if self.log.vote().is_none_or(|vote| vote.leader_id.term <= term) {
            return false;
        }
        let configs = self.membership.membership().get_joint_config().iter();
        let voters: Vec<_> = configs.map(|config| config.iter().copied().map(NodeId).collect()).collect();
        !self.lease.has_majority(self.node, term, HANDOVER_GRACE, &voters, |_| true)
    }

    /// Applies an entry, and returns how long the last step took.
    async fn apply_in_steps(&mut self, log_id: LogId, payload: &crate::raft_types::Payload) -> Duration {
        let mut begun = Instant::now();
        self.begin_entry(log_id, payload);
        if let EntryPayload::Normal(batch) = payload {
            loop {
                long_work::ended(begun, self.group, || self.machine.lock().describe_work(batch));
                if !self.machine.lock().has_steps() {
                    break;
                }
                rest::after_step(begun.elapsed()).await;
                begun = Instant::now();
                self.machine.lock().step();
            }
        }
        if let Some(witness) = &self.witness {
            let head = if let EntryPayload::Normal(batch) = payload { batch.head.clone() } else { Bytes::new() };
            witness.applied(self.group, EntryId::from_raft(&log_id), &head, &MachineState(&*self.machine.lock()));
        }
        self.applied = Some(log_id);
        begun.elapsed()
    }

    fn begin_entry(&mut self, log_id: LogId, payload: &crate::raft_types::Payload) {
        let term = log_id.leader_id.term;
        let may_lead = leader_of(&log_id) == self.node && !self.is_deposed(term);
        let mut machine = self.machine.lock();
        if !may_lead && self.leading.take().is_some() {
            machine.follow();
        }
        match payload {
            EntryPayload::Blank => {
                if may_lead && term > self.past_term {
                    self.leading = Some(term);
                    machine.lead(term);
                    if let Some(witness) = &self.witness {
                        witness.leads(self.group, EntryId::from_raft(&log_id));
                    }
                }
            }
            EntryPayload::Normal(batch) => {
                let leading = may_lead && self.leading == Some(term);
                machine.apply(EntryAt { index: log_id.index, leading }, batch);
            }
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership.clone());
            }
        }
    }

    fn tell_restored(&self) {
        if let (Some(witness), Some(applied)) = (&self.witness, &self.applied) {
            witness.restored(self.group, EntryId::from_raft(applied), &MachineState(&*self.machine.lock()));
        }
    }
}

impl<M: Machine> RaftStateMachine<C> for StateMachine<M> {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<C>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let is_small = matches!(&entry.payload, EntryPayload::Normal(batch) if rest::is_small_publish(batch));
            if !is_small {
                self.rest.wait(|| self.log.last_log_id() > Some(entry.log_id)).await;
            }
            self.held_back(|machine| machine.congested().or_else(|| machine.being_encoded())).await;
            let taken = self.apply_in_steps(entry.log_id, &entry.payload).await;
            if let Some(responder) = responder {
                responder.send(());
            }
            let was_long = self.rest.after_entry(taken);
            if was_long && is_small {
                // The next one may be of the same kind.
                self.rest.wait(|| true).await;
            }
            if self.machine.lock().is_time_to_yield() || was_long {
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<Self::SnapshotBuilder> {
        Some(self.builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        self.builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> Result<(), io::Error> {
        if meta.last_log_id.is_some() && meta.last_log_id <= self.applied {
            return Ok(()); // At start openraft offers the checkpoint that `open` has loaded.
        }
        let segments = snapshot.segments.as_ref().clone();
        // Whoever needs a snapshot leads no more, though it may not have seen an entry of its successor yet.
        if self.leading.take().is_some() {
            self.machine.lock().follow();
        }
        self.held_back(|machine| machine.being_encoded()).await;
        let (machine, copy) = (Arc::clone(&self.machine), segments.clone());
        let restore = move || {
            let mut machine = machine.lock();
            machine.restore(copy).map(|()| machine.restore_notes(&[]))
        };
        blocking::read(self.store.is_in_memory(), restore).await?.map_err(io::Error::other)?;
        let checkpoint = Checkpoint { meta: log_codec::snapshot_meta_bytes(meta), segments };
        let (sender, done) = oneshot::channel();
        let snapshot = InstalledSnapshot {
            up_to: meta.last_log_id.map_or(0, |id| id.index),
            last_purged: log_codec::log_id_bytes(meta.last_log_id.as_ref()),
            checkpoint,
            live: snapshot.live,
        };
        self.store.install_snapshot(self.group, snapshot, Box::new(move |result| drop(sender.send(result))));
        done.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        self.log.covered(meta.last_log_id);
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.tell_restored();
        metrics::snapshot_installed();
        tracing::info!(group_id = %self.group, index = meta.last_log_id.map_or(0, |id| id.index), "snapshot installed");
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<C, SnapshotData>>, io::Error> {
        let (store, group) = (Arc::clone(&self.store), self.group);
        let read = move || store.read_checkpoint(group);
        let checkpoint = blocking::read(self.store.is_in_memory(), read).await?.map_err(io::Error::other)?;
        let Some(checkpoint) = checkpoint else { return Ok(None) };
        let meta = log_codec::snapshot_meta(checkpoint.meta).map_err(io::Error::other)?;
        let snapshot = SnapshotData { segments: Arc::new(checkpoint.segments), live: Vec::new() };
        Ok(Some(Snapshot { meta, snapshot }))
    }
}

impl<M: Machine> StateMachine<M> {
    /// Waits as long as the machine says what to wait for. Nobody else waits for the same.
    async fn held_back(&self, by: impl Fn(&M) -> Option<Arc<Notify>>) {
        loop {
            let notify = by(&self.machine.lock());
            match notify {
                Some(notify) => notify.notified().await,
                None => return,
            }
        }
    }

    async fn builder(&self) -> Builder {
        // What died before this state must be on its way out of the store before the state is: nobody remembers it later.
        self.held_back(|machine| machine.unsettled()).await;
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        let frozen = Some(self.machine.lock().freeze());
        Builder { group: self.group, store: Arc::clone(&self.store), log: self.log.clone(), meta, frozen }
    }
}

fn state_bytes(segments: &[(u64, Bytes)]) -> u64 {
    u64::try_from(segments.iter().map(|(_, segment)| segment.len()).sum::<usize>()).unwrap_or(u64::MAX)
}

/// A frozen state on its way to the store.
pub struct Builder {
    group: GroupId,
    store: Arc<dyn LogStore>,
    log: GroupLog,
    meta: SnapshotMeta,
    /// `None` once it is written.
    frozen: Option<Frozen>,
}

impl RaftSnapshotBuilder<C> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<C, SnapshotData>, io::Error> {
        let frozen = self.frozen.take().ok_or_else(|| io::Error::other("the checkpoint was written before"))?;
        let Encoded { segments, notes } = blocking::read(self.store.is_in_memory(), frozen).await?;
        self.log.set_state_bytes(state_bytes(&segments));
        metrics::checkpoint_size(self.group, self.log.state_bytes());
        let meta = [log_codec::snapshot_meta_bytes(&self.meta), notes].concat().into();
        let checkpoint = Checkpoint { meta, segments: segments.clone() };
        let (sender, done) = oneshot::channel();
        self.store.write_checkpoint(self.group, checkpoint, Box::new(move |result| drop(sender.send(result))));
        done.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        let snapshot = SnapshotData { segments: Arc::new(segments), live: Vec::new() };
        Ok(Snapshot { meta: self.meta.clone(), snapshot })
    }
}

#[cfg(test)]
mod tests;

//! Ends the transactions that a client's node has left unfinished in the groups that this node leads (ADR 0075).
//!
//! Every step may be repeated, by any node and beside the client's. Times only decide when to ask, never the outcome.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, future::join_all, stream::FuturesUnordered};
use queue::{
    Command, Decision, Finish, PreparedTransaction, Refusal, Reply, TransactionHeader, TransactionId, TransactionStep,
};
use replication_core::{
    host::Host, injected_bugs, metrics, peers::liveness::Verdict, queues::chores::first_session_serial,
};
use tokio::time::Instant;
use types::{Blob, GroupId};

const ROUND: Duration = Duration::from_secs(1);
/// The time for which a transaction waits for a node that cannot be reached.
const NODE_GRACE: Duration = Duration::from_secs(2);
/// The time for which a decision is left to the client's node.
const DECISION_GRACE: Duration = Duration::from_secs(5);

/// A small budget lets many transactions share an entry.
const FINISH_BUDGET: usize = Command::BATCH_COST_MAX / 8;

/// The work that a group has left of one transaction.
enum Job {
    Resolve(PreparedTransaction),
    CarryOut(Decision),
}

type JobKey = (GroupId, TransactionId);

/// The task that ends unfinished transactions.
pub(super) struct Resolver {
    pub(super) host: Arc<Host>,
}

impl Resolver {
    /// Runs until the future is dropped.
    pub(super) async fn run(self) {
        let mut seen_at = BTreeMap::<JobKey, Instant>::new();
        let mut busy = BTreeSet::new();
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some(key) = running.next() => {
                    busy.remove(&key);
                    continue;
                }
                () = self.host.rounds.next(ROUND) => {}
            }
            let jobs = self.unfinished_transactions();
            seen_at.retain(|key, _| jobs.contains_key(key));
            let oldest = seen_at.values().map(Instant::elapsed).max();
            metrics::unfinished_transactions(jobs.len(), oldest.unwrap_or_default());
            for (key, job) in jobs {
                let age = seen_at.entry(key).or_insert_with(Instant::now).elapsed();
                if self.is_abandoned(&job, age) && busy.insert(key) {
                    running.push(Box::pin(self.end_transaction(key, job)));
                }
            }
        }
    }

    fn unfinished_transactions(&self) -> BTreeMap<JobKey, Job> {
        let led: Vec<_> = self.host.shards.read().values().filter(|group| group.is_leader()).cloned().collect();
        let mut jobs = BTreeMap::new();
        for group in led {
            let machine = group.machine.lock();
            for prepared in machine.queues().prepared() {
                jobs.insert((group.id, prepared.header.id), Job::Resolve(prepared));
            }
            for decision in machine.queues().decisions() {
                jobs.insert((group.id, decision.id), Job::CarryOut(decision.clone()));
            }
        }
        jobs
    }

    fn is_abandoned(&self, job: &Job, age: Duration) -> bool {
        match job {
            Job::CarryOut(decision) => self.is_node_gone(decision.id) || age >= DECISION_GRACE,
            Job::Resolve(PreparedTransaction { header, .. }) => {
                let is_late = age >= Duration::from_millis(header.timeout_ms);
                self.is_node_gone(header.id) || self.has_recovered_since(header) || is_late
            }
        }
    }

    fn is_node_gone(&self, TransactionId { node, serial }: TransactionId) -> bool {
        let verdict = if node == self.host.node {
            Verdict::Here { boot: self.host.boot }
        } else {
            self.host.liveness.verdict(node, NODE_GRACE)
        };
        match verdict {
            Verdict::Here { boot } => serial < first_session_serial(boot),
            Verdict::Gone => true,
            Verdict::Unknown => false,
        }
    }

    fn has_recovered_since(&self, header: &TransactionHeader) -> bool {
        self.host.meta.read().cluster().generation > header.generation
    }

    /// What a group does not answer is found again in a later round.
    async fn end_transaction(&self, key: JobKey, job: Job) -> JobKey {
        let (group, id) = key;
        match job {
            Job::Resolve(PreparedTransaction { header, queues, messages, .. }) => {
                let Some(is_commit) = self.has_committed(&header).await else { return key };
                // Only the decision knows all outputs, so its group releases the inputs, unless a recovery may have lost it.
                let keeps_locks = is_commit && !self.has_recovered_since(&header);
                if keeps_locks && messages == 0 {
                    return key;
                }
                if self.finish(group, Finish { id, is_commit, queues, budget: FINISH_BUDGET, keeps_locks }).await {
                    let node = self.host.members.name(id.node);
                    tracing::info!(group_id = %group, node, is_commit, messages, "ended a transaction that its node had left prepared");
                    metrics::transaction_resolved();
                }
            }
            Job::CarryOut(decision) => {
                let has_published = self.carry_out(&decision, true).await;
                if has_published && self.carry_out(&decision, false).await {
                    self.ask_step(group, TransactionStep::Forget(id)).await;
                }
            }
        }
        key
    }

    /// Returns whether all groups have made their changes.
    async fn carry_out(&self, decision: &Decision, keeps_locks: bool) -> bool {
        let finishes = decision.queues.iter().map(|(address, queues)| {
            let queues = queues.clone();
            self.finish(
                *address,
                Finish { id: decision.id, is_commit: true, queues, budget: FINISH_BUDGET, keeps_locks },
            )
        });
        !join_all(finishes).await.contains(&false)
    }

    /// Returns `None` while a group that may know does not answer.
    async fn has_committed(&self, header: &TransactionHeader) -> Option<bool> {
        if injected_bugs::abort_without_asking() {
            return Some(false);
        }
        for group in &header.groups {
            match self.ask_step(*group, TransactionStep::Resolve(header.id)).await? {
                Reply::Done => return Some(true),
                // A forced recovery may have lost a decision that another group has carried out.
                Reply::Refused(Refusal::Aborted) if self.has_recovered_since(header) => {}
                Reply::Refused(Refusal::Aborted) => break,
                _ => return None,
            }
        }
        Some(false)
    }

    /// Repeats the step until it is done. Returns `false` if the group does not answer.
    async fn finish(&self, address: GroupId, finish: Finish) -> bool {
        loop {
            match self.ask_step(address, TransactionStep::Finish(finish.clone())).await {
                Some(Reply::Unfinished) => {}
                reply => return reply == Some(Reply::Done),
            }
        }
    }

    async fn ask_step(&self, group: GroupId, step: TransactionStep) -> Option<Reply> {
        // A chunk for a group without a majority would be kept, and each round would add one.
        if !self.host.members.has_majority(group, |node| node == self.host.node || self.host.liveness.is_up(node)) {
            return None;
        }
        self.host.router.ask(group, step.into(), Blob::default()).await
    }
}

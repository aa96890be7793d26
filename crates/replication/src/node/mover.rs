//! Carries out the moves of the queues that this node leads (ADR 0061), and ends those that another leader has left undone.
//!
//! Every step may be repeated, and by any node: the groups and the metadata ignore those of attempts that have ended.

mod attempt;
mod copy;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use metadata::{ClusterCommand, MoveCommand, Phase};
use queue::{Command, Move, Refusal, Reply};
use replication_core::{host::Host, queues::shard::ShardMachine, raft::group::Group, rounds};
use tokio::time::{Instant, sleep, timeout};
use types::{Blob, GroupId, QueueId};

/// How often the mover looks for work while the metadata has no moves.
const IDLE_ROUND: Duration = Duration::from_secs(1);
/// The wait after a failed attempt. It doubles with each further one, up to about a minute.
const RETRY_DELAY: Duration = Duration::from_millis(500);
const RETRY_DOUBLINGS_MAX: u32 = 7;
/// How long a group may take for a step, beside its syncs. Clients wait three times as long.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

type Shard = Arc<Group<ShardMachine>>;
/// The error is a text for operators.
type Outcome<T = ()> = Result<T, String>;

/// The next work for one group.
enum Job {
    Attempt(QueueId),
    /// An attempt whose driver may be gone, and the reason for aborting it.
    Conclude(u64, &'static str),
    /// An attempt that has ended in the metadata, but not in the group.
    CleanUp(Move),
    CatchUp(MoveCommand),
}

/// The task that moves queues.
pub(super) struct Mover {
    pub(super) host: Arc<Host>,
}

impl Mover {
    /// Runs until the future is dropped.
    pub(super) async fn run(self) {
        let (mut changes, mut running) = (self.host.router.subscribe(), FuturesUnordered::new());
        let (mut busy, mut delayed) = (BTreeSet::new(), BTreeMap::<QueueId, Instant>::new());
        loop {
            delayed.retain(|_, until| *until > Instant::now());
            let shards: Vec<Shard> =
                self.host.shards.read().values().filter(|group| !busy.contains(&group.id)).cloned().collect();
            for group in shards.into_iter().filter(|group| group.is_leader()) {
                if let Some(job) = self.next_job(&group, &delayed) {
                    busy.insert(group.id);
                    running.push(Box::pin(self.run_job(group, job)));
                }
            }
            let is_idle = {
                let meta = self.host.meta.read();
                meta.moves().wanted.is_empty() && meta.moves().attempts.is_empty()
            };
            tokio::select! {
                Some((group, failed)) = running.next() => {
                    busy.remove(&group);
                    delayed.extend(failed);
                }
                _ = changes.changed() => {}
                () = self.host.rounds.next(if is_idle { IDLE_ROUND } else { rounds::SHORT }) => {}
            }
        }
    }

    fn next_job(&self, shard: &Shard, delayed: &BTreeMap<QueueId, Instant>) -> Option<Job> {
        let (epoch, attempt, transit) = {
            let machine = shard.machine.lock();
            (machine.queues().epoch(), machine.queues().last_attempt(), machine.queues().transit())
        };
        let (group, meta) = (shard.id, self.host.meta.read());
        let (moves, is_here) =
            (meta.moves(), |queue| meta.queue_by_id(queue).is_some_and(|queue| queue.group == group));
        if let Some((number, own)) = moves.attempts.iter().find(|(_, own)| own.from == group || own.to == group) {
            if own.from == group || own.phase == Phase::Committed {
                return Some(Job::Conclude(*number, "the leader of its group has changed"));
            }
            // A source that is down must not keep this group from its other moves.
            let is_heard = |node| node == self.host.node || self.host.liveness.silent_for(node) < STEP_TIMEOUT;
            let is_orphan = !moves.has_paused(*number) && !self.host.members.has_majority(own.from, is_heard);
            return is_orphan.then_some(Job::Conclude(*number, "its group has no majority"));
        }
        if epoch > moves.epoch(group) || attempt > moves.last_attempt {
            return Some(Job::CatchUp(MoveCommand::CatchUp { group, epoch, attempt }));
        }
        if let Some((attempt, inactive)) = transit {
            return Some(Job::CleanUp(Move::End { attempt, keep: inactive.is_some_and(is_here) }));
        }
        let is_ready =
            |to| !moves.is_busy(to) && meta.cluster().placements.get(&to).is_some_and(|placement| !placement.is_new);
        let mut wanted = moves.wanted.iter().filter(|(queue, wanted)| is_ready(wanted.to) && is_here(**queue));
        wanted.find(|(queue, _)| !delayed.contains_key(queue)).map(|(queue, _)| Job::Attempt(*queue))
    }

    /// Returns the group, and the queue of a failed attempt with the time of the next.
    async fn run_job(&self, shard: Shard, job: Job) -> (GroupId, Option<(QueueId, Instant)>) {
        let (group, mut failed) = (shard.id, None);
        let outcome = match job {
            Job::Attempt(queue) => self.attempt(&shard, queue).await.map(|is_aborted| {
                let failures = self
                    .host
                    .meta
                    .read()
                    .moves()
                    .wanted
                    .get(&queue)
                    .map(|wanted| wanted.failures)
                    .filter(|_| is_aborted);
                failed = failures.map(|count| {
                    (queue, Instant::now() + RETRY_DELAY * (1 << count.saturating_sub(1).min(RETRY_DOUBLINGS_MAX)))
                });
            }),
            Job::Conclude(attempt, error) => self.conclude(attempt, error).await,
            Job::CleanUp(end) => self.step(group, end, Blob::default()).await.map(drop),
            Job::CatchUp(command) => self.decide(command).await.map(drop),
        };
        if let Err(error) = outcome {
            tracing::debug!(group_id = %group, error, "cannot go on with the move of a queue yet");
            sleep(rounds::SHORT).await;
        }
        (group, failed)
    }

    /// Proposes a step to the metadata, and returns whether it was accepted.
    async fn decide(&self, command: MoveCommand) -> Outcome<bool> {
        let change = self.host.meta.change(&metadata::Command::Cluster(ClusterCommand::Move(command))).await;
        Ok(matches!(change.map_err(|error| error.to_string())?.reply, metadata::Reply::Done(_)))
    }

    /// Submits a step to a group at once. The future waits for its reply.
    fn step(&self, group: GroupId, step: Move, blob: Blob) -> impl Future<Output = Outcome<Reply>> + use<> {
        let (reply, limit) =
            (self.host.router.ask(group, Command::Move(step), blob), STEP_TIMEOUT + self.host.sync_of_cluster() * 4);
        async move {
            let why = match timeout(limit, reply).await {
                Err(_) => "did not answer in time",
                Ok(None) => "has changed its leader, or has none",
                Ok(Some(Reply::Refused(Refusal::TimesDiffer))) => {
                    "has another time than the queue: check the clocks of the nodes"
                }
                Ok(Some(Reply::Refused(Refusal::NoSuchQueue))) => "does not have the queue",
                Ok(Some(Reply::Refused(Refusal::Superseded))) => "has ended the attempt",
                Ok(Some(Reply::Refused(_))) => "has refused the state of the queue",
                Ok(Some(reply)) => return Ok(reply),
            };
            Err(format!("group {group} {why}"))
        }
    }
}

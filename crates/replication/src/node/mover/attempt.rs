//! The steps of one attempt to move a queue.

use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::{Attempt, MoveCommand, Phase};
use queue::{Export, Move};
use replication_core::{injected_bugs, metrics};
use tokio::time::Instant;
use types::{Blob, QueueId};

use super::{Mover, Outcome, Shard, copy::Copier};

/// The queue pauses after a round of copying that had less than this. Unit: bytes.
const LAST_ROUND_BYTES: usize = 2 * 1024 * 1024;
/// Each further round raises that limit by as much, so that a busy queue moves too.
const ROUNDS_MAX: usize = 24;
/// The segments of the state in flight. Each has about 256 KiB.
const SEGMENTS_IN_FLIGHT: usize = 16;
pub(super) const CANCELLED: &str = "the attempt was cancelled";

impl Mover {
    /// Begins an attempt and takes it to its end. Returns whether it was aborted.
    pub(super) async fn attempt(&self, source: &Shard, queue: QueueId) -> Outcome<bool> {
        let number = self.host.meta.read().moves().last_attempt + 1;
        let is_own = self.decide(MoveCommand::Begin { attempt: number, queue }).await?;
        let Some(attempt) = self.known_attempt(number).filter(|_| is_own) else { return Ok(false) };
        let Attempt { from, to, .. } = attempt;
        let mut copier = Copier::new(self, source, number, to);
        let outcome = match from == source.id {
            true => self.copy_and_commit(&mut copier, queue).await,
            false => Err(CANCELLED.to_owned()),
        };
        self.conclude(number, outcome.as_ref().err().map_or("", String::as_str)).await?;
        if let Ok(paused_at) = outcome {
            let (bytes, pause_ms) = (copier.bytes, paused_at.elapsed().as_millis());
            tracing::info!(queue = ?self.name_of_queue(queue), %from, %to, bytes, pause_ms, "moved a queue to another group");
        }
        Ok(outcome.is_err())
    }

    /// Aborts an attempt for that reason unless it has committed, has the queue's group activate the queue, and ends the attempt.
    /// The other group drops its copy when it sees that.
    pub(super) async fn conclude(&self, number: u64, error: &str) -> Outcome {
        if let Some(Attempt { queue, from, to, phase: Phase::Copying | Phase::HandingOver }) =
            self.known_attempt(number)
            && self.decide(MoveCommand::Abort(number, error.to_owned())).await?
        {
            tracing::warn!(queue = ?self.name_of_queue(queue), %from, %to, error, "aborted an attempt to move a queue, which stays in use");
            metrics::move_aborted();
        }
        let decided = self.known_attempt(number);
        let group = match decided {
            Some(Attempt { to, phase: Phase::Committed, .. }) => to,
            Some(Attempt { from, phase: Phase::Aborted, .. }) => from,
            Some(_) | None => return Ok(()),
        };
        let has_paused = self.host.meta.read().moves().has_paused(number);
        if has_paused {
            self.step(group, Move::End { attempt: number, keep: true }, Blob::default()).await?;
        }
        if self.known_attempt(number).is_some_and(|now| Some(now) != decided) {
            return Err("a recovery has given the queue back to its source".to_owned());
        }
        self.decide(MoveCommand::End(number)).await.map(drop)
    }

    /// Returns when the queue began to pause.
    async fn copy_and_commit(&self, copier: &mut Copier<'_>, queue: QueueId) -> Outcome<Instant> {
        let (source, attempt, to) = (copier.source, copier.attempt, copier.to);
        let step = |group, step| self.step(group, step, Blob::default());
        // An empty queue is not paused for a group that does not answer, either.
        step(to, Move::End { attempt: 0, keep: false }).await?;
        let copied = copy_until_near(copier, queue).await?;
        let stale = injected_bugs::hand_over_stale_state().then_some(copied);

        let paused_at = Instant::now();
        self.decide(MoveCommand::HandOver(attempt)).await?.then_some(()).ok_or(CANCELLED)?;
        step(source.id, Move::Freeze { attempt, queue }).await?;
        let frozen = source.machine.lock().queues().export_frozen(attempt);
        let mut frozen = stale.or(frozen).ok_or("the leader of its group has changed")?;
        copier.copy_new(&frozen).await?;
        {
            let meta = self.host.meta.read();
            frozen.retain_sources(|source| source >= meta.next_queue_id() || meta.queue_by_id(source).is_some());
        }
        let segments = copier.encode(frozen).await?.into_iter().map(|segment| Move::State { attempt, segment });
        let steps: Vec<Move> = segments.chain([Move::Prepare { attempt }]).collect();
        stream::iter(steps).map(|next| step(to, next)).buffered(SEGMENTS_IN_FLIGHT).try_collect::<Vec<_>>().await?;
        self.decide(MoveCommand::Commit(attempt)).await?.then_some(()).ok_or(CANCELLED)?;
        metrics::queue_moved();
        Ok(paused_at)
    }

    fn known_attempt(&self, number: u64) -> Option<Attempt> {
        self.host.meta.read().moves().attempts.get(&number).copied()
    }

    fn name_of_queue(&self, queue: QueueId) -> String {
        self.host.meta.read().queue_by_id(queue).map(|queue| queue.name.to_string_lossy()).unwrap_or_default()
    }
}

/// Copies the backlog, then what has come meanwhile, and so on. Returns the queue as the last round found it.
async fn copy_until_near(copier: &mut Copier<'_>, queue: QueueId) -> Outcome<Export> {
    for round in 1..=ROUNDS_MAX {
        let export = copier.source.machine.lock().queues().export(queue).ok_or("its group does not have the queue")?;
        if copier.copy_new(&export).await? < round * LAST_ROUND_BYTES {
            return Ok(export);
        }
    }
    Err("the queue grows faster than it is copied: slow its publishers down".to_owned())
}

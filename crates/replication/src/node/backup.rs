//! Takes a backup of the running cluster (ADR 0060). This node directs it, and each group's [`leader`] writes its part.
//!
//! All leaders pause, and none goes on before all have. So the archive has the state of one moment.

mod leader;
mod pages;
mod recent;
mod round;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use archive::{Base, Manifest};
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use prost::Message as _;
use proto::generated::peer::{BackupReply, BackupRequest, backup_request::Step};
use proto::requests::PeerRequest;
use replication_core::api::{BoxFuture, Groups};
use telemetry::TaskKind;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};
use types::{GroupId, NodeId};

pub(super) use self::leader::{Tasks, answer};
use super::{Inner, Replication, admin::NO_MAJORITY_ADVICE};

/// The longest pause in each attempt at a cut. Slow disks need the later ones. Unit: milliseconds.
const PAUSES_MS: [u64; 6] = [250, 250, 500, 1000, 2000, 4000];
const RETRY_DELAY: Duration = Duration::from_secs(1);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// The reason why a backup has failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct BackupError(String);

/// A cut of the cluster that is being read. The nodes keep its messages until it is dropped.
#[derive(Debug)]
pub struct Backup {
    replication: Replication,
    manifest: Manifest,
    /// The source of each of the groups that are left.
    sources: VecDeque<Source>,
    _keep_alive: oneshot::Sender<()>,
}

#[derive(Clone, Copy, Debug)]
enum Source {
    Leader(NodeId),
    /// This group is unavailable, and is written without state.
    Absent(u32),
}

/// What a cut may do without.
#[derive(Clone, Copy, Debug)]
enum Scope<'a> {
    /// Nothing.
    Whole,
    /// The shard groups without a majority.
    Available,
    /// What the reader has, and the shard groups that cannot take part at once.
    Round(&'a Base),
}

impl Replication {
    /// Takes a cut of all replicated groups. It has every change that was confirmed before the call.
    ///
    /// # Errors
    /// When a group has no leader that can take part, in several attempts.
    pub fn backup(&self) -> BoxFuture<Result<Backup, BackupError>> {
        self.take_backup(Scope::Whole)
    }

    /// Does as [`Replication::backup`], but leaves out the shard groups that have no majority. The manifest names them.
    ///
    /// # Errors
    /// When another group has no leader that can take part, in several attempts.
    pub fn backup_of_available(&self) -> BoxFuture<Result<Backup, BackupError>> {
        self.take_backup(Scope::Available)
    }

    fn take_backup(&self, scope: Scope<'static>) -> BoxFuture<Result<Backup, BackupError>> {
        let this = self.clone();
        Box::pin(async move {
            let [earlier @ .., last] = PAUSES_MS;
            for pause_ms_max in earlier {
                match this.cut(pause_ms_max, scope).await {
                    Ok(backup) => return Ok(backup),
                    Err(error) => tracing::info!(%error, "cannot take the cut of a backup, trying again"),
                }
                sleep(RETRY_DELAY).await;
            }
            this.cut(last, scope).await
        })
    }

    fn source_of(&self, group: GroupId, scope: Scope<'_>) -> Result<Source, BackupError> {
        if self.0.is_empty(group) && group != GroupId::META && !self.is_available(group) {
            return Ok(Source::Absent(group.0));
        }
        let is_lost = self.lost_majority().is_some_and(|lost| lost.groups.contains(&group));
        if let Some(leader) = self.leader(group).filter(|node| self.is_node_up(*node) && !is_lost) {
            return Ok(Source::Leader(leader));
        }
        let advice = match scope {
            _ if group == GroupId::META => NO_MAJORITY_ADVICE,
            Scope::Round(_) => return Ok(Source::Absent(group.0)),
            Scope::Available if is_lost => return Ok(Source::Absent(group.0)),
            _ if is_lost => "start its nodes, or leave its messages out with --skip-unavailable",
            _ => "try again in a moment",
        };
        Err(BackupError(format!("group {group} has no leader: {advice}")))
    }

    async fn cut(&self, pause_ms_max: u64, scope: Scope<'_>) -> Result<Backup, BackupError> {
        let (inner, id) = (&self.0, rand::random::<u64>() | 1);
        // The queues would stay paused until the metadata is idle too.
        inner.host.meta.busy().await_all(ANSWER_TIMEOUT).await;
        let shards = inner.host.shard_count();
        let mut led = BTreeMap::<NodeId, Vec<u32>>::new();
        for group in 0..=shards {
            if let Source::Leader(leader) = self.source_of(GroupId(group), scope)? {
                led.entry(leader).or_default().push(group);
            }
        }
        let led = inner.reach_leaders(id, led, scope).await?;
        let (_keep_alive, ended) = oneshot::channel();
        let keeping = keep_alive(Arc::clone(inner), id, led.keys().copied().collect(), ended);
        telemetry::spawn(TaskKind::Background, "backup", keeping);
        let base = if let Scope::Round(base) = scope { Some(base) } else { None };
        let ask_all = |step, limit| {
            let base = base.filter(|_| step == Step::Pause).map(Base::encode).unwrap_or_default();
            try_join_all(led.iter().map(move |(node, groups)| {
                inner.ask_backup(
                    *node,
                    BackupRequest { groups: groups.clone(), pause_ms_max, base: base.clone(), ..request(id, step) },
                    limit,
                )
            }))
        };
        ask_all(Step::Pause, Duration::from_millis(pause_ms_max) + RETRY_DELAY).await?;
        let time_ms = inner.host.clock.now().0;
        let cuts = ask_all(Step::Cut, ANSWER_TIMEOUT).await?;
        if cuts.iter().any(|cut| cut.shards > shards) {
            return Err(BackupError("a group was added meanwhile".to_owned()));
        }
        let source_of = |group| {
            let has_taken_part = !cuts.iter().any(|cut| cut.left_out.contains(&group));
            let leader = led.iter().find(|(_, groups)| has_taken_part && groups.contains(&group));
            leader.map_or(Source::Absent(group), |(node, _)| Source::Leader(*node))
        };
        let is_left_out = |group: &u32| matches!(source_of(*group), Source::Absent(_)) && is_needed(*group, &cuts);
        let left_out = Vec::from_iter((0..=shards).filter(is_left_out));
        if let (Some(group), Scope::Whole) = (left_out.first(), scope) {
            return Err(BackupError(format!("group {group} has no leader")));
        }
        let mut manifest = Manifest {
            origin: None,
            left_out,
            id,
            time_ms,
            shards,
            blobs: cuts.iter().map(|cut| cut.blobs).sum(),
            pause_us: cuts.iter().map(|cut| cut.pause_us).max().unwrap_or(0),
            cluster_name: inner.host.config.cluster_name.clone(),
        };
        manifest.origin = base.map(|base| round::origin(inner, base, &manifest, &cuts)).transpose()?;
        Ok(Backup { replication: self.clone(), manifest, sources: (0..=shards).map(source_of).collect(), _keep_alive })
    }
}

impl Backup {
    /// Returns the manifest, with which the archive begins.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Returns the next frames after the manifest; `None` after the last. Not cancel safe.
    ///
    /// # Errors
    /// When a node has stopped, or has given the backup up. It cannot be continued then.
    pub async fn next_frames(&mut self) -> Result<Option<Bytes>, BackupError> {
        let node = match self.sources.front().copied() {
            None => return Ok(None),
            Some(Source::Leader(node)) => node,
            Some(Source::Absent(group)) => {
                self.sources.pop_front();
                let Manifest { id, origin, left_out, .. } = &self.manifest;
                let write =
                    if origin.is_some() && left_out.contains(&group) { pages::only_end } else { pages::without_state };
                return Ok(Some(write(*id, group)));
            }
        };
        let mut pages = Vec::new();
        loop {
            let reply =
                self.replication.0.ask_backup(node, request(self.manifest.id, Step::Read), ANSWER_TIMEOUT).await?;
            pages.push(reply.page);
            if reply.ends_group {
                self.sources.pop_front();
            }
            if reply.ends_frame {
                return Ok(if pages.len() == 1 { pages.pop() } else { Some(pages.concat().into()) });
            }
        }
    }
}

impl Inner {
    fn is_empty(&self, group: GroupId) -> bool {
        self.host.meta.read().queue_count_in_group(group) == 0
    }

    /// Opens the connections, and finds nodes that cannot take part, before any group waits. Returns the others, each with
    /// the groups that it leads.
    async fn reach_leaders(
        &self,
        id: u64,
        led: BTreeMap<NodeId, Vec<u32>>,
        scope: Scope<'_>,
    ) -> Result<BTreeMap<NodeId, Vec<u32>>, BackupError> {
        let reach = |(node, groups): (NodeId, Vec<u32>)| async move {
            match self.ask_backup(node, request(id, Step::KeepAlive), KEEP_ALIVE_INTERVAL).await {
                Ok(_) => Ok(Some((node, groups))),
                Err(error) if matches!(scope, Scope::Round(_)) && !groups.contains(&GroupId::META.0) => {
                    tracing::info!(%error, ?groups, "a round of backups leaves groups out");
                    Ok(None)
                }
                Err(error) => Err(error),
            }
        };
        Ok(try_join_all(led.into_iter().map(reach)).await?.into_iter().flatten().collect())
    }

    async fn ask_backup(
        &self,
        node: NodeId,
        request: BackupRequest,
        limit: Duration,
    ) -> Result<BackupReply, BackupError> {
        let failed = |why: &str| BackupError(format!("node {}: {why}", self.host.members.name(node)));
        let id = request.id;
        let answer = self.host.asking.request(node, PeerRequest::Backup(request), limit).await;
        match BackupReply::decode(answer.map_err(|error| failed(&error.to_string()))?) {
            Ok(reply) if reply.id == id && reply.error.is_empty() => Ok(reply),
            Ok(reply) if reply.id == id => Err(failed(&reply.error)),
            _ => Err(failed("its version has no backups; upgrade it")),
        }
    }
}

fn request(id: u64, step: Step) -> BackupRequest {
    BackupRequest { id, step: step.into(), ..BackupRequest::default() }
}

/// Tells the nodes that a backup goes on, and then that it has ended. A node that misses this times out.
async fn keep_alive(inner: Arc<Inner>, id: u64, nodes: Vec<NodeId>, mut ended: oneshot::Receiver<()>) {
    let tell =
        |step| join_all(nodes.iter().map(|node| inner.ask_backup(*node, request(id, step), KEEP_ALIVE_INTERVAL)));
    while timeout(KEEP_ALIVE_INTERVAL, &mut ended).await.is_err() {
        tell(Step::KeepAlive).await;
    }
    tell(Step::End).await;
}

/// Returns whether a backup is partial without a group. A decision stays in its group when the last queue moves away.
fn is_needed(group: u32, cuts: &[BackupReply]) -> bool {
    let is_empty = cuts.iter().any(|cut| cut.empty_groups.contains(&group));
    !is_empty || cuts.iter().any(|cut| cut.deciding_groups.contains(&group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_without_queues_is_needed_while_it_decides_a_transaction() {
        let cuts = [
            BackupReply { empty_groups: vec![2, 3], ..BackupReply::default() },
            BackupReply { deciding_groups: vec![3], ..BackupReply::default() },
        ];
        assert_eq!([1, 2, 3].map(|group| is_needed(group, &cuts)), [true, false, true]);
    }
}

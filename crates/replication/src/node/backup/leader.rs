//! A node's part in a backup: one task that pauses the groups which it leads, keeps their state, and serves it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use archive::{Base, Mark};
use bytes::Bytes;
use futures_util::future::{join, join_all};
use parking_lot::Mutex;
use prost::Message as _;
use proto::generated::peer::{BackupMark, BackupReply, BackupRequest, backup_request::Step};
use replication_core::{
    api::AlarmKind,
    blocking,
    bodies::Body,
    machine::Machine,
    meta::machine::MetaMachine,
    queues::shard::ShardMachine,
    raft::{batcher::Pause, group::Group},
};
use telemetry::TaskKind;
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, timeout, timeout_at},
};
use types::GroupId;

use super::{
    pages::{Pages, Unreadable},
    recent::Recent,
};
use crate::node::Inner;

const BACKUPS_MAX: usize = 4;
/// The time without a request after which a backup is given up.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(5);
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);
const NOT_LEADER: &str = "the leader of a group has changed";

type Reply = Result<BackupReply, String>;
type Asker = oneshot::Sender<Reply>;

/// The backups in which this node takes part.
#[derive(Debug, Default)]
pub(in crate::node) struct Tasks {
    by_id: Mutex<BTreeMap<u64, mpsc::Sender<(Step, Asker)>>>,
    /// The time of the last round that a follower has stored.
    pub(super) stored_ms: AtomicU64,
    recent: Recent,
}

struct Task {
    inner: Arc<Inner>,
    id: u64,
    requests: mpsc::Receiver<(Step, Asker)>,
    /// The sender of the request that is being worked on.
    asker: Option<Asker>,
}

struct Paused<M: Machine> {
    group: Arc<Group<M>>,
    term: Option<u64>,
    pause: Option<Pause>,
}

/// The times at which a round goes on without the shard groups that are not ready. They leave room to ask for the cut.
#[derive(Clone, Copy)]
struct Patience {
    idle_at: Instant,
    written_at: Instant,
}

/// Answers the node that directs a backup.
pub(in crate::node) async fn answer(inner: Arc<Inner>, request: BackupRequest) -> Bytes {
    let id = request.id;
    if request.stored_ms > 0 {
        inner.backups.stored_ms.store(request.stored_ms, Ordering::Relaxed);
    }
    let reply = match request.step() {
        Step::NoteRound | Step::RecallRound => answer_of_round(inner, request).await,
        _ => pass_on(inner, request).await,
    };
    let reply = reply.unwrap_or_else(|error| BackupReply { error, ..BackupReply::default() });
    BackupReply { id, ..reply }.encode_to_vec().into()
}

async fn answer_of_round(inner: Arc<Inner>, request: BackupRequest) -> Reply {
    let store = Arc::clone(&inner.host.store);
    let is_noted = blocking::read(store.is_in_memory(), move || match request.step() {
        Step::NoteRound => inner.backups.recent.note(&*store, request.base_id, request.id).map(|()| true),
        _ => Recent::has(&*store, request.id),
    });
    let is_noted = is_noted.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    is_noted.then(BackupReply::default).ok_or_else(|| "it does not know that round".to_owned())
}

async fn pass_on(inner: Arc<Inner>, request: BackupRequest) -> Reply {
    let (id, step, (asker, reply)) = (request.id, request.step(), oneshot::channel());
    {
        let mut tasks = inner.backups.by_id.lock();
        tasks.retain(|_, task| !task.is_closed());
        if inner.host.alarms.standing().contains(&(inner.identity.node, AlarmKind::Disk)) {
            tasks.clear();
            return Err("it has a disk alarm, and could free no space during a backup".to_owned());
        }
        match (tasks.get(&id), step) {
            (_, Step::End) => drop((tasks.remove(&id), asker)),
            (Some(task), _) => drop(task.try_send((step, asker))),
            (None, Step::KeepAlive | Step::Pause) if tasks.len() >= BACKUPS_MAX => {
                return Err(format!("it takes part in {BACKUPS_MAX} backups already"));
            }
            (None, Step::Pause) => {
                let (sender, requests) = mpsc::channel(64);
                tasks.insert(id, sender);
                let task = Task { inner: Arc::clone(&inner), id, requests, asker: Some(asker) };
                telemetry::spawn(TaskKind::Background, "backup of groups", task.run(request));
            }
            (None, _) => drop(asker),
        }
    }
    if matches!(step, Step::KeepAlive | Step::End) {
        return Ok(BackupReply::default());
    }
    reply.await.map_err(|_| "it has given the backup up after a timeout, a restart or a disk alarm")?
}

impl Task {
    async fn run(mut self, request: BackupRequest) {
        if let Err(error) = self.serve(&request).await {
            self.reply(Err(error));
        }
    }

    async fn serve(&mut self, request: &BackupRequest) -> Result<(), String> {
        let mut groups = self.cut(request).await?;
        let mut repair_limit = REPAIR_TIMEOUT;
        while let Some(mut pages) = groups.pop_front() {
            self.expect(Step::Read).await?;
            let page = loop {
                let page;
                (page, pages) = self.blocking(move || (pages.next_page(), pages)).await?;
                match page {
                    Ok(page) => break page,
                    Err(unreadable) => match self.repaired(unreadable, repair_limit).await {
                        // An empty blob tells the reader of a round what it lacks. It asks again with the next.
                        Err(_) if !request.base.is_empty() => {
                            pages.repaired = Some(Bytes::new());
                            repair_limit = Duration::ZERO;
                        }
                        blob => pages.repaired = Some(blob?),
                    },
                }
            };
            if !page.ends_group {
                groups.push_front(pages);
            }
            self.reply(Ok(page));
        }
        Ok(())
    }

    /// Returns the bodies of an entry once they are repaired, if none of its messages was consumed since the cut.
    async fn repaired(
        &self,
        Unreadable { group, index, references }: Unreadable,
        limit: Duration,
    ) -> Result<Bytes, String> {
        let shard = self.inner.host.shards.read().get(&group).cloned().ok_or(NOT_LEADER)?;
        let body = shard.bodies.read_repaired(index, limit).await;
        let is_unchanged = Some(shard.machine.lock().queues().reference_count(index)) == references;
        let lacks = format!("its store lacks the messages of entry {index} of group {group}");
        match body {
            Body::Found(blob) if is_unchanged => Ok(blob.as_bytes().clone()),
            Body::Found(_) | Body::Consumed | Body::Awaited => {
                Err(format!("{lacks}, try again when they are repaired"))
            }
            Body::Lost => Err(format!("{lacks}, see `quorate ctl disks status`")),
        }
    }

    async fn cut(&mut self, request: &BackupRequest) -> Result<VecDeque<Pages>, String> {
        let base = Some(request.base.clone()).filter(|base| !base.is_empty());
        let base = base.map(|base| Base::decode(base).ok_or("it cannot read what the follower has")).transpose()?;
        let (begin, inner, id) = (Instant::now(), Arc::clone(&self.inner), self.id);
        let limit = Duration::from_millis(request.pause_ms_max);
        let patience = base.is_some().then(|| Patience::within(begin, limit));
        let paused = timeout_at(begin + limit, self.pause(&request.groups, patience));
        let (mut meta, mut shards) = paused.await.map_err(|_| "its groups did not finish their writes in time")??;
        let view = inner.host.store.view_blobs().ok_or("its store cannot be backed up")?;
        let (mut groups, mut blobs) = (VecDeque::new(), 0);
        let (mut deciding_groups, mut marks, mut generation) = (BTreeSet::new(), Vec::new(), 0);
        for shard in &mut shards {
            let queues = shard.resume(|machine| machine.queues().clone())?;
            blobs += queues.live_entries();
            deciding_groups
                .extend(queues.prepared().iter().filter_map(|one| one.header.groups.first()).map(|group| group.0));
            let (group, mark) = (shard.group.id, shard.mark(queues.next_index()));
            marks.push(mark);
            groups.push_back(if is_held(base.as_ref(), mark) {
                Pages::of_segments(id, group, Vec::new(), Arc::clone(&view))
            } else {
                Pages::of_shard(id, group, queues, Arc::clone(&view), base.as_ref())
            });
        }
        let pause_us = u64::try_from(begin.elapsed().as_micros()).unwrap_or(u64::MAX);
        let mut empty_groups = Vec::new();
        // Large metadata takes a while to encode. Only declarations wait for that.
        if let Some(meta) = &mut meta {
            empty_groups.extend((1..=inner.host.shard_count()).filter(|group| inner.is_empty(GroupId(*group))));
            generation = inner.host.meta.read().cluster().generation;
            let mark = meta.mark(meta.group.machine.lock().next_index().unwrap_or(0));
            marks.push(mark);
            let encode = move || proto::metadata::encode_snapshot(&inner.host.meta.read());
            let segments = if is_held(base.as_ref(), mark) { Vec::new() } else { self.blocking(encode).await? };
            meta.resume(|_| ())?;
            groups.push_front(Pages::of_segments(id, GroupId::META, segments, view));
        }
        let (of_meta, of_shards) =
            join(join_all(meta.iter().map(Paused::has_led)), join_all(shards.iter().map(Paused::has_led))).await;
        if of_meta.contains(&false) || of_shards.contains(&false) {
            return Err(NOT_LEADER.to_owned());
        }
        let is_left_out = |group: &u32| marks.iter().all(|mark| mark.group != *group);
        self.reply(Ok(BackupReply {
            left_out: request.groups.iter().copied().filter(is_left_out).collect(),
            blobs,
            pause_us,
            empty_groups,
            marks,
            generation,
            deciding_groups: deciding_groups.into_iter().collect(),
            shards: self.inner.host.shard_count(),
            ..BackupReply::default()
        }));
        Ok(groups)
    }

    /// Pauses the groups, and returns when those of all other nodes are paused too. With `patience` it returns only the
    /// shard groups that were ready in time.
    async fn pause(
        &mut self,
        groups: &[u32],
        patience: Option<Patience>,
    ) -> Result<(Option<Paused<MetaMachine>>, Vec<Paused<ShardMachine>>), String> {
        let (mut meta, mut shards) = (None, Vec::new());
        for group in groups.iter().copied().map(GroupId) {
            match group {
                GroupId::META => meta = Some(Paused::new(self.inner.host.meta_group.get())?),
                group => match Paused::new(self.inner.host.shards.read().get(&group)) {
                    Err(_) if patience.is_some() => {}
                    shard => shards.push(shard?),
                },
            }
        }
        if let Some(meta) = &mut meta {
            meta.idle().await?;
        }
        if let Some(Patience { idle_at, written_at }) = patience {
            // A group that has not become idle has no term.
            join_all(shards.iter_mut().map(|shard| timeout_at(idle_at, shard.idle()))).await;
            shards.retain(|shard| shard.term.is_some());
            if !shards.is_empty() && !matches!(timeout_at(written_at, self.written()).await, Ok(Ok(()))) {
                shards.clear();
            }
        } else {
            for shard in &mut shards {
                shard.idle().await?;
            }
            self.written().await.map_err(|error| error.to_string())?;
        }
        self.reply(Ok(BackupReply::default()));
        self.expect(Step::Cut).await.map(|()| (meta, shards))
    }

    /// Waits for the disk. The followers alone may have committed an entry that this node has yet to write.
    async fn written(&self) -> Result<(), storage::Error> {
        let (sender, written) = oneshot::channel();
        self.inner.host.store.barrier(Box::new(move |result| drop(sender.send(result))));
        written.await.unwrap_or(Err(storage::Error::Closed))
    }

    async fn expect(&mut self, wanted: Step) -> Result<(), String> {
        while let Ok(Some((step, asker))) = timeout(IDLE_TIMEOUT, self.requests.recv()).await {
            if step == wanted {
                self.asker = Some(asker);
                return Ok(());
            }
        }
        Err("the backup has ended".to_owned())
    }

    fn reply(&mut self, reply: Reply) {
        if let Some(asker) = self.asker.take() {
            // An asker that has timed out needs no reply.
            asker.send(reply).ok();
        }
    }

    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        blocking::read(self.inner.host.store.is_in_memory(), work).await.map_err(|error| error.to_string())
    }
}

/// Returns whether the reader of a round has all of a group as it is now.
fn is_held(base: Option<&Base>, BackupMark { group, term, next_index }: BackupMark) -> bool {
    let held = base.and_then(|base| base.of_group(group));
    held.is_some_and(|(mark, wanted)| mark == Mark { term, next_index } && wanted.is_empty())
}

impl Patience {
    fn within(begin: Instant, limit: Duration) -> Self {
        Patience { idle_at: begin + limit * 3 / 5, written_at: begin + limit * 4 / 5 }
    }
}

impl<M: Machine> Paused<M> {
    fn mark(&self, next_index: u64) -> BackupMark {
        BackupMark { group: self.group.id.0, term: self.term.unwrap_or(0), next_index }
    }

    fn new(group: Option<&Arc<Group<M>>>) -> Result<Self, &'static str> {
        let group = Arc::clone(group.filter(|group| group.is_leader()).ok_or(NOT_LEADER)?);
        Ok(Paused { pause: Some(group.batcher.pause()), term: None, group })
    }

    async fn idle(&mut self) -> Result<(), &'static str> {
        self.term = self.pause.as_mut().ok_or(NOT_LEADER)?.idle().await;
        self.term.map(drop).ok_or(NOT_LEADER)
    }

    /// Reads the state that the group has had since it became idle, and lets it go on.
    fn resume<T>(&mut self, read: impl FnOnce(&M) -> T) -> Result<T, &'static str> {
        let machine = self.group.machine.lock();
        self.pause.take().filter(Pause::is_unchanged).map(|_pause| read(&machine)).ok_or(NOT_LEADER)
    }

    /// Returns whether no other node can have committed an entry since the pause began.
    async fn has_led(&self) -> bool {
        self.group.still_leads(LEADERSHIP_TIMEOUT).await && self.group.batcher.leading() == self.term
    }
}

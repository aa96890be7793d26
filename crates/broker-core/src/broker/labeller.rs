//! Labels the messages of the queues with groups or selectors that this node leads (ADR 0078). Each queue with work has a task.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use message::{Format, Stored, amqp10::Sections};
use metadata::GroupKey;
use parking_lot::Mutex;
use queue::{Command, Label, LabelJob, Labels};
use replication::Answer;
use telemetry::TaskKind;
use tokio::{sync::Semaphore, time::sleep};
use types::{Blob, GroupId, QueueId, ShortStr};

use crate::{
    TimeSlice,
    message::labels::{HashedColumn, group_of},
    services::{Backend, Services},
};

/// The most jobs whose messages are in memory at once.
const JOBS_MAX: usize = 4;
/// The time slices after which a job ends early, so that a slow selector keeps no other queue waiting.
const SLICES_MAX: u32 = 4;
/// The pause while the broker is not attached, or the group has no majority.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// The most queues whose compiled columns outlive their task. A quiet queue would compile them for each message.
const KEPT_MAX: usize = 32;
/// Definitions up to this size in all are cheap to compile again. Unit: bytes.
const CHEAP_BYTES: usize = 4096;

/// The definition that each column number has had last, compiled.
type Columns = BTreeMap<u8, (Bytes, Option<HashedColumn>)>;

/// The tasks of a node.
#[derive(Debug, Default)]
pub(super) struct Labellers {
    /// For each task, whether work was reported since it last looked.
    tasks: Mutex<BTreeMap<(GroupId, QueueId), bool>>,
    /// By group, since reads from a group with a slow disk must not hold up the others.
    permits: Mutex<BTreeMap<GroupId, Arc<Semaphore>>>,
    /// The costly columns of the tasks that ended last.
    kept: Mutex<VecDeque<(QueueId, Columns)>>,
}

#[derive(Debug)]
struct Labeller {
    group: GroupId,
    queue: QueueId,
    permits: Arc<Semaphore>,
    columns: Columns,
}

/// The time that a job has taken.
#[derive(Debug, Default)]
struct Effort {
    slice: TimeSlice,
    slices: u32,
}

impl Labellers {
    pub(super) fn wake(self: &Arc<Self>, services: &Arc<Services>, group: GroupId, queue: QueueId) {
        if self.tasks.lock().insert((group, queue), true).is_some() {
            return;
        }
        let permits =
            Arc::clone(self.permits.lock().entry(group).or_insert_with(|| Arc::new(Semaphore::new(JOBS_MAX))));
        let mut labeller = Labeller { group, queue, permits, columns: self.take_kept(queue).unwrap_or_default() };
        let all = Arc::clone(self);
        let services = Arc::clone(services);
        telemetry::spawn(TaskKind::Background, "labeller", async move {
            while services.attached().is_none() {
                sleep(RETRY_PAUSE).await;
            }
            while all.take_report((group, queue)) {
                while labeller.do_job(services.backend()).await {}
            }
            all.keep(queue, labeller.columns);
        });
    }

    fn take_kept(&self, queue: QueueId) -> Option<Columns> {
        let mut kept = self.kept.lock();
        let at = kept.iter().position(|(other, _)| *other == queue)?;
        kept.remove(at).map(|(_, columns)| columns)
    }

    fn keep(&self, queue: QueueId, columns: Columns) {
        if columns.values().map(|(definition, _)| definition.len()).sum::<usize>() > CHEAP_BYTES {
            let mut kept = self.kept.lock();
            kept.push_front((queue, columns));
            kept.truncate(KEPT_MAX);
        }
    }

    /// Returns false, and forgets the task, if no work was reported.
    fn take_report(&self, task: (GroupId, QueueId)) -> bool {
        let mut tasks = self.tasks.lock();
        let is_reported = tasks.insert(task, false) == Some(true);
        if !is_reported {
            tasks.remove(&task);
        }
        is_reported
    }
}

impl Labeller {
    /// Returns false if there was no job.
    async fn do_job(&mut self, backend: &Backend) -> bool {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let result = match backend.groups.label_job(self.group, self.queue).await {
            Some((job, Answer::Peeked(page))) => Ok(self.evaluate(job, page.records).await),
            Some((_, Answer::Repairing { retry_after })) => Err(retry_after),
            Some(_) | None => return false,
        };
        drop(permit);
        match result {
            Ok(labels) => {
                let command = Command::Label { queue: self.queue, labels: Box::new(labels) };
                let address =
                    backend.metadata.read().queue_by_id(self.queue).map_or(self.group, metadata::Queue::address);
                // Labels that were not applied are the next job again.
                if backend.ask(address, vec![command], Blob::default()).await.is_err() {
                    sleep(RETRY_PAUSE).await;
                }
            }
            Err(pause) => sleep(pause).await,
        }
        true
    }

    async fn evaluate(&mut self, job: LabelJob, records: Vec<Bytes>) -> Labels {
        let mut effort = Effort::default();
        if job.scan.is_none() {
            self.columns.retain(|number, _| job.columns.iter().any(|(used, _)| used == number));
        }
        for (number, definition) in &job.columns {
            if self.columns.get(number).is_none_or(|(known, _)| known != definition) {
                self.columns.insert(*number, (definition.clone(), HashedColumn::compile(definition)));
                effort.pace().await;
            }
        }
        let key = job.group_key.as_ref().and_then(|key| GroupKey::parse(key.as_bytes()));
        let mut labels = Labels { round: job.round, scan: job.scan, messages: Vec::new() };
        effort.slices = 0;
        for (&(position, _), record) in job.messages.iter().zip(records) {
            if effort.slices >= SLICES_MAX {
                labels.scan.iter_mut().for_each(|scan| scan.end = position);
                break;
            }
            let mut label = Label { position, ..Label::default() };
            // A lost message has no record. It is withheld next, and labelled again if it is found.
            if let Ok(stored) = Stored::decode(record) {
                label.group = key.map_or(0, |key| group_of(key, &stored));
                label.values = self.values_of(stored, &job.columns, &mut effort).await;
            }
            if labels.scan.is_none() || !label.values.is_empty() {
                labels.messages.push(label);
            }
            effort.pace().await;
        }
        labels
    }

    async fn values_of(&self, stored: Stored, columns: &[(u8, Bytes)], effort: &mut Effort) -> Vec<(u8, u64)> {
        let mut values = Vec::new();
        if columns.is_empty() {
            return values;
        }
        let Ok(converted) = stored.into_format(Format::Amqp10, &ShortStr::EMPTY) else { return values };
        let sections = Sections::scan(&[&converted.message.properties, &converted.message.body]).unwrap_or_default();
        for (number, _) in columns {
            if let Some((_, Some(column))) = self.columns.get(number) {
                values.extend(column.value(&sections).map(|value| (*number, value)));
            }
            effort.pace().await;
        }
        values
    }
}

impl Effort {
    async fn pace(&mut self) {
        if self.slice.is_over() {
            self.slices += 1;
            self.slice.pass().await;
        }
    }
}

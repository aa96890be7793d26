//! The way of dead letters: rewritten, routed, gathered per target group, submitted.

mod answers;

use std::sync::Arc;

use message::{DeadLetter, Stored};
use metadata::{DeadLetterStrategy, Machine};
use origin::Sender;
use queue::{Command, DeadLetterSource, EnqueueOptions, ParkCause};
use replication::{DeadLetterBatch, injected_bugs};
use routing::Routes;
use tokio::time::Instant;
use tracing::error;
use types::{GroupId, QueueId, SeqRange, SessionId, ShortStr};

use super::{
    Input,
    parked::ParkedQueues,
    pending::{Chunk, Finished, Pending, Source},
    retry::Retries,
    router::{self, Router},
    settings::{self, Settings, Way},
    targets::Targets,
    waiting::{Letters, Waiting},
};
use crate::{
    message::{
        batch::Batch,
        guard::Guard,
        options,
        route::{Asks, Route},
    },
    services::{Backend, deduplicating::keys::KeyFinder},
    time_slice::TimeSlice,
};

/// So many letters of a queue are forwarded together even if the time slice is over: each chunk costs an entry.
const LETTERS_MIN: usize = 8;

/// The state of the task.
#[derive(Debug)]
pub(crate) struct Worker {
    session: SessionId,
    pending: Pending,
    waiting: Waiting,
    retries: Retries,
    parked: ParkedQueues,
    routes: Routes,
    keys: KeyFinder,
    /// The queues that were just held, because a letter of theirs has no route by metadata that may be stale.
    unchecked: Vec<QueueId>,
}

/// A chunk in the making.
struct Draft {
    batch: Batch,
    letters: Vec<(u64, Targets)>,
}

impl Worker {
    /// Makes a worker without letters, which submits in that session.
    pub(crate) fn new(session: SessionId) -> Self {
        Worker {
            session,
            pending: Pending::default(),
            waiting: Waiting::default(),
            retries: Retries::default(),
            parked: ParkedQueues::default(),
            routes: Routes::new(),
            keys: KeyFinder::default(),
            unchecked: Vec::new(),
        }
    }

    /// Acts on what has come.
    pub(crate) fn take(&mut self, backend: &Backend, input: Input) {
        match input {
            Input::Letters(group, batch) => self.begin(backend, group, batch),
            Input::Replied(token, replies) => self.replied(backend, token, &replies),
            Input::TopologyChanged => {
                self.retries.hasten(Instant::now());
                self.parked.topology_changed(Instant::now());
            }
            Input::MetadataChecked(queue) => self.waiting.release(queue),
            // The task is over before it gets here.
            Input::Closed => {}
        }
    }

    /// Returns whether letters wait to be routed, and there is room for them in flight.
    pub(crate) fn can_forward(&self) -> bool {
        self.waiting.vhosts().any(|vhost| self.pending.has_room(vhost, 0))
    }

    /// Routes and submits the letters that wait, until the time slice is over or too much is in flight.
    pub(crate) fn forward(&mut self, backend: &Backend, slice: &mut TimeSlice) {
        while !slice.is_over()
            && let Some((vhost, queue, mut letters)) = self.waiting.pop(|vhost| self.pending.has_room(vhost, 0))
        {
            self.forward_of(backend, &vhost, queue, &mut letters, slice);
            if !letters.left.is_empty() {
                self.waiting.put_back(&vhost, queue, letters);
            }
            if self.unchecked.last() == Some(&queue) {
                self.waiting.hold(&vhost, queue);
            }
        }
    }

    /// Returns the queues that wait for [`Input::MetadataChecked`], each once.
    pub(crate) fn take_unchecked(&mut self) -> Vec<QueueId> {
        std::mem::take(&mut self.unchecked)
    }

    /// Takes letters in hand, but for those that are in hand already.
    fn begin(&mut self, backend: &Backend, group: GroupId, batch: DeadLetterBatch) {
        let DeadLetterBatch { queue, mut letters, term, in_flight } = batch;
        let machine = backend.metadata.read();
        if machine.queue_by_id(queue).is_some_and(metadata::Queue::is_state) {
            letters.iter_mut().for_each(|(letter, _)| letter.reason = queue::DeathReason::Will);
        }
        let mut strategy = settings::strategy_of(&machine, queue, in_flight.is_some());
        if strategy == DeadLetterStrategy::Park && injected_bugs::default_strategy_drops() {
            strategy = DeadLetterStrategy::AtMostOnce;
        }
        let in_flight = in_flight.unwrap_or_default();
        let vhost = machine.queue_by_id(queue).map(|queue| queue.vhost.clone()).unwrap_or_default();
        drop(machine);
        let source = Source { group, term, queue, strategy };
        if letters.is_empty() {
            return self.parked.inherit(Instant::now(), source);
        }
        self.retries.forget(source, &Vec::from_iter(letters.iter().map(|(letter, _)| letter.number)));
        let begin = |(letter, record)| Some((self.pending.begin(source, letter)?, letter, record));
        let left = letters.into_iter().filter_map(begin).collect();
        self.waiting.push(&vhost, queue, Letters { left, in_flight, paused: None, is_checked: false });
    }

    /// Forwards letters of one queue, until the time slice is over, routing pauses or too much is in flight.
    fn forward_of(
        &mut self,
        backend: &Backend,
        vhost: &ShortStr,
        queue: QueueId,
        letters: &mut Letters,
        slice: &mut TimeSlice,
    ) {
        let (mut drafts, mut finished) = (Vec::<Draft>::new(), Vec::new());
        let is_over_quota = backend.quotas.is_far_exceeded(vhost);
        let is_in_doubt = !letters.is_checked && !backend.barrier.is_fresh();
        {
            let machine = backend.metadata.read();
            let table = backend.tables.read();
            let settings = Settings::of(&machine, queue);
            // The default exchange has no bindings that this node could lack.
            let is_default = |settings: &Settings| settings.way == Way::Dead(ShortStr::EMPTY);
            let is_known = settings.as_ref().is_some_and(|it| is_default(it) || backend.metadata.has_lease());
            if !is_known && is_in_doubt && !letters.left.is_empty() {
                return self.unchecked.push(queue);
            }
            let has_guards = backend.senders.has_guards();
            let mut router = Router::new(&machine, &table, has_guards);
            let mut taken = 0_usize;
            while (taken < LETTERS_MIN || !slice.is_over())
                && self.pending.has_room(vhost, drafts.iter().map(|draft| draft.batch.cost()).sum())
                && let Some((id, letter, record)) = letters.left.pop_front()
            {
                taken += 1;
                let paused = letters.paused.take();
                let Some(settings) = settings.as_ref().filter(|_| !self.pending.has_unknown_takers(id)) else {
                    finished.extend(self.pending.unrouted(id, ParkCause::NoExchange));
                    continue;
                };
                let rewrite =
                    |stored: Stored| Ok((stored.is_dead_letter, settings.rewrite(stored, &letter, &backend.senders)?));
                let stored = Stored::decode(record.clone());
                if stored.as_ref().is_ok_and(|stored| settings.diverts_event(stored)) {
                    finished.extend(self.pending.unrouted(id, ParkCause::Unroutable));
                    continue;
                }
                let Ok((has_died_before, mut rewritten)) = stored.and_then(rewrite) else {
                    error!(queue_id = %queue, number = letter.number, "a stored message cannot be read");
                    finished.extend(self.pending.unrouted(id, ParkCause::Unroutable));
                    continue;
                };
                if let Some(paused) = paused.filter(|paused| paused.1 == *settings) {
                    self.routes = paused.0;
                }
                let Some(mut route) = router.route(settings, &rewritten, &mut self.routes) else {
                    letters.paused = Some(Box::new((std::mem::take(&mut self.routes), settings.clone())));
                    letters.left.push_front((id, letter, record));
                    break;
                };
                if route.parts.is_empty() && is_in_doubt && !self.pending.is_at_least_once(id) {
                    letters.left.push_front((id, letter, record));
                    self.unchecked.push(queue);
                    break;
                }
                if has_guards {
                    restrict(backend, &machine, settings, &rewritten, &self.routes, &mut route);
                }
                // A loop that copies its letters would fill the disk, since no publisher is involved.
                if is_over_quota && has_died_before && route.queue_count() > 1 {
                    finished.extend(self.pending.postpone(id));
                    continue;
                }
                finished.extend(self.gather(backend, &mut drafts, id, route, (&settings.way, &mut rewritten)));
            }
        }
        for draft in drafts {
            self.submit(backend, vhost, queue, letters.in_flight.clone(), draft);
        }
        self.settle(backend, finished);
    }

    /// Adds the letter to the chunks of its targets. Returns it when there is nothing to wait for.
    fn gather(
        &mut self,
        backend: &Backend,
        drafts: &mut Vec<Draft>,
        id: u64,
        route: Arc<Route>,
        (way, letter): (&Way, &mut DeadLetter),
    ) -> Option<Finished> {
        // A dead letter is still one when a delayed exchange has held it.
        let is_due = matches!(way, Way::Due(_)) && !letter.stored.is_dead_letter;
        if route.parts.is_empty() && is_due {
            crate::metrics::unroutable_when_due();
            return self.pending.unwanted(id);
        }
        if route.parts.is_empty() {
            return self.pending.unrouted(id, ParkCause::Unroutable);
        }
        let delay = options::delay(if route.is_delayed() { letter.stored.take_delay_ms() } else { None });
        let (asks, stored) = (Asks { options: options_of(way, letter), delay }, &letter.stored);
        let keys = if is_due {
            self.keys.find(&backend.deduplicating, Sender::of(&stored.stamp).user, &route, stored.view())
        } else {
            &[]
        };
        let key_for = |queue| keys.binary_search_by_key(&queue, |(queue, _)| *queue).ok().map(|at| keys[at].1);
        let (parts, meta) = (stored.parts(), stored.meta(&stored.stamp));
        let route = router::without(route, &self.pending.reached(id));
        for (at, part) in route.parts.iter().enumerate() {
            self.pending.expect(id);
            let draft = draft_of(drafts, part.group);
            let queues =
                part.runs(asks).map(|(queue, options)| (queue, EnqueueOptions { key: key_for(queue), ..options }));
            draft.batch.push_to(queues, &parts, &meta);
            draft.letters.push((id, Targets::new(Arc::clone(&route), at)));
        }
        if route.parts.is_empty() { self.pending.finish(id) } else { None }
    }

    fn submit(&mut self, backend: &Backend, vhost: &ShortStr, source: QueueId, in_flight: Vec<SeqRange>, draft: Draft) {
        let Draft { batch, letters } = draft;
        let (group, cost) = (batch.group, batch.cost());
        let (mut enqueue, blob) = batch.finish();
        let first = letters.first().map(|(id, _)| *id);
        // The numbers of a chunk that is to be repeated must stay open when these overtake it.
        let in_flight = match first {
            Some(id) if in_flight.is_empty() => self.pending.in_flight_beside_stalled(id),
            _ => in_flight,
        };
        let numbers = letters.iter().filter_map(|(id, _)| self.pending.number_of(*id));
        enqueue.source = Some(DeadLetterSource { queue: source, numbers: numbers.collect(), in_flight });
        let again = Some((enqueue.clone(), blob.clone()));
        let token = self.pending.sent(Chunk { group, vhost: vhost.clone(), letters, cost, again, is_repeat: false });
        backend.groups.submit(group, self.session, token, vec![Command::Enqueue(enqueue)], blob);
    }
}

/// The group's chunk that is not complete yet.
fn draft_of(drafts: &mut Vec<Draft>, group: GroupId) -> &mut Draft {
    let open = drafts.iter().rposition(|draft| draft.batch.group == group && !draft.batch.is_full());
    let at = open.unwrap_or_else(|| {
        drafts.push(Draft { batch: Batch::new(group), letters: Vec::new() });
        drafts.len() - 1
    });
    &mut drafts[at]
}

/// Takes the exchanges and queues out of a letter's route that `require-origin` closes to it.
fn restrict(
    backend: &Backend,
    machine: &Machine,
    settings: &Settings,
    letter: &DeadLetter,
    routes: &Routes,
    route: &mut Arc<Route>,
) {
    let keys: Vec<_> = letter.routing_keys.iter().map(ShortStr::as_bytes).collect();
    let guard = backend.senders.guard_of_stored(machine, settings.vhost.as_bytes(), &letter.stored.stamp, &keys);
    let guard = match settings.way {
        Way::Will => guard.direct(),
        Way::Due(_) if !letter.stored.is_dead_letter => Guard { via: None, ..guard },
        Way::Dead(_) | Way::Due(_) => guard,
    };
    guard.restrict(Some((settings.way.exchange(letter), routes)), Arc::make_mut(route));
}

/// Returns what a letter asks of its queues. A message that has died has no expiration any more.
fn options_of(way: &Way, letter: &DeadLetter) -> EnqueueOptions {
    let own = || letter.stored.view().options().unwrap_or_default();
    match way {
        Way::Dead(_) => EnqueueOptions { priority: letter.priority, ..EnqueueOptions::default() },
        Way::Will => {
            EnqueueOptions { ttl_ms: own().ttl_ms, is_qos0: is_qos0(&letter.stored), ..EnqueueOptions::default() }
        }
        Way::Due(_) => options::for_queues(&own()),
    }
}

fn is_qos0(will: &Stored) -> bool {
    message::mqtt::Head::decode(&will.message.properties).is_some_and(|head| head.qos.number() == 0)
}

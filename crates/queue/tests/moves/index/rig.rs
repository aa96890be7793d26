//! Gives each command to a machine and to its restored twin, has the model judge the outcome, and plays the leader.

use queue::{ConsumerOptions, Delay, Delivery, EnqueueOptions, EnqueueRun, Label, Labels, Place, Selector};
use types::{ConsumerKey, SessionId};

use super::model::{Body, Consumer, Message, Model, State};
use crate::*;

pub(super) struct Rig {
    pub(super) group: Group,
    pub(super) model: Model,
    twin: Group,
    sessions: u64,
}

fn hash(property: usize, value: u64) -> u64 {
    (value + 100 * property as u64).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}

/// Returns the model after the deliveries. An outcome does not tell how its consumers took turns, so any legal way will do.
fn interleave(model: &Model, deliveries: &[Delivery]) -> Result<Model, &'static str> {
    let mut problem = None;
    for at in (0..deliveries.len()).filter(|at| !deliveries[*at].messages.is_empty()) {
        let mut rest = deliveries.to_vec();
        let record = rest[at].messages.remove(0).message;
        rest[at].first_seq += 1;
        let mut next = model.clone();
        let delivered = next.deliver(deliveries[at].consumer, deliveries[at].first_seq, record);
        match delivered.and_then(|()| interleave(&next, &rest)) {
            Ok(after) => return Ok(after),
            Err(broken) => problem = Some(broken),
        }
    }
    problem.map_or_else(|| Ok(model.clone()), Err)
}

impl Rig {
    pub(super) fn new(config: QueueConfig) -> Self {
        let mut rig = Rig { group: empty(1000), twin: empty(1000), model: Model::default(), sessions: 10 };
        rig.model.configure(config.clone());
        rig.model.now = 1000;
        rig.group.run(Command::CreateQueue { queue: QUEUE, config });
        rig.restore_twin();
        rig
    }

    pub(super) fn restore_twin(&mut self) {
        self.twin = Group { machine: self.group.machine.clone(), ..self.group };
        restart(&mut self.twin);
    }

    pub(super) fn relocate(&mut self) {
        let mut to = empty(self.group.now);
        let copies = move_queue(&mut self.group, &mut to, self.model.entry + 1, QUEUE);
        self.model.messages = self.model.messages.iter().map(|(record, it)| (copies[record], it.clone())).collect();
        self.group = to;
        self.restore_twin();
        self.wait(0);
    }

    /// Applies a command whose direct effect the model has already.
    pub(super) fn run(&mut self, session: SessionId, command: Command) -> Reply {
        let (reply, out) = self.apply(session, command);
        self.judge(&out);
        reply
    }

    pub(super) fn wait(&mut self, ms: u64) {
        self.model.now += ms;
        self.run(me(), Command::Tick);
    }

    pub(super) fn configure(&mut self, config: QueueConfig) {
        self.model.configure(config.clone());
        self.run(me(), Command::ConfigureQueue { queue: QUEUE, config });
    }

    /// Adds messages to the model, and returns the command for the next entry.
    pub(super) fn stage(&mut self, bodies: &[Body], options: EnqueueOptions) -> Enqueue {
        for (slot, &body) in (0..).zip(bodies) {
            let record = MessageRef { index: self.group.index + 1, slot };
            let priority = options.priority.unwrap_or(4);
            self.model
                .messages
                .insert(record, Message { body, priority, ttl_ms: options.ttl_ms, ..Message::default() });
            self.model.delay(record, self.model.now + if let Delay::For(ms) = options.delay { ms } else { 0 });
        }
        let runs = vec![EnqueueRun { queue: QUEUE, first_slot: 0, count: bodies.len().try_into().unwrap(), options }];
        Enqueue { sizes: vec![10; bodies.len()], runs, ..Enqueue::default() }
    }

    pub(super) fn attach(&mut self, consumer: Consumer, priority: i64) -> ConsumerKey {
        self.sessions += 1;
        let key = ConsumerKey { session: session(1, self.sessions), number: 1 };
        let limit =
            if consumer.no_ack { credit(consumer.limit as u64) } else { prefetch(consumer.limit.try_into().unwrap()) };
        let options = ConsumerOptions { no_ack: consumer.no_ack, priority, ..limit };
        let selective = consumer.selector.as_ref().map(|(property, values)| {
            let values = values.iter().map(|value| hash(*property, *value)).collect();
            let selector = Box::new(Selector { column: vec![u8::try_from(*property).unwrap()].into(), values });
            Command::AttachSelective { queue: QUEUE, number: 1, options, selector }
        });
        let command = selective.unwrap_or_else(|| attach(1, options));
        self.model.consumers.insert(key, consumer);
        assert_eq!(self.run(key.session, command), Reply::Done);
        key
    }

    pub(super) fn detach(&mut self, key: ConsumerKey) {
        self.model.detach(key);
        self.run(key.session, Command::Detach { queue: QUEUE, number: 1 });
    }

    pub(super) fn get(&mut self, session: SessionId, no_ack: bool) {
        let key = ConsumerKey { session, number: ConsumerKey::GET };
        self.model.consumers.insert(key, Consumer { selector: None, limit: usize::MAX, no_ack });
        let (reply, out) = self.apply(session, Command::Get { queue: QUEUE, no_ack });
        if let Reply::Got(got) = reply {
            self.model.deliver(key, got.seq, got.message).unwrap();
        } else if reply != Reply::Unfinished || self.model.is_labelled {
            assert_eq!((reply, self.model.owed(key).count()), (Reply::Empty, 0));
        }
        self.model.consumers.remove(&key);
        self.judge(&out);
    }

    pub(super) fn find_and_take(&mut self, session: SessionId, nth: usize) {
        let Reply::Peeked(page) = self.run(me(), Command::Find { queue: QUEUE, from: Place::Ready(0) }) else {
            panic!("no page")
        };
        let mut ready = self.model.records(|message| message.state == State::Ready);
        ready.sort_by_key(|record| self.model.messages[record].position);
        let mut delayed = page.messages.strip_prefix(&ready[..]).unwrap().to_vec();
        delayed.sort();
        assert_eq!(delayed, self.model.records(|message| message.state == State::Delayed));
        let Some(at) = nth.checked_rem(page.places.len()) else { return };
        let take = Command::Take { queue: QUEUE, place: page.places[at] };
        let (Reply::Got(got), out) = self.apply(session, take.clone()) else { panic!("not taken") };
        assert_eq!(got.message, page.messages[at]);
        self.model.message(got.message).state = State::Held(ConsumerKey { session, number: ConsumerKey::GET }, got.seq);
        self.judge(&out);
        assert_eq!(self.run(session, take), Reply::Empty);
    }

    /// Evaluates at most that many messages of the present job.
    pub(super) fn evaluate(&self, most: usize) -> Option<Labels> {
        let mut job = self.group.machine.label_job(QUEUE)?;
        if let Some((scan, (next, _))) = job.scan.as_mut().zip(job.messages.get(most)) {
            scan.end = *next;
        }
        let label = |&(position, record): &(u64, MessageRef)| {
            let body = self.model.messages[&record].body;
            let columns = job.columns.iter().map(|(number, definition)| (*number, usize::from(definition[0])));
            let present = columns.filter(|(_, property)| body.properties[*property] != 0);
            let values =
                present.map(|(number, property)| (number, hash(property, body.properties[property]))).collect();
            Label { position, group: job.group_key.as_ref().map_or(0, |_| hash(0, body.group)), values }
        };
        let messages = job.messages.iter().take(most).map(label).collect();
        Some(Labels { round: job.round, scan: job.scan, messages })
    }

    pub(super) fn label(&mut self, labels: Labels) {
        if labels.scan.is_some() {
            self.model.messages.values_mut().for_each(|message| message.waits_since = None);
        } else if let Some(job) = self.group.machine.label_job(QUEUE).filter(|job| job.round == labels.round) {
            for (position, record) in job.messages {
                self.model.message(record).is_grouped |= labels.messages.iter().any(|it| it.position == position);
            }
        }
        self.run(me(), Command::Label { queue: QUEUE, labels: Box::new(labels) });
    }

    pub(super) fn label_all(&mut self) {
        for _ in 0..20 {
            let Some(labels) = self.evaluate(usize::MAX) else { return };
            self.label(labels);
        }
        panic!("the jobs do not end");
    }

    fn apply(&mut self, session: SessionId, command: Command) -> (Reply, Outcome) {
        self.model.entry += 1;
        self.group.now = self.model.now;
        self.twin.now = self.model.now;
        let commands = vec![command, Command::Tick];
        let (mut replies, out) = self.group.batch(session, commands.clone());
        let (twin_replies, mut twin_out) = self.twin.batch(session, commands);
        // A deadline that is too early, which a restore corrects, reminds the leader of its job once more.
        twin_out.unlabelled.clone_from(&out.unlabelled);
        assert_eq!((&replies, &out), (&twin_replies, &twin_out));
        assert_eq!(self.group.machine.snapshot(), self.twin.machine.snapshot());
        (replies.remove(0), out)
    }

    fn judge(&mut self, out: &Outcome) {
        let has_job = self.group.machine.label_job(QUEUE).is_some();
        assert!(!has_job || !self.model.is_labelled || out.unlabelled.contains(&QUEUE), "the leader is not woken");
        // A full queue serves, drops and serves again.
        let has_dropped = out.dropped.contains_key(&(QUEUE, queue::DeathReason::MaxLength));
        self.model.is_labelled = !has_job && !has_dropped;
        self.model.pass_time();
        let mut delivered = Vec::new();
        for sent in out.deliveries.iter().flat_map(|delivery| &delivery.messages) {
            let message = self.model.message(sent.message);
            assert_eq!((sent.redelivered, sent.delivery_count), (message.is_redelivered, message.failures));
            delivered.push(sent.message);
        }
        let stored =
            Vec::from_iter(queue::OfflineMachine::new(self.group.machine.clone(), |_| true).messages_of(QUEUE));
        let before_drops = has_dropped.then(|| self.model.clone());
        if has_dropped {
            self.drop_overflow(&stored, &delivered);
        }
        let serve_before_drops = |count: usize| {
            let (early, late) = out.deliveries.split_at(count);
            let mut model = interleave(before_drops.as_ref()?, early).ok()?;
            model.messages.retain(|record, _| self.model.messages.contains_key(record));
            interleave(&model, late).ok()
        };
        self.model = interleave(&self.model, &out.deliveries)
            .or_else(|broken| (1..=out.deliveries.len()).find_map(serve_before_drops).ok_or(broken))
            .unwrap_or_else(|broken| panic!("{broken}: {:?} in {:?}", out.deliveries, self.model));
        self.model.is_labelled = !has_job;
        let model = &self.model;
        assert_eq!(stored, model.records(|_| true));
        assert_eq!(self.group.ready(QUEUE), model.records(|message| message.state == State::Ready).len() as u64);
        for &key in model.consumers.keys().filter(|key| !has_job && model.has_capacity(**key)) {
            assert_eq!(model.owed(key).count(), 0, "{key:?} is left waiting in {model:?}");
        }
    }

    fn drop_overflow(&mut self, stored: &[MessageRef], delivered: &[MessageRef]) {
        let ready = self.model.records(|message| message.state == State::Ready);
        let waiting = ready.into_iter().filter(|record| !delivered.contains(record));
        let (kept, dropped): (Vec<_>, Vec<_>) = waiting.partition(|record| stored.contains(record));
        assert!((kept.len() + delivered.len()) as u64 >= self.model.config.max_length.unwrap());
        for record in dropped {
            let message = self.model.messages.remove(&record).unwrap();
            let is_behind = |other: &Message| {
                other.priority > message.priority
                    || other.priority == message.priority && (other.is_redelivered || other.position > message.position)
            };
            assert!(!message.declined_by.is_empty() || kept.iter().all(|other| is_behind(&self.model.messages[other])));
        }
    }
}

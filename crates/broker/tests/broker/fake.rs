//! Groups and metadata in memory: the real machines, with no log and no network. A group's answers can be held back, lost and
//! repeated as a change of leader would.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, OnceLock, Weak},
};

use broker_core::{Broker, Config};
use bytes::Bytes;
use capabilities::DataFormat;
use metadata::{Bootstrap, HashAlgorithm, Machine as MetadataMachine, PasswordHash, VhostDefaults};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use queue::{At, Chunk, ChunkResult, Command, Outcome, Producer, Reply, SlotRange};
use replication::{
    Answer, AppliedChange, BoxFuture, ChunkReplies, Counts, DeadLetterBatch, DeliveredRecord, Groups, Metadata,
    MetadataObserver, MetadataUnavailable, Pace, PeekedRecords, SessionDelivery, Sessions, StreamBatches, StreamPage,
};
use stream::{Query, StreamStart, StreamState};
use tokio::sync::{oneshot, watch};
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SessionId, ShortStr, Timestamp};

pub(crate) const NODE: NodeId = NodeId(1);
pub(crate) const SHARDS: [GroupId; 2] = [GroupId(1), GroupId(2)];
/// The most batches in a page of a stream: few, so that tests read more than one page.
const PAGE_BATCHES: usize = 4;

/// A chunk that a broker has submitted.
#[derive(Clone, Debug)]
pub(crate) struct Submitted {
    pub(crate) group: GroupId,
    pub(crate) session: SessionId,
    pub(crate) token: u64,
    pub(crate) commands: Vec<Command>,
    pub(crate) blob: Blob,
}

#[derive(Debug, Default)]
struct Group {
    machine: queue::Machine,
    last_index: u64,
    last_seq: u64,
    blobs: BTreeMap<u64, Blob>,
}

#[derive(Debug, Default)]
struct State {
    groups: BTreeMap<GroupId, Group>,
    /// That of the metadata. Each group follows it ahead of its next chunk.
    format: DataFormat,
    held: Vec<Submitted>,
    is_holding: bool,
    log: Vec<Submitted>,
    /// Set if the last chunk may wait for another.
    is_deferring: bool,
    /// The order of the last acks that may wait.
    ack_order: replication::AckOrder,
    metadata_is_down: bool,
    lacks_majority: bool,
    lacks_lease: bool,
    is_reconnecting: bool,
    pauses: u32,
    is_holding_metadata: bool,
    proposals: VecDeque<Proposal>,
    proposed: usize,
    /// Changes that are applied here and that other nodes have not heard of, while those are held back.
    unspread: Option<Vec<oneshot::Sender<()>>>,
    rejected: Vec<SlotRange>,
    /// Most messages that a consumer is sent at once; what it holds beyond them has to be asked for.
    part: Option<usize>,
    /// Consumers that have to ask.
    behind: BTreeSet<ConsumerKey>,
    /// Whether nobody listens when they do.
    is_deaf: bool,
    /// The body of the messages that no replica has.
    lost_body: Option<&'static str>,
    /// Set while those are being repaired: the number of peeks that are still put off.
    repair_after: Option<u32>,
    /// Beyond the first millisecond. Unit: milliseconds.
    time: u64,
}

/// A change of metadata that is not applied yet.
#[derive(Debug)]
struct Proposal {
    command: metadata::Command,
    sender: oneshot::Sender<AppliedChange>,
}

/// The fake, shared by all brokers of a test.
#[derive(Debug)]
pub(crate) struct Fake {
    /// Shared with those that wait for a stream.
    state: Arc<Mutex<State>>,
    /// Wakes them after each entry.
    applied: watch::Sender<()>,
    metadata: RwLock<MetadataMachine>,
    broker: OnceLock<Weak<Broker>>,
    counts: Mutex<BTreeMap<Vec<u8>, u64>>,
}

impl Fake {
    /// A bootstrapped cluster of one node in the latest data format, and its broker.
    pub(crate) fn start() -> (Arc<Fake>, Arc<Broker>) {
        Fake::start_with(|_| {})
    }

    pub(crate) fn start_with(configure: impl FnOnce(&mut Config)) -> (Arc<Fake>, Arc<Broker>) {
        Fake::start_in_with(DataFormat::LATEST, configure)
    }

    /// The same in an older format. No command switches to format 2: it begins with a signing key.
    pub(crate) fn start_in(format: DataFormat) -> (Arc<Fake>, Arc<Broker>) {
        Fake::start_in_with(format, |_| {})
    }

    pub(crate) fn start_in_with(format: DataFormat, configure: impl FnOnce(&mut Config)) -> (Arc<Fake>, Arc<Broker>) {
        let fake = Arc::new(Fake {
            state: Arc::default(),
            applied: watch::Sender::new(()),
            metadata: RwLock::new(MetadataMachine::default()),
            broker: OnceLock::new(),
            counts: Mutex::default(),
        });
        let mut config = Config::new(NODE, 1, 1000);
        configure(&mut config);
        let broker = Broker::new(config);
        fake.broker.set(Arc::downgrade(&broker)).unwrap();
        let (groups, metadata): (Arc<dyn Groups>, Arc<dyn Metadata>) = (fake.clone(), fake.clone());
        broker.attach(groups, metadata, fake.clone());
        fake.change(metadata::Command::Bootstrap(Bootstrap {
            vhost: ShortStr::from_static("/"),
            user: ShortStr::from_static("guest"),
            password: password("guest"),
            defaults: VhostDefaults::default(),
        }));
        fake.change(metadata::Command::adopt(format));
        assert_eq!(fake.read().data_format(), format);
        (fake, broker)
    }

    /// Applies a change of metadata at once.
    pub(crate) fn change(&self, command: metadata::Command) -> metadata::Reply {
        let mut machine = self.metadata.write();
        let (reply, events) = machine.apply(&command, Timestamp(1));
        self.state.lock().format = machine.data_format();
        self.broker().changed(&machine, &events);
        reply
    }

    /// Another node has so many more under a name.
    pub(crate) fn count_elsewhere(&self, name: &[u8], by: i64) {
        self.add(name, by);
    }

    /// Whether nothing is counted.
    pub(crate) fn counts_nothing(&self) -> bool {
        self.counts.lock().values().all(|count| *count == 0)
    }

    /// From now on no majority answers, or it does again.
    pub(crate) fn set_metadata_down(&self, is_down: bool) {
        self.state.lock().metadata_is_down = is_down;
    }

    pub(crate) fn lose_lease(&self) {
        self.state.lock().lacks_lease = true;
    }

    /// From now on the link to the node is down, and what is submitted arrives all the same, as after a reconnect.
    pub(crate) fn break_link(&self) {
        self.state.lock().is_reconnecting = true;
    }

    pub(crate) fn set_lacks_majority(&self, lacks_majority: bool) {
        self.state.lock().lacks_majority = lacks_majority;
    }

    /// From now on proposals are kept instead of being applied.
    pub(crate) fn hold_metadata(&self) {
        self.state.lock().is_holding_metadata = true;
    }

    /// The proposals that are kept, in the order in which they would be applied.
    pub(crate) fn held_proposals(&self) -> Vec<metadata::Command> {
        self.state.lock().proposals.iter().map(|proposal| proposal.command.clone()).collect()
    }

    /// How many proposals there were.
    pub(crate) fn proposed(&self) -> usize {
        self.state.lock().proposed
    }

    /// What is kept is applied in the order that `next` chooses: given how many there are, which of them is next.
    pub(crate) fn reorder_proposals(&self, mut next: impl FnMut(usize) -> usize) {
        let mut state = self.state.lock();
        let mut kept: Vec<Proposal> = state.proposals.drain(..).collect();
        while !kept.is_empty() {
            let at = next(kept.len());
            let proposal = kept.remove(at);
            state.proposals.push_back(proposal);
        }
    }

    /// Applies the next proposals that are kept, so many of them.
    pub(crate) fn apply_proposals(&self, count: usize) {
        for _ in 0..count {
            let Some(Proposal { command, sender }) = self.state.lock().proposals.pop_front() else { return };
            let reply = self.change(command);
            let spread: BoxFuture<()> = match &mut self.state.lock().unspread {
                Some(unspread) => {
                    let (sender, spread) = oneshot::channel();
                    unspread.push(sender);
                    Box::pin(async { drop(spread.await) })
                }
                None => Box::pin(std::future::ready(())),
            };
            sender.send(AppliedChange { reply, spread }).ok();
        }
    }

    /// Applies the proposals that were kept, and from now on proposals as they come.
    pub(crate) fn release_metadata(&self) {
        self.state.lock().is_holding_metadata = false;
        self.apply_proposals(usize::MAX);
    }

    /// Nobody answers what is kept.
    pub(crate) fn forget_proposals(&self) {
        self.state.lock().proposals.clear();
    }

    /// From now on other nodes do not hear of changes.
    pub(crate) fn hold_spread(&self) {
        self.state.lock().unspread.get_or_insert_default();
    }

    /// They do.
    pub(crate) fn release_spread(&self) {
        self.state.lock().unspread = None;
    }

    pub(crate) fn ack_order(&self) -> replication::AckOrder {
        self.state.lock().ack_order
    }

    /// Returns whether a real group would now wait for another chunk.
    pub(crate) fn is_deferring(&self) -> bool {
        self.state.lock().is_deferring
    }

    /// From now on chunks are kept instead of being applied.
    pub(crate) fn hold(&self) {
        self.state.lock().is_holding = true;
    }

    /// Applies what was kept, and from now on chunks as they come.
    pub(crate) fn release(&self) {
        for submitted in self.take_held() {
            self.apply(submitted);
        }
    }

    /// Applies what was kept, with all answers lost, and sends again what sessions hold: a leader has changed.
    pub(crate) fn release_by_another_leader(&self) {
        for submitted in self.take_held() {
            let (outcome, group) = self.commit(&submitted);
            drop(outcome);
            let Submitted { session, token, .. } = submitted;
            self.reissue(group);
            self.broker().replied(session, group, token, ChunkReplies::AppliedUnanswered);
        }
    }

    /// Applies what was kept, with all answers lost.
    pub(crate) fn release_without_answers(&self) {
        self.answers_are_lost(self.apply_held());
    }

    /// Applies what was kept, and keeps quiet about it so far.
    pub(crate) fn apply_held(&self) -> Vec<Submitted> {
        let held = self.take_held();
        for submitted in &held {
            self.commit(submitted);
        }
        held
    }

    /// Whoever waits for an answer to these hears that it is lost.
    pub(crate) fn answers_are_lost(&self, applied: Vec<Submitted>) {
        for Submitted { session, token, group, .. } in applied {
            self.broker().replied(session, group, token, ChunkReplies::AppliedUnanswered);
        }
    }

    /// What was kept never comes anywhere.
    pub(crate) fn forget_held(&self) {
        self.take_held();
    }

    /// Gives up what was kept.
    pub(crate) fn fail_held(&self) {
        for Submitted { session, group, token, .. } in self.take_held() {
            self.broker().replied(session, group, token, ChunkReplies::Unavailable);
        }
    }

    /// Sends all that sessions hold again.
    pub(crate) fn reissue(&self, group: GroupId) {
        let mut outcome = Outcome::default();
        self.state.lock().groups.entry(group).or_default().machine.reissue(&mut outcome);
        self.send_deliveries(group, &outcome);
    }

    /// Time passes, and groups notice it.
    pub(crate) fn pass_ms(&self, ms: u64) {
        self.state.lock().time += ms;
        let groups: Vec<GroupId> = self.state.lock().groups.keys().copied().collect();
        for group in groups {
            self.submit(group, SessionId::default(), 0, vec![Command::Tick], Blob::default());
        }
    }

    /// The next chunk with messages is answered as if a queue had rejected these (first slot, count).
    pub(crate) fn reject_next(&self, slots: &[(u32, u32)]) {
        let slots = slots.iter().map(|(first, count)| SlotRange { first: *first, count: *count });
        self.state.lock().rejected = slots.collect();
    }

    /// All chunks that were submitted so far, those that were kept included.
    pub(crate) fn log(&self) -> Vec<Submitted> {
        self.state.lock().log.clone()
    }

    /// Says that the node has stood still.
    pub(crate) fn pause(&self) {
        self.state.lock().pauses += 1;
    }

    /// Starts the log anew.
    pub(crate) fn clear_log(&self) {
        self.state.lock().log.clear();
    }

    fn take_held(&self) -> Vec<Submitted> {
        let mut state = self.state.lock();
        state.is_holding = false;
        std::mem::take(&mut state.held)
    }

    fn apply(&self, submitted: Submitted) {
        let (outcome, group) = self.commit(&submitted);
        for reply in &outcome.replies {
            let ChunkResult::Applied(replies) = &reply.result else { panic!("{:?}", reply.result) };
            let mut replies = replies.clone();
            self.reject(&submitted.commands, &mut replies);
            let answers = replies.iter().map(|reply| self.answer(group, reply)).collect();
            self.broker().replied(submitted.session, group, submitted.token, ChunkReplies::Applied(answers));
        }
        self.send_deliveries(group, &outcome);
        for cancelled in &outcome.cancelled {
            self.broker().cancelled(*cancelled);
        }
        for dead in &outcome.dead_letters {
            let letters = dead.messages.iter().map(|letter| (*letter, self.record(group, letter.message)));
            let letters = letters.collect();
            self.broker().dead_letters(
                group,
                DeadLetterBatch { queue: dead.queue, letters, term: 1, in_flight: dead.in_flight.clone() },
            );
        }
        outcome.unlabelled.iter().for_each(|queue| self.broker().labels_wanted(group, *queue));
        if !outcome.ended.is_empty() {
            self.broker().queues_ended(group, outcome.ended.clone());
        }
        let mut state = self.state.lock();
        for index in &outcome.dead {
            state.groups.entry(group).or_default().blobs.remove(index);
        }
    }

    fn commit(&self, submitted: &Submitted) -> (Outcome, GroupId) {
        let mut state = self.state.lock();
        let (proposed_at, format) = (Timestamp(1 + state.time), state.format);
        let group = state.groups.entry(submitted.group).or_default();
        let mut outcome = Outcome::default();
        if let Some(switch) = group.machine.command_to_follow(format) {
            group.last_index += 1;
            let chunk = Chunk { commands: vec![switch], ..Chunk::default() };
            group.machine.apply_entry(At { index: group.last_index, proposed_at }, &[chunk], &mut outcome);
            outcome.replies.clear();
        }
        group.last_index += 1;
        group.last_seq += 1;
        group.blobs.insert(group.last_index, submitted.blob.clone());
        let chunk = Chunk {
            producer: Producer { node: NODE, boot: 1 },
            seq: group.last_seq,
            session: submitted.session,
            commands: submitted.commands.clone(),
            slots: submitted.blob.slot_count(),
            epoch: 0,
        };
        group.machine.apply_entry(At { index: group.last_index, proposed_at }, &[chunk], &mut outcome);
        group.machine.check().unwrap();
        self.applied.send_replace(());
        (outcome, submitted.group)
    }

    fn reject(&self, commands: &[Command], replies: &mut [Reply]) {
        let enqueue = commands.iter().position(|command| matches!(command, Command::Enqueue(_)));
        let mut state = self.state.lock();
        if let Some(at) = enqueue
            && !state.rejected.is_empty()
        {
            replies[at] = Reply::NotTaken { rejected: std::mem::take(&mut state.rejected), missing: Vec::new() };
        }
    }

    fn answer(&self, group: GroupId, reply: &Reply) -> Answer {
        match reply {
            Reply::Got(got) => Answer::Got(*got, self.record(group, got.message)),
            reply if reply.is_half_done() => Answer::Repairing { retry_after: std::time::Duration::ZERO },
            Reply::Peeked(peeked) if self.is_repairing(group, &peeked.messages) => {
                Answer::Repairing { retry_after: std::time::Duration::from_secs(1) }
            }
            Reply::Peeked(peeked) => Answer::Peeked(PeekedRecords {
                next_key: peeked.next_key.clone(),
                counts: peeked.counts.clone(),
                places: peeked.places.clone(),
                next_place: peeked.next_place,
                records: peeked.messages.iter().map(|message| self.record(group, *message)).collect(),
                next: peeked.next,
            }),
            other => Answer::Reply(other.clone()),
        }
    }

    /// From now on messages come to consumers in parts of so many.
    pub(crate) fn send_in_parts(&self, part: usize, is_deaf: bool) {
        let mut state = self.state.lock();
        (state.part, state.is_deaf) = (Some(part), is_deaf);
    }

    /// How many messages of a delivery go out now.
    fn part_of(&self, delivery: &queue::Delivery) -> usize {
        let mut state = self.state.lock();
        let (all, part) = (delivery.messages.len(), state.part.unwrap_or(usize::MAX));
        if state.behind.contains(&delivery.consumer) {
            return 0;
        }
        if all > part {
            state.behind.insert(delivery.consumer);
        }
        all.min(part)
    }

    fn send_deliveries(&self, group: GroupId, outcome: &Outcome) {
        for delivery in &outcome.deliveries {
            let part = self.part_of(delivery);
            if part == 0 && !delivery.messages.is_empty() {
                continue;
            }
            let messages = delivery.messages.iter().take(part).map(|message| DeliveredRecord {
                is_interrupted: message.is_interrupted,
                is_lost: self.record(group, message.message).is_empty(),
                record: self.record(group, message.message),
                redelivered: message.redelivered,
                delivery_count: message.delivery_count,
            });
            self.broker().deliver(SessionDelivery {
                consumer: delivery.consumer,
                queue: delivery.queue,
                first_seq: delivery.first_seq,
                messages: messages.collect(),
                has_more: part < delivery.messages.len(),
            });
        }
    }

    /// From now on no replica has the messages with this body.
    pub(crate) fn lose_bodies(&self, body: &'static str) {
        self.state.lock().lost_body = Some(body);
    }

    /// The messages with this body cannot be read until so many peeks were put off.
    pub(crate) fn damage_bodies(&self, body: &'static str, peeks: u32) {
        self.lose_bodies(body);
        self.state.lock().repair_after = Some(peeks);
    }

    fn is_repairing(&self, group: GroupId, messages: &[MessageRef]) -> bool {
        if !messages.iter().any(|message| self.record(group, *message).is_empty()) {
            return false;
        }
        let mut state = self.state.lock();
        let Some(peeks) = state.repair_after else { return false };
        state.repair_after = peeks.checked_sub(1);
        if peeks == 0 {
            state.lost_body = None;
        }
        peeks > 0
    }

    /// Returns an empty record for a lost message.
    fn record(&self, group: GroupId, message: MessageRef) -> Bytes {
        let state = self.state.lock();
        let record = state.groups[&group].blobs[&message.index].record(message.slot).unwrap();
        let is_lost = state.lost_body.is_some_and(|body| record.ends_with(body.as_bytes()));
        if is_lost { Bytes::new() } else { record }
    }

    fn broker(&self) -> Arc<Broker> {
        self.broker.get().unwrap().upgrade().unwrap()
    }

    /// Waits until `look` finds something in a group.
    fn wait_for<T: Send + 'static>(
        &self,
        group: GroupId,
        look: impl Fn(&Group) -> Option<T> + Send + 'static,
    ) -> BoxFuture<T> {
        let (state, mut applied) = (Arc::clone(&self.state), self.applied.subscribe());
        Box::pin(async move {
            loop {
                let found = look(state.lock().groups.entry(group).or_default());
                if let Some(found) = found {
                    return found;
                }
                if applied.changed().await.is_err() {
                    // The fake is gone, and its groups with it.
                    std::future::pending::<()>().await;
                }
            }
        })
    }
}

impl Group {
    /// Returns `None` while the stream has no message at that place.
    fn page(&self, id: QueueId, start: StreamStart) -> Option<StreamBatches> {
        let parts: Vec<_> = self.machine.read_stream(id, start).take(PAGE_BATCHES).collect();
        let (offset, mut records, mut ends) = (parts.first()?.offset, Vec::new(), Vec::new());
        for part in parts {
            ends.push((part.offset + u64::from(part.slots.end - part.slots.start), part.time));
            let blob = &self.blobs[&part.index];
            records.extend(part.slots.map(|slot| blob.record(slot).unwrap()));
        }
        let last_batch = self.machine.stream_state(id)?.last_batch;
        Some(StreamBatches { page: StreamPage { offset, records: records.into() }, ends: ends.into(), last_batch })
    }
}

impl Groups for Fake {
    fn label_job(&self, group: GroupId, queue: QueueId) -> BoxFuture<Option<(queue::LabelJob, Answer)>> {
        let job = self.state.lock().groups.entry(group).or_default().machine.label_job(queue);
        Box::pin(std::future::ready(job.map(|job| {
            let messages = job.messages.iter().map(|(_, message)| *message).collect();
            (job, self.answer(group, &Reply::Peeked(queue::Peeked { messages, ..Default::default() })))
        })))
    }

    fn submit(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob) {
        let submitted = Submitted { group, session, token, commands, blob };
        let mut state = self.state.lock();
        state.log.push(submitted.clone());
        state.is_deferring = false;
        if state.is_holding {
            state.held.push(submitted);
        } else {
            drop(state);
            self.apply(submitted);
        }
    }

    fn submit_acks(
        &self,
        group: GroupId,
        session: SessionId,
        token: u64,
        commands: Vec<Command>,
        order: replication::AckOrder,
    ) {
        self.submit(group, session, token, commands, Blob::default());
        let mut state = self.state.lock();
        state.is_deferring = true;
        state.ack_order = order;
    }

    fn stored_bytes(&self, group: GroupId, after: Option<QueueId>) -> Vec<(QueueId, u64)> {
        let state = self.state.lock();
        let Some(Group { machine, .. }) = state.groups.get(&group) else { return Vec::new() };
        machine.queues_after(after).map(|queue| (queue, machine.stored_bytes(queue))).collect()
    }

    fn is_leader(&self, group: GroupId) -> bool {
        group == SHARDS[0]
    }

    fn shards(&self) -> Vec<GroupId> {
        SHARDS.to_vec()
    }

    fn replica_count(&self, _: GroupId) -> Option<usize> {
        Some(3)
    }

    fn lacks_majority(&self, _: GroupId) -> bool {
        self.state.lock().lacks_majority
    }

    fn is_node_up(&self, node: NodeId) -> bool {
        node == NODE && !self.state.lock().is_reconnecting
    }

    fn has_lost_memory(&self, node: NodeId) -> bool {
        node != NODE
    }

    fn active_consumer(&self, group: GroupId, queue: QueueId) -> Option<ConsumerKey> {
        let state = self.state.lock();
        let mut consumers = state.groups.get(&group)?.machine.consumers(queue);
        consumers.find(|consumer| consumer.active).map(|consumer| consumer.key)
    }

    fn read_stream(&self, group: GroupId, id: QueueId, start: StreamStart) -> BoxFuture<StreamPage> {
        self.wait_for(group, move |group| Some(group.page(id, start)?.page))
    }

    fn read_stream_batches(&self, group: GroupId, id: QueueId, start: StreamStart) -> BoxFuture<StreamBatches> {
        self.wait_for(group, move |group| group.page(id, start))
    }

    fn query_stream(&self, group: GroupId, id: QueueId, query: Query) -> BoxFuture<stream::Answer> {
        self.wait_for(group, move |group| {
            Some(group.machine.query_stream(id, &query)).filter(|answer| !query.is_known(answer))
        })
    }

    fn local_stream_state(&self, group: GroupId, id: QueueId) -> Option<StreamState> {
        self.state.lock().groups.get(&group)?.machine.stream_state(id)
    }

    fn pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        let mut state = self.state.lock();
        let Pace::From(seq) = pace else {
            state.behind.insert(consumer);
            return;
        };
        if state.is_deaf {
            return;
        }
        state.behind.remove(&consumer);
        let held = state.groups[&group].machine.held_from(queue, consumer, seq, u64::MAX, 0);
        drop(state);
        let deliveries = held.into_iter().map(|part| part.delivery).collect();
        self.send_deliveries(group, &Outcome { deliveries, ..Outcome::default() });
    }
}

impl Counts for Fake {
    fn add(&self, name: &[u8], by: i64) {
        let mut counts = self.counts.lock();
        let count = counts.entry(name.to_owned()).or_default();
        *count = count.checked_add_signed(by).expect("what is taken away was added");
    }

    fn total(&self, name: &[u8]) -> u64 {
        self.counts.lock().get(name).copied().unwrap_or(0)
    }
}

impl Metadata for Fake {
    fn pauses(&self) -> u32 {
        self.state.lock().pauses
    }

    fn has_lease(&self) -> bool {
        !self.state.lock().lacks_lease
    }

    fn change(&self, command: metadata::Command) -> BoxFuture<Result<AppliedChange, MetadataUnavailable>> {
        let mut state = self.state.lock();
        if state.metadata_is_down {
            return Box::pin(std::future::ready(Err(MetadataUnavailable)));
        }
        let (sender, applied) = oneshot::channel();
        state.proposals.push_back(Proposal { command, sender });
        state.proposed += 1;
        let is_holding = state.is_holding_metadata;
        drop(state);
        if !is_holding {
            self.apply_proposals(usize::MAX);
        }
        Box::pin(async { applied.await.map_err(|_| MetadataUnavailable) })
    }

    fn read(&self) -> RwLockReadGuard<'_, MetadataMachine> {
        self.metadata.read()
    }

    fn member_without(&self, _: DataFormat) -> Option<String> {
        None
    }
}

/// The hash of a password.
pub(crate) fn password(text: &str) -> PasswordHash {
    let salted = auth::hash_password(auth::Algorithm::Sha256, text.as_bytes());
    PasswordHash { algorithm: HashAlgorithm::Sha256, salted }
}

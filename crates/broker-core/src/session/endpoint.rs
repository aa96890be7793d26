//! What all parts of a channel share: who it is, whether its client still listens, and what is on its way to the
//! groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use queue::{Command, Enqueue};
use replication::AckOrder;
use replication::injected_bugs;
use tokio::time::Instant;
use types::{Blob, ConsumerKey, GroupId, SessionId, ShortStr};

use super::{
    Protocol, Response,
    outbox::{ChunkDraft, Outbox},
    pending::PendingChunk,
    shared::{Context, Shared},
};
use crate::services::mailbox::Address;

/// A channel's two ends: its client, and the groups that do what the client asks.
#[derive(Debug)]
pub(crate) struct Endpoint {
    /// Its number in the connection.
    pub(crate) number: u16,
    /// Its name in the groups.
    pub(crate) session: SessionId,
    /// Whether the client still hears what is sent.
    pub(crate) is_open: bool,
    /// The channel is closed as soon as all that the client has sent is answered.
    pub(crate) is_draining: bool,
    /// See [`Request::PauseDeliveries`](super::request::Request::PauseDeliveries).
    pub(crate) pauses_deliveries: bool,
    /// The client was told of an error; nothing that it sends counts any more.
    pub(crate) has_failed: bool,
    /// The client's count of interruptions when the session was opened, or last acknowledged a message.
    pub(crate) interruptions: u32,
    /// It was opened by [`Connection::open_link_session`](super::Connection::open_link_session).
    pub(crate) serves_link: bool,
    /// It was opened by [`Connection::open_tolerant_session`](super::Connection::open_tolerant_session).
    pub(crate) is_tolerant: bool,
    /// The name of its direct reply-to queue, which goes with its consumer.
    pub(crate) reply_name: Option<ShortStr>,
    /// What the next flush submits.
    pub(crate) outbox: Outbox,
    /// Chunks that were submitted and are not answered, by their tokens.
    pub(crate) pending: BTreeMap<u64, Box<PendingChunk>>,
    /// The groups in which the session has consumers or holds messages.
    pub(crate) holding: Vec<GroupId>,
    /// How long a group took for its last answer while the session held something.
    pub(crate) commit_time: Duration,
    /// The last chunk with messages.
    last_publishes: u64,
    next_token: u64,
    /// Whether the next flush looks at it.
    is_busy: bool,
}

impl Endpoint {
    /// Makes the ends of a channel that has just been opened.
    pub(crate) fn new(number: u16, session: SessionId) -> Self {
        Endpoint {
            number,
            session,
            is_open: true,
            is_draining: false,
            pauses_deliveries: false,
            has_failed: false,
            interruptions: 0,
            serves_link: false,
            is_tolerant: false,
            reply_name: None,
            outbox: Outbox::default(),
            pending: BTreeMap::new(),
            holding: Vec::new(),
            commit_time: Duration::ZERO,
            last_publishes: 0,
            next_token: 0,
            is_busy: false,
        }
    }

    /// Tells a group that the deliveries which fail next are not the client's fault, if the broker has interrupted it.
    pub(crate) fn excuse(&mut self, shared: &mut Shared, group: GroupId) {
        let client = &shared.client;
        let is_interrupted =
            self.interruptions != client.interruptions() || client.is_forced_to_close || client.is_evicted();
        if is_interrupted && !injected_bugs::interruption_counts() {
            self.chunk(shared, group).excuse();
        }
    }

    /// Returns where mail for the channel goes.
    pub(crate) fn address(&self) -> Address {
        Address { channel: self.number, session: self.session }
    }

    /// Returns the name that one of its consumers has in the groups.
    pub(crate) fn key(&self, number: u32) -> ConsumerKey {
        ConsumerKey { session: self.session, number }
    }

    /// Returns whether the client may be sent deliveries.
    pub(crate) fn takes_deliveries(&self) -> bool {
        self.is_open && !self.is_draining && !self.has_failed
    }

    /// Answers the client, if it still listens.
    pub(crate) fn send(&self, cx: &mut Context<'_, impl Protocol>, response: Response) {
        if self.is_open {
            cx.protocol.respond(self.number, response);
        }
    }

    /// Answers the client unless it said no-wait.
    pub(crate) fn answer(&self, cx: &mut Context<'_, impl Protocol>, no_wait: bool, response: Response) {
        if !no_wait {
            self.send(cx, response);
        }
    }

    /// Has the next flush look for something to do, beside chunks.
    pub(crate) fn has_work(&mut self, shared: &mut Shared) {
        if !self.is_busy {
            self.is_busy = true;
            shared.busy.push(self.number);
        }
    }

    /// Notes that a flush has done what it found, and whether something is left for the next.
    pub(crate) fn rest(&mut self, shared: &mut Shared, is_busy: bool) {
        self.is_busy = is_busy;
        if is_busy {
            shared.busy.push(self.number);
        }
    }

    /// Returns whether the session has something in the group that it does not know the fate of when the group forgets
    /// it.
    pub(crate) fn is_concerned_by(&self, group: GroupId) -> bool {
        self.holding.contains(&group) || self.pending.values().any(|chunk| chunk.group == group)
    }

    /// Notes that the session has something in the group that must end with it.
    pub(crate) fn holds_in(&mut self, group: GroupId) {
        if !self.holding.contains(&group) {
            self.holding.push(group);
        }
    }

    /// Returns the chunk in the making for a group.
    pub(crate) fn chunk(&mut self, shared: &mut Shared, group: GroupId) -> &mut ChunkDraft {
        if self.outbox.is_empty() {
            shared.dirty.push(self.number);
        }
        self.outbox.chunk(group)
    }

    /// Returns whether nothing was published after the chunk with that token.
    pub(crate) fn is_last_published(&self, token: u64) -> bool {
        token == self.last_publishes && !self.outbox.has_publishes()
    }

    /// Has the acks so far committed without waiting for company. A chunk without commands takes along those that were submitted.
    pub(crate) fn hurry_acks(&mut self, shared: &mut Shared) {
        let groups: BTreeSet<GroupId> =
            self.pending.values().filter(|chunk| chunk.may_wait).map(|chunk| chunk.group).collect();
        for group in groups {
            self.chunk(shared, group);
        }
        self.outbox.mark_awaited();
    }

    /// Submits what was gathered.
    pub(crate) fn submit(&mut self, shared: &mut Shared) {
        for chunk in self.outbox.take() {
            self.submit_one(shared, chunk);
        }
    }

    /// Empties an outbox that only has publishes without confirms.
    pub(crate) fn take_messages(&mut self, shared: &mut Shared) -> Vec<(GroupId, Enqueue, Blob)> {
        let mut messages = Vec::new();
        for mut chunk in self.outbox.take() {
            shared.flow.gathered_cost -= chunk.publish_cost;
            let Ok([Command::Enqueue(enqueue)]) = <[Command; 1]>::try_from(chunk.commands) else {
                unreachable!("the outbox was empty before the publishes");
            };
            messages.push((chunk.group, enqueue, chunk.blob.finish()));
            self.outbox.recycle(chunk.blob);
        }
        messages
    }

    /// Submits an atomic step of a commit, in a chunk of its own.
    pub(crate) fn submit_step(&mut self, shared: &mut Shared, group: GroupId, step: Command, blob: Blob) {
        let token = self.next_token;
        self.next_token += 1;
        let mut pending = Box::new(PendingChunk::new(group));
        pending.is_step = true;
        pending.bytes = blob.as_bytes().len() + step.cost();
        shared.client.in_flight_bytes += pending.bytes;
        if blob.slot_count() > 0 {
            self.last_publishes = token;
            shared.flow.has_published = true;
        }
        shared.client.mailbox.set_unawaited(None);
        self.pending.insert(token, pending);
        shared.client.services.groups().submit(group, self.session, token, vec![step], blob);
    }

    /// Submits a command under a token that no chunk has, so that its answer is dropped.
    pub(crate) fn tell(&self, shared: &Shared, group: GroupId, command: Command) {
        shared.client.services.groups().submit(group, self.session, u64::MAX, vec![command], Blob::default());
    }

    fn submit_one(&mut self, shared: &mut Shared, mut chunk: ChunkDraft) {
        let token = self.next_token;
        self.next_token += 1;
        chunk.set_tenant(shared.client.vhost.as_bytes());
        let blob = if chunk.blob.is_empty() { Blob::default() } else { chunk.blob.finish() };
        chunk.pending.bytes = blob.as_bytes().len() + chunk.command_bytes();
        shared.client.in_flight_bytes += chunk.pending.bytes;
        shared.flow.gathered_cost -= chunk.publish_cost;
        if blob.slot_count() > 0 {
            self.last_publishes = token;
            shared.flow.has_published = true;
            if chunk.pending.is_told() {
                chunk.pending.blob = blob.clone();
            }
        }
        if !self.holding.is_empty() {
            chunk.pending.submitted_at = Some(Instant::now());
        }
        let may_wait = chunk.only_has_acks();
        chunk.pending.may_wait = may_wait;
        let is_alone = shared.client.in_flight_bytes == chunk.pending.bytes;
        let blocks_input = chunk.pending.bytes >= shared.client.in_flight_max();
        // A protocol pauses deliveries to wait until nothing is in flight.
        let is_unawaited = may_wait && is_alone && !blocks_input && !self.pauses_deliveries;
        shared.client.mailbox.set_unawaited(is_unawaited.then_some((self.session, token)));
        self.pending.insert(token, chunk.pending);
        self.outbox.recycle(chunk.blob);
        let groups = shared.client.services.groups();
        if may_wait {
            // An ack may stand for a result that the client has published on any of its sessions.
            let order = if shared.flow.has_published { AckOrder::AfterMessages } else { AckOrder::MayOvertake };
            groups.submit_acks(chunk.group, self.session, token, chunk.commands, order);
        } else {
            groups.submit(chunk.group, self.session, token, chunk.commands, blob);
        }
    }
}

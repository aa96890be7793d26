//! Changes the epoch of a group's client, for the router (ADR 0061).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use queue::Command;
use tokio::sync::Notify;
use types::{GroupId, SessionId};

use super::{GroupClient, Inner, Pending};
use crate::queues::request::Request;

/// Returns the sessions that hold something in a group, each with its address; `None` if no queue has moved in or out.
pub(super) type FindHolders = Box<dyn Fn(GroupId) -> Option<Vec<(SessionId, GroupId)>> + Send + Sync>;

/// The epoch of all chunks in flight.
#[derive(Debug, Default)]
pub(super) struct Epoch {
    pub(super) current: u64,
    /// The group is in a later epoch, and will never apply the chunks from this number on.
    pub(super) refused_from: Option<u64>,
    /// Whether the router waits for the outcome of the chunks in flight.
    pub(super) is_ending: bool,
}

impl Epoch {
    pub(super) fn refused(&mut self, expected: u64, epoch: u64) {
        // Otherwise it answers a chunk that has been taken back.
        if epoch > self.current {
            self.refused_from = Some(expected);
        }
    }
}

impl GroupClient {
    /// Sets what is notified when [`GroupClient::enter_epoch`] or [`GroupClient::take_unclosed`] may have a result, and
    /// what finds the sessions that a fence ends.
    pub(crate) fn of_router(self, wake: Arc<Notify>, holders: FindHolders) -> Self {
        GroupClient { wake, holders: Some(holders), ..self }
    }

    pub(super) fn end_sessions(&self, sessions: impl Iterator<Item = (SessionId, GroupId)>) {
        let mut by_address = BTreeMap::<GroupId, BTreeSet<SessionId>>::new();
        for (session, address) in sessions {
            by_address.entry(address).or_default().insert(session);
        }
        for (address, sessions) in by_address {
            self.sessions.some_sessions_lost(address, &Vec::from_iter(sessions));
        }
    }

    /// Enters a later epoch, once each chunk in flight is known to be applied or refused. Returns the refused ones.
    pub(crate) fn enter_epoch(&self, epoch: u64) -> Option<Vec<Request>> {
        let mut inner = self.inner.lock();
        if inner.base_seq < inner.epoch.refused_from.unwrap_or(inner.next_seq) {
            inner.epoch.is_ending = true;
            return None;
        }
        inner.epoch = Epoch { current: epoch, ..Epoch::default() };
        (inner.next_seq, inner.seq_at_tick) = (inner.base_seq, inner.base_seq);
        (inner.gap_resent, inner.silent_ticks, inner.kept_bytes, inner.is_given_up) = (0, 0, 0, false);
        inner.unanswered_bytes = 0;
        let held = inner.held.take_all();
        let refused = inner.in_flight.drain(..).flatten().map(|Pending { origin, chunk, blob, .. }| {
            let commands = proto::chunk::decode(chunk).expect("this node has encoded the chunk").commands;
            Request { origin, commands, blob }
        });
        Some(refused.chain(held).collect())
    }

    /// If the group has fenced this node since the last call, returns the ends of sessions that were dropped. Their queues may
    /// be in another group by now, which has not ended these sessions.
    pub(crate) fn take_unclosed(&self) -> Option<Vec<Request>> {
        self.inner.lock().unclosed.take()
    }
}

impl Inner {
    pub(super) fn note_unclosed(&mut self, dropped: &[Pending]) {
        let closing = dropped.iter().filter(|pending| !pending.origin.closes.is_empty());
        self.unclosed.get_or_insert_default().extend(closing.map(|Pending { origin, chunk, .. }| {
            let chunk = proto::chunk::decode(chunk.clone()).expect("this node has encoded the chunk");
            let loss = chunk.commands.into_iter().find(|command| *command == Command::NodeLoss);
            let commands = loss.into_iter().chain([Command::CloseSession]).collect();
            let mut request = Request::new(origin.address, origin.session, commands);
            request.origin.closes.clone_from(&origin.closes);
            request
        }));
    }
}

//! Changes the epoch of a group's client, for the router (ADR 0061).

use std::sync::Arc;

use queue::Command;
use tokio::sync::Notify;

use super::{GroupClient, Inner, Pending};
use crate::queues::request::Request;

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
    /// Sets what is notified when [`GroupClient::enter_epoch`] or [`GroupClient::take_unclosed`] may have a result.
    pub(crate) fn waking(self, wake: Arc<Notify>) -> Self {
        GroupClient { wake, ..self }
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
        let refused = inner.in_flight.drain(..).flatten().map(|Pending { origin, chunk, blob }| {
            let commands = proto::chunk::decode(chunk).expect("this node has encoded the chunk").commands;
            Request { origin, commands, blob }
        });
        Some(refused.collect())
    }

    /// If the group has fenced this node since the last call, returns the ends of sessions that were dropped. Their queues may
    /// be in another group by now, which has not ended these sessions.
    pub(crate) fn take_unclosed(&self) -> Option<Vec<Request>> {
        self.inner.lock().unclosed.take()
    }
}

impl Inner {
    pub(super) fn note_unclosed(&mut self, dropped: &[Pending]) {
        let origins = dropped.iter().map(|pending| &pending.origin).filter(|origin| !origin.closes.is_empty());
        self.unclosed.get_or_insert_default().extend(origins.map(|origin| {
            let mut request = Request::new(origin.address, origin.session, vec![Command::CloseSession]);
            request.origin.closes.clone_from(&origin.closes);
            request
        }));
    }
}

//! Holds messages back while a group has many unanswered, so that acks can overtake them.
//!
//! A numbered chunk keeps its place. Behind large publishes, acks would come so late that the store flushes the bodies of consumed
//! messages, and consumers would wait for their next deliveries. All other requests keep their order, also across sessions: a
//! client may close its channel without waiting for confirms, and go on with another.

use std::collections::{BTreeMap, VecDeque, btree_map::Entry};

use types::SessionId;

use super::{Encoding, GroupClient, Inner};
use crate::{
    api::AckOrder,
    queues::request::{Request, Waiter},
};

/// Messages are held while this much is unanswered. A leader proposes no more at once. Unit: bytes.
pub(super) const UNANSWERED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Nothing is held for a group that has been silent for this many ticks, so that all requests time out in one way.
pub(super) const SILENT_TICKS_MAX: u32 = 5;

/// The requests that have no number yet. There are some only while [`UNANSWERED_BYTES_MAX`] are unanswered.
#[derive(Default)]
pub(super) struct Held {
    requests: VecDeque<(Encoding, Request)>,
    /// The number of requests of each session.
    sessions: BTreeMap<SessionId, usize>,
}

impl Held {
    pub(super) fn push(&mut self, encoding: Encoding, request: Request) {
        *self.sessions.entry(request.origin.session).or_default() += 1;
        self.requests.push_back((encoding, request));
    }

    /// Removes all requests, in order.
    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Request> + use<> {
        std::mem::take(self).requests.into_iter().map(|(_, request)| request)
    }

    fn pop(&mut self) -> Option<(Encoding, Request)> {
        let (encoding, request) = self.requests.pop_front()?;
        if let Entry::Occupied(mut count) = self.sessions.entry(request.origin.session) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        Some((encoding, request))
    }
}

impl Inner {
    fn has_room_for(&self, request: &Request) -> bool {
        request.blob.slot_count() == 0
            || self.unanswered_bytes < UNANSWERED_BYTES_MAX
            || self.silent_ticks >= SILENT_TICKS_MAX
    }
}

impl GroupClient {
    /// Returns whether a new request has to wait for its number. A memory group writes no log.
    pub(super) fn must_hold(&self, inner: &Inner, request: &Request) -> bool {
        if inner.held.requests.is_empty() {
            return self.group.local_node().is_none() && !inner.has_room_for(request);
        }
        let may_overtake = request.origin.ack_order == AckOrder::MayOvertake && !request.deferrable_in().is_empty();
        !may_overtake || inner.held.sessions.contains_key(&request.origin.session)
    }

    /// Returns whether requests wait for their numbers.
    pub fn holds_requests(&self) -> bool {
        !self.inner.lock().held.requests.is_empty()
    }

    /// Sends the held requests for which there is room. Returns the waiters of those that are refused.
    pub(super) fn admit(&self, inner: &mut Inner) -> Vec<Waiter> {
        let mut refused = Vec::new();
        while inner.held.requests.front().is_some_and(|(_, request)| inner.has_room_for(request))
            && let Some((encoding, request)) = inner.held.pop()
        {
            refused.extend(self.number_and_send(inner, encoding, request));
        }
        refused
    }
}

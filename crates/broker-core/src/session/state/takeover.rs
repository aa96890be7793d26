//! Orders the connections of one client id: the next waits until the last has carried out its requests and has left.

use std::time::Duration;

use tokio::time::Instant;
use types::NodeId;

use super::{Asked, client_id_lost};
use crate::{
    Client, Failure,
    session::{
        Protocol,
        caller::Caller,
        declaring::Step,
        order::Session,
        shared::{Context, Shared},
    },
};

/// The time after which a connection is cancelled that is stuck, or whose client does not stop sending.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The same under quotas, whose rates may hold its last messages back.
const THROTTLED_WAIT_MAX: Duration = Duration::from_secs(30);
/// The same for a client that has closed its own socket. It must not take the id from its next attempt.
const GONE_WAIT_MAX: Duration = Duration::from_secs(1);
/// The longest pause between two claims.
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// The longest that a closed session keeps its client id for publishes that are not committed.
const LINGER_MAX: Duration = Duration::from_secs(2);

/// The waits of a session for its predecessor and for its own last publishes.
#[derive(Debug, Default)]
pub(crate) struct Waits {
    claimed_at: Option<Instant>,
    closed_at: Option<Instant>,
}

impl Session {
    /// Returns the nodes for whose connections the next claim waits.
    pub(super) fn awaited_nodes(&self, client: &Client) -> Result<Vec<NodeId>, Failure> {
        let waited = self.waits.as_ref().and_then(|waits| waits.claimed_at).map_or(Duration::ZERO, |at| at.elapsed());
        if client.is_gone() && waited >= GONE_WAIT_MAX {
            return Err(client_id_lost());
        }
        let limit = if client.has_quotas() { THROTTLED_WAIT_MAX } else { WAIT_MAX };
        if waited >= limit {
            return Ok(Vec::new());
        }
        let own = client.services.config().node;
        let mut nodes = client.services.groups().member_ids();
        nodes.retain(|node| *node != own && client.services.groups().is_node_up(*node));
        nodes.push(own);
        Ok(nodes)
    }

    /// Repeats a claim, with growing pauses. That also repeats the request to leave, which a change of leader may lose.
    pub(super) fn claim_later(&mut self, cx: &Context<'_, impl Protocol>, caller: Caller, asked: Asked) {
        let waited = self.waits.get_or_insert_default().claimed_at.get_or_insert_with(Instant::now).elapsed();
        self.declaring.operations.set(caller, Step::State(asked));
        self.await_repair(cx, caller.operation, (waited / 2).clamp(Duration::from_millis(1), PAUSE_MAX));
    }

    /// Returns whether a closed session may end. Neither its will nor the next connection of its client id may overtake its last
    /// publishes, which can go to other groups.
    pub(crate) fn may_end(&mut self, shared: &mut Shared) -> bool {
        if !self.is_idle() {
            return false;
        }
        if self.state_queue.is_none() || self.endpoint.has_failed {
            return true;
        }
        if !self.endpoint.outbox.has_publishes() && !self.endpoint.pending.values().any(|chunk| chunk.has_publishes()) {
            return true;
        }
        shared.client.retry_in(LINGER_MAX);
        self.waits.get_or_insert_default().closed_at.get_or_insert_with(Instant::now).elapsed() >= LINGER_MAX
    }
}

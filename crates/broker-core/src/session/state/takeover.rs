//! Orders the connections of one client id: the next waits until the last has carried out its requests and has left.

use std::time::Duration;

use metadata::Measure;
use queue::{ClientPage, Command, KeyedCommand};
use tokio::time::Instant;
use types::ShortStr;

use super::{Asked, OWNER, client_id_lost};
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

/// The time after which a connection is cancelled that is stuck, or whose client does not stop sending. Unit: milliseconds.
const WAIT_MS: u64 = 5000;
/// The same if a rate may hold its last messages back.
const THROTTLED_WAIT_MS: u64 = 30_000;
/// The longest pause between two claims.
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// The longest that a closed session keeps its client id for publishes that are not committed.
const LINGER_MAX: Duration = Duration::from_secs(2);

/// The waits of a session for its predecessor and for its own last publishes.
#[derive(Debug, Default)]
pub(crate) struct Waits {
    claimed_at: Option<Instant>,
    closed_at: Option<Instant>,
    /// Set if the client id belongs to a user who was deleted.
    is_owner_gone: bool,
}

impl Session {
    /// Returns a claim with only the fields that say what it waits for.
    pub(super) fn waiting_claim(&self, client: &mut Client) -> queue::Claim {
        let own = client.services.config().node;
        let mut awaited_nodes = client.services.groups().member_ids();
        awaited_nodes.retain(|node| *node != own && client.services.groups().is_node_up(*node));
        awaited_nodes.push(own);
        let is_throttled = client.has_rate(Measure::PublishRate) || client.has_rate(Measure::PublishByteRate);
        queue::Claim {
            awaited_nodes,
            wait_ms: if is_throttled { THROTTLED_WAIT_MS } else { WAIT_MS },
            has_waited: self.is_claim_waiting(),
            ..queue::Claim::default()
        }
    }

    /// Returns whether the session waits for its predecessor. The queue does not have its consumer meanwhile.
    pub(crate) fn is_claim_waiting(&self) -> bool {
        self.waits.as_ref().is_some_and(|waits| waits.claimed_at.is_some())
    }

    /// Asks whose the client id is, after a claim was refused.
    pub(super) fn ask_for_owner(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        id: ShortStr,
        asked: Asked,
    ) -> Result<(), Failure> {
        let place = self.state_queue.ok_or_else(client_id_lost)?;
        let command = Box::new(KeyedCommand::List { from: id, part: ShortStr::EMPTY, limit: 1 });
        let command = Command::Keyed { queue: place.queue, number: OWNER, command };
        self.declaring.ask(cx, &mut self.endpoint, caller, (place.group, command), Step::State(asked));
        Ok(())
    }

    /// Takes the answer to that, and returns whether the claim is worth repeating.
    pub(super) fn note_owner(&mut self, client: &Client, id: &ShortStr, page: &ClientPage) -> bool {
        let owner = page.clients.iter().find(|session| session.id == *id).and_then(|session| session.user.as_ref());
        let is_gone = owner.is_some_and(|owner| client.services.metadata().read().user(owner.as_bytes()).is_none());
        self.waits.get_or_insert_default().is_owner_gone = is_gone;
        is_gone
    }

    pub(super) fn is_owner_gone(&self) -> bool {
        self.waits.as_ref().is_some_and(|waits| waits.is_owner_gone)
    }

    pub(super) fn claim_granted(&mut self) {
        if let Some(waits) = &mut self.waits {
            waits.claimed_at = None;
        }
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
        if !self.is_idle() || !self.leave_in_steps(shared) {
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

//! The state that all sessions of one connection share.

use routing::Routes;

use super::{Protocol, flow::Flow, leaving::Leaving, recheck::Recheck, selection::Selection, time_slices::TimeSlices};
use crate::{Charge, Holding, client::Client};

/// Output beyond which deliveries wait in the session. Enough to fill a socket's buffer more than once. Unit: bytes.
pub const OUTPUT_HIGH: usize = 1024 * 1024;

/// About the memory of an idle session. Unit: bytes.
const SESSION_BYTES: usize = 2048;

/// The state of a connection apart from its sessions.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) client: Client,
    /// Set if a new prefetch also [applies to existing consumers](super::consuming::prefetch).
    pub(crate) prefetch_changes_consumers: bool,
    /// The sessions of which operators are to see something new.
    pub(crate) touched: Vec<u16>,
    /// The messages that wait for the commits of their transactions.
    pub(crate) transactions: Charge,
    sessions: Charge,
    backlog: Charge,
    /// Set if publishes have passed the protocol's gate.
    pub(super) has_own_gate: bool,
    /// The sessions with something to submit.
    pub(crate) dirty: Vec<u16>,
    /// The sessions with something to send, or credit to grant.
    pub(crate) busy: Vec<u16>,
    /// Where routing puts its results.
    pub(crate) routes: Routes,
    /// How long the connection has kept its thread, and which sessions wait to continue.
    pub(super) time_slices: TimeSlices,
    /// For the mail that is acted on, or waits at the front.
    pub(super) selection: Option<Box<Selection>>,
    /// The check of its consumers' rights.
    pub(super) recheck: Recheck,
    /// The cost of the current batch, and which sessions wait for room.
    pub(super) flow: Flow,
    /// How many consumers its closing sessions have just ended.
    pub(super) leaving: Leaving,
}

/// Everything that a session acts on, beside itself.
#[derive(Debug)]
pub(crate) struct Context<'a, P> {
    pub(crate) shared: &'a mut Shared,
    pub(crate) protocol: &'a mut P,
    /// Set if this node has all metadata that was committed before the client asked: what it does not find does not
    /// exist.
    pub(crate) knows_all: bool,
}

impl<'a, P: Protocol> Context<'a, P> {
    /// Makes the context of a request or a mail, in which this node's metadata may be behind.
    pub(crate) fn new(shared: &'a mut Shared, protocol: &'a mut P) -> Self {
        Context { shared, protocol, knows_all: false }
    }

    /// Notes that the client publishes: from now on an alarm blocks it.
    pub(crate) fn note_publisher(&mut self) {
        if !self.shared.client.has_published {
            self.shared.client.note_publisher();
            self.pass_client_events();
        }
    }

    /// Tells the protocol that the client was blocked or unblocked, if it was.
    pub(super) fn pass_client_events(&mut self) {
        while let Some(event) = self.shared.client.poll_event() {
            self.protocol.client_event(event);
        }
    }
}

impl Shared {
    pub(crate) fn new(client: Client) -> Self {
        Shared {
            transactions: client.charge(Holding::Transactions, 0),
            sessions: client.charge(Holding::Subscriptions, 0),
            backlog: client.charge(Holding::Requests, 0),
            has_own_gate: false,
            client,
            prefetch_changes_consumers: false,
            touched: Vec::new(),

            dirty: Vec::new(),
            busy: Vec::new(),
            routes: Routes::new(),
            time_slices: TimeSlices::default(),
            selection: None,
            recheck: Recheck::default(),
            flow: Flow::default(),
            leaving: Leaving::default(),
        }
    }

    /// Counts the sessions and their backlogs against the client.
    pub(super) fn update_charges(&mut self, sessions: usize) {
        self.sessions.set(sessions * SESSION_BYTES);
        self.backlog.set(self.client.backlog_bytes);
    }

    /// Frees the memory that only a busy connection needs. Work that waits for the next flush stays.
    pub(crate) fn trim(&mut self) {
        self.routes = Routes::new();
        self.dirty.shrink_to_fit();
        self.touched.shrink_to_fit();
        self.client.tally.doings.shrink_to_fit();
    }
}

//! An AMQP 1.0 connection, as a listener drives it.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    sync::Arc,
};

use amqp10_codec::{Error, condition};
use amqp10_connection::{CloseReason, Event, LinkId};
use broker_core::{Broker, Client, LoginProtocol, ProtocolConnection, ProtocolLabel, TimeSlice, UNREAD_MAX};
use bytes::{Bytes, BytesMut};
use types::Timestamp;

use crate::{
    Config,
    link::Link,
    listing::Schedule,
    takeover::Takeovers,
    transaction::Transactions,
    wire::{Notice, Wire},
};

const PROTOCOL: ProtocolLabel = ProtocolLabel { name: "AMQP 1-0", counted_as: LoginProtocol::Amqp10 };
/// The events between two readings of the clock. After a client has used up a time slice, it is read after each.
const EVENTS_PER_READING: u32 = 8;

/// The server's side of one connection.
#[derive(Debug)]
pub struct Amqp10Connection {
    pub(crate) broker: Arc<Broker>,
    pub(crate) core: broker_core::Connection,
    pub(crate) wire: Wire,
    pub(crate) config: Arc<Config>,
    /// The client's name, to which its durable subscriptions belong.
    pub(crate) container_id: String,
    pub(crate) links: BTreeMap<LinkId, Link>,
    /// The links that send messages of their own, and wait for room.
    pub(crate) stalled: BTreeSet<LinkId>,
    /// The consumers whose outcomes are committed with the next flush.
    pub(crate) commits_due: BTreeSet<LinkId>,
    pub(crate) transactions: Transactions,
    pub(crate) takeovers: Takeovers,
    /// The link whose request to replace the token is being checked.
    pub(crate) token_request: Option<LinkId>,
    /// The size of the messages that came since an alarm has blocked the client. Unit: bytes.
    pub(crate) blocked_bytes: usize,
    pub(crate) listing: Schedule,
    /// The event that waits until a login back end has answered. All later ones wait behind it.
    held: Option<Box<Event>>,
    /// Set while events are left for the next time slice.
    is_behind: bool,
}

impl Amqp10Connection {
    /// Begins the connection of a client whose socket has these ends: the client's, and this node's. It takes the
    /// client's bytes from the protocol header on.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, config: Arc<Config>, peer: SocketAddr, local: SocketAddr, now: Timestamp) -> Self {
        let mut client = Client::new(broker, PROTOCOL, peer, local);
        client.use_credit_under_alarm();
        Amqp10Connection {
            broker: Arc::clone(broker),
            core: broker_core::Connection::new(client),
            wire: Wire::new(amqp10_connection::Connection::new(Arc::clone(&config.connection), now)),
            config,
            container_id: String::new(),
            links: BTreeMap::new(),
            stalled: BTreeSet::new(),
            commits_due: BTreeSet::new(),
            transactions: Transactions::default(),
            takeovers: Takeovers::default(),
            token_request: None,
            blocked_bytes: 0,
            listing: Schedule::default(),
            held: None,
            is_behind: false,
        }
    }

    /// Acts on notices and events, until none is left or the time slice is over.
    pub(crate) fn act(&mut self) {
        let events_per_reading = if self.is_behind { 1 } else { EVENTS_PER_READING };
        let (mut slice, mut acted) = (TimeSlice::begin(), 0_u32);
        loop {
            if let Some(notice) = self.wire.notices.pop_front() {
                self.on_notice(notice);
            } else if self.held.is_some() && self.core.client().is_learning() {
                self.is_behind = false;
                return;
            } else if let Some(event) = self.held.take() {
                self.on_event(*event);
            } else if let Some(event) = self.wire.conn.poll_event() {
                if self.core.client().has_asked_rights() && self.learns_rights_for(&event) {
                    self.held = Some(Box::new(event));
                } else {
                    self.on_event(event);
                }
            } else {
                self.is_behind = false;
                return;
            }
            acted += 1;
            if acted.is_multiple_of(events_per_reading) && slice.is_over() {
                self.is_behind = true;
                return;
            }
        }
    }

    #[inline]
    fn on_event(&mut self, event: Event) {
        match event {
            Event::Message(message) => self.on_message(message),
            Event::Settled(settlement) => self.on_settled(settlement),
            Event::Credit { link, credit, drain, echo } => self.on_credit(link, credit, drain, echo),
            Event::TransactionBroken(txn_id) => self.on_transaction_broken(&txn_id),
            Event::Attach(link, attach) => self.on_attach(link, attach),
            Event::Detached(detached) => self.on_detached(detached),
            Event::Login { mechanism, response } => self.on_login(&mechanism, &response),
            Event::LoginResponse(response) => self.on_login_response(&response),
            Event::Open(open) => self.on_open(&open),
            Event::Closed => self.on_closed(),
            // The flush that follows sends what has waited.
            Event::WindowOpened => {}
        }
    }

    fn on_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Client(event) => self.on_client_event(event),
            Notice::Response(link, response) => self.on_response(link, response),
            Notice::Failed(link, failed) => self.on_failed(link, &failed),
            Notice::Ended(link, error) => self.proceed(link, Err(error)),
            Notice::Contested(link) => self.takeovers.contested.push(link),
            Notice::TimedOut(link, timeout_ms) => self.on_timed_out(link, timeout_ms),
            Notice::NotSent(link, seq) => self.on_not_sent(link, seq),
            Notice::ConsumerEnded(link) => self.on_consumer_ended(link),
            Notice::TransactionResponse(id, response) => self.on_transaction_response(id, &response),
            Notice::TransactionFailed(id, failed) => self.on_transaction_failed(id, failed),
            Notice::Discharged(link) => self.resume_controls(link),
            Notice::Confirmed(link) => self.proceed(link, Ok(())),
        }
    }

    /// Closes the connection after a fault of the cluster. Clients restore their links when a connection ends, but not when
    /// only a link does.
    pub(crate) fn force_reconnect(&mut self, reason: &str) {
        self.wire.conn.close(Error::new(condition::CONNECTION_FORCED, reason));
    }

    /// Withholds credit from publishers while an alarm or the client's own bytes in flight call for that.
    pub(crate) fn follow_back_pressure(&mut self) {
        let client = self.core.client();
        if !client.is_blocked() {
            self.blocked_bytes = 0;
        }
        self.wire.conn.withhold_credit(!client.wants_input());
    }
}

impl ProtocolConnection for Amqp10Connection {
    fn client(&self) -> &Client {
        self.core.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.core.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.listing.note_change();
        self.wire.conn.handle_bytes(now, bytes);
        if is_end {
            self.wire.conn.handle_eof();
        }
        self.act();
    }

    fn on_mail(&mut self) {
        self.listing.note_change();
        self.core.on_mail(&mut self.wire);
        self.act();
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.wire.conn.handle_timeout(now);
        self.act();
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        [self.wire.conn.next_timeout(), self.listing.due_at(), self.takeovers.due_at()].into_iter().flatten().min()
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn resume(&mut self) {
        self.act();
    }

    fn flush(&mut self, now: Timestamp) {
        loop {
            self.advance_takeovers(now);
            self.commit_outcomes();
            self.send_stalled();
            self.core.flush(&mut self.wire);
            if self.wire.notices.is_empty() || self.is_behind {
                break;
            }
            self.act();
        }
        self.follow_back_pressure();
        self.update_listing(now);
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        self.wire.conn.poll_transmit(pieces);
    }

    fn unsent_bytes(&self) -> usize {
        self.wire.conn.pending_output_bytes()
    }

    fn unfinished_bytes(&self) -> usize {
        usize::try_from(self.wire.conn.unfinished_bytes()).unwrap_or(usize::MAX)
    }

    fn wants_input(&self) -> bool {
        // Credit holds publishers back. This limit is for one whose messages have grown since it got its credit.
        let is_within_limits = !self.client().is_far_over_limit();
        let has_room = self.wire.conn.wants_input() && is_within_limits && self.unsent_bytes() < UNREAD_MAX;
        // Input is skipped at the end: a client that is stopped from writing may never read why it is closed.
        !self.is_behind && self.held.is_none() && (has_room || self.wire.conn.close_reason().is_some())
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.wire.conn.set_reading(now, is_reading);
    }

    fn shut_down(&mut self, reason: &str) {
        self.wire.conn.close(Error::new(condition::CONNECTION_FORCED, reason));
        self.act();
    }

    fn is_closed(&self) -> bool {
        self.wire.conn.is_closed()
    }

    fn log_end(&self, error: Option<&io::Error>) {
        let (reason, is_fault) = match (self.wire.conn.close_reason(), error) {
            (Some(reason), _) => (reason.to_string(), is_fault(reason)),
            (None, Some(error)) => (format!("the connection failed: {error}"), false),
            (None, None) => (CloseReason::Lost.to_string(), false),
        };
        self.client().log_end(&reason, is_fault);
    }

    fn disconnect(&mut self) {
        self.wire.conn.handle_eof();
        self.act();
    }

    fn wants_last_input(&self) -> bool {
        false
    }

    fn is_finished(&self) -> bool {
        self.core.is_finished()
    }

    fn trim(&mut self) {
        self.wire.room = BytesMut::new();
        self.wire.notices.shrink_to_fit();
        self.core.trim();
    }
}

/// Returns whether a client or its network has done something wrong, as opposed to somebody ending the connection.
fn is_fault(reason: &CloseReason) -> bool {
    match reason {
        CloseReason::Client(_) | CloseReason::Lost => false,
        CloseReason::Server(error) => error.condition != condition::CONNECTION_FORCED,
        CloseReason::HandshakeTimeout
        | CloseReason::UnsupportedHeader(_)
        | CloseReason::UnsupportedMechanism(_)
        | CloseReason::LoginRefused => true,
    }
}

//! The broker's calls for links. Those for a link that has ended do nothing.

use amqp10_codec::{DeliveryState, Error, Map};
use bytes::{Buf, Bytes};
use types::SeqRange;

use super::Connection;
use crate::{LinkId, LinkOptions, NotSent, Receipt, session::Session, shared::Shared};

impl Connection {
    /// Accepts a link. A client that sends gets credit, and the credit that a receiver has given already is reported.
    pub fn accept_link(&mut self, link: LinkId, options: LinkOptions) {
        self.in_session(link, |session, shared| session.accept_link(shared, link.serial, options));
    }

    /// Refuses a link, or ends it with an error. After the client has detached the link, this releases it and puts the
    /// error into the answer.
    pub fn detach(&mut self, link: LinkId, error: Error) {
        self.in_session(link, |session, shared| session.fail_link(shared, link.serial, error));
        self.remove_session_if_over(link.session);
    }

    /// Answers [`Event::Detached`](crate::Event::Detached). The client's `detach` or `end` is answered only after this,
    /// so the broker can first confirm messages, return deliveries, and delete nodes that end with the link.
    pub fn release_link(&mut self, link: LinkId) {
        self.in_session(link, |session, shared| session.release_link(shared, link.serial, None));
        self.remove_session_if_over(link.session);
    }

    /// Sends the outcome of the client's messages with these numbers. Those that have one already keep it.
    pub fn confirm(&mut self, link: LinkId, seqs: SeqRange, state: DeliveryState) {
        self.in_session(link, |session, shared| session.confirm(shared, link.serial, seqs, state));
    }

    /// Stops or resumes the renewal of credit for the links on which the client sends. They keep what they have.
    pub fn withhold_credit(&mut self, withholds: bool) {
        if std::mem::replace(&mut self.shared.withholds_credit, withholds) && !withholds {
            self.sessions.values_mut().for_each(|session| session.grant_all_credit(&mut self.shared));
        }
    }

    /// Returns how many messages of one frame each a link takes now, by its credit and its session's window. The number
    /// rises only with [`Event::Credit`](crate::Event::Credit) and [`Event::WindowOpened`](crate::Event::WindowOpened).
    #[inline]
    pub fn sendable(&self, link: LinkId) -> u32 {
        self.sessions.get(&link.session).map_or(0, |session| session.sendable(link.serial))
    }

    /// Returns the credit of a link on which the client receives, whatever its session's window.
    pub fn credit(&mut self, link: LinkId) -> u32 {
        self.in_session(link, |session, _| session.credit(link.serial)).unwrap_or(0)
    }

    /// Sends a message, which is given in two pieces, such as its annotations and its bare message. `seq` is the broker's
    /// number for it; consecutive numbers are settled in batches. Frames that the session's window does not allow wait,
    /// so the caller keeps to [`Connection::sendable`].
    ///
    /// # Errors
    /// When the link has ended, has no credit, or does not accept a message of that size.
    #[inline]
    pub fn deliver(&mut self, link: LinkId, seq: u64, [head, rest]: [Bytes; 2]) -> Result<(), NotSent> {
        let sent = self.in_session(link, |session, shared| session.deliver(shared, link.serial, seq, head.chain(rest)));
        sent.unwrap_or(Err(NotSent::Detached))
    }

    /// Reports that a link has no further message now. If the client is draining it, its credit is used up.
    pub fn drained(&mut self, link: LinkId) {
        self.in_session(link, |session, shared| session.drained(shared, link.serial));
    }

    /// Sends the state of a link on which the client receives, with the number of messages that wait if that is known.
    pub fn report_flow(&mut self, link: LinkId, available: Option<u32>, properties: Map) {
        self.in_session(link, |session, shared| session.report_flow(shared, link.serial, available, properties));
    }

    /// Asks the client for the state of the link's session, which shows that it is alive.
    pub fn ask_for_flow(&mut self, link: LinkId) {
        self.in_session(link, Session::ask_for_flow);
    }

    /// Tells the client that its outcome has taken effect.
    pub fn settle(&mut self, receipt: Receipt) {
        self.in_session(receipt.link, |session, shared| session.settle(shared, receipt));
    }

    /// Drops the client's outcome, because its transaction is rolled back. Returns whether the client holds the
    /// deliveries again; if their link has ended, they are the broker's.
    #[must_use]
    pub fn reopen(&mut self, receipt: Receipt) -> bool {
        self.in_session(receipt.link, |session, _| session.reopen(receipt)).unwrap_or(false)
    }

    #[inline]
    fn in_session<R>(&mut self, link: LinkId, act: impl FnOnce(&mut Session, &mut Shared) -> R) -> Option<R> {
        Some(act(self.sessions.get_mut(&link.session)?, &mut self.shared))
    }
}

//! Checks all that the clients of one stream observe, whatever their protocol.
//!
//! - Every confirmed message is in the stream once, in its publisher's order. All readers find the same message at an
//!   offset, and skip none. Retention may drop messages, but must keep as much as its limit requires.
//! - A publishing id is at least the last confirmed one, and at most the last one sent.
//! - A stored offset that was read back is not lost, though a late write from a broken connection may replace it.
//! - A consumer group has at most one active member, and only that one gets messages, unless one of the two is on a
//!   node that was cut off or is stopping.

mod group;
mod messages;
mod offsets;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, fmt};

use parking_lot::Mutex;

use self::{group::Group, messages::Messages, offsets::StoredOffset};

/// An observation that a correct stream cannot produce. Messages are named by their bodies.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the error messages describe the variants")]
pub enum Violation {
    #[error("{reader} read {body:?} at offset {offset}, which nobody has published")]
    Phantom { reader: String, offset: u64, body: String },
    #[error("{reader} read {body} at offset {offset}, where another reader has read {other}")]
    Diverged { reader: String, offset: u64, body: String, other: String },
    #[error("{body} is in the stream twice, at offsets {first} and {second}")]
    Duplicate { body: String, first: u64, second: u64 },
    #[error("{body} is at offset {offset}, behind a later message of its publisher")]
    Reordered { body: String, offset: u64 },
    #[error("{reader} got offset {offset} instead of {expected}, which retention does not explain")]
    Gap { reader: String, expected: u64, offset: u64 },
    #[error("the stream ends at offset {end}, but was read up to {known}")]
    Truncated { end: u64, known: u64 },
    #[error("{count} confirmed messages are not in the stream, such as {example}")]
    Lost { count: u64, example: String },
    #[error("the publishing id of {name} is {found}, but {confirmed} was confirmed and {sent} was the last one sent")]
    PublishingId { name: String, found: u64, confirmed: u64, sent: u64 },
    #[error(
        "the stored offset of {name} is {found:?}, which was never stored, or was replaced by one that was read back"
    )]
    StoredOffset { name: String, found: Option<u64> },
    #[error("member {member} became active while member {other} is")]
    TwoActive { member: u64, other: u64 },
    #[error("member {member} received messages while it was not active")]
    Inactive { member: u64 },
}

/// Counts what the clients have achieved, so that a test can show that it has checked something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The number of messages that were published.
    pub sent: u64,
    /// The number of messages that were confirmed.
    pub confirmed: u64,
    /// The number of messages that were read, summed over all readers.
    pub read: u64,
    /// The number of queries that found a stored offset.
    pub offsets_read: u64,
    /// The number of times that a member of the group became active.
    pub activations: u64,
}

/// The moment at which a query for a stored offset was sent.
#[derive(Clone, Copy, Debug)]
pub struct Query(u64);

/// The history of one stream. Clients on several threads may share it.
#[derive(Debug, Default)]
pub struct Oracle(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    messages: Messages,
    offsets: BTreeMap<String, StoredOffset>,
    group: Group,
    /// A logical clock that orders queries and their answers.
    clock: u64,
    progress: Progress,
    violations: Vec<Violation>,
}

/// A subscription in the stream's consumer group. It must be dropped before its connection is closed.
#[derive(Debug)]
pub struct Member<'a> {
    oracle: &'a Oracle,
    number: u64,
}

impl Oracle {
    /// Makes the oracle of a stream whose retention keeps at least the last `retained_min` messages. The default is a
    /// stream that keeps all.
    pub fn with_retention(retained_min: u64) -> Self {
        Oracle(Mutex::new(State { messages: Messages::with_retention(retained_min), ..State::default() }))
    }

    /// Returns the body of a publisher's message.
    pub fn body(publisher: &str, number: u64) -> String {
        format!("{publisher}#{number}")
    }

    /// Returns the number of a message that is about to be published. Each publisher counts from 1.
    pub fn next_number(&self, publisher: &str) -> u64 {
        let mut state = self.0.lock();
        state.progress.sent += 1;
        state.messages.next_number(publisher)
    }

    /// Records a confirm.
    pub fn confirmed(&self, publisher: &str, number: u64) {
        let mut state = self.0.lock();
        let is_new = state.messages.confirm(publisher, number);
        state.progress.confirmed += u64::from(is_new);
    }

    /// Returns a publisher's highest confirmed number, or zero.
    pub fn last_confirmed(&self, publisher: &str) -> u64 {
        self.0.lock().messages.last_confirmed(publisher)
    }

    /// Records that a publisher has a name, and returns the numbers that it sends again on a new connection.
    pub fn to_resend(&self, name: &str) -> Vec<u64> {
        self.0.lock().messages.resend(name)
    }

    /// Returns the publishers for which [`Oracle::to_resend`] was called.
    pub fn named_publishers(&self) -> Vec<String> {
        self.0.lock().messages.named_publishers()
    }

    /// Checks a publishing id. `confirmed` is [`Oracle::last_confirmed`] from before the query.
    pub fn publishing_id(&self, name: &str, confirmed: u64, found: u64) {
        self.check(|state| state.messages.check_publishing_id(name, confirmed, found));
    }

    /// Returns the offset that a reader expects next. A new reader expects zero.
    pub fn position(&self, reader: &str) -> u64 {
        self.0.lock().messages.position(reader)
    }

    /// Records that a reader asks for this offset.
    pub fn seek(&self, reader: &str, offset: u64) {
        self.0.lock().messages.seek(reader, offset);
    }

    /// Checks that retention may have dropped the messages between a reader's position and `offset`, and moves it there.
    pub fn skip(&self, reader: &str, offset: u64) {
        self.check(|state| state.messages.skip(reader, offset));
    }

    /// Checks a delivery.
    pub fn read(&self, reader: &str, offset: u64, body: &str) {
        self.skip(reader, offset);
        self.check(|state| {
            state.progress.read += 1;
            state.messages.read(reader, offset, body)
        });
    }

    /// Returns the offset behind the highest one that was read.
    pub fn end(&self) -> u64 {
        self.0.lock().messages.end()
    }

    /// Checks that no confirmed message is missing, once a reader has read from the start to `end`. `known` is
    /// [`Oracle::end`] from before the server reported `end`, and nothing may have been confirmed since then.
    pub fn check_complete(&self, known: u64, end: u64) {
        self.check(|state| state.messages.check_complete(known, end));
    }

    /// Records that an offset is about to be stored.
    pub fn storing(&self, name: &str, offset: u64) {
        self.0.lock().offsets.entry(name.to_owned()).or_default().store(offset);
    }

    /// Records that a query for a stored offset is about to be sent.
    pub fn begin_query(&self) -> Query {
        Query(self.0.lock().tick())
    }

    /// Checks the answer to a query.
    pub fn stored_offset(&self, query: Query, name: &str, found: Option<u64>) {
        self.check(|state| {
            let now = state.tick();
            state.progress.offsets_read += u64::from(found.is_some());
            let is_valid = state.offsets.entry(name.to_owned()).or_default().read(query.0, now, found);
            if is_valid { Ok(()) } else { Err(Violation::StoredOffset { name: name.to_owned(), found }) }
        });
    }

    /// Returns the names of all offsets that were stored or queried.
    pub fn offset_names(&self) -> Vec<String> {
        self.0.lock().offsets.keys().cloned().collect()
    }

    /// Records that a client of this node is about to join the consumer group.
    pub fn join(&self, node: usize) -> Member<'_> {
        Member { oracle: self, number: self.0.lock().group.join(node) }
    }

    /// Records that a node is cut off or stopping. Its current members may be replaced before they learn of it.
    pub fn disturb(&self, node: usize) {
        self.0.lock().group.disturb(node);
    }

    /// Returns the counts so far.
    pub fn progress(&self) -> Progress {
        self.0.lock().progress
    }

    /// Takes the violations that were found since the last call.
    pub fn take_violations(&self) -> Vec<Violation> {
        std::mem::take(&mut self.0.lock().violations)
    }

    fn check(&self, check: impl FnOnce(&mut State) -> Result<(), Violation>) {
        let mut state = self.0.lock();
        if let Err(violation) = check(&mut state) {
            state.violations.push(violation);
        }
    }
}

impl State {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }
}

impl Member<'_> {
    /// Checks a `ConsumerUpdate`.
    pub fn set_active(&self, is_active: bool) {
        self.oracle.check(|state| {
            state.progress.activations += u64::from(is_active);
            state.group.set_active(self.number, is_active)
        });
    }

    /// Checks that the member may receive messages.
    pub fn received(&self) {
        self.oracle.check(|state| state.group.check_active(self.number));
    }
}

impl fmt::Display for Member<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "member {}", self.number)
    }
}

impl Drop for Member<'_> {
    fn drop(&mut self) {
        self.oracle.0.lock().group.leave(self.number);
    }
}

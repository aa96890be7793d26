//! BEGIN, COMMIT and ABORT. A session of the core has one transaction, so a client's are kept here until their COMMIT.

use std::collections::BTreeMap;

use broker_core::{
    Charge,
    request::{Call, Disposition, Publish, Request},
};
use bytes::Bytes;
use stomp_codec::Frame;
use types::{ShortStr, Timestamp};

use crate::{StompConnection, acks::Covered, error::Error, headers};

/// The most open transactions of a connection.
const OPEN_MAX: usize = 1024;
/// The size at which they take no further frame. Unit: bytes.
const BYTES_MAX: usize = 64 * 1024 * 1024;
/// The weight of a frame, beside its content. Unit: bytes.
const FRAME_BYTES: usize = 256;
/// The silence after which a client is taken to wait for the receipts of its SEND frames. stomp-php gives up after 2 s.
/// Unit: milliseconds.
const PATIENCE_MS: u64 = 500;

#[derive(Debug)]
pub(crate) struct Transactions {
    open: BTreeMap<ShortStr, Vec<Action>>,
    charge: Charge,
    bytes_max: usize,
    /// Where the SEND frames with a deferred receipt are: the transaction, and the first action that may have one.
    deferred: BTreeMap<ShortStr, usize>,
    /// When their receipts are sent, unless a frame comes first.
    release_at: Option<Timestamp>,
    /// Set once the client has waited for such a receipt.
    is_client_waiting: bool,
}

#[derive(Debug)]
pub(crate) enum Action {
    /// With the receipt that its SEND has asked for.
    Publish(Box<Publish>, Option<Bytes>),
    Settle(Covered, Disposition),
}

impl Action {
    fn bytes(&self) -> usize {
        let Action::Publish(publish, receipt) = self else { return FRAME_BYTES };
        let names = publish.exchange.len() + publish.routing_key.len() + receipt.as_ref().map_or(0, Bytes::len);
        FRAME_BYTES + names + publish.properties.len() + publish.body.len()
    }
}

impl Transactions {
    pub(crate) fn new(charge: Charge) -> Self {
        Transactions {
            open: BTreeMap::new(),
            charge,
            bytes_max: BYTES_MAX,
            deferred: BTreeMap::new(),
            release_at: None,
            is_client_waiting: false,
        }
    }

    /// Lowers their size limit to that of the client, which a quota may set.
    pub(crate) fn limit_to(&mut self, bytes: usize) {
        self.bytes_max = bytes.min(BYTES_MAX);
    }

    pub(crate) fn abort_all(&mut self) {
        self.open.clear();
        self.deferred.clear();
        self.release_at = None;
        self.charge.set(0);
    }

    pub(crate) fn begin(&mut self, frame: &Frame) -> Result<(), Error> {
        let name = name(frame)?;
        if self.open.contains_key(&name) {
            return Err(error(&name, "has begun already"));
        }
        if self.open.len() == OPEN_MAX {
            return Err(error(&name, &format!("exceeds the limit of {OPEN_MAX} open transactions")));
        }
        self.open.insert(name, Vec::new());
        Ok(())
    }

    pub(crate) fn add(&mut self, frame: &Frame, action: Action) -> Result<(), Error> {
        let name = name(frame)?;
        let actions = self.open.get_mut(&name).ok_or_else(|| error(&name, "is not open"))?;
        if self.charge.bytes() >= self.bytes_max {
            return Err(error(
                &name,
                &format!("exceeds the limit of {} bytes for all open transactions", self.bytes_max),
            ));
        }
        self.charge.set(self.charge.bytes() + action.bytes());
        if matches!(action, Action::Publish(_, Some(_))) {
            self.deferred.entry(name).or_insert(actions.len());
        }
        actions.push(action);
        Ok(())
    }

    pub(crate) fn end(&mut self, frame: &Frame) -> Result<Vec<Action>, Error> {
        let name = name(frame)?;
        let actions = self.open.remove(&name).ok_or_else(|| error(&name, "is not open"))?;
        self.deferred.remove(&name);
        self.charge.set(self.charge.bytes() - actions.iter().map(Action::bytes).sum::<usize>());
        Ok(actions)
    }

    /// Notes that the client has gone on.
    pub(crate) fn note_frame(&mut self) {
        self.release_at = None;
    }

    pub(crate) fn release_at(&self) -> Option<Timestamp> {
        self.release_at
    }

    /// Takes the deferred receipts if the client waits for them. To be called when it has sent no further frame.
    ///
    /// A client that goes on to its COMMIT takes such a receipt as proof of the commit, and one that waits never commits
    /// without it. The first silence tells them apart.
    pub(crate) fn take_awaited(&mut self, now: Timestamp) -> Vec<Bytes> {
        if self.deferred.is_empty() {
            return Vec::new();
        }
        if !self.is_client_waiting && now < *self.release_at.get_or_insert_with(|| now.plus_ms(PATIENCE_MS)) {
            return Vec::new();
        }
        self.is_client_waiting = true;
        self.release_at = None;
        let mut receipts = Vec::new();
        for (name, first) in std::mem::take(&mut self.deferred) {
            for action in self.open.get_mut(&name).into_iter().flat_map(|actions| &mut actions[first..]) {
                if let Action::Publish(_, receipt) = action {
                    receipts.extend(receipt.take());
                }
            }
        }
        self.charge.set(self.charge.bytes() - receipts.iter().map(Bytes::len).sum::<usize>());
        receipts
    }

    pub(crate) fn are_any(&self) -> bool {
        !self.open.is_empty()
    }
}

impl StompConnection {
    pub(crate) fn on_commit(&mut self, frame: &Frame) -> Result<(), Error> {
        let actions = self.transactions.end(frame)?;
        if actions
            .iter()
            .any(|action| matches!(action, Action::Settle(covered, _) if self.wire.deliveries.is_void(*covered)))
        {
            self.driver.core.client_mut().note_interruption();
            let text = "the transaction was rolled back: a message that it settles was settled outside of it";
            return Err(Error::new("Bad transaction", text));
        }
        for action in actions {
            match action {
                Action::Publish(publish, receipt) => {
                    self.receipts.add_to_commit(receipt);
                    self.requests.push_back(Request::Publish(*publish));
                }
                Action::Settle(covered, disposition) => {
                    self.requests.extend(self.wire.deliveries.settle(covered.last, disposition, true));
                }
            }
        }
        self.call(Call::Commit);
        Ok(())
    }
}

fn name(frame: &Frame) -> Result<ShortStr, Error> {
    headers::short(frame, "transaction")?.ok_or_else(|| headers::missing(frame, "transaction"))
}

fn error(name: &ShortStr, problem: &str) -> Error {
    Error::new("Bad transaction", format!("the transaction '{name}' {problem}"))
}

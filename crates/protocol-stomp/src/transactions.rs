//! BEGIN, COMMIT and ABORT. A session of the core has one transaction, so a client's are kept here until their COMMIT.

use std::collections::BTreeMap;

use broker_core::{
    Charge,
    request::{Call, Disposition, Publish, Request},
};
use bytes::Bytes;
use stomp_codec::Frame;
use types::ShortStr;

use crate::{StompConnection, acks::Covered, error::Error, headers};

/// The most open transactions of a connection.
const OPEN_MAX: usize = 1024;
/// The size at which they take no further frame. Unit: bytes.
const BYTES_MAX: usize = 64 * 1024 * 1024;
/// The weight of a frame, beside its content. Unit: bytes.
const FRAME_BYTES: usize = 256;

#[derive(Debug)]
pub(crate) struct Transactions {
    open: BTreeMap<ShortStr, Vec<Action>>,
    charge: Charge,
    bytes_max: usize,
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
        Transactions { open: BTreeMap::new(), charge, bytes_max: BYTES_MAX }
    }

    /// Lowers their size limit to that of the client, which a quota may set.
    pub(crate) fn limit_to(&mut self, bytes: usize) {
        self.bytes_max = bytes.min(BYTES_MAX);
    }

    pub(crate) fn abort_all(&mut self) {
        self.open.clear();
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
        actions.push(action);
        Ok(())
    }

    pub(crate) fn end(&mut self, frame: &Frame) -> Result<Vec<Action>, Error> {
        let name = name(frame)?;
        let actions = self.open.remove(&name).ok_or_else(|| error(&name, "is not open"))?;
        self.charge.set(self.charge.bytes() - actions.iter().map(Action::bytes).sum::<usize>());
        Ok(actions)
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

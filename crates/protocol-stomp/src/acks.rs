//! The ids of deliveries, and ACK and NACK.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::{
    Delivery,
    request::{Disposition, Request, Settled, SettledList},
};
use stomp_codec::{Command, Frame, Version};
use types::{SeqRange, ShortStr};

use crate::{StompConnection, error::Error, headers, transactions::Action};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum AckMode {
    #[default]
    Auto,
    /// An ACK or NACK also covers the earlier deliveries of its subscription.
    Cumulative,
    Individual,
}

/// Numbers a connection's deliveries, and keeps those that the client has not settled.
#[derive(Debug)]
pub(crate) struct Deliveries {
    /// The name of the connection in CONNECTED and in ids.
    pub(crate) session: String,
    last: u64,
    held: BTreeMap<u64, Settled>,
    /// The consumer and the number of those with [`AckMode::Cumulative`].
    cumulative: BTreeSet<(u32, u64)>,
    /// For each such consumer, the last delivery that it has given up other than by an ACK.
    last_refused: BTreeMap<u32, u64>,
}

/// The deliveries that an ACK or NACK of a transaction covered when it came.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Covered {
    first: u64,
    pub(crate) last: u64,
}

impl Deliveries {
    pub(crate) fn new() -> Self {
        let session = format!("session-{:024x}", rand::random::<u128>() >> 32);
        Deliveries {
            session,
            last: 0,
            held: BTreeMap::new(),
            cumulative: BTreeSet::new(),
            last_refused: BTreeMap::new(),
        }
    }

    /// Returns the delivery's id, in RabbitMQ's form.
    pub(crate) fn add(&mut self, tag: &ShortStr, mode: AckMode, delivery: &Delivery) -> String {
        let Delivery { consumer, queue, seq, .. } = *delivery;
        self.last += 1;
        if mode != AckMode::Auto {
            self.held.insert(self.last, Settled { consumer, queue, range: SeqRange::one(seq) });
        }
        if mode == AckMode::Cumulative {
            self.cumulative.insert((consumer, self.last));
        }
        format!("{tag}@@{}@@{}", self.session, self.last)
    }

    pub(crate) fn unacknowledged(&self) -> u64 {
        self.held.len().try_into().unwrap_or(u64::MAX)
    }

    /// Removes the deliveries that an ACK or NACK covers. Returns `None` if they are settled already.
    pub(crate) fn settle(&mut self, number: u64, disposition: Disposition, transactional: bool) -> Option<Request> {
        let (consumer, mut deliveries) = (self.held.get(&number)?.consumer, SettledList::new());
        let earlier = self.cumulative.range((consumer, 0)..(consumer, number));
        let earlier: Vec<u64> = earlier.map(|(_, number)| *number).collect();
        if disposition != Disposition::Ack && self.cumulative.contains(&(consumer, number)) {
            self.last_refused.insert(consumer, number);
        }
        for number in earlier.into_iter().chain([number]) {
            self.cumulative.remove(&(consumer, number));
            match (deliveries.last_mut(), self.held.remove(&number)) {
                (Some(last), Some(next)) if last.range.last + 1 == next.range.first => last.range.last += 1,
                (_, next) => deliveries.extend(next),
            }
        }
        Some(Request::Settle { disposition, deliveries, transactional })
    }

    /// Returns whether the client has settled some of them in another way since.
    pub(crate) fn is_void(&self, covered: Covered) -> bool {
        let Some(Settled { consumer, .. }) = self.held.get(&covered.last) else { return true };
        self.last_refused.get(consumer).is_some_and(|refused| *refused >= covered.first)
    }

    fn covered_by(&self, last: u64) -> Covered {
        let earlier = self
            .held
            .get(&last)
            .and_then(|held| self.cumulative.range((held.consumer, 0)..(held.consumer, last)).next());
        Covered { first: earlier.map_or(last, |(_, number)| *number), last }
    }

    fn number_of(&self, id: &[u8]) -> Option<u64> {
        let (start, number) = str::from_utf8(id).ok()?.rsplit_once("@@")?;
        headers::number(number).filter(|number| *number <= self.last && start.ends_with(&self.session))
    }
}

impl StompConnection {
    pub(crate) fn on_ack(&mut self, frame: &Frame) -> Result<(), Error> {
        let name = if self.wire.writer.version == Version::V12 { "id" } else { "message-id" };
        let number = self.wire.deliveries.number_of(headers::required(frame, name)?);
        let number = number.ok_or_else(|| Error::header(name, "name a message that this connection has received"))?;
        let disposition = if frame.command == Command::Ack {
            Disposition::Ack
        } else if headers::flag(frame, "requeue")?.unwrap_or(self.config.nack_requeues) {
            Disposition::Requeue { failed: false }
        } else {
            Disposition::Discard
        };
        if frame.header("transaction").is_some() {
            return self.transactions.add(frame, Action::Settle(self.wire.deliveries.covered_by(number), disposition));
        }
        self.receipts.has_new_acks = true;
        self.requests.extend(self.wire.deliveries.settle(number, disposition, false));
        Ok(())
    }
}

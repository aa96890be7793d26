//! Transactions: what a client publishes and settles in a transaction is gathered, and done at the commit in one go.
//!
//! As in RabbitMQ a commit is not atomic across queues: its response says that all of it was done, `partial tx
//! completion` that some of it was not. Permissions are checked and routes are found as messages come, returns are sent
//! at the commit.
//!
//! A transaction may be much larger than what may be in flight at once. So a commit goes to the queues in parts, each
//! as the answers to those before it come, and what was settled goes with the last one: when a part fails, nothing is
//! settled whose results may be missing.

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    sync::Arc,
};

use bytes::Bytes;
use types::QueueId;

use super::{
    super::{
        Protocol,
        endpoint::Endpoint,
        request::{Body, Disposition, Publish, SettledList},
        retry::publish_bytes,
        shared::{Context, Shared},
    },
    Publishing, Routed,
};
use crate::{Charge, Holding, failure::Failure};

/// A chunk of a commit is submitted when it has so much, as the largest batches of other publishes are. Unit: bytes.
const CHUNK_BYTES: usize = 512 * 1024;

/// What a transaction has gathered, or what is left of it to be committed.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    /// Each with what it weighs. Unit: bytes.
    publishes: VecDeque<(Publish, Routed, usize)>,
    /// The addresses of the wide routes that the publishes keep in memory. Each weighs once.
    wide_routes: BTreeSet<usize>,
    settlements: Vec<(Disposition, SettledList)>,
    settlements_charge: Option<Charge>,
    /// What the publishes weigh, in the connection's `transactions` too. Unit: bytes.
    bytes: usize,
    /// Chunks of the commit that are not answered.
    chunks_due: usize,
    /// Part of the commit was not done.
    has_failed: bool,
}

impl Publishing {
    /// Keeps a message until the commit.
    pub(super) fn keep(&mut self, shared: &mut Shared, publish: &Publish, routed: Routed) -> Result<(), Failure> {
        let mut bytes = publish_bytes(publish);
        if routed.route.is_wide() && self.transaction.wide_routes.insert(Arc::as_ptr(&routed.route).addr()) {
            bytes += routed.route.queue_count() * size_of::<QueueId>();
        }
        let most = shared.client.transaction_bytes_max();
        if shared.transactions.bytes() + bytes > most {
            return Err(Failure::precondition(format!("transaction holds more than {most} bytes of messages")));
        }
        shared.transactions.set(shared.transactions.bytes() + bytes);
        self.transaction.bytes += bytes;
        shared.client.check_holdings()?;
        self.transaction.publishes.push_back((compacted(publish), routed, bytes));
        Ok(())
    }

    /// Submits as much of the commit as may be in flight, and at least something. Returns the settlements when all
    /// messages are submitted: they go with the last of them.
    pub(crate) fn submit_commit(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
    ) -> Option<Vec<(Disposition, SettledList)>> {
        let most = cx.shared.client.services.config().in_flight_bytes_max;
        let mut gathered = 0;
        while cx.shared.client.in_flight_bytes < most || self.transaction.chunks_due == 0 {
            let Some((publish, routed, bytes)) = self.transaction.publishes.pop_front() else { break };
            self.transaction.bytes -= bytes;
            cx.shared.transactions.set(cx.shared.transactions.bytes() - bytes);
            self.send_on(cx, endpoint, &publish, &routed);
            gathered += bytes;
            // Beyond the limit, each channel that commits may add no more than one message with a wide route.
            if gathered >= CHUNK_BYTES || endpoint.outbox.is_full() || (routed.route.is_wide() && !cx.shared.has_room())
            {
                gathered = 0;
                self.transaction.expect_answers(endpoint);
                self.seal();
                endpoint.submit(cx.shared);
            }
        }
        let is_complete = self.transaction.publishes.is_empty();
        is_complete.then(|| mem::take(&mut self.transaction.settlements))
    }
}

impl Transaction {
    /// Returns how many messages wait for the commit.
    pub(crate) fn len(&self) -> usize {
        self.publishes.len()
    }

    /// Keeps settlements until the commit. (The connection bounds how many there are.)
    pub(crate) fn keep_settlement(&mut self, shared: &Shared, disposition: Disposition, deliveries: SettledList) {
        let charge = self.settlements_charge.get_or_insert_with(|| shared.client.charge(Holding::Transactions, 0));
        charge.set(charge.bytes() + size_of_val(&deliveries) + size_of_val(&deliveries[..]));
        self.settlements.push((disposition, deliveries));
    }

    /// Returns the consumers whose messages it acknowledges.
    pub(crate) fn acknowledging(&self) -> impl Iterator<Item = u32> {
        let acks = self.settlements.iter().filter(|(disposition, _)| *disposition == Disposition::Ack);
        acks.flat_map(|(_, deliveries)| deliveries.iter().map(|settled| settled.consumer))
    }

    /// Drops what was gathered and is not submitted.
    pub(crate) fn forget(&mut self, shared: &mut Shared) {
        shared.transactions.set(shared.transactions.bytes() - mem::take(&mut self.bytes));
        self.settlements_charge = None;
        self.publishes = VecDeque::new();
        self.wide_routes.clear();
        self.settlements = Vec::new();
    }

    /// Counts the chunks in the outbox to the commit.
    pub(crate) fn expect_answers(&mut self, endpoint: &mut Endpoint) {
        self.chunks_due += endpoint.outbox.mark_commit();
    }

    /// Notes that a chunk of the commit is answered, and whether all of it was done.
    pub(crate) fn answered(&mut self, is_done: bool) {
        self.has_failed |= !is_done;
        self.chunks_due = self.chunks_due.saturating_sub(1);
    }

    /// Returns whether part of the commit was not done.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns whether messages are still to be submitted.
    pub(crate) fn has_more(&self) -> bool {
        !self.publishes.is_empty()
    }

    /// Returns whether all that was submitted is answered.
    pub(crate) fn is_answered(&self) -> bool {
        self.chunks_due == 0
    }

    /// Ends a commit that is answered; returns whether part of it was not done.
    pub(crate) fn end(&mut self) -> bool {
        self.wide_routes.clear();
        self.settlements_charge = None;
        mem::take(&mut self.has_failed)
    }
}

/// The message in memory of its own: a transaction may last, and a slice keeps a whole receive buffer alive.
fn compacted(publish: &Publish) -> Publish {
    let body: Vec<u8> = publish.body.pieces().concat();
    Publish {
        exchange: publish.exchange.compact(),
        routing_key: publish.routing_key.compact(),
        properties: Bytes::copy_from_slice(&publish.properties),
        body: Body::from(Bytes::from(body)),
        ..publish.clone()
    }
}

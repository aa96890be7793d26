//! The consuming part of a channel: its consumers, what they are sent, and what the client says of it.
//!
//! It owns the consumers with their credit, what the client holds, the prefetch, and the numbers of fetched messages. A
//! method that has to wait for a group's answer comes out of here as a [`Step`], which the
//! channel begins.

mod annotate;
mod auto_ack;
mod browse;
mod cancel;
mod consume;
pub(crate) mod consumer;
mod count;
mod credit;
mod deliver;
mod direct_reply;
mod explicit_credit;
mod get;
pub(crate) mod prefetch;
mod reader;
mod reserve;
mod select;
mod send;
mod settle;
mod stop;
mod supply;
mod view;

use std::collections::BTreeSet;

use types::{GroupId, QueueId, ShortStr};

pub(crate) use self::{
    browse::{browse, browsed, shown},
    get::{get, purge},
};
use self::{consumer::Consumers, get::Gets};
use super::{
    declaring::{Place, Step},
    request::Settled,
    shared::Shared,
};
use crate::failure::Failure;

/// What a channel knows of the messages that its client takes.
#[derive(Debug, Default)]
pub(crate) struct Consuming {
    /// The consumers that it has.
    pub(crate) consumers: Consumers,
    /// Messages that wait in all consumers.
    waiting: usize,
    /// Consumers that may be granted credit.
    credit_due: Vec<u32>,
    /// Messages that consumers were sent and the client has not settled.
    unacked: u64,
    /// Consumers of the queue that is just being deleted: the client is told after the answer.
    cancels_due: Vec<ShortStr>,
    /// Per new consumer; zero: no limit.
    pub(crate) prefetch: u16,
    /// Shared by the consumers of the channel; zero: no limit.
    pub(crate) shared_prefetch: u16,
    /// Set while all consumers are in `credit_due`, since a settlement has made room under the shared prefetch.
    has_shared_room: bool,
    gets: Gets,
    /// Consumers without acknowledgements whose deliveries the session is about to settle.
    settling_soon: BTreeSet<u32>,
}

impl Consuming {
    /// Returns whether messages wait for the client to read, or to settle others.
    pub(crate) fn has_waiting(&self) -> bool {
        self.waiting > 0
    }

    /// Returns the step that finds the positions of held messages.
    pub(crate) fn locate(&self, shared: &Shared, held: Settled) -> Result<Step, Failure> {
        let group = self.group_of(shared, held.consumer, held.queue);
        let group = group.ok_or_else(|| Failure::not_found("queue for the held messages"))?;
        Ok(Step::Locate(Place { queue: held.queue, group }, held))
    }

    /// The group of a queue that the client has something of.
    fn group_of(&self, shared: &Shared, consumer: u32, queue: QueueId) -> Option<GroupId> {
        match self.consumers.get(consumer) {
            Some(consumer) => Some(consumer.group),
            None => shared.client.services.tables().read().group(queue),
        }
    }
}

/// How often a get or a drain asks again while its queue's messages are being labelled. In a busy queue some always are.
pub(crate) const LABEL_WAITS_MAX: u8 = 32;

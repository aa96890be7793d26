//! A bank that tests exactly-once processing. Publishers repeat their deposits to queues that deduplicate, and each
//! [`Worker`] moves messages on in transactions. The [`Ledger`] knows where every message may be.
//!
//! The caller provides connections, time and random numbers.
//!
//! Each attempt at a transaction publishes messages with new numbers, so the ledger also knows the outcome of a commit
//! that got no answer. In each restored backup and at the end, a transaction is whole or absent, and whole if it was
//! confirmed before.

mod ledger;
mod queues;
mod worker;

pub use self::{
    ledger::{Counts, Ledger, Message, Moment, Outcome},
    queues::{Argument, DEDUPLICATION_HEADER, Kind, QUEUES, Queue},
    worker::{Delivery, Session, Worker},
};

/// Returns a random number below its argument.
pub type Random<'a> = &'a mut dyn FnMut(usize) -> usize;

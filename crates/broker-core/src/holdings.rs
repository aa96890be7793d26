//! Counts the memory that one client holds, by what it holds it for.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
};

use types::{FieldTable, FieldValue};

/// A category of a client's memory use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holding {
    /// Received bytes that make no whole request yet.
    Input,
    /// Requests that an alarm or a quota holds back.
    HeldBack,
    /// Requests that wait behind others, and the routing keys of a message that is being routed.
    Requests,
    /// The messages and acknowledgements of open transactions.
    Transactions,
    /// Sessions and consumers, with their arguments, selectors and filters.
    Subscriptions,
    /// Messages that wait for credit or for a selector.
    Deliveries,
    /// Bytes that it has not read.
    Output,
}

impl Holding {
    const ALL: [Holding; 7] = [
        Holding::Input,
        Holding::HeldBack,
        Holding::Requests,
        Holding::Transactions,
        Holding::Subscriptions,
        Holding::Deliveries,
        Holding::Output,
    ];

    /// Returns its place among the counters, and its name in the log.
    #[inline]
    fn row(self) -> (usize, &'static str) {
        match self {
            Holding::Input => (0, "unfinished messages"),
            Holding::HeldBack => (1, "blocked publishes"),
            Holding::Requests => (2, "waiting requests"),
            Holding::Transactions => (3, "open transactions"),
            Holding::Subscriptions => (4, "channels and subscriptions"),
            Holding::Deliveries => (5, "waiting deliveries"),
            Holding::Output => (6, "unread output"),
        }
    }
}

/// The counters of one client. Unit: bytes.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    bytes: [AtomicUsize; Holding::ALL.len()],
    is_stopped: AtomicBool,
}

impl Holdings {
    #[inline]
    pub(crate) fn get(&self, kind: Holding) -> usize {
        self.counter(kind).load(Relaxed)
    }

    /// Sets a counter that no [`Charge`] adds to.
    pub(crate) fn set(&self, kind: Holding, bytes: usize) {
        self.counter(kind).store(bytes, Relaxed);
    }

    pub(crate) fn total(&self) -> usize {
        self.bytes.iter().map(|bytes| bytes.load(Relaxed)).sum()
    }

    /// Returns the size and the name of the largest part.
    pub(crate) fn largest(&self) -> (usize, &'static str) {
        Holding::ALL.into_iter().map(|kind| (self.get(kind), kind.row().1)).max().unwrap_or_default()
    }

    /// Returns whether the client is being disconnected for what it holds.
    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Relaxed)
    }

    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Relaxed);
    }

    pub(crate) fn charge(self: &Arc<Self>, kind: Holding, bytes: usize) -> Charge {
        let mut charge = Charge { holdings: Arc::clone(self), kind, bytes: 0 };
        charge.set(bytes);
        charge
    }

    #[inline]
    fn counter(&self, kind: Holding) -> &AtomicUsize {
        &self.bytes[kind.row().0]
    }
}

/// Memory that counts against a client until this is dropped.
#[derive(Debug)]
pub struct Charge {
    holdings: Arc<Holdings>,
    kind: Holding,
    bytes: usize,
}

impl Charge {
    /// Returns the amount. Unit: bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the amount. Unit: bytes.
    #[inline]
    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            // The addition wraps too, so this also subtracts.
            self.holdings.counter(self.kind).fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Returns the memory of a decoded table. Unit: bytes.
pub(crate) fn table_bytes(table: &FieldTable) -> usize {
    table.0.iter().map(|(name, value)| size_of_val(name) + name.len() + value_bytes(value)).sum()
}

fn value_bytes(value: &FieldValue) -> usize {
    let content = match value {
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => bytes.len(),
        FieldValue::Array(values) => values.iter().map(value_bytes).sum(),
        FieldValue::Table(table) => table_bytes(table),
        _ => 0,
    };
    size_of::<FieldValue>() + content
}

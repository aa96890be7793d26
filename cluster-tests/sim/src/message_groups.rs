//! The queues, keys and selectors of the seeds with message groups. A message's key and colour follow from its identity.
//!
//! - At a delivery, each earlier message of the group is acknowledged or with the same consumer, apart from deliveries
//!   that may have been in flight at a requeue, and seeds in which the only good copies are away. A message is earlier
//!   if the same channel published it before, or if it was confirmed before the other was published.
//! - No other consumer holds a message of the group, unless one of the two is on a disturbed node.
//! - A message matches its consumer's selector, and after the faults two complementary selectors empty the queues.
//! - A restored backup has each confirmed, unacknowledged message once. Nothing is consumed from it.

use types::{FieldTable, FieldValue};

use crate::{client::short, oracle::MessageId, witness::content};

/// Few keys, so that consumers compete for them.
const KEYS: u64 = 4;
const COLOURS: u64 = 3;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Queue {
    pub(crate) name: &'static str,
    arguments: &'static [(&'static str, &'static str)],
    /// The header with the key, if the queue has groups.
    key_header: Option<&'static str>,
}

pub(crate) const QUEUES: [Queue; 3] = [
    Queue { name: "ordered", arguments: &[("x-message-groups", "ordered")], key_header: Some("JMSXGroupID") },
    Queue {
        name: "ordered-fair",
        arguments: &[("x-message-groups", "ordered-fair"), ("x-group-key", "header:tenant")],
        key_header: Some("tenant"),
    },
    Queue { name: "ungrouped", arguments: &[], key_header: None },
];

/// A selector, with the colours that it matches.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Selector {
    pub(crate) text: &'static str,
    colours: &'static [u64],
}

/// Each message matches one of these. The first is indexed by equality, and the second is not.
pub(crate) const DRAINING_SELECTORS: [Selector; 2] =
    [Selector { text: "colour = 'c0'", colours: &[0] }, Selector { text: "colour <> 'c0'", colours: &[1, 2] }];

pub(crate) const SELECTORS: [Selector; 4] = [
    DRAINING_SELECTORS[0],
    Selector { text: "colour IN ('c1', 'c2')", colours: &[1, 2] },
    Selector { text: "colour LIKE '%1'", colours: &[1] },
    Selector { text: "NOT (colour = 'c1')", colours: &[0, 2] },
];

impl Queue {
    pub(crate) fn arguments(&self) -> FieldTable {
        table(self.arguments.iter().copied().chain([("x-queue-leader-locator", "balanced")]))
    }

    pub(crate) fn headers(&self, id: &MessageId) -> FieldTable {
        let colour = format!("c{}", colour_of(id));
        let key = key_of(id).map(|key| format!("k{key}"));
        table([("colour", colour.as_str())].into_iter().chain(self.key_header.zip(key.as_deref())))
    }
}

impl Selector {
    pub(crate) fn arguments(self) -> FieldTable {
        table([("x-selector", self.text)])
    }

    pub(crate) fn matches(&self, id: &MessageId) -> bool {
        self.colours.contains(&colour_of(id))
    }
}

/// Returns `None` if the message's queue has no groups.
pub(crate) fn key_of(id: &MessageId) -> Option<u64> {
    let has_groups = QUEUES.iter().any(|queue| queue.name == id.queue.name && queue.key_header.is_some());
    // Neighbours share a key, so that one log entry has several messages of a group.
    has_groups.then_some((id.publisher + id.seq / 2) % KEYS)
}

fn colour_of(id: &MessageId) -> u64 {
    content(id.to_string().as_bytes()) % COLOURS
}

fn table<'a>(texts: impl IntoIterator<Item = (&'a str, &'a str)>) -> FieldTable {
    let field = |(name, text): (&str, &str)| (short(name), FieldValue::LongStr(text.to_owned().into()));
    FieldTable(texts.into_iter().map(field).collect())
}

//! Records what enters and leaves each link, and checks the guarantees of `docs/reference/links.md`.

use std::{collections::BTreeMap, fmt};

use crate::plan::Route;

/// Identifies a message, and is its body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MessageId {
    pub(crate) publisher: u64,
    pub(crate) seq: u64,
}

/// The messages of all links.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// Set once all links are defined and started.
    pub(crate) is_set_up: bool,
    messages: BTreeMap<MessageId, Entry>,
    /// The highest number that has arrived, by link and publisher.
    highest: BTreeMap<(&'static str, u64), u64>,
}

#[derive(Debug, Default)]
struct Entry {
    link: &'static str,
    is_confirmed: bool,
    has_arrived: bool,
    /// The number of deliveries without `redelivered`. Each is a separate copy in the destination.
    copies: u32,
}

impl Ledger {
    pub(crate) fn published(&mut self, route: &Route, id: MessageId) {
        self.messages.insert(id, Entry { link: route.name, ..Entry::default() });
    }

    pub(crate) fn confirmed(&mut self, id: MessageId) {
        self.messages.entry(id).or_default().is_confirmed = true;
    }

    /// Records a delivery from a link's destination. Returns the guarantee that it violates, if any.
    pub(crate) fn arrived(
        &mut self,
        route: &Route,
        id: MessageId,
        is_redelivered: bool,
        is_ordered: bool,
    ) -> Result<(), String> {
        let link = route.name;
        let Some(entry) = self.messages.get_mut(&id).filter(|entry| entry.link == link) else {
            return Err(format!("link {link} forwarded {id}, which was not published to it"));
        };
        entry.copies += u32::from(!is_redelivered);
        if entry.copies > 1 && route.is_exactly_once() {
            return Err(format!("link {link} forwarded {id} twice"));
        }
        if entry.has_arrived {
            return Ok(());
        }
        entry.has_arrived = true;
        let highest = self.highest.entry((link, id.publisher)).or_default();
        if is_ordered && id.seq < *highest {
            return Err(format!("link {link} forwarded {id} after {}", MessageId { seq: *highest, ..id }));
        }
        *highest = id.seq.max(*highest);
        Ok(())
    }

    /// Describes the confirmed messages that have not arrived, if there are any.
    pub(crate) fn missing(&self) -> Option<String> {
        let mut missing = self.messages.iter().filter(|(_, entry)| entry.is_confirmed && !entry.has_arrived);
        let (id, entry) = missing.next()?;
        Some(format!("link {} has not forwarded {id}, and {} more messages are missing", entry.link, missing.count()))
    }

    /// Returns the number of messages that have arrived, by link.
    pub(crate) fn counts(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        for entry in self.messages.values() {
            *counts.entry(entry.link).or_default() += u64::from(entry.has_arrived);
        }
        counts
    }
}

impl MessageId {
    pub(crate) fn parse(body: &[u8]) -> Option<Self> {
        let (publisher, seq) = std::str::from_utf8(body).ok()?.split_once('#')?;
        Some(MessageId { publisher: publisher.parse().ok()?, seq: seq.parse().ok()? })
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.publisher, self.seq)
    }
}

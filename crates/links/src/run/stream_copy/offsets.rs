//! Translates the offsets that consumers have stored in the source into offsets of the destination.
//!
//! The result is the last offset up to which the consumer has seen every message of the destination. If clients publish to
//! both streams, it may therefore get messages again, but it skips none.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stream::{ENTRIES_MAX, Name};

use super::entry::{Entry, Pages};
use crate::end::Error;

/// A message of the source that is a copy from the destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Anchor {
    offset: u64,
    origin: u64,
}

/// The stored offsets of the source.
#[derive(Default)]
pub(super) struct Consumers {
    known: BTreeMap<Name, u64>,
    changed: BTreeMap<Name, Cursor>,
}

/// The search for one consumer's offset in the destination.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// The offset that it has stored in the source.
    pub(super) stored: u64,
    /// Set if it has stored a lower offset than before, to read messages again.
    is_rewound: bool,
    /// It has seen the destination's own messages up to this offset, as copies in the source.
    last_original: Option<u64>,
    /// The offset at which the search continues; `None` when it has ended.
    next: Option<u64>,
    /// The offset to store in the destination, if that changes.
    pub(super) translated: Option<u64>,
}

impl Anchor {
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        entry.origin.map(|origin| Anchor { offset: entry.end() - 1, origin })
    }

    /// Returns the anchor for one of an entry's offsets.
    pub(super) fn within(entry: &Entry, offset: u64) -> Option<Self> {
        let behind = (entry.end() - 1).checked_sub(offset).filter(|_| entry.offset <= offset)?;
        Some(Anchor { offset, origin: entry.origin?.checked_sub(behind)? })
    }
}

impl Consumers {
    pub(super) fn note(&mut self, name: Name, stored: u64) -> Result<(), Error> {
        let before = self.known.insert(name.clone(), stored);
        if self.known.len() > ENTRIES_MAX {
            return Err(Error::Lost(format!("the source stream has more than {ENTRIES_MAX} stored offsets")));
        }
        if before != Some(stored) {
            let cursor = self.changed.entry(name).or_default();
            cursor.stored = stored;
            cursor.is_rewound |= before > Some(stored);
        }
        Ok(())
    }

    pub(super) fn take_changed(&mut self) -> BTreeMap<Name, Cursor> {
        std::mem::take(&mut self.changed)
    }
}

impl Cursor {
    /// Starts the search behind the offset that the consumer has in the destination, where it may be reading already.
    pub(super) fn start(&mut self, present: Option<u64>, anchor: Option<Anchor>) {
        self.last_original = anchor.filter(|anchor| anchor.offset <= self.stored).map(|anchor| anchor.origin);
        self.next = match present {
            Some(offset) if !self.is_rewound => offset.checked_add(1),
            _ => Some(0),
        };
    }

    /// Passes the messages of an entry that the consumer has seen. Returns whether those are all.
    fn pass(&mut self, entry: &Entry, from: u64) -> bool {
        let last = entry.end() - 1;
        let unseen = match (entry.origin, self.last_original) {
            (Some(origin), _) => origin.saturating_sub(self.stored),
            (None, Some(seen)) => last.saturating_sub(seen),
            (None, None) => entry.count.into(),
        };
        if unseen < entry.count.into() && last - unseen >= from {
            self.translated = Some(last - unseen);
        }
        unseen == 0
    }
}

/// Runs all searches in one pass over the destination.
pub(super) async fn translate(cursors: &mut BTreeMap<Name, Cursor>, destination: &mut impl Pages) -> Result<(), Error> {
    while let Some(offset) = cursors.values().filter_map(|cursor| cursor.next).min() {
        let Some(page) = destination.read(offset).await? else { break };
        for cursor in cursors.values_mut() {
            let Some(from) = cursor.next.filter(|next| *next < page.end) else { continue };
            let mut entries = page.entries.iter().filter(|entry| entry.end() > from);
            let has_seen_all = entries.all(|entry| cursor.pass(entry, from));
            cursor.next = has_seen_all.then_some(page.end);
            tokio::task::coop::consume_budget().await;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The destination has copies of 10, 12 and a sub-entry of 13 to 15, a message of its own, and a copy of 20.
    async fn translated(stores: &[u64], present: Option<u64>, anchor: Option<Anchor>) -> Option<u64> {
        let entries = [(0, 1, Some(10)), (1, 1, Some(12)), (2, 3, Some(15)), (5, 1, None), (6, 1, Some(20))];
        let entries = entries.map(|(offset, count, origin)| Entry { offset, count, origin, ..Entry::default() });
        let mut consumers = Consumers::default();
        stores.iter().for_each(|stored| consumers.note(Name::default(), *stored).unwrap());
        let mut cursors = consumers.take_changed();
        cursors.values_mut().for_each(|cursor| cursor.start(present, anchor));
        translate(&mut cursors, &mut entries.to_vec()).await.unwrap();
        cursors[&Name::default()].translated
    }

    #[tokio::test]
    async fn an_offset_means_the_same_message() {
        for (stored, expected) in [(9, None), (10, Some(0)), (11, Some(0)), (12, Some(1)), (14, Some(3))] {
            assert_eq!(translated(&[stored], None, None).await, expected);
        }
    }

    #[tokio::test]
    async fn a_message_of_the_destination_is_passed_only_if_its_copy_was_read() {
        let anchor = Some(Anchor { offset: 21, origin: 5 });
        assert_eq!(translated(&[20], None, anchor).await, Some(4));
        assert_eq!(translated(&[21], None, anchor).await, Some(6));
    }

    #[tokio::test]
    async fn a_consumer_that_is_ahead_in_the_destination_stays_unless_it_has_rewound() {
        assert_eq!(translated(&[13], Some(3), None).await, None);
        assert_eq!(translated(&[15, 12], Some(4), None).await, Some(1));
    }
}

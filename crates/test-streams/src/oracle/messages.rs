//! Each confirmed message is in the stream once, in its publisher's order, and at the same offset for all readers. Only
//! retention makes a reader skip offsets.

use std::collections::{BTreeMap, BTreeSet};

use super::{Oracle, Violation};

/// The number of confirmed messages that a named publisher resends, so that every reconnect tests deduplication.
const OVERLAP: u64 = 2;

#[derive(Debug, Default)]
pub(super) struct Messages {
    /// The number of messages that retention keeps at least; `None` if it keeps all.
    retained_min: Option<u64>,
    publishers: BTreeMap<String, Publisher>,
    bodies: BTreeMap<u64, String>,
    /// The offset that each reader expects next.
    positions: BTreeMap<String, u64>,
}

#[derive(Debug, Default)]
struct Publisher {
    is_named: bool,
    sent: u64,
    confirmed: BTreeSet<u64>,
    /// The offsets of the messages that were read, by their numbers.
    offsets: BTreeMap<u64, u64>,
}

impl Messages {
    pub(super) fn with_retention(retained_min: u64) -> Self {
        Messages { retained_min: Some(retained_min), ..Messages::default() }
    }

    fn publisher(&mut self, name: &str) -> &mut Publisher {
        self.publishers.entry(name.to_owned()).or_default()
    }

    pub(super) fn next_number(&mut self, publisher: &str) -> u64 {
        let publisher = self.publisher(publisher);
        publisher.sent += 1;
        publisher.sent
    }

    /// Returns whether this is the message's first confirm.
    pub(super) fn confirm(&mut self, publisher: &str, number: u64) -> bool {
        self.publisher(publisher).confirmed.insert(number)
    }

    pub(super) fn last_confirmed(&self, publisher: &str) -> u64 {
        self.publishers.get(publisher).and_then(|publisher| publisher.confirmed.last().copied()).unwrap_or(0)
    }

    pub(super) fn resend(&mut self, name: &str) -> Vec<u64> {
        let publisher = self.publisher(name);
        publisher.is_named = true;
        let unconfirmed = (1..=publisher.sent).find(|number| !publisher.confirmed.contains(number));
        (unconfirmed.unwrap_or(publisher.sent + 1).saturating_sub(OVERLAP).max(1)..=publisher.sent).collect()
    }

    pub(super) fn named_publishers(&self) -> Vec<String> {
        self.publishers.iter().filter(|(_, publisher)| publisher.is_named).map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn check_publishing_id(&self, name: &str, confirmed: u64, found: u64) -> Result<(), Violation> {
        let sent = self.publishers.get(name).map_or(0, |publisher| publisher.sent);
        if (confirmed..=sent).contains(&found) {
            return Ok(());
        }
        Err(Violation::PublishingId { name: name.to_owned(), found, confirmed, sent })
    }

    pub(super) fn position(&self, reader: &str) -> u64 {
        self.positions.get(reader).copied().unwrap_or(0)
    }

    pub(super) fn seek(&mut self, reader: &str, offset: u64) {
        self.positions.insert(reader.to_owned(), offset);
    }

    pub(super) fn skip(&mut self, reader: &str, offset: u64) -> Result<(), Violation> {
        let expected = self.position(reader);
        if offset == expected {
            return Ok(());
        }
        self.seek(reader, offset);
        // The stream cannot be longer than the number of messages that were sent.
        let sent: u64 = self.publishers.values().map(|publisher| publisher.sent).sum();
        if offset > expected && self.retained_min.is_some_and(|retained| offset.saturating_add(retained) <= sent) {
            return Ok(());
        }
        Err(Violation::Gap { reader: reader.to_owned(), expected, offset })
    }

    pub(super) fn read(&mut self, reader: &str, offset: u64, body: &str) -> Result<(), Violation> {
        self.seek(reader, offset.saturating_add(1));
        if let Some(other) = self.bodies.get(&offset) {
            if other == body {
                return Ok(());
            }
            let (reader, body, other) = (reader.to_owned(), body.to_owned(), other.clone());
            return Err(Violation::Diverged { reader, offset, body, other });
        }
        self.bodies.insert(offset, body.to_owned());
        let Some((offsets, number)) = self.find(body) else {
            return Err(Violation::Phantom { reader: reader.to_owned(), offset, body: body.to_owned() });
        };
        if let Some(first) = offsets.insert(number, offset) {
            return Err(Violation::Duplicate { body: body.to_owned(), first, second: offset });
        }
        let (earlier, later) = (offsets.range(..number).next_back(), offsets.range(number + 1..).next());
        if earlier.is_some_and(|(_, at)| *at > offset) || later.is_some_and(|(_, at)| *at < offset) {
            return Err(Violation::Reordered { body: body.to_owned(), offset });
        }
        Ok(())
    }

    /// Returns the offsets of a message's publisher, and its number, if it was sent.
    fn find(&mut self, body: &str) -> Option<(&mut BTreeMap<u64, u64>, u64)> {
        let (name, number) = body.rsplit_once('#')?;
        let (publisher, number) = (self.publishers.get_mut(name)?, number.parse::<u64>().ok()?);
        (1..=publisher.sent).contains(&number).then_some((&mut publisher.offsets, number))
    }

    pub(super) fn end(&self) -> u64 {
        self.bodies.last_key_value().map_or(0, |(offset, _)| offset.saturating_add(1))
    }

    pub(super) fn check_complete(&self, known: u64, end: u64) -> Result<(), Violation> {
        if end < known {
            return Err(Violation::Truncated { end, known });
        }
        let mut unread = Vec::new();
        for (name, publisher) in &self.publishers {
            let numbers = publisher.confirmed.iter().filter(|number| !publisher.offsets.contains_key(*number));
            unread.extend(numbers.map(|number| Oracle::body(name, *number)));
        }
        // Each offset that retention has dropped before anybody read it may have held one of these.
        let dropped = end - self.bodies.range(..end).map(|_| 1_u64).sum::<u64>();
        let count = u64::try_from(unread.len()).unwrap_or(u64::MAX).saturating_sub(dropped);
        match unread.pop() {
            Some(example) if count > 0 => Err(Violation::Lost { count, example }),
            _ => Ok(()),
        }
    }
}

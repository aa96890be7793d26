//! Finds the messages in RabbitMQ's stream that were copied there from this cluster, so that they do not return.
//!
//! A chunk names the last id of each publisher in it, which for the copy is an offset of the local stream. It does not say
//! which of its messages are whose, so they are compared with the local messages before that offset.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{chunk::Chunk, entry::Pages};
use crate::end::Error;

/// The number of local offsets that are read at a time, backwards.
const STEP: u64 = 1024;

/// The state between consecutive chunks. Both fields are offsets of the local stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Echoes {
    /// The copies of the messages below it were in earlier chunks.
    passed: u64,
    /// The last publishing id that a chunk has named.
    announced: u64,
}

struct Original {
    last_offset: u64,
    digest: [u8; 32],
}

impl Echoes {
    /// Sets the origin of the chunk's entries that are copies.
    pub(super) async fn mark(&mut self, chunk: &mut Chunk, local: &mut impl Pages) -> Result<(), Error> {
        self.passed = chunk.earlier_publishing_id.unwrap_or(self.passed);
        self.announced = chunk.publishing_id.unwrap_or(self.announced);
        if chunk.entries.is_empty() {
            return Ok(());
        }
        let mut unread = self.passed..self.announced;
        self.passed = self.passed.max(self.announced);
        let mut originals = Vec::new();
        for entry in chunk.entries.iter_mut().rev() {
            while originals.is_empty() && !unread.is_empty() {
                let start = unread.end.saturating_sub(STEP).max(unread.start);
                let Some(found) = read_originals(local, start..unread.end).await? else { return Ok(()) };
                originals = found;
                unread.end = start;
            }
            let original = originals.pop_if(|original| original.digest == digest(&entry.data));
            entry.origin = original.map(|original| original.last_offset);
        }
        Ok(())
    }
}

/// Returns the entries that end in a range and are no copies; `None` if the stream has no messages there.
async fn read_originals(local: &mut impl Pages, range: Range<u64>) -> Result<Option<Vec<Original>>, Error> {
    let mut originals = Vec::new();
    let mut next = range.start;
    while next < range.end {
        let Some(page) = local.read(next).await? else { return Ok(None) };
        if next == range.start && page.entries.first().is_some_and(|first| first.offset >= range.end) {
            return Ok(None);
        }
        for entry in page.entries.iter().filter(|entry| entry.origin.is_none() && entry.end() <= range.end) {
            originals.push(Original { last_offset: entry.end() - 1, digest: digest(&entry.data) });
        }
        next = page.end;
    }
    Ok(Some(originals))
}

fn digest(data: &[u8]) -> [u8; 32] {
    Sha256::digest(data).into()
}

#[cfg(test)]
mod tests {
    use super::{super::entry::Entry, *};

    fn entries(letters: &str) -> Vec<Entry> {
        (0..).zip(letters.bytes()).map(|(offset, letter)| Entry::message(offset, vec![letter].into())).collect()
    }

    #[tokio::test]
    async fn only_as_many_equal_messages_are_copies_as_were_sent() {
        let mut local = entries("axbac");
        local[1].origin = Some(0);
        let mut echoes = Echoes::default();
        for (letters, publishing_id, expected) in [
            ("a", None, vec![None]),
            ("axby", Some(3), vec![Some(0), None, Some(2), None]),
            ("baa", Some(4), vec![None, None, Some(3)]),
            ("", Some(5), vec![]),
            ("c", None, vec![Some(4)]),
            ("c", None, vec![None]),
        ] {
            let mut chunk = Chunk { entries: entries(letters), publishing_id, ..Chunk::default() };
            echoes.mark(&mut chunk, &mut local).await.unwrap();
            assert_eq!(Vec::from_iter(chunk.entries.iter().map(|entry| entry.origin)), expected, "{letters}");
        }
    }
}

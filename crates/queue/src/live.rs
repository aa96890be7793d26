//! Live counts: how many messages in queues refer to each log entry, and so which blobs are still needed.
//!
//! Counts lie in blocks of consecutive entries, so that a backlog of single messages costs about four bytes for each,
//! while a block with few live entries is a short list. The entry that is being applied is counted apart:
//! its messages may die while others of it are still coming, and it must be reported dead once, at its end.

use std::sync::Arc;

use stream::BlockMap;

use crate::Reference;

/// Number of entries in a block. Large enough that the tree of blocks weighs little beside the counts.
const BLOCK_ENTRIES: u64 = 128;

/// The number of references to each log entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct LiveCounts {
    blocks: BlockMap<u64, Block>,
    open: Option<OpenEntry>,
    messages: u64,
    entries: u64,
}

/// A full block becomes a list again when it has no more live entries than this.
const FEW_ENTRIES: usize = 4;

/// A slow stream in a busy group has one live entry in each block.
#[derive(Clone, Debug)]
enum Block {
    /// The place and the count of each live entry, unordered; a count of zero marks a free slot.
    Few([u8; FEW_ENTRIES], [u32; FEW_ENTRIES]),
    Many(Arc<Counts>),
}

#[derive(Clone, Debug)]
struct Counts {
    counts: [u32; 128],
    live_entries: usize,
}

#[derive(Clone, Copy, Debug)]
struct OpenEntry {
    index: u64,
    count: u32,
}

/// More messages refer to a log entry than can be counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TooManyReferences;

impl Block {
    const EMPTY: Block = Block::Few([0; FEW_ENTRIES], [0; FEW_ENTRIES]);

    fn get(&self, at: u8) -> u32 {
        match self {
            Block::Few(places, counts) => {
                places.iter().zip(counts).filter(|(place, _)| **place == at).map(|(_, count)| count).sum()
            }
            Block::Many(many) => many.counts[usize::from(at)],
        }
    }

    fn set(&mut self, at: u8, count: u32) {
        match self {
            Block::Few(places, counts) => {
                let own = (0..FEW_ENTRIES).find(|slot| places[*slot] == at && counts[*slot] > 0);
                if let Some(slot) = own.or_else(|| counts.iter().position(|count| *count == 0)) {
                    places[slot] = at;
                    counts[slot] = count;
                    return;
                }
                let mut many = Counts { counts: [0; 128], live_entries: FEW_ENTRIES };
                places.iter().zip(*counts).for_each(|(place, count)| many.counts[usize::from(*place)] = count);
                *self = Block::Many(Arc::new(many));
                self.set(at, count);
            }
            Block::Many(many) => {
                let many = Arc::make_mut(many);
                let before = std::mem::replace(&mut many.counts[usize::from(at)], count);
                many.live_entries = many.live_entries + usize::from(count > 0) - usize::from(before > 0);
                // Not at once when it would fit: a busy queue would change the form with each entry.
                if many.live_entries <= FEW_ENTRIES / 2 {
                    let mut few = Block::EMPTY;
                    self.iter().for_each(|(at, count)| few.set(at, count));
                    *self = few;
                }
            }
        }
    }

    fn is_empty(&self) -> bool {
        matches!(self, Block::Few(_, counts) if *counts == [0; FEW_ENTRIES])
    }

    /// The place and the count of each live entry, ascending.
    fn iter(&self) -> impl Iterator<Item = (u8, u32)> + '_ {
        let places = match self {
            Block::Few(places, _) => {
                places.iter().copied().min().unwrap_or(0)..=places.iter().copied().max().unwrap_or(0)
            }
            Block::Many(_) => 0..=127,
        };
        places.map(|at| (at, self.get(at))).filter(|(_, count)| *count > 0)
    }
}

impl LiveCounts {
    /// Starts to count references to the entry that is being applied: the open entry.
    pub(crate) fn open(&mut self, index: u64) {
        assert!(self.open.is_none(), "the entry before was closed");
        self.open = Some(OpenEntry { index, count: 0 });
    }

    /// Adds references to the open entry.
    pub(crate) fn add(&mut self, count: u32) -> Result<(), TooManyReferences> {
        let open = self.open.as_mut().expect("references come in while an entry is open");
        open.count = open.count.checked_add(count).ok_or(TooManyReferences)?;
        self.messages += u64::from(count);
        Ok(())
    }

    /// Ends the open entry. It is dead if it has a blob and nothing refers to it.
    pub(crate) fn close(&mut self, has_blob: bool, dead: &mut Vec<u64>) {
        let open = self.open.take().expect("an entry is open");
        if open.count > 0 {
            self.set(open.index, |_| open.count);
        } else if has_blob {
            dead.push(open.index);
        }
    }

    /// Removes references to an entry. An entry that has none left is dead.
    pub(crate) fn release(&mut self, index: u64, count: u32, dead: &mut Vec<u64>) {
        self.messages -= u64::from(count);
        if let Some(open) = &mut self.open
            && open.index == index
        {
            open.count = open.count.checked_sub(count).expect("a released reference was counted");
            return;
        }
        let (number, at) = place(index);
        let block = self.blocks.get_mut(&number).expect("a released entry is live");
        let left = block.get(at).checked_sub(count).expect("a released reference was counted");
        block.set(at, left);
        if left > 0 {
            return;
        }
        if block.is_empty() {
            self.blocks.remove(&number);
        }
        self.entries -= 1;
        dead.push(index);
    }

    /// Adds references to any entry, when a machine is restored from a snapshot.
    pub(crate) fn restore(&mut self, index: u64, count: u32) -> Result<(), TooManyReferences> {
        assert!(count > 0, "an entry without references is not live");
        let mut fits = true;
        self.set(index, |known| {
            let sum = known.checked_add(count);
            fits = sum.is_some();
            sum.unwrap_or(known)
        });
        if !fits {
            return Err(TooManyReferences);
        }
        self.messages += u64::from(count);
        Ok(())
    }

    /// Number of references to all entries.
    pub(crate) fn messages(&self) -> u64 {
        self.messages
    }

    /// Number of entries that messages refer to.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// Number of references to an entry that is not open.
    pub(crate) fn count(&self, index: u64) -> u32 {
        let (number, at) = place(index);
        self.blocks.get(&number).map_or(0, |block| block.get(at))
    }

    /// The log index of each live entry with its number of references, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u32)> + '_ {
        self.blocks.iter().flat_map(|(number, block)| {
            let first = number * BLOCK_ENTRIES;
            block.iter().map(move |(at, count)| (first + u64::from(at), count))
        })
    }

    /// Changes an entry's count to what `count` makes of it, which must not be zero.
    fn set(&mut self, index: u64, count: impl FnOnce(u32) -> u32) {
        let (number, at) = place(index);
        if !self.blocks.contains_key(&number) {
            self.blocks.insert(number, Block::EMPTY);
        }
        let block = self.blocks.get_mut(&number).expect("it was just inserted");
        let before = block.get(at);
        self.entries += u64::from(before == 0);
        block.set(at, count(before));
    }
}

fn place(index: u64) -> (u64, u8) {
    let at = u8::try_from(index % BLOCK_ENTRIES).expect("a place in a block is small");
    (index / BLOCK_ENTRIES, at)
}

/// Gathers the references that a command gives up, so that messages of one entry in a row cost one look-up.
#[derive(Debug)]
pub(crate) struct Releaser<'a> {
    live: &'a mut LiveCounts,
    dead: &'a mut Vec<u64>,
    index: u64,
    count: u32,
    /// The messages that have left a queue which has to know that.
    departed: Option<Vec<Reference>>,
}

impl<'a> Releaser<'a> {
    /// Creates a releaser that takes references from `live`, and adds to `dead` the entries that have none left.
    pub(crate) fn new(live: &'a mut LiveCounts, dead: &'a mut Vec<u64>) -> Self {
        Releaser { live, dead, index: 0, count: 0, departed: None }
    }

    /// Sets whether the messages that leave the queue are noted.
    pub(crate) fn watch_departures(&mut self, is_watched: bool) {
        self.departed = is_watched.then(Vec::new);
    }

    /// Returns the messages that have left since the last call, if they are noted.
    #[inline]
    pub(crate) fn take_departed(&mut self) -> Option<Vec<Reference>> {
        self.departed.as_mut().map(std::mem::take)
    }

    /// Notes that messages leave the queue.
    #[inline]
    pub(crate) fn depart(&mut self, messages: Reference) {
        if let Some(departed) = &mut self.departed {
            departed.push(messages);
        }
    }

    /// Releases the references of messages that leave the queue.
    #[inline]
    pub(crate) fn remove(&mut self, messages: Reference) {
        self.depart(messages);
        self.release(messages.index, messages.count);
    }

    /// Releases `count` references to an entry.
    pub(crate) fn release(&mut self, index: u64, count: u32) {
        if index == self.index
            && let Some(sum) = self.count.checked_add(count)
        {
            self.count = sum;
            return;
        }
        self.flush();
        self.index = index;
        self.count = count;
    }

    /// Adds references to the open entry.
    pub(crate) fn add(&mut self, count: u32) -> Result<(), TooManyReferences> {
        self.live.add(count)
    }

    /// Releases what is still gathered. Must be called last.
    pub(crate) fn finish(mut self) {
        self.flush();
    }

    fn flush(&mut self) {
        if self.count > 0 {
            self.live.release(self.index, self.count, self.dead);
            self.count = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn enter(live: &mut LiveCounts, index: u64, count: u32) -> Vec<u64> {
        let mut dead = Vec::new();
        live.open(index);
        live.add(count).unwrap();
        live.close(true, &mut dead);
        dead
    }

    #[test]
    fn an_entry_dies_once_with_its_last_reference() {
        let mut live = LiveCounts::default();
        assert_eq!(enter(&mut live, 7, 3), []);
        let mut dead = Vec::new();
        live.release(7, 2, &mut dead);
        assert_eq!(dead, []);
        live.release(7, 1, &mut dead);
        assert_eq!(dead, [7]);
        assert_eq!((live.entries(), live.messages()), (0, 0));
        assert!(live.blocks.is_empty());
    }

    #[test]
    fn an_entry_whose_messages_found_no_queue_is_dead_at_its_end() {
        let mut live = LiveCounts::default();
        assert_eq!(enter(&mut live, 1, 0), [1]);
        let mut dead = Vec::new();
        live.open(2);
        live.close(false, &mut dead);
        assert_eq!(dead, [], "an entry without a blob never appears");
    }

    #[test]
    fn references_of_the_open_entry_may_come_and_go_until_its_end() {
        let mut live = LiveCounts::default();
        let mut dead = Vec::new();
        live.open(5);
        live.add(1).unwrap();
        live.release(5, 1, &mut dead);
        live.add(2).unwrap();
        live.release(5, 2, &mut dead);
        assert_eq!(dead, []);
        live.close(true, &mut dead);
        assert_eq!(dead, [5]);
    }

    #[test]
    fn a_stuck_message_does_not_keep_the_counts_of_entries_after_it() {
        let mut live = LiveCounts::default();
        enter(&mut live, 0, 1);
        let mut dead = Vec::new();
        for index in 1..100_000 {
            enter(&mut live, index, 1);
            live.release(index, 1, &mut dead);
        }
        assert_eq!(live.blocks.len(), 1);
        assert_eq!(live.iter().collect::<Vec<_>>(), [(0, 1)]);
        assert_eq!(dead.len(), 99_999);
    }

    #[test]
    fn a_releaser_looks_up_an_entry_once_for_messages_in_a_row() {
        let mut live = LiveCounts::default();
        enter(&mut live, 1, 2);
        enter(&mut live, 2, 1);
        let mut dead = Vec::new();
        let mut releaser = Releaser::new(&mut live, &mut dead);
        releaser.release(1, 1);
        releaser.release(2, 1);
        releaser.release(1, 1);
        releaser.finish();
        assert_eq!(dead, [2, 1]);
    }

    #[test]
    fn too_many_references_to_one_entry_are_refused() {
        let mut live = LiveCounts::default();
        live.open(1);
        live.add(u32::MAX).unwrap();
        assert_eq!(live.add(1), Err(TooManyReferences));
        assert_eq!(live.messages(), u64::from(u32::MAX));
    }
}

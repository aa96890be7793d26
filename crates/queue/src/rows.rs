//! A sorted collection of rows of numbers, for messages that cannot be kept as runs: those with an expiry or a delay
//! of their own, returned ones, and dead letters.
//!
//! Rows lie in packed blocks, where a message takes 8 to 20 bytes as a rule. Clones share the blocks. How rows are
//! divided into blocks depends on the order of the changes, and cannot be observed.

mod block;

use std::{
    collections::BTreeSet,
    ops::Bound::{Excluded, Included},
    sync::Arc,
};

use block::Block;
use stream::BlockMap;

/// The first two columns of a row. They order the rows, and are unique.
pub(crate) type Key = (u64, u64);

/// Most rows in a block. A change moves or scans up to that many, and a block costs about 200 bytes beside them.
const BLOCK_ROWS: usize = 128;
const _: () = assert!(BLOCK_ROWS < 255, "a block counts its rows in a byte, and has one more before it is split");
/// The column with a row's deadline, in collections that have deadlines. Zero stands for none.
const DEADLINE: usize = 2;

/// Rows of `N` numbers, ordered by their [`Key`]. With `HAS_DEADLINES` the row with the earliest deadline is found
/// without a search.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rows<const N: usize, const HAS_DEADLINES: bool = false> {
    /// Blocks by a key that is not above that of their first row, and above all of the block before. None is empty.
    blocks: BlockMap<Key, Arc<Block<N>>>,
    /// The [`Block::earliest`] of each block that has one.
    deadlines: BTreeSet<(u64, Key)>,
    len: u64,
}

impl<const N: usize, const HAS_DEADLINES: bool> Rows<N, HAS_DEADLINES> {
    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        let index =
            self.blocks.len() * size_of::<(Key, Arc<Block<N>>)>() + self.deadlines.len() * size_of::<(u64, Key)>();
        index + crate::stats::memory::sum(self.blocks.values(), |block| block.allocated())
    }

    /// Number of rows.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The key of the first row.
    pub(crate) fn first_key(&self) -> Option<Key> {
        self.blocks.first().map(|(_, block)| block.key(0))
    }

    /// The key of the last row.
    pub(crate) fn last_key(&self) -> Option<Key> {
        self.blocks.last().map(|(_, block)| block.key(block.len() - 1))
    }

    /// The earliest deadline, with the least key that has it.
    pub(crate) fn earliest(&self) -> Option<(u64, Key)> {
        self.deadlines.first().copied()
    }

    /// All rows, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = [u64; N]> + '_ {
        self.blocks.values().flat_map(|block| block.rows_from(0))
    }

    /// The rows whose first column is at least `first`, ascending.
    pub(crate) fn iter_from(&self, first: u64) -> impl Iterator<Item = [u64; N]> + '_ {
        self.iter_from_key((first, 0))
    }

    /// The rows from a key on, ascending.
    pub(crate) fn iter_from_key(&self, key: Key) -> impl Iterator<Item = [u64; N]> + '_ {
        let start = self.blocks.seek(key).map_or(key, |(bound, _)| *bound);
        self.blocks.iter_from(Included(start)).flat_map(move |(_, block)| block.rows_from(block.count_below(key)))
    }

    /// The rows whose first column is `first`, ascending.
    #[inline]
    pub(crate) fn with_first(&self, first: u64) -> impl Iterator<Item = [u64; N]> + '_ {
        // An index does this several times for each delivery, often on no rows at all, so it descends the tree at most once.
        let mut current = if self.len == 0 { None } else { self.seek((first, 0)) };
        std::iter::from_fn(move || {
            let (bound, block, at) = current.as_mut()?;
            if *at == block.len() {
                (*bound, *block) = self.block_after(bound)?;
                *at = 0;
            }
            *at += 1;
            Some(block.row(*at - 1)).filter(|row| row[0] == first)
        })
    }

    /// As [`Rows::iter_from`], but without the first `skipped` rows. It passes over whole blocks.
    pub(crate) fn iter_from_nth(&self, first: u64, skipped: u64) -> impl Iterator<Item = [u64; N]> + '_ {
        let key = (first, 0);
        let start = self.blocks.seek(key);
        let before = start.map_or(0, |(_, block)| block.count_below(key));
        let mut left = usize::try_from(skipped).unwrap_or(usize::MAX).saturating_add(before);
        self.blocks.iter_from(Included(start.map_or(key, |(bound, _)| *bound))).flat_map(move |(_, block)| {
            let here = left.min(block.len());
            left -= here;
            block.rows_from(here)
        })
    }

    /// The row with that key.
    pub(crate) fn get(&self, key: Key) -> Option<[u64; N]> {
        let (_, block) = self.blocks.seek(key)?;
        block.rows_from(block.search(key).ok()?).next()
    }

    /// Adds a row. Returns false, and changes nothing, when there is one with its key.
    pub(crate) fn insert(&mut self, row: [u64; N]) -> bool {
        let key = (row[0], row[1]);
        let is_last = self.last_key().is_none_or(|last| last < key);
        if !is_last {
            self.lower_first_bound(key);
        }
        let found = self.blocks.seek_mut(key).map(|(_, block)| block);
        // Rows that come in ascending order leave full blocks behind.
        let Some(block) = found.filter(|block| !is_last || block.len() < BLOCK_ROWS) else {
            self.add_block(key, &[row]);
            self.len += 1;
            return true;
        };
        let Err(at) = (if is_last { Err(block.len()) } else { block.search(key) }) else { return false };
        let block = Arc::make_mut(block);
        block.insert(at, &row);
        self.len += 1;
        if block.len() > BLOCK_ROWS {
            self.split(key);
        } else if let Some(deadline) = Self::deadline(&row)
            && block.earliest.is_none_or(|earliest| deadline < earliest)
        {
            relist(&mut self.deadlines, block, Some(deadline));
        }
        true
    }

    /// Removes the row with that key, and returns it.
    pub(crate) fn remove(&mut self, key: Key) -> Option<[u64; N]> {
        self.remove_found(key, |block| block.search(key).ok())
    }

    /// Removes the first row whose first column is `first`, and returns it.
    pub(crate) fn remove_with_first(&mut self, first: u64) -> Option<[u64; N]> {
        self.remove_found((first, 0), |block| block.search_first(first)).or_else(|| {
            // It may begin the next block.
            let (_, block) = self.block_after(&(first, 0))?;
            let key = Some(block.key(0)).filter(|key| key.0 == first)?;
            self.remove(key)
        })
    }

    /// Removes the row that `find` names in the block in which `key` belongs.
    fn remove_found(&mut self, key: Key, find: impl FnOnce(&Block<N>) -> Option<usize>) -> Option<[u64; N]> {
        let (bound, block) = self.blocks.seek_mut(key)?;
        let at = find(block)?;
        let block = Arc::make_mut(block);
        let row = block.remove(at);
        self.len -= 1;
        if block.earliest.is_some_and(|(_, earliest)| earliest == (row[0], row[1])) {
            let next = block.least(DEADLINE);
            relist(&mut self.deadlines, block, next);
        }
        match block.len() {
            0 => drop(self.blocks.remove(&bound)),
            len if len <= BLOCK_ROWS / 4 && len.is_power_of_two() => self.merge(bound, len),
            _ => {}
        }
        Some(row)
    }

    /// Removes the first row, and returns it.
    pub(crate) fn pop_first(&mut self) -> Option<[u64; N]> {
        self.remove_found((0, 0), |_| Some(0))
    }

    /// Checks the order, the number of rows and the index of deadlines.
    pub(crate) fn check(&self) -> Result<(), String> {
        let (mut last, mut len, mut listed) = (None, 0, 0);
        for (bound, block) in self.blocks.iter() {
            let mut keys = (0..block.len()).map(|at| block.key(at));
            let is_bounded = block.len() > 0 && last < Some(*bound) && *bound <= block.key(0);
            if !is_bounded || !keys.all(|key| last.replace(key) < Some(key)) {
                return Err("rows are out of order".to_owned());
            }
            let earliest = if HAS_DEADLINES { block.least(DEADLINE) } else { None };
            if block.earliest != earliest || earliest.is_some_and(|earliest| !self.deadlines.contains(&earliest)) {
                return Err("the earliest deadline of a block is not listed".to_owned());
            }
            len += crate::number::count(block.len());
            listed += usize::from(earliest.is_some());
        }
        if (len, listed) == (self.len, self.deadlines.len()) { Ok(()) } else { Err("rows are miscounted".to_owned()) }
    }

    fn deadline(row: &[u64; N]) -> Option<(u64, Key)> {
        (HAS_DEADLINES && row[DEADLINE] != 0).then(|| (row[DEADLINE], (row[0], row[1])))
    }

    /// Returns the block in which a key belongs, or else the first: its bound, the block, and its number of lower keys.
    fn seek(&self, key: Key) -> Option<(&Key, &Arc<Block<N>>, usize)> {
        let (bound, block) = self.blocks.seek(key)?;
        Some((bound, block, block.count_below(key)))
    }

    fn block_before(&self, bound: Key) -> Option<(&Key, &Arc<Block<N>>)> {
        let below = match bound {
            (first, 0) => (first.checked_sub(1)?, u64::MAX),
            (first, second) => (first, second - 1),
        };
        self.blocks.seek(below).filter(|(before, _)| **before < bound)
    }

    fn block_after(&self, key: &Key) -> Option<(&Key, &Arc<Block<N>>)> {
        self.blocks.iter_from(Excluded(*key)).next()
    }

    /// Makes the first block take a key that is below all bounds.
    fn lower_first_bound(&mut self, key: Key) {
        if let Some((&bound, _)) = self.blocks.first()
            && key < bound
            && let Some(first) = self.blocks.remove(&bound)
        {
            self.blocks.insert((0, 0), first);
        }
    }

    /// Halves the block that has this key.
    fn split(&mut self, key: Key) {
        let (bound, _) = self.blocks.seek_mut(key).expect("the key was just inserted");
        let rows = self.take_block(bound);
        let (lower, upper) = rows.split_at(rows.len() / 2);
        self.add_block(bound, lower);
        self.add_block((upper[0][0], upper[0][1]), upper);
    }

    /// Joins a block of `len` rows with a neighbour that has room, so that few rows do not keep many blocks.
    fn merge(&mut self, bound: Key, len: usize) {
        let has_room = |(_, block): &(&Key, &Arc<Block<N>>)| block.len() + len <= BLOCK_ROWS * 3 / 4;
        let before = self.block_before(bound).filter(has_room).map(|(before, _)| (*before, bound));
        let after = || self.block_after(&bound).filter(has_room).map(|(after, _)| (bound, *after));
        let Some((lower, upper)) = before.or_else(after) else { return };
        let mut rows = self.take_block(lower);
        rows.append(&mut self.take_block(upper));
        self.add_block(lower, &rows);
    }

    fn take_block(&mut self, bound: Key) -> Vec<[u64; N]> {
        let block = self.blocks.remove(&bound).expect("there is a block with that bound");
        if let Some(earliest) = block.earliest {
            self.deadlines.remove(&earliest);
        }
        block.rows_from(0).collect()
    }

    fn add_block(&mut self, bound: Key, rows: &[[u64; N]]) {
        let mut block = Block::pack(rows);
        relist(&mut self.deadlines, &mut block, rows.iter().filter_map(Self::deadline).min());
        self.blocks.insert(bound, Arc::new(block));
    }
}

/// Replaces the earliest deadline of a block, there and in the index.
fn relist<const N: usize>(deadlines: &mut BTreeSet<(u64, Key)>, block: &mut Block<N>, earliest: Option<(u64, Key)>) {
    if let Some(before) = std::mem::replace(&mut block.earliest, earliest) {
        deadlines.remove(&before);
    }
    deadlines.extend(earliest);
}

#[cfg(test)]
mod tests;

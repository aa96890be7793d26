//! A double-ended queue that grows by blocks. Doubling one of millions of items would copy for hundreds of milliseconds.

use std::{
    collections::VecDeque,
    ops::{Index, IndexMut},
};

/// The number of items in a full block.
const BLOCK: usize = 1 << 15;

/// Offers the methods of [`VecDeque`] that held deliveries need.
#[derive(Debug)]
pub(super) struct Ring<T> {
    /// The first items. It is empty only if there are no others.
    head: VecDeque<T>,
    /// The others. No block is empty, and all but the last are full.
    blocks: VecDeque<Vec<T>>,
}

impl<T> Default for Ring<T> {
    fn default() -> Self {
        Ring { head: VecDeque::new(), blocks: VecDeque::new() }
    }
}

impl<T> Ring<T> {
    pub(super) fn len(&self) -> usize {
        self.head.len() + self.blocks.back().map_or(0, |last| (self.blocks.len() - 1) * BLOCK + last.len())
    }

    pub(super) fn capacity(&self) -> usize {
        self.head.capacity() + self.blocks.len() * BLOCK
    }

    pub(super) fn get(&self, at: usize) -> Option<&T> {
        match at.checked_sub(self.head.len()) {
            None => self.head.get(at),
            Some(at) => self.blocks.get(at / BLOCK)?.get(at % BLOCK),
        }
    }

    pub(super) fn front(&self) -> Option<&T> {
        self.head.front()
    }

    pub(super) fn back(&self) -> Option<&T> {
        match self.blocks.back() {
            Some(last) => last.last(),
            None => self.head.back(),
        }
    }

    pub(super) fn push_front(&mut self, item: T) {
        self.head.push_front(item);
    }

    pub(super) fn push_back(&mut self, item: T) {
        match self.blocks.back_mut() {
            None if self.head.len() < BLOCK => self.head.push_back(item),
            Some(last) if last.len() < BLOCK => last.push(item),
            None | Some(_) => self.blocks.push_back(vec![item]),
        }
    }

    pub(super) fn pop_front(&mut self) -> Option<T> {
        let item = self.head.pop_front();
        if self.head.is_empty()
            && let Some(next) = self.blocks.pop_front()
        {
            self.head = next.into();
        }
        item
    }

    pub(super) fn pop_back(&mut self) -> Option<T> {
        let Some(last) = self.blocks.back_mut() else { return self.head.pop_back() };
        let item = last.pop();
        if last.is_empty() {
            self.blocks.pop_back();
        }
        item
    }

    /// Removes all items, and returns them in order.
    pub(super) fn take(&mut self) -> impl Iterator<Item = T> + use<T> {
        let Ring { head, blocks } = std::mem::take(self);
        head.into_iter().chain(blocks.into_iter().flatten())
    }

    /// Returns the position of the item with that key, or else where it belongs. The keys must ascend.
    pub(super) fn binary_search_by_key(&self, wanted: u64, key: impl Fn(&T) -> u64) -> Result<usize, usize> {
        let Some(block) = self.blocks.partition_point(|block| key(&block[0]) <= wanted).checked_sub(1) else {
            return self.head.binary_search_by_key(&wanted, key);
        };
        let before = self.head.len() + block * BLOCK;
        self.blocks[block].binary_search_by_key(&wanted, key).map(|at| before + at).map_err(|at| before + at)
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.head.shrink_to_fit();
        self.blocks.shrink_to_fit();
    }
}

impl<T> FromIterator<T> for Ring<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut ring = Ring::default();
        items.into_iter().for_each(|item| ring.push_back(item));
        ring
    }
}

impl<T> Index<usize> for Ring<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        self.get(at).expect("the position is in the ring")
    }
}

impl<T> IndexMut<usize> for Ring<T> {
    fn index_mut(&mut self, at: usize) -> &mut T {
        match at.checked_sub(self.head.len()) {
            None => &mut self.head[at],
            Some(at) => &mut self.blocks[at / BLOCK][at % BLOCK],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_behaves_as_a_deque_across_blocks() {
        let mut model: VecDeque<u64> = (1..).step_by(2).take(3 * BLOCK + 5).collect();
        let mut ring: Ring<u64> = model.iter().copied().collect();
        assert_eq!(ring.capacity(), 4 * BLOCK);
        ring.push_front(0);
        model.push_front(0);
        while let Some(&middle) = model.get(model.len() / 2) {
            assert_eq!((ring.len(), ring.front(), ring.back()), (model.len(), model.front(), model.back()));
            assert_eq!((ring[model.len() / 2], ring.get(model.len())), (middle, None));
            for wanted in [0, middle, middle + 1, u64::MAX] {
                assert_eq!(ring.binary_search_by_key(wanted, |item| *item), model.binary_search(&wanted));
            }
            assert_eq!((ring.pop_front(), ring.pop_back()), (model.pop_front(), model.pop_back()));
        }
        assert_eq!(ring.take().next(), None);
    }
}

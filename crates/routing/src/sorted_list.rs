//! A sorted list that is read as fast as a vector, and changed without moving more than a few hundred items.

use std::{mem, slice};

/// Most items in one chunk, and so the most that a change moves.
const CHUNK_MAX: usize = 512;

/// A sorted list, which may have equal items.
#[derive(Clone, Debug)]
pub(crate) enum SortedList<T> {
    /// One chunk, which may be empty.
    Short(Vec<T>),
    /// Boxed, since most lists are short and there is one for each binding key.
    Long(Box<Chunks<T>>),
}

/// Two or more chunks, none of them empty.
#[derive(Clone, Debug)]
pub(crate) struct Chunks<T> {
    chunks: Vec<Vec<T>>,
    len: usize,
}

impl<T> Default for SortedList<T> {
    fn default() -> Self {
        SortedList::Short(Vec::new())
    }
}

impl<T: Ord> SortedList<T> {
    pub(crate) fn insert(&mut self, item: T) {
        match self {
            SortedList::Short(items) if items.len() < CHUNK_MAX => insert(items, item),
            SortedList::Short(items) => {
                *self = SortedList::Long(Box::new(Chunks { len: items.len(), chunks: vec![mem::take(items)] }));
                self.insert(item);
            }
            SortedList::Long(long) => {
                let at = chunk_of(&long.chunks, &item);
                let chunk = &mut long.chunks[at];
                insert(chunk, item);
                long.len += 1;
                if chunk.len() > CHUNK_MAX {
                    let upper = chunk.split_off(CHUNK_MAX / 2);
                    chunk.shrink_to_fit();
                    long.chunks.insert(at + 1, upper);
                }
            }
        }
    }

    /// Adds an item unless the list has an equal one. Returns whether it was added.
    pub(crate) fn insert_new(&mut self, item: T) -> bool {
        let is_new = !self.contains(&item);
        if is_new {
            self.insert(item);
        }
        is_new
    }

    /// Removes an item once. Returns whether it was there.
    pub(crate) fn remove(&mut self, item: &T) -> bool {
        let long = match self {
            SortedList::Short(items) => return remove(items, item),
            SortedList::Long(long) => long,
        };
        let at = chunk_of(&long.chunks, item);
        let was_there = remove(&mut long.chunks[at], item);
        long.len -= usize::from(was_there);
        if long.chunks[at].is_empty() {
            long.chunks.remove(at);
        }
        if let [only] = &mut long.chunks[..] {
            *self = SortedList::Short(mem::take(only));
        }
        was_there
    }

    pub(crate) fn contains(&self, item: &T) -> bool {
        let chunks = self.chunks();
        chunks[chunk_of(chunks, item)].binary_search(item).is_ok()
    }

    /// Removes all items. A short list keeps its memory.
    pub(crate) fn clear(&mut self) {
        match self {
            SortedList::Short(items) => items.clear(),
            SortedList::Long(_) => *self = SortedList::default(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            SortedList::Short(items) => items.len(),
            SortedList::Long(long) => long.len,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn get(&self, mut at: usize) -> Option<&T> {
        for chunk in self.chunks() {
            if at < chunk.len() {
                return chunk.get(at);
            }
            at -= chunk.len();
        }
        None
    }

    pub(crate) fn last(&self) -> Option<&T> {
        self.chunks().last()?.last()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks().iter().flatten()
    }

    /// All items in order, in at least one chunk.
    pub(crate) fn chunks(&self) -> &[Vec<T>] {
        match self {
            SortedList::Short(items) => slice::from_ref(items),
            SortedList::Long(long) => &long.chunks,
        }
    }
}

/// Returns the position of the first chunk that has the item, or of the chunk that it belongs in.
fn chunk_of<T: Ord>(chunks: &[Vec<T>], item: &T) -> usize {
    chunks[..chunks.len() - 1].partition_point(|chunk| chunk.last().is_some_and(|last| last < item))
}

fn insert<T: Ord>(items: &mut Vec<T>, item: T) {
    if items.is_empty() {
        // Most keys have one destination: do not keep room for four.
        items.reserve_exact(1);
    }
    let at = items.partition_point(|there| *there <= item);
    items.insert(at, item);
}

fn remove<T: Ord>(items: &mut Vec<T>, item: &T) -> bool {
    let Ok(at) = items.binary_search(item) else { return false };
    items.remove(at);
    if 4 * items.len() < items.capacity() {
        items.shrink_to_fit();
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash::mix;

    #[test]
    fn it_agrees_with_a_sorted_vector_while_it_grows_and_shrinks() {
        for distinct in [3, 100_000] {
            let (mut list, mut model) = (SortedList::default(), Vec::new());
            let items: Vec<u64> = (0..3000).map(|number| mix(number) % distinct).collect();
            let check = |list: &SortedList<u64>, model: &[u64], item| {
                assert_eq!((list.len(), list.last()), (model.len(), model.last()));
                assert_eq!(list.get(model.len() / 3), model.get(model.len() / 3));
                assert_eq!(list.contains(&item), model.binary_search(&item).is_ok());
                assert!(!model.len().is_multiple_of(100) || list.iter().eq(model));
            };
            for item in &items {
                list.insert(*item);
                model.insert(model.partition_point(|there| there < item), *item);
                check(&list, &model, item + 1);
            }
            assert!(!list.remove(&u64::MAX));
            for item in &items {
                assert!(list.remove(item));
                model.remove(model.binary_search(item).unwrap());
                check(&list, &model, *item);
            }
            assert!(matches!(list, SortedList::Short(items) if items.capacity() == 0));
        }
    }

    #[test]
    fn scaling_an_insertion_at_the_front_moves_a_bounded_number_of_items() {
        let moved = |size: usize| {
            let mut list = SortedList::default();
            let insert = |item| {
                let behind = list.chunks()[0].len();
                list.insert(item);
                behind
            };
            (0..size).rev().map(insert).sum::<usize>()
        };
        assert!(moved(50_000) < 11 * moved(5000));
    }
}

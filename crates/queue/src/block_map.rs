//! A sorted map whose clones share their memory, so that a checkpoint does not copy millions of entries.

use std::{iter, sync::Arc};

/// Most entries of a block. A change moves up to that many, and after a clone it copies one block of each level.
const BLOCK_ENTRIES: usize = 32;
/// The blocks from which the memory of all is extrapolated.
const MEASURED_BLOCKS: usize = 64;

/// A map from numbers to values: a B-tree that is copied on write. How it is divided into blocks cannot be observed.
#[derive(Clone, Debug)]
pub(crate) struct BlockMap<V> {
    root: Block<V>,
    len: usize,
}

/// Only the root can be empty, and is then a leaf.
#[derive(Clone, Debug)]
enum Block<V> {
    Leaf(Vec<(u64, V)>),
    /// Each child has the keys from its own up to that of the next. The first also has all below.
    Branch(Vec<(u64, Arc<Block<V>>)>),
}

impl<V> Default for BlockMap<V> {
    fn default() -> Self {
        BlockMap { root: Block::Leaf(Vec::new()), len: 0 }
    }
}

impl<V: Clone> BlockMap<V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        let measured = || self.root.leaves().take(MEASURED_BLOCKS);
        let entries: usize = measured().map(Vec::len).sum();
        let bytes = measured().map(Vec::capacity).sum::<usize>() * size_of::<(u64, V)>();
        bytes.saturating_mul(self.len).checked_div(entries).unwrap_or(bytes)
    }

    /// Returns the entries, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &V)> {
        self.root.leaves().flatten().map(|(key, value)| (*key, value))
    }

    pub(crate) fn last_key(&self) -> Option<u64> {
        self.root.leaf_of(u64::MAX).last().map(|(key, _)| *key)
    }

    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        let leaf = self.root.leaf_of(key);
        search(leaf, key).ok().map(|at| &leaf[at].1)
    }

    pub(crate) fn get_mut(&mut self, key: u64) -> Option<&mut V> {
        let mut block = &mut self.root;
        loop {
            match block {
                Block::Leaf(entries) => return search(entries, key).ok().map(|at| &mut entries[at].1),
                Block::Branch(children) => {
                    let at = child_of(children, key);
                    block = Arc::make_mut(&mut children[at].1);
                }
            }
        }
    }

    /// Sets the value of a key. Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: u64, value: V) -> bool {
        let is_new = self.root.insert(key, value);
        self.len += usize::from(is_new);
        if let Some(upper) = self.root.split_if_full() {
            let lower = std::mem::replace(&mut self.root, Block::Leaf(Vec::new()));
            self.root = Block::Branch(vec![(0, Arc::new(lower)), upper]);
        }
        is_new
    }

    pub(crate) fn remove(&mut self, key: u64) -> Option<V> {
        let value = self.root.remove(key)?;
        self.len -= 1;
        while let Block::Branch(children) = &mut self.root
            && children.len() == 1
        {
            self.root = Arc::unwrap_or_clone(children.remove(0).1);
        }
        Some(value)
    }

    /// Replaces each value by what `change` makes of it, or removes it.
    pub(crate) fn rewrite(&mut self, mut change: impl FnMut(u64, &V) -> Option<V>) {
        for (key, value) in std::mem::take(self).iter() {
            if let Some(value) = change(key, value) {
                self.insert(key, value);
            }
        }
    }
}

impl<V: Clone> Block<V> {
    fn is_empty(&self) -> bool {
        match self {
            Block::Leaf(entries) => entries.is_empty(),
            Block::Branch(children) => children.is_empty(),
        }
    }

    fn leaves(&self) -> impl Iterator<Item = &Vec<(u64, V)>> {
        let mut unvisited = vec![self];
        iter::from_fn(move || {
            loop {
                match unvisited.pop()? {
                    Block::Leaf(entries) => return Some(entries),
                    Block::Branch(children) => unvisited.extend(children.iter().rev().map(|(_, child)| &**child)),
                }
            }
        })
    }

    fn leaf_of(&self, key: u64) -> &[(u64, V)] {
        match self {
            Block::Leaf(entries) => entries,
            Block::Branch(children) => children[child_of(children, key)].1.leaf_of(key),
        }
    }

    /// Returns whether the key is new. The caller splits this block if it is full then.
    fn insert(&mut self, key: u64, value: V) -> bool {
        match self {
            Block::Leaf(entries) => match search(entries, key) {
                Ok(at) => {
                    entries[at].1 = value;
                    false
                }
                Err(at) => {
                    insert_at(entries, at, (key, value));
                    true
                }
            },
            Block::Branch(children) => {
                let at = child_of(children, key);
                let child = Arc::make_mut(&mut children[at].1);
                let is_new = child.insert(key, value);
                if let Some(upper) = child.split_if_full() {
                    insert_at(children, at + 1, upper);
                }
                is_new
            }
        }
    }

    fn remove(&mut self, key: u64) -> Option<V> {
        match self {
            Block::Leaf(entries) => search(entries, key).ok().map(|at| remove_at(entries, at)),
            Block::Branch(children) => {
                let at = child_of(children, key);
                let value = Arc::make_mut(&mut children[at].1).remove(key);
                if children[at].1.is_empty() {
                    remove_at(children, at);
                }
                value
            }
        }
    }

    /// Takes the upper half of a full block, and returns it with its lowest key.
    fn split_if_full(&mut self) -> Option<(u64, Arc<Self>)> {
        match self {
            Block::Leaf(entries) => upper_half(entries).map(|upper| (upper[0].0, Arc::new(Block::Leaf(upper)))),
            Block::Branch(children) => upper_half(children).map(|upper| (upper[0].0, Arc::new(Block::Branch(upper)))),
        }
    }
}

fn search<T>(entries: &[(u64, T)], key: u64) -> Result<usize, usize> {
    entries.binary_search_by_key(&key, |(key, _)| *key)
}

fn child_of<T>(children: &[(u64, T)], key: u64) -> usize {
    children[1..].partition_point(|(lowest, _)| *lowest <= key)
}

fn insert_at<T>(entries: &mut Vec<T>, at: usize, entry: T) {
    if entries.len() == entries.capacity() {
        // Doubling would leave a third of the memory unused.
        entries.reserve_exact(BLOCK_ENTRIES / 8);
    }
    entries.insert(at, entry);
}

fn remove_at<T>(entries: &mut Vec<(u64, T)>, at: usize) -> T {
    let (_, value) = entries.remove(at);
    if entries.capacity() > 2 * entries.len() + BLOCK_ENTRIES / 4 {
        entries.shrink_to_fit();
    }
    value
}

fn upper_half<T>(entries: &mut Vec<T>) -> Option<Vec<T>> {
    let upper = (entries.len() == BLOCK_ENTRIES).then(|| entries.split_off(BLOCK_ENTRIES / 2))?;
    entries.shrink_to_fit();
    Some(upper)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::{collection::vec, prelude::*};

    use super::*;

    #[test]
    fn a_tree_of_four_levels_is_filled_and_emptied_in_any_order() {
        const KEYS: u64 = 40_009;
        let shuffled = |factor: u64| (0..KEYS).map(move |number| number * factor % KEYS);
        let mut map = BlockMap::default();
        assert!(shuffled(7919).all(|key| map.insert(key, key)));
        let clone = map.clone();
        // The lowest keys come back below the bounds that are left.
        assert!((0..KEYS / 2).all(|key| map.remove(key) == Some(key)));
        assert!((0..KEYS / 2).rev().all(|key| map.insert(key, key)));
        assert!(map.iter().eq(clone.iter()));
        assert!(shuffled(KEYS - 3).all(|key| map.remove(key) == Some(key)));
        assert_eq!((map.len(), map.last_key(), map.iter().count()), (0, None, 0));
        assert!(clone.iter().map(|(key, value)| (key, *value)).eq((0..KEYS).map(|key| (key, key))));
    }

    proptest! {
        #[test]
        fn it_behaves_as_a_tree_and_a_clone_keeps_what_it_had(changes in vec((0..400_u64, 0..3_u8), 0..1500)) {
            let (mut map, mut tree) = (BlockMap::default(), BTreeMap::new());
            let mut clones = Vec::new();
            for (step, (key, change)) in changes.into_iter().enumerate() {
                if change == 0 {
                    prop_assert_eq!(map.remove(key), tree.remove(&key));
                } else {
                    prop_assert_eq!(map.insert(key, step), tree.insert(key, step).is_none());
                }
                prop_assert_eq!(map.get_mut(key + 1), tree.get_mut(&(key + 1)));
                if step % 100 == 0 {
                    clones.push((map.clone(), tree.clone()));
                }
            }
            for (map, tree) in clones {
                prop_assert!(map.iter().eq(tree.iter().map(|(key, value)| (*key, value))));
                prop_assert_eq!((map.len(), map.last_key()), (tree.len(), tree.keys().last().copied()));
                prop_assert_eq!(map.get(7), tree.get(&7));
            }
        }
    }
}

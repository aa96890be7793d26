//! A sorted map whose clones share their memory, so that a checkpoint does not copy its entries. The queue machine
//! uses it too.

use std::{
    iter,
    ops::{Bound, RangeBounds},
    sync::Arc,
};

/// Most entries of a block. A change moves up to that many, and after a clone it copies one block of each level.
const BLOCK_ENTRIES: usize = 32;
/// The blocks from which the memory of all is extrapolated.
const MEASURED_BLOCKS: usize = 64;

/// A B-tree that is copied on write. How it is divided into blocks cannot be observed.
#[derive(Clone, Debug)]
pub struct BlockMap<K, V> {
    root: Block<K, V>,
    len: usize,
}

/// Only the root can be empty, and is then a leaf.
#[derive(Clone, Debug)]
enum Block<K, V> {
    Leaf(Vec<(K, V)>),
    /// The children, each with its least key.
    Branch(Vec<(K, Arc<Block<K, V>>)>),
}

impl<K, V> Default for BlockMap<K, V> {
    fn default() -> Self {
        BlockMap { root: Block::Leaf(Vec::new()), len: 0 }
    }
}

impl<K: Copy + Ord, V: Clone> FromIterator<(K, V)> for BlockMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = BlockMap::default();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Copy + Ord, V: Clone> BlockMap<K, V> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Estimates the allocated memory, beside that of the value itself. Unit: bytes.
    pub fn allocated(&self) -> usize {
        let measured = || self.leaves_from(Bound::Unbounded).take(MEASURED_BLOCKS).map(|(leaf, _)| leaf);
        let entries: usize = measured().map(Vec::len).sum();
        let bytes = measured().map(Vec::capacity).sum::<usize>() * size_of::<(K, V)>();
        bytes.saturating_mul(self.len).checked_div(entries).unwrap_or(bytes)
    }

    /// Returns the entries, ascending.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&K, &V)> {
        let mut entries = self.iter_from(Bound::Unbounded);
        (0..self.len).map(move |_| entries.next().expect("the entries are counted"))
    }

    /// Returns the entries from a lower bound on, ascending.
    pub fn iter_from(&self, bound: Bound<K>) -> impl Iterator<Item = (&K, &V)> {
        self.leaves_from(bound).flat_map(|(leaf, at)| &leaf[at..]).map(|(key, value)| (key, value))
    }

    /// Returns the values, in the order of their keys.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the keys after this one, ascending; all keys for `None`.
    pub fn keys_after(&self, key: Option<K>) -> impl Iterator<Item = K> {
        self.iter_from(key.map_or(Bound::Unbounded, Bound::Excluded)).map(|(key, _)| *key)
    }

    /// Returns the entry with the least key.
    pub fn first(&self) -> Option<(&K, &V)> {
        self.root.leaf(|_| 0).first().map(|(key, value)| (key, value))
    }

    /// Returns the entry with the greatest key.
    pub fn last(&self) -> Option<(&K, &V)> {
        self.root.leaf(|children| children.len() - 1).last().map(|(key, value)| (key, value))
    }

    /// Returns the greatest key.
    pub fn last_key(&self) -> Option<K> {
        self.last().map(|(key, _)| *key)
    }

    /// Returns the last entry whose key is not above this one, or else the first.
    pub fn seek(&self, key: K) -> Option<(&K, &V)> {
        let leaf = self.root.leaf(|children| place_of(children, key));
        leaf.get(place_of(leaf, key)).map(|(key, value)| (key, value))
    }

    /// As [`BlockMap::seek`], after copying the blocks on the way that a clone shares.
    pub fn seek_mut(&mut self, key: K) -> Option<(K, &mut V)> {
        let mut block = &mut self.root;
        loop {
            match block {
                Block::Leaf(entries) => {
                    let at = place_of(entries, key);
                    return entries.get_mut(at).map(|(key, value)| (*key, value));
                }
                Block::Branch(children) => {
                    let at = place_of(children, key);
                    block = Arc::make_mut(&mut children[at].1);
                }
            }
        }
    }

    /// Returns whether the key has a value.
    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.seek(*key).filter(|(found, _)| *found == key).map(|(_, value)| value)
    }

    /// As [`BlockMap::get`], after copying the blocks on the way that a clone shares.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.seek_mut(*key).filter(|(found, _)| found == key).map(|(_, value)| value)
    }

    /// Returns the entries, ascending, and copies each block that a clone shares.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        let mut unvisited = vec![&mut self.root];
        let leaves = iter::from_fn(move || {
            loop {
                match unvisited.pop()? {
                    Block::Leaf(entries) => return Some(entries),
                    Block::Branch(children) => {
                        unvisited.extend(children.iter_mut().rev().map(|(_, child)| Arc::make_mut(child)));
                    }
                }
            }
        });
        leaves.flatten().map(|(key, value)| (&*key, value))
    }

    /// Sets the value of a key. Returns whether the key is new.
    pub fn insert(&mut self, key: K, value: V) -> bool {
        let is_new = self.root.insert(key, value);
        self.len += usize::from(is_new);
        if let Some(upper) = self.root.split_if_full() {
            let lower = std::mem::replace(&mut self.root, Block::Leaf(Vec::new()));
            self.root =
                Block::Branch(vec![(lower.least_key().expect("half of the keys are left"), Arc::new(lower)), upper]);
        }
        is_new
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let value = self.root.remove(*key)?;
        self.len -= 1;
        while let Block::Branch(children) = &mut self.root
            && children.len() == 1
        {
            self.root = Arc::unwrap_or_clone(children.remove(0).1);
        }
        Some(value)
    }

    /// Replaces each value by what `change` makes of it, or removes it.
    pub fn rewrite(&mut self, mut change: impl FnMut(K, &V) -> Option<V>) {
        *self = self.iter().filter_map(|(key, value)| Some((*key, change(*key, value)?))).collect();
    }

    /// Returns the leaves from a lower bound on, each with the place of its first entry within the bound.
    fn leaves_from(&self, mut bound: Bound<K>) -> impl Iterator<Item = (&Vec<(K, V)>, usize)> {
        iter::from_fn(move || {
            let (leaf, at) = self.root.first_from(bound)?;
            bound = Bound::Excluded(leaf.last()?.0);
            Some((leaf, at))
        })
    }
}

impl<K: Copy + Ord, V: Clone> Block<K, V> {
    fn least_key(&self) -> Option<K> {
        match self {
            Block::Leaf(entries) => entries.first().map(|(key, _)| *key),
            Block::Branch(children) => children.first().map(|(key, _)| *key),
        }
    }

    /// Returns the leaf with the first entry from a lower bound on, and that entry's place.
    fn first_from(&self, bound: Bound<K>) -> Option<(&Vec<(K, V)>, usize)> {
        match self {
            Block::Leaf(entries) => {
                let at = entries.partition_point(|(key, _)| !(bound, Bound::Unbounded).contains(key));
                (at < entries.len()).then_some((entries, at))
            }
            Block::Branch(children) => {
                let first = match bound {
                    Bound::Included(key) | Bound::Excluded(key) => place_of(children, key),
                    Bound::Unbounded => 0,
                };
                children[first..].iter().find_map(|(_, child)| child.first_from(bound))
            }
        }
    }

    /// Descends to a leaf, through the children at the places that `choose` returns.
    fn leaf(&self, choose: impl Fn(&[(K, Arc<Self>)]) -> usize) -> &[(K, V)] {
        let mut block = self;
        loop {
            match block {
                Block::Leaf(entries) => return entries,
                Block::Branch(children) => block = &children[choose(children)].1,
            }
        }
    }

    /// Returns whether the key is new. The caller splits this block if it is full then.
    fn insert(&mut self, key: K, value: V) -> bool {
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
                let at = place_of(children, key);
                children[at].0 = children[at].0.min(key);
                let child = Arc::make_mut(&mut children[at].1);
                let is_new = child.insert(key, value);
                if let Some(upper) = child.split_if_full() {
                    insert_at(children, at + 1, upper);
                }
                is_new
            }
        }
    }

    fn remove(&mut self, key: K) -> Option<V> {
        match self {
            Block::Leaf(entries) => search(entries, key).ok().map(|at| remove_at(entries, at)),
            Block::Branch(children) => {
                let at = place_of(children, key);
                let value = Arc::make_mut(&mut children[at].1).remove(key);
                match children[at].1.least_key() {
                    Some(least) => children[at].0 = least,
                    None => drop(remove_at(children, at)),
                }
                value
            }
        }
    }

    /// Takes the upper half of a full block, and returns it with its lowest key.
    fn split_if_full(&mut self) -> Option<(K, Arc<Self>)> {
        match self {
            Block::Leaf(entries) => upper_half(entries).map(|upper| (upper[0].0, Arc::new(Block::Leaf(upper)))),
            Block::Branch(children) => upper_half(children).map(|upper| (upper[0].0, Arc::new(Block::Branch(upper)))),
        }
    }
}

fn search<K: Copy + Ord, T>(entries: &[(K, T)], key: K) -> Result<usize, usize> {
    entries.binary_search_by_key(&key, |(key, _)| *key)
}

/// Returns the place of the last entry whose key is not above this one, or else 0.
fn place_of<K: Copy + Ord, T>(entries: &[(K, T)], key: K) -> usize {
    // Queues mostly work at their heads.
    if entries.get(1).is_none_or(|(second, _)| key < *second) {
        return 0;
    }
    entries[1..].partition_point(|(least, _)| *least <= key)
}

fn insert_at<T>(entries: &mut Vec<T>, at: usize, entry: T) {
    if entries.len() == entries.capacity() {
        // Doubling would leave a third of the memory unused.
        entries.reserve_exact(BLOCK_ENTRIES / 8);
    }
    entries.insert(at, entry);
}

fn remove_at<K, T>(entries: &mut Vec<(K, T)>, at: usize) -> T {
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
        assert!((0..KEYS / 2).all(|key| map.remove(&key) == Some(key)));
        assert!((0..KEYS / 2).rev().all(|key| map.insert(key, key)));
        assert!(map.iter().eq(clone.iter()));
        for after in (0..KEYS).step_by(997) {
            assert!(map.keys_after(Some(after)).eq(after + 1..KEYS));
        }
        for key in (1..KEYS).step_by(2) {
            map.remove(&key);
            assert_eq!(map.seek(key), Some((&(key - 1), &(key - 1))));
            map.insert(key, key);
        }
        assert!(shuffled(KEYS - 3).all(|key| map.remove(&key) == Some(key)));
        assert_eq!((map.len(), map.last_key(), map.iter().count()), (0, None, 0));
        assert!(clone.iter().map(|(key, value)| (*key, *value)).eq((0..KEYS).map(|key| (key, key))));
    }

    proptest! {
        #[test]
        fn it_behaves_as_a_tree_and_a_clone_keeps_what_it_had(changes in vec((0..400_u64, 0..3_u8), 0..1500)) {
            let (mut map, mut tree) = (BlockMap::default(), BTreeMap::new());
            let mut clones = Vec::new();
            for (step, (key, change)) in changes.into_iter().enumerate() {
                if change == 0 {
                    prop_assert_eq!(map.remove(&key), tree.remove(&key));
                } else {
                    prop_assert_eq!(map.insert(key, step), tree.insert(key, step).is_none());
                }
                prop_assert_eq!(map.get_mut(&(key + 1)), tree.get_mut(&(key + 1)));
                let sought = tree.range(..=key).next_back().or_else(|| tree.first_key_value());
                prop_assert_eq!((map.seek(key), map.first(), map.last()), (sought, tree.first_key_value(), tree.last_key_value()));
                prop_assert_eq!(map.iter_from(Bound::Included(key)).next(), tree.range(key..).next());
                if step % 100 == 0 {
                    clones.push((map.clone(), tree.clone()));
                    prop_assert!(map.keys_after(Some(key)).eq(tree.range(key + 1..).map(|(key, _)| *key)));
                    map.iter_mut().chain(&mut tree).for_each(|(_, value)| *value += 1);
                }
            }
            for (map, tree) in clones {
                prop_assert!(map.iter().eq(&tree));
                prop_assert_eq!((map.len(), map.last_key()), (tree.len(), tree.keys().last().copied()));
                prop_assert_eq!(map.get(&7), tree.get(&7));
            }
        }
    }
}

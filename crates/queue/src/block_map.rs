//! A sorted map whose clones share their memory, so that a checkpoint does not copy millions of entries.

use std::{collections::BTreeMap, sync::Arc};

/// Most entries of a block. A change moves up to that many.
const BLOCK_ENTRIES: usize = 32;

/// A map from numbers to values. How it is divided into blocks cannot be observed.
#[derive(Clone, Debug)]
pub(crate) struct BlockMap<V> {
    /// Blocks by a key that is not above their first, and above all of the block before. None is empty.
    blocks: BTreeMap<u64, Arc<Vec<(u64, V)>>>,
    len: usize,
}

impl<V> Default for BlockMap<V> {
    fn default() -> Self {
        BlockMap { blocks: BTreeMap::new(), len: 0 }
    }
}

impl<V: Clone> BlockMap<V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        crate::stats::memory::sum(self.blocks.values(), |block| block.capacity() * size_of::<(u64, V)>())
    }

    /// Returns the entries, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &V)> {
        self.blocks.values().flat_map(|block| block.iter()).map(|(key, value)| (*key, value))
    }

    pub(crate) fn last_key(&self) -> Option<u64> {
        self.blocks.last_key_value()?.1.last().map(|(key, _)| *key)
    }

    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        let (_, block) = self.blocks.range(..=key).next_back()?;
        search(block, key).ok().map(|at| &block[at].1)
    }

    pub(crate) fn get_mut(&mut self, key: u64) -> Option<&mut V> {
        let (_, block) = self.blocks.range_mut(..=key).next_back()?;
        let at = search(block, key).ok()?;
        Some(&mut Arc::make_mut(block)[at].1)
    }

    /// Sets the value of a key. Returns whether the key is new.
    pub(crate) fn insert(&mut self, key: u64, value: V) -> bool {
        let Some((_, block)) = self.blocks.range_mut(..=key).next_back() else {
            let first = self.blocks.pop_first().map(|(_, block)| block);
            self.blocks.insert(0, first.unwrap_or_default());
            return self.insert(key, value);
        };
        let block = Arc::make_mut(block);
        let at = match search(block, key) {
            Ok(at) => {
                block[at].1 = value;
                return false;
            }
            Err(at) => at,
        };
        if block.len() == block.capacity() {
            // Doubling would leave a third of the memory unused.
            block.reserve_exact(BLOCK_ENTRIES / 8);
        }
        block.insert(at, (key, value));
        self.len += 1;
        if block.len() == BLOCK_ENTRIES {
            let upper = block.split_off(BLOCK_ENTRIES / 2);
            block.shrink_to_fit();
            self.blocks.insert(upper[0].0, Arc::new(upper));
        }
        true
    }

    pub(crate) fn remove(&mut self, key: u64) -> Option<V> {
        let (&first, block) = self.blocks.range_mut(..=key).next_back()?;
        let at = search(block, key).ok()?;
        let block = Arc::make_mut(block);
        let (_, value) = block.remove(at);
        self.len -= 1;
        if block.is_empty() {
            self.blocks.remove(&first);
        } else if block.capacity() > 2 * block.len() + BLOCK_ENTRIES / 4 {
            block.shrink_to_fit();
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

fn search<V>(block: &[(u64, V)], key: u64) -> Result<usize, usize> {
    block.binary_search_by_key(&key, |(key, _)| *key)
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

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

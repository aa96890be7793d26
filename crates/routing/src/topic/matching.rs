//! Finds the patterns of a trie that match a key.
//!
//! A place in the key is the number of words that lie before it. The way to a node leads to one place until it passes a
//! `#`, and to a [set of places](super::places) behind it. A node's set follows from its parent's in a few operations on
//! bits, so each node is visited at most once, however many `#` there are and however many words the key has.

use std::ops::Range;

use super::{
    Node, ROOT, Topic,
    places::{self, Index},
    words,
};
use crate::routes::Routes;

/// Most nodes on a way from the root: the root, and the 256 empty words of a pattern of 255 dots.
const DEPTH_MAX: usize = 257;

/// The memory that matching one key needs, kept for the next.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    /// Where the words are in the key.
    words: Vec<Range<usize>>,
    /// Made when a `#` is first met that has more words behind it. Most keys need none.
    index: Index,
    /// A set of places for each node on the way to the one that is being visited.
    sets: Vec<u64>,
}

impl Topic {
    /// Adds the destinations of all patterns that match.
    pub(crate) fn find(&self, key: &[u8], routes: &mut Routes) {
        if super::is_private_key(key) {
            let exact = words(key).try_fold(ROOT, |node, word| self.at(node).words.get(word));
            exact.into_iter().for_each(|node| routes.extend(&self.at(node).targets));
            return routes.count(1);
        }

        let mut scratch = std::mem::take(&mut routes.scratch);
        scratch.begin(key);
        self.visit_at(ROOT, 0, key, &mut scratch, routes);
        routes.scratch = scratch;
    }

    /// Visits a node whose way has no `#`, and those below it. Recurses as deep as the longest pattern has words.
    fn visit_at(&self, id: u32, place: usize, key: &[u8], scratch: &mut Scratch, routes: &mut Routes) {
        routes.count(1);
        let node = self.at(id);
        match scratch.words.get(place) {
            None => routes.extend(&node.targets),
            Some(word) => {
                for next in node.words.get(&key[word.clone()]).into_iter().chain(node.star) {
                    self.visit_at(next, place + 1, key, scratch, routes);
                }
            }
        }
        let Some(hash) = node.hash.map(|hash| self.at(hash)) else { return };
        if hash.leads_further() {
            scratch.make_index(key);
            let Scratch { index, sets, .. } = scratch;
            index.fill_from(place, sets);
            self.visit_at_all(hash, key, index, sets, routes);
        } else {
            routes.count(1);
            routes.extend(&hash.targets);
        }
    }

    /// Visits a node behind a `#`, and those below it. Its places are the first set in `sets`, which is not empty.
    fn visit_at_all(&self, node: &Node, key: &[u8], index: &Index, sets: &mut [u64], routes: &mut Routes) {
        routes.count(1);
        let (here, below) = sets.split_at_mut(index.width());
        if index.has_end(here) {
            routes.extend(&node.targets);
        }
        let mut pass = |next: u32, before_word: &[u64], routes: &mut Routes| {
            if places::pass_word(here, before_word, below) {
                self.visit_at_all(self.at(next), key, index, below, routes);
            }
        };
        // The node's words and the key's are compared from the side that has fewer.
        routes.count(node.words.len().min(index.word_count()));
        if node.words.len() <= index.word_count() {
            for (word, next) in node.words.iter() {
                if let Some(before_word) = index.before(key, word.as_bytes()) {
                    pass(next, before_word, routes);
                }
            }
        } else {
            for (word, before_word) in index.words(key) {
                if let Some(next) = node.words.get(word) {
                    pass(next, before_word, routes);
                }
            }
        }
        if let Some(next) = node.star {
            pass(next, index.before_any(), routes);
        }
        if let Some(next) = node.hash {
            index.fill_from(places::first(here), below);
            self.visit_at_all(self.at(next), key, index, below, routes);
        }
    }
}

impl Scratch {
    fn begin(&mut self, key: &[u8]) {
        self.index.clear();
        self.words.clear();
        let mut start = 0;
        for word in words(key) {
            self.words.push(start..start + word.len());
            start += word.len() + 1;
        }
    }

    fn make_index(&mut self, key: &[u8]) {
        if self.index.is_made() {
            return;
        }
        self.index.make(key, &self.words);
        let needed = (DEPTH_MAX + 1) * self.index.width();
        if self.sets.len() < needed {
            self.sets.resize(needed, 0);
        }
    }
}

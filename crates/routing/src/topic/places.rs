//! Sets of places in a routing key, as bits: bit `n` is the place behind `n` words. A key of up to 63 words needs one
//! number for a set; the longest key of AMQP needs five.

use std::ops::Range;

/// How many places one number holds.
const BITS: usize = 64;

/// The words of one key, each with the places before it.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The place behind the last word.
    end: usize,
    /// The different words, as parts of the key, sorted.
    words: Vec<Range<usize>>,
    /// The places before any word, then a set for each of `words`. Empty until the index is made.
    sets: Vec<u64>,
    /// The places before words, in the order of these words.
    order: Vec<usize>,
}

impl Index {
    pub(super) fn clear(&mut self) {
        self.words.clear();
        self.sets.clear();
    }

    pub(super) fn is_made(&self) -> bool {
        !self.sets.is_empty()
    }

    /// Makes the index of a key whose words are these parts of it.
    pub(super) fn make(&mut self, key: &[u8], words: &[Range<usize>]) {
        self.end = words.len();
        let width = self.width();
        self.order.clear();
        self.order.extend(0..words.len());
        self.order.sort_unstable_by_key(|place| &key[words[*place].clone()]);
        self.sets.resize(width, 0);
        for place in &self.order {
            let word = &words[*place];
            if self.words.last().is_none_or(|last| key[last.clone()] != key[word.clone()]) {
                self.words.push(word.clone());
                self.sets.resize(self.sets.len() + width, 0);
            }
            for set in [0, self.words.len()] {
                self.sets[set * width + place / BITS] |= 1 << (place % BITS);
            }
        }
    }

    /// How many numbers a set takes.
    pub(super) fn width(&self) -> usize {
        self.end / BITS + 1
    }

    /// How many different words the key has.
    pub(super) fn word_count(&self) -> usize {
        self.words.len()
    }

    /// The different words of the key, each with the places before it.
    pub(super) fn words<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u64])> {
        self.words.iter().map(|word| &key[word.clone()]).zip(self.sets.chunks_exact(self.width()).skip(1))
    }

    /// The places before this word; `None` if the key does not have it.
    pub(super) fn before(&self, key: &[u8], word: &[u8]) -> Option<&[u64]> {
        let at = self.words.binary_search_by_key(&word, |there| &key[there.clone()]).ok()?;
        Some(&self.sets[(at + 1) * self.width()..][..self.width()])
    }

    /// All places but the end.
    pub(super) fn before_any(&self) -> &[u64] {
        &self.sets[..self.width()]
    }

    /// Returns whether the set holds the end of the key.
    pub(super) fn has_end(&self, set: &[u64]) -> bool {
        set[self.end / BITS] >> (self.end % BITS) & 1 == 1
    }

    /// Writes all places from `first` to the end of the key into the first set of `into`: where a `#` leads.
    pub(super) fn fill_from(&self, first: usize, into: &mut [u64]) {
        into[..first / BITS].fill(0);
        into[first / BITS..self.width()].fill(u64::MAX);
        into[first / BITS] &= u64::MAX << (first % BITS);
        into[self.end / BITS] &= u64::MAX >> (BITS - 1 - self.end % BITS);
    }
}

/// Writes into the first set of `into` where a word leads from the places of `set`. Returns whether it leads anywhere.
pub(super) fn pass_word(set: &[u64], before_word: &[u64], into: &mut [u64]) -> bool {
    let (mut carry, mut any) = (0, 0);
    for ((places, before_word), into) in set.iter().zip(before_word).zip(into) {
        let passing = places & before_word;
        *into = passing << 1 | carry;
        carry = passing >> (BITS - 1);
        any |= passing;
    }
    any != 0
}

/// Returns the first place of a set that is not empty.
pub(super) fn first(set: &[u64]) -> usize {
    let at = set.iter().position(|places| *places != 0).expect("the set is not empty");
    at * BITS + super::index(set[at].trailing_zeros())
}

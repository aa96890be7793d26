//! Consistent hash exchanges: each key belongs to one destination, and destinations have weights.
//!
//! RabbitMQ writes a list with as many buckets as the weights add up to. Here the destination is found by weighted
//! rendezvous hashing (each destination draws an exponentially distributed number from the hash of itself and the key,
//! divides it by its weight, and the least wins). So
//!
//! - memory is one entry a destination, whatever the weights are: a weight of 10⁸ costs what a weight of 1 does;
//! - destinations get keys in the proportion of their weights, and a change moves only keys from or to the destination
//!   that changed, where RabbitMQ renumbers the buckets behind a removed one;
//! - the order of the bindings does not matter. It must not: a node that has seen the bindings come and go and one that
//!   was started later have to agree on where a key belongs.
//!
//! The price is time in the number of destinations, paid once per key by publishers that remember their routes.

use std::{collections::BTreeMap, iter};

use types::ShortStr;

use crate::{
    hash::{StableHash, exponential, mix},
    sorted_list::SortedList,
    targets::Target,
};

/// Why a binding key cannot be the weight of a binding to a consistent hash exchange. The texts are RabbitMQ's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WeightError {
    /// The key is not a whole number.
    #[error("The binding key must be an integer: <<\"{}\">>", .0.to_string_lossy())]
    NotInteger(ShortStr),
    /// The number is zero or below.
    #[error("The binding key must be greater than 0")]
    TooSmall,
}

/// Reads the weight that a binding key stands for. RabbitMQ knows no greatest weight; here a number that does not fit
/// into 64 bits counts as the greatest that does.
///
/// # Errors
/// When the key is not a decimal number, or the number is not above zero.
pub fn check_weight(key: &ShortStr) -> Result<u64, WeightError> {
    let (is_negative, digits) = match key.as_bytes() {
        [b'+', digits @ ..] => (false, digits),
        [b'-', digits @ ..] => (true, digits),
        digits => (false, digits),
    };
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return Err(WeightError::NotInteger(key.compact()));
    }
    let weight = digits.iter().fold(0_u64, |sum, digit| sum.saturating_mul(10).saturating_add(u64::from(digit - b'0')));
    if is_negative || weight == 0 { Err(WeightError::TooSmall) } else { Ok(weight) }
}

/// The destinations of a consistent hash exchange, sorted.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConsistentHash(BTreeMap<Target, Entry>);

#[derive(Clone, Debug)]
struct Entry {
    hash: u64,
    /// The weights of all bindings to the destination, sorted. Only the greatest counts. RabbitMQ accepts further
    /// bindings of a destination, too, but uses only the weight of the first. Which one came first cannot be told from
    /// the bindings that are there. (In RabbitMQ, removing any of them ends the routing to the destination; here it
    /// goes on with those that are left.)
    weights: SortedList<u64>,
}

impl ConsistentHash {
    pub(crate) fn bind(&mut self, key: &ShortStr, target: &Target) {
        let new = || Entry { hash: hash(target), weights: SortedList::default() };
        self.0.entry(target.clone()).or_insert_with(new).weights.insert(weight(key));
    }

    pub(crate) fn unbind(&mut self, key: &ShortStr, target: &Target) -> bool {
        let Some(entry) = self.0.get_mut(target) else { return false };
        let was_there = entry.weights.remove(&weight(key));
        if entry.weights.is_empty() {
            self.0.remove(target);
        }
        was_there
    }

    /// Removes all bindings that lead to `target`.
    pub(crate) fn forget(&mut self, target: &Target) {
        self.0.remove(target);
    }

    /// The destinations of all bindings, one for each binding.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Target> {
        self.0.iter().flat_map(|(target, entry)| iter::repeat_n(target.clone(), entry.weights.len()))
    }

    /// How many destinations there are.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the destination of the key with this hash. `key_hash` is called only when there are several
    /// destinations.
    pub(crate) fn find(&self, key_hash: impl FnOnce() -> u64) -> Option<&Target> {
        let mut entries = self.0.iter();
        let (mut best, first) = entries.next()?;
        if self.0.len() == 1 {
            return Some(best);
        }
        let key_hash = key_hash();
        let mut most = first.score(key_hash);
        for (target, entry) in entries {
            let score = entry.score(key_hash);
            if score > most {
                (best, most) = (target, score);
            }
        }
        Some(best)
    }
}

impl Entry {
    fn score(&self, key_hash: u64) -> f64 {
        self.weight() / exponential(mix(self.hash ^ key_hash))
    }

    #[expect(clippy::as_conversions, reason = "weights beyond 53 bits need not be exact")]
    fn weight(&self) -> f64 {
        self.weights.last().map_or(0.0, |weight| *weight as f64)
    }
}

/// Returns the weight of a binding. Its key was checked when it was bound; a key that was not counts as little as
/// possible.
fn weight(key: &ShortStr) -> u64 {
    check_weight(key).unwrap_or(1)
}

/// Returns the hash of a destination. It does not depend on the queue's group, so a queue keeps its keys when it moves
/// to another group.
fn hash(target: &Target) -> u64 {
    match target {
        Target::Queue(queue) => StableHash::new().bytes(b"q").bytes(&queue.queue.0.to_be_bytes()).finish(),
        Target::Exchange(name) => StableHash::new().bytes(b"x").bytes(name.as_bytes()).finish(),
    }
}

#[cfg(test)]
mod tests;

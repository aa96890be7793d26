//! Says in words why a binding matches a message, or what keeps it from doing so, and how far it is from matching.
//!
//! It looks at one binding at a time, for people; [`Table::route`](crate::Table::route) finds all that match at once. Both
//! agree on what matches (`tests/explaining.rs`).

mod headers;
mod topic;

use types::FieldTable;

use crate::{exchange::ExchangeKind, message::Message, topic::words, walk::LOOKUP_STEPS};

/// Bindings are compared with one message.
#[derive(Debug)]
pub struct Explainer<'m> {
    keys: Vec<&'m [u8]>,
    /// The words of all keys, and one more for each key.
    places: usize,
    headers: FieldTable,
}

/// What a binding asks for, and the type of the exchange that it starts from.
#[derive(Clone, Copy, Debug)]
pub struct Rule<'a> {
    /// How the exchange chooses destinations.
    pub kind: ExchangeKind,
    /// The binding key.
    pub key: &'a [u8],
    /// The binding's arguments.
    pub arguments: &'a FieldTable,
}

impl<'m> Explainer<'m> {
    /// Takes the keys and headers of a message.
    pub fn new(message: &Message<'m>) -> Self {
        let places = message.keys().map(|key| 1 + words(key).count()).sum();
        Explainer { keys: message.keys().collect(), places, headers: message.properties.headers().unwrap_or_default() }
    }

    /// Returns how much would have to be different for the binding to match; zero when it matches. Where an exchange chooses
    /// one of its destinations by a hash or by chance, all bindings match.
    pub fn distance(&self, rule: &Rule<'_>) -> usize {
        match rule.kind {
            ExchangeKind::Direct => self.nearest(|key| distance_of_texts(key, rule.key)).0,
            ExchangeKind::Topic => self.nearest(|key| topic::distance(key, rule.key)).0,
            ExchangeKind::Headers => headers::distance(&self.headers, rule.arguments),
            ExchangeKind::Fanout
            | ExchangeKind::RecentHistory
            | ExchangeKind::ConsistentHash
            | ExchangeKind::ModulusHash
            | ExchangeKind::Random
            | ExchangeKind::LocalRandom => 0,
        }
    }

    /// Returns about how many [steps](crate::Table::route_part) it takes to compare the message with the binding.
    pub fn steps(&self, rule: &Rule<'_>) -> usize {
        match rule.kind {
            // Words of patterns are compared each with each.
            ExchangeKind::Topic => self.places * (1 + words(rule.key).count()),
            ExchangeKind::Headers => (1 + rule.arguments.0.len()) * (LOOKUP_STEPS + self.headers.0.len()),
            ExchangeKind::Direct => self.keys.len() * LOOKUP_STEPS,
            ExchangeKind::Fanout
            | ExchangeKind::RecentHistory
            | ExchangeKind::ConsistentHash
            | ExchangeKind::ModulusHash
            | ExchangeKind::Random
            | ExchangeKind::LocalRandom => 1,
        }
    }

    /// Says why the binding matches, or what keeps it from doing so.
    pub fn reason(&self, rule: &Rule<'_>) -> String {
        match rule.kind {
            ExchangeKind::Direct => {
                let (distance, key) = self.nearest(|key| distance_of_texts(key, rule.key));
                if distance == 0 { "the routing key is the binding key".to_owned() } else { differ(key, rule.key) }
            }
            ExchangeKind::Topic => {
                let (distance, key) = self.nearest(|key| topic::distance(key, rule.key));
                match distance {
                    0 => format!("{} matches {}", quoted(key), quoted(rule.key)),
                    _ => topic::differences(key, rule.key),
                }
            }
            ExchangeKind::Headers => headers::reason(&self.headers, rule.arguments),
            ExchangeKind::Fanout | ExchangeKind::RecentHistory => "every bound destination gets the message".to_owned(),
            ExchangeKind::ConsistentHash => "a hash selects this destination".to_owned(),
            ExchangeKind::ModulusHash => "the hash of the routing key selects this destination".to_owned(),
            ExchangeKind::Random => "this destination was chosen at random".to_owned(),
            ExchangeKind::LocalRandom => "this queue was chosen at random from the node's local queues".to_owned(),
        }
    }

    /// The smallest distance among the message's keys, and the key that has it.
    fn nearest(&self, distance: impl Fn(&[u8]) -> usize) -> (usize, &'m [u8]) {
        let all = self.keys.iter().map(|key| (distance(key), *key));
        all.min_by_key(|(distance, _)| *distance).unwrap_or((usize::MAX, b""))
    }
}

/// A text as it stands in a sentence.
fn quoted(text: &[u8]) -> String {
    format!("`{}`", String::from_utf8_lossy(text))
}

/// How many bytes lie between what two texts begin and end with in common. Texts that differ only in case are closer than
/// all others.
fn distance_of_texts(one: &[u8], other: &[u8]) -> usize {
    if one == other {
        return 0;
    }
    if one.eq_ignore_ascii_case(other) {
        return 1;
    }
    let start = one.iter().zip(other).take_while(|(a, b)| a == b).count();
    let rest = one.len().min(other.len()) - start;
    let end = one.iter().rev().zip(other.iter().rev()).take(rest).take_while(|(a, b)| a == b).count();
    1 + one.len().max(other.len()) - start - end
}

fn differ(key: &[u8], binding_key: &[u8]) -> String {
    let hint = if key.eq_ignore_ascii_case(binding_key) {
        ": they differ only in case"
    } else if key.trim_ascii() == binding_key.trim_ascii() {
        ": they differ in spaces"
    } else {
        ""
    };
    format!("the routing key is {}, the binding key {}{hint}", quoted(key), quoted(binding_key))
}

#[cfg(test)]
mod tests;

//! Headers exchanges, whose bindings name the headers that a message must have.

use std::{
    collections::{BTreeMap, btree_map},
    iter,
};

use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    routes::Routes,
    same::{Arguments, Exact},
    targets::Target,
    walk::{LOOKUP_STEPS, Walk},
};

/// The binding argument that says whether all of the other arguments must match, or any.
const MATCH: &str = "x-match";

/// A header's name and value. As a binding's condition, a void value asks only for the header's presence.
type Header = (ShortStr, Exact);
/// Bindings by their numbers, each with the headers that a message must have besides the one that has led to it.
type Candidates = BTreeMap<u64, (Target, Box<[Header]>)>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Headers {
    bindings: BTreeMap<Key, Entry>,
    /// The number of the latest binding.
    numbered: u64,
    /// A binding that needs any of its headers stands under each, one that needs all under one, or under `None` if it names none.
    index: BTreeMap<Option<Header>, Candidates>,
}

/// What the arguments of a binding ask of a message's headers.
#[derive(Clone, Debug)]
pub(crate) struct HeaderConditions {
    /// Whether all wanted headers must match; otherwise one is enough.
    pub(crate) all: bool,
    pub(crate) headers: Vec<(ShortStr, FieldValue)>,
}

/// A binding as it was bound, by which an unbind finds it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    target: Target,
    key: ShortStr,
    arguments: Arguments,
}

#[derive(Clone, Debug)]
struct Entry {
    /// It stands for the key, which would cost as much to compare in each place as the binding has headers.
    number: u64,
    /// Its places in the index.
    listed: Vec<Option<Header>>,
    /// How often the binding was added.
    count: usize,
}

impl Key {
    fn new(key: &ShortStr, arguments: &FieldTable, target: &Target) -> Self {
        Key { target: target.clone(), key: key.clone(), arguments: Arguments::new(arguments) }
    }
}

impl HeaderConditions {
    pub(crate) fn of(arguments: &FieldTable) -> Self {
        let (all, with_x) = match arguments.get(MATCH).and_then(FieldValue::as_str) {
            Some("any") => (false, false),
            Some("any-with-x") => (false, true),
            Some("all-with-x") => (true, true),
            _ => (true, false),
        };
        let counts = |name: &ShortStr| name != MATCH && (with_x || !name.as_bytes().starts_with(b"x-"));
        HeaderConditions { all, headers: arguments.0.iter().filter(|(name, _)| counts(name)).cloned().collect() }
    }
}

impl Headers {
    pub(crate) fn bind(&mut self, key: &ShortStr, arguments: &FieldTable, target: &Target) {
        let key = Key::new(key, arguments, target);
        if let Some(entry) = self.bindings.get_mut(&key) {
            entry.count += 1;
            return;
        }
        let HeaderConditions { all, headers } = HeaderConditions::of(arguments);
        let mut wanted: Vec<Header> = headers.iter().map(header).collect();
        let listed = if all { vec![self.take_rarest(&mut wanted)] } else { wanted.drain(..).map(Some).collect() };
        self.numbered += 1;
        for place in &listed {
            self.index
                .entry(place.clone())
                .or_default()
                .insert(self.numbered, (target.clone(), wanted.as_slice().into()));
        }
        self.bindings.insert(key, Entry { number: self.numbered, listed, count: 1 });
    }

    pub(crate) fn unbind(&mut self, key: &ShortStr, arguments: &FieldTable, target: &Target) -> bool {
        let key = Key::new(key, arguments, target);
        let btree_map::Entry::Occupied(mut entry) = self.bindings.entry(key) else { return false };
        entry.get_mut().count -= 1;
        if entry.get().count == 0 {
            unlist(&mut self.index, entry.remove());
        }
        true
    }

    /// Removes all bindings that lead to `target`.
    pub(crate) fn forget(&mut self, target: &Target) {
        for (_, entry) in self.bindings.extract_if(.., |key, _| key.target == *target) {
            unlist(&mut self.index, entry);
        }
    }

    /// The destinations of all bindings, one for each binding.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Target> {
        self.bindings.iter().flat_map(|(key, entry)| iter::repeat_n(key.target.clone(), entry.count))
    }

    /// Adds the destinations of all bindings that match. A message without headers counts as one with an empty table of
    /// them.
    pub(crate) fn find(&self, walk: &Walk<'_>, routes: &mut Routes) {
        if self.bindings.is_empty() {
            return;
        }
        let fields = walk.headers().map_or(&[][..], |table| &table.0);
        routes.count(3 * LOOKUP_STEPS * fields.len());
        // Of headers with the same name the last counts.
        let mut headers: Vec<Header> = fields.iter().rev().map(header).collect();
        headers.sort_by(|a, b| a.0.cmp(&b.0));
        headers.dedup_by(|a, b| a.0 == b.0);
        let has = |(name, wanted): &Header| {
            let found = headers.binary_search_by(|(there, _)| there.cmp(name));
            found.is_ok_and(|at| *wanted == Exact::VOID || *wanted == headers[at].1)
        };
        let met = headers.iter().flat_map(|header| [Some(header.clone()), Some((header.0.clone(), Exact::VOID))]);
        for (target, others) in
            met.chain([None]).filter_map(|place| self.index.get(&place)).flat_map(Candidates::values)
        {
            routes.count(1 + LOOKUP_STEPS * others.len());
            if others.iter().all(has) {
                routes.push_target(target);
            }
        }
    }

    /// Takes the header under which the fewest bindings stand: one that they all share tells none apart.
    fn take_rarest(&self, wanted: &mut Vec<Header>) -> Option<Header> {
        let listed = |at: &usize| self.index.get(&Some(wanted[*at].clone())).map_or(0, Candidates::len);
        let rarest = (0..wanted.len()).min_by_key(listed)?;
        Some(wanted.remove(rarest))
    }
}

fn header((name, value): &(ShortStr, FieldValue)) -> Header {
    (name.clone(), Exact::of_header(value))
}

fn unlist(index: &mut BTreeMap<Option<Header>, Candidates>, entry: Entry) {
    for place in entry.listed {
        if let btree_map::Entry::Occupied(mut candidates) = index.entry(place) {
            candidates.get_mut().remove(&entry.number);
            if candidates.get().is_empty() {
                candidates.remove();
            }
        }
    }
}

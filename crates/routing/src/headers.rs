//! Headers exchanges, whose bindings name the headers that a message must have.

use std::{
    collections::{BTreeMap, btree_map},
    iter,
};

use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    routes::Routes,
    same::{Arguments, header_matches},
    targets::Target,
    walk::{LOOKUP_STEPS, Walk},
};

/// The binding argument that says whether all of the other arguments must match, or any.
const MATCH: &str = "x-match";

#[derive(Clone, Debug, Default)]
pub(crate) struct Headers(BTreeMap<Key, Entry>);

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
    /// Follows from the arguments.
    wanted: HeaderConditions,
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
        let new = || Entry { wanted: HeaderConditions::of(arguments), count: 0 };
        self.0.entry(Key::new(key, arguments, target)).or_insert_with(new).count += 1;
    }

    pub(crate) fn unbind(&mut self, key: &ShortStr, arguments: &FieldTable, target: &Target) -> bool {
        let btree_map::Entry::Occupied(mut entry) = self.0.entry(Key::new(key, arguments, target)) else {
            return false;
        };
        entry.get_mut().count -= 1;
        if entry.get().count == 0 {
            entry.remove();
        }
        true
    }

    /// Removes all bindings that lead to `target`.
    pub(crate) fn forget(&mut self, target: &Target) {
        self.0.retain(|key, _| key.target != *target);
    }

    /// The destinations of all bindings, one for each binding.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Target> {
        self.0.iter().flat_map(|(key, entry)| iter::repeat_n(key.target.clone(), entry.count))
    }

    /// Adds the destinations of all bindings that match. A message without headers counts as one with an empty table of
    /// them.
    pub(crate) fn find(&self, walk: &Walk<'_>, routes: &mut Routes) {
        if self.0.is_empty() {
            return;
        }
        let headers = walk.headers().map_or(&[][..], |table| &table.0);
        let mut by_name: Vec<&(ShortStr, FieldValue)> = headers.iter().collect();
        by_name.sort_by(|a, b| a.0.cmp(&b.0));
        routes.count(LOOKUP_STEPS * by_name.len());
        for (key, entry) in &self.0 {
            routes.count(1 + LOOKUP_STEPS * entry.wanted.headers.len());
            if entry.matches(&by_name) {
                routes.push_target(&key.target);
            }
        }
    }
}

impl Entry {
    fn matches(&self, by_name: &[&(ShortStr, FieldValue)]) -> bool {
        let has = |(name, wanted): &(ShortStr, FieldValue)| {
            // Of headers with the same name the last counts.
            let after = by_name.partition_point(|(there, _)| there <= name);
            match after.checked_sub(1).map(|at| by_name[at]) {
                // A wanted void asks for the header's presence only.
                Some((there, header)) if there == name => *wanted == FieldValue::Void || header_matches(wanted, header),
                Some(_) | None => false,
            }
        };
        if self.wanted.all { self.wanted.headers.iter().all(has) } else { self.wanted.headers.iter().any(has) }
    }
}

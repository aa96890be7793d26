//! The bindings of one vhost. Each is stored once, and found by its source or its destination.

use std::{borrow::Borrow, cmp::Ordering, collections::BTreeSet, ops::Bound, sync::Arc};

use types::{FieldTable, QueueId, ShortStr};

use super::Creator;
use crate::{BindingCursor, BindingRef, Destination, binding::BindingKey};

/// One binding.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Row {
    pub(super) key: BindingKey,
    pub(super) arguments: FieldTable,
    pub(super) creator: Option<Creator>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Bindings {
    by_source: BTreeSet<BySource>,
    by_destination: BTreeSet<ByDestination>,
}

#[derive(Clone, Debug)]
struct BySource(Arc<Row>);

#[derive(Clone, Debug)]
struct ByDestination(Arc<Row>);

impl Row {
    pub(super) fn view(&self) -> BindingRef<'_> {
        let BindingKey { source, destination, routing_key, .. } = &self.key;
        BindingRef { source, destination, routing_key, arguments: &self.arguments }
    }
}

impl Bindings {
    pub(super) fn len(&self) -> usize {
        self.by_source.len()
    }

    pub(super) fn get(&self, key: &BindingKey) -> Option<&Row> {
        self.by_source.get(key).map(|row| &*row.0)
    }

    /// Adds a binding, or replaces that with the same key.
    pub(super) fn put(&mut self, row: Row) {
        let row = Arc::new(row);
        self.by_destination.replace(ByDestination(Arc::clone(&row)));
        self.by_source.replace(BySource(row));
    }

    pub(super) fn remove(&mut self, key: &BindingKey) -> Option<Row> {
        let row = ByDestination(self.by_source.take(key)?.0);
        self.by_destination.remove(&row);
        Some(Arc::unwrap_or_clone(row.0))
    }

    /// Returns all, by source.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Row> {
        self.by_source.iter().map(|row| &*row.0)
    }

    pub(super) fn from(&self, source: &ShortStr) -> impl Iterator<Item = &Row> + use<'_> {
        let source = source.clone();
        let rows = self.starting_at(BindingKey::first(source.clone(), Destination::Queue(QueueId(0))));
        rows.take_while(move |row| row.key.source == source)
    }

    pub(super) fn between(&self, source: &ShortStr, destination: &Destination) -> impl Iterator<Item = &Row> + use<'_> {
        let first = BindingKey::first(source.clone(), destination.clone());
        let rows = self.starting_at(first.clone());
        rows.take_while(move |row| row.key.source == first.source && row.key.destination == first.destination)
    }

    pub(super) fn to(&self, destination: &Destination) -> impl Iterator<Item = &Row> + use<'_> {
        self.at(BindingCursor::first(destination.clone()))
    }

    /// Returns those to the cursor's destination, from the cursor on.
    pub(super) fn at(&self, BindingCursor(key): BindingCursor) -> impl Iterator<Item = &Row> + use<'_> {
        let destination = key.destination.clone();
        let first = ByDestination(Arc::new(Row { key, arguments: FieldTable::default(), creator: None }));
        self.by_destination.range(first..).map(|row| &*row.0).take_while(move |row| row.key.destination == destination)
    }

    fn starting_at(&self, first: BindingKey) -> impl Iterator<Item = &Row> + use<'_> {
        self.by_source.range::<BindingKey, _>((Bound::Included(first), Bound::Unbounded)).map(|row| &*row.0)
    }
}

impl PartialEq for Bindings {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Borrow<BindingKey> for BySource {
    fn borrow(&self) -> &BindingKey {
        &self.0.key
    }
}

impl Ord for BySource {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.key.cmp(&other.0.key)
    }
}

impl Ord for ByDestination {
    fn cmp(&self, other: &Self) -> Ordering {
        let (own, other) = (&self.0.key, &other.0.key);
        own.destination.cmp(&other.destination).then_with(|| own.cmp(other))
    }
}

macro_rules! compared_by_order {
    ($($name:ident),+) => {$(
        impl PartialOrd for $name {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl PartialEq for $name {
            fn eq(&self, other: &Self) -> bool {
                self.0.key == other.0.key
            }
        }

        impl Eq for $name {}
    )+};
}

compared_by_order!(BySource, ByDestination);

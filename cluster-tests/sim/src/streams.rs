//! The streams of a run, and the state that their clients share across nodes and restarts.

use std::collections::BTreeSet;

use crate::invariants::Invariant;
use parking_lot::Mutex;
use test_streams::{Oracle, Violation};

use crate::plan::{Plan, Retention};

/// The number of publisher names of each stream. Two streams have enough for the publishers of six nodes.
const NAMES: usize = 3;

/// All streams of a run; most runs have none.
#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) all: Vec<Stream>,
    /// The publisher names that are not in use, each with its stream's place in `all`.
    free_names: Mutex<Vec<(usize, String)>>,
    /// The nodes that have checked all streams after the last fault.
    pub(crate) audited: Mutex<BTreeSet<usize>>,
}

#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) name: String,
    pub(crate) retention: Retention,
    pub(crate) oracle: Oracle,
}

/// A publisher name that one client uses. It is free again when that client or its node ends.
pub(crate) struct Lease<'a> {
    streams: &'a Streams,
    stream: usize,
    pub(crate) name: String,
}

impl Streams {
    pub(crate) fn new(plan: &Plan) -> Self {
        let stream = |(at, retention): (usize, Retention)| Stream {
            name: format!("s{at}"),
            retention,
            oracle: retention.retained_min().map_or_else(Oracle::default, Oracle::with_retention),
        };
        let all: Vec<_> = plan.streams.iter().flat_map(|streams| streams.retention).enumerate().map(stream).collect();
        let names = (0..all.len()).flat_map(|stream| (0..NAMES).map(move |name| (stream, format!("p{name}"))));
        Streams { free_names: Mutex::new(names.collect()), all, audited: Mutex::default() }
    }

    /// Takes one of the free names; `choose` gets their number, and returns a place among them.
    pub(crate) fn lease(&self, choose: impl FnOnce(usize) -> usize) -> Lease<'_> {
        let mut free = self.free_names.lock();
        let at = choose(free.len());
        let (stream, name) = free.remove(at);
        Lease { streams: self, stream, name }
    }

    /// Takes the violations that the oracles have found since the last call.
    pub(crate) fn take_violations(&self) -> Vec<String> {
        let mut found = Vec::new();
        for Stream { name, oracle, .. } in &self.all {
            for violation in oracle.take_violations() {
                let what = format!("stream {name}: {violation}");
                found.push(match violation {
                    Violation::Duplicate { .. } => Invariant::StreamHasNoDuplicates.broken(what),
                    Violation::TwoActive { .. } => Invariant::OneActiveMember.broken(what),
                    Violation::StoredOffset { .. } => Invariant::OffsetsAreKept.broken(what),
                    _ => what,
                });
            }
        }
        found
    }
}

impl Lease<'_> {
    pub(crate) fn stream(&self) -> &Stream {
        &self.streams.all[self.stream]
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        self.streams.free_names.lock().push((self.stream, std::mem::take(&mut self.name)));
    }
}

//! Evaluates a selector on a batch of messages over several time slices.
//!
//! That happens before the mail with the messages is acted on. The later mail of the connection's sessions waits behind
//! it, so to deliveries, stream pages and browsing a slow selector is only mail that comes late.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use message::{Format, Stored, amqp10::Sections};
use replication::clock;
use types::ShortStr;

use super::{request::Selector, shared::Shared};
use crate::client::Client;

/// A selector with the records of one mail.
#[derive(Debug)]
pub(crate) struct Selection {
    selector: Arc<Selector>,
    records: Vec<Bytes>,
    evaluated: usize,
    /// By address and length. Those are unique while `records` keeps the bytes alive.
    results: BTreeMap<(usize, usize), bool>,
}

impl Selection {
    pub(super) fn new<'a>(selector: &Arc<Selector>, records: impl Iterator<Item = &'a Bytes>) -> Box<Self> {
        let records = records.cloned().collect();
        Box::new(Selection { selector: Arc::clone(selector), records, evaluated: 0, results: BTreeMap::new() })
    }

    /// Evaluates records until `must_pause`. Returns whether all are done.
    fn advance(
        &mut self,
        mut evaluate: impl FnMut(&Selector, &Bytes) -> bool,
        mut must_pause: impl FnMut() -> bool,
    ) -> bool {
        for record in &self.records[self.evaluated..] {
            if must_pause() {
                return false;
            }
            self.results.insert(identity(record), evaluate(&self.selector, record));
            self.evaluated += 1;
        }
        true
    }

    /// Returns whether the record matches, if that selector was evaluated on it.
    fn result(&self, selector: &Arc<Selector>, record: &Bytes) -> Option<bool> {
        self.results.get(&identity(record)).copied().filter(|_| Arc::ptr_eq(selector, &self.selector))
    }
}

fn identity(record: &Bytes) -> (usize, usize) {
    (record.as_ptr().addr(), record.len())
}

impl Shared {
    /// Works on the selection for the rest of the time slice. Returns whether it is done.
    pub(super) fn advance_selection(&mut self) -> bool {
        let Some(selection) = &mut self.selection else { return true };
        selection
            .advance(|selector, record| selector.wants(&self.client, record), || self.time_slices.current.is_over())
    }

    /// Returns whether a record of the current mail matches.
    pub(super) fn selects(&self, selector: &Arc<Selector>, record: &Bytes) -> bool {
        let known = self.selection.as_ref().and_then(|selection| selection.result(selector, record));
        known.unwrap_or_else(|| selector.wants(&self.client, record))
    }
}

impl Selector {
    /// Returns whether the message matches. A record that cannot be read does: its delivery fails, and so the client
    /// hears of it.
    fn wants(&self, client: &Client, record: &Bytes) -> bool {
        let Ok(stored) = Stored::decode(record.clone()) else { return true };
        if self.skips_own && client.has_sent(&stored.stamp) {
            return false;
        }
        if self.filter.is_empty() {
            return true;
        }
        let Ok(stamped) = stored.into_format(Format::Amqp10, &ShortStr::EMPTY) else { return true };
        let sections = Sections::scan(&[&stamped.message.properties, &stamped.message.body]).unwrap_or_default();
        self.filter.matches(&sections, clock::now().0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paused_selection_goes_on_where_it_was_and_evaluates_each_record_once() {
        let selector = || Arc::new(Selector { filter: filter::Filter::default(), skips_own: false });
        let (own, other) = (selector(), selector());
        let blob = Bytes::from(b"yesno".to_vec());
        let records = [blob.slice(..3), blob.slice(3..), blob.slice(..2)];
        let mut selection = Selection::new(&own, records.iter());
        let mut evaluations = 0;
        for expected in [false, false, true] {
            let evaluate = |_: &Selector, record: &Bytes| {
                evaluations += 1;
                record == "yes"
            };
            let mut is_over = false;
            assert_eq!(selection.advance(evaluate, || std::mem::replace(&mut is_over, true)), expected);
        }
        assert_eq!(evaluations, 3);
        assert_eq!(records.each_ref().map(|record| selection.result(&own, record)), [true, false, false].map(Some));
        assert_eq!(selection.result(&other, &records[0]), None);
    }
}

//! Chooses the messages of a stream that a consumer wants.

use std::collections::BTreeSet;

use bytes::Bytes;
use message::{Format, Stored};
use origin::Copied;

/// The filter of one consumer.
#[derive(Debug)]
pub(crate) struct Filter {
    /// The filter values that it wants; `None`: all messages.
    pub(crate) values: Option<BTreeSet<Bytes>>,
    pub(crate) matches_unfiltered: bool,
}

impl Filter {
    /// A record that cannot be read is wanted: its delivery fails, and so the client hears of it.
    #[inline]
    pub(crate) fn wants(&self, record: &Bytes) -> bool {
        if Format::of(record) == Ok(Format::Placeholder) {
            return false;
        }
        let Some(values) = &self.values else { return true };
        let Ok(stored) = Stored::decode(record.clone()) else { return true };
        match stored.filter_value() {
            Ok(Some(value)) => values.contains(&value),
            Ok(None) => self.matches_unfiltered || Copied::of(&stored.stamp).is_some_and(|it| it.has_unknown_filter),
            Err(_) => true,
        }
    }
}

//! Applies a consumer's selector to stored messages.

use bytes::Bytes;
use message::{Format, Stored, amqp10::Sections};
use replication::clock;
use types::ShortStr;

use super::super::request::Selector;
use crate::client::Client;

impl Selector {
    /// Returns whether the message matches. A record that cannot be read does: its delivery fails, and so the client
    /// hears of it.
    pub(super) fn wants(&self, client: &Client, record: &Bytes) -> bool {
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

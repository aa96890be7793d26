//! Chooses the messages of a stream that a consumer wants, and gives them the form of AMQP 0-9-1.

use std::collections::BTreeSet;

use amqp_codec::properties::PropertiesView;
use bytes::Bytes;
use origin::{Sender, Stamped};
use stream_codec::record::{FILTER_HEADER, Form};
use types::{FieldValue, MessageRecord, ShortStr};

/// The filter of one consumer.
#[derive(Debug)]
pub(crate) struct Filter {
    /// The filter values that it wants; `None`: all messages.
    pub(crate) values: Option<BTreeSet<Bytes>>,
    pub(crate) matches_unfiltered: bool,
}

impl Filter {
    /// A record that cannot be read is wanted: its delivery fails, and so the client hears of it.
    pub(crate) fn wants(&self, record: &Bytes) -> bool {
        if Form::of(record) == Form::Placeholder {
            return false;
        }
        let Some(values) = &self.values else { return true };
        let Ok(message) = MessageRecord::decode(record.clone()) else { return true };
        match PropertiesView::new(&message.properties).and_then(|view| view.header(FILTER_HEADER.as_bytes())) {
            Ok(Some(FieldValue::LongStr(value))) => values.contains(&value),
            Ok(_) => self.matches_unfiltered,
            Err(_) => true,
        }
    }
}

/// Turns a message that came by the stream protocol into one of AMQP 0-9-1.
pub(crate) fn as_amqp(stamped: &mut Stamped, stream: &ShortStr) {
    stream_codec::record::to_amqp(&mut stamped.message, stream, Sender::of(&stamped.stamp).user);
}

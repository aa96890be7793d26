//! The state from which MESSAGE frames are written.

use std::collections::BTreeMap;

use types::ShortStr;

use crate::{acks::Deliveries, subscribe::Subscription, writer::Writer};

#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) writer: Writer,
    /// By consumer tag.
    pub(crate) subscriptions: BTreeMap<ShortStr, Subscription>,
    pub(crate) deliveries: Deliveries,
    pub(crate) topic_exchange: ShortStr,
}

impl Wire {
    pub(crate) fn new(topic_exchange: ShortStr) -> Self {
        Wire {
            writer: Writer::default(),
            subscriptions: BTreeMap::new(),
            deliveries: Deliveries::new(),
            topic_exchange,
        }
    }
}

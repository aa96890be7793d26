//! Finds the records of a mail that a consumer's selector applies to.

use replication::{SessionDelivery, StreamPage};

use super::{super::selection::Selection, Consuming};

impl Consuming {
    pub(crate) fn selection_of_delivery(&self, delivery: &SessionDelivery) -> Option<Box<Selection>> {
        let selector = self.consumers.get(delivery.consumer.number)?.selector.as_ref()?;
        Some(Selection::new(selector, delivery.messages.iter().map(|message| &message.record)))
    }

    pub(crate) fn selection_of_page(&self, number: u32, page: &StreamPage) -> Option<Box<Selection>> {
        let consumer = self.consumers.get(number)?;
        let filter = &consumer.reader.as_ref()?.filter;
        Some(Selection::new(consumer.selector.as_ref()?, page.records.iter().filter(|record| filter.wants(record))))
    }
}

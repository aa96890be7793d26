//! Reads a consumer's selector, and finds the records of a mail that it applies to.

use std::sync::Arc;

use filter::{Filter, Lookup};
use replication::{SessionDelivery, StreamPage};
use types::FieldValue;

use super::{
    super::{
        request::{Selector, Subscribe},
        selection::Selection,
    },
    Consuming,
};
use crate::{Failure, message::labels};

/// The names of a consumer's JMS selector: our own, that of Qpid, and that of Tanzu RabbitMQ.
const ARGUMENTS: [&str; 3] = ["x-selector", "x-filter-jms-selector", "x-jms-selector"];

/// Reads the selector in a consumer's arguments. Returns it if the queue has to apply it, and else gives it to the consumer.
pub(super) fn read(
    consume: &mut Subscribe,
    is_stream: bool,
    queue: impl Fn() -> String,
) -> Result<Option<Box<queue::Selector>>, Failure> {
    let Some((name, value)) = ARGUMENTS.into_iter().find_map(|name| Some((name, consume.arguments.get(name)?))) else {
        return Ok(None);
    };
    let invalid = |why: String| Failure::invalid_argument(name, &queue(), &why);
    let FieldValue::LongStr(text) = value else {
        return Err(invalid(format!("expected a string, got {}", value.type_name())));
    };
    // Qpid's clients send an empty one with every consumer.
    if text.trim_ascii().is_empty() {
        return Ok(None);
    }
    // The language for text takes more than JMS does, such as `!=`.
    let is_text = consume.has_text_headers || Filter::jms_selector(text).is_err();
    if is_stream || consume.is_of_topic {
        let filter = if is_text { Filter::text_selector(text) } else { Filter::jms_selector(text) };
        let filter = filter.map_err(|error| invalid(error.to_string()))?;
        consume.selector = Some(Arc::new(Selector { filter, skips_own: false }));
        return Ok(None);
    }
    let lookup = if is_text { Lookup::of_text(text) } else { Lookup::of(text) };
    let lookup = lookup.map_err(|error| invalid(error.to_string()))?;
    Ok(Some(Box::new(labels::selector_of(lookup))))
}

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

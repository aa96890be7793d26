//! The compiled filter: its constructors, and the entry point of evaluation.

use std::sync::Arc;

use message::amqp10::{Sections, Value};

use crate::{
    ExpressionError, PropertyFilterError,
    dialect::Dialect,
    evaluate::Evaluation,
    expression::Condition,
    parser, property,
    view::{Plan, View},
};

/// A compiled filter. The default one matches every message.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    conditions: Vec<Arc<Condition>>,
    plan: Plan,
}

impl Filter {
    /// Compiles a JMS message selector. One that is empty or blank matches every message.
    ///
    /// # Errors
    /// When the text is not a selector, uses something that is not supported, or exceeds a [limit](crate::limits).
    pub fn jms_selector(text: impl AsRef<[u8]>) -> Result<Self, ExpressionError> {
        parser::parse(text.as_ref(), Dialect::Jms).map(Filter::of)
    }

    /// Compiles a selector for a protocol whose headers are [text](crate#selectors-for-text).
    ///
    /// # Errors
    /// As [`Filter::jms_selector`].
    pub fn text_selector(text: impl AsRef<[u8]>) -> Result<Self, ExpressionError> {
        parser::parse_for_text(text.as_ref()).map(Filter::of)
    }

    /// Compiles the expression of an `amqp:sql-filter`.
    ///
    /// # Errors
    /// When the text is not an expression, uses something that is not supported, or exceeds a [limit](crate::limits).
    pub fn sql(text: impl AsRef<[u8]>) -> Result<Self, ExpressionError> {
        parser::parse(text.as_ref(), Dialect::Sql).map(Filter::of)
    }

    /// Compiles the value of an `amqp:properties-filter`, without its descriptor.
    ///
    /// # Errors
    /// When it is not a map of 1 to 16 entries from names of fields to values of their types.
    pub fn properties(map: Value<'_>) -> Result<Self, PropertyFilterError> {
        property::properties(map).map(Filter::of)
    }

    /// Compiles the value of an `amqp:application-properties-filter`, without its descriptor.
    ///
    /// # Errors
    /// When it is not a map of 1 to 16 entries from strings to values that can be compared.
    pub fn application_properties(map: Value<'_>) -> Result<Self, PropertyFilterError> {
        property::application_properties(map).map(Filter::of)
    }

    /// Returns a filter that matches the messages that all of these match. It reads a message once for all of them.
    pub fn all(filters: impl IntoIterator<Item = Filter>) -> Self {
        Filter::new(filters.into_iter().flat_map(|filter| filter.conditions).collect())
    }

    /// Returns whether the filter has no condition, so that a caller need not find the sections of a message for it.
    pub fn is_empty(&self) -> bool {
        self.conditions.is_empty()
    }

    /// Returns whether the filter is true for a message. `now_ms` is the value of `UTC()`, in milliseconds since the Unix
    /// epoch.
    ///
    /// A message does not match if a section that the filter refers to cannot be read. Memory is allocated only if the
    /// filter names more than 16 application properties, one with `x-`, or a JMS ID that has more than 128 bytes.
    pub fn matches(&self, sections: &Sections<'_>, now_ms: u64) -> bool {
        let Ok(view) = &View::read(&self.plan, sections) else { return false };
        let evaluation = Evaluation::new(view, now_ms);
        self.conditions.iter().all(|condition| evaluation.is_true(condition))
    }

    fn of(condition: Condition) -> Self {
        if condition.is_empty() { Filter::default() } else { Filter::new(vec![Arc::new(condition)]) }
    }

    fn new(conditions: Vec<Arc<Condition>>) -> Self {
        let plan = Plan::new(conditions.iter().flat_map(|condition| &condition.names));
        Filter { conditions, plan }
    }
}

//! The two languages of expressions. The crate's documentation lists their differences.

use crate::limits::{JMS_CHARS_MAX, JMS_TOKENS_MAX, SQL_CHARS_MAX, SQL_TOKENS_MAX};

/// The rules by which an expression is parsed and evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// JMS message selectors.
    Jms,
    /// RabbitMQ's SQL filters. Property filters compare values by the same rules.
    Sql,
}

impl Dialect {
    pub(crate) fn chars_max(self) -> usize {
        match self {
            Dialect::Jms => JMS_CHARS_MAX,
            Dialect::Sql => SQL_CHARS_MAX,
        }
    }

    pub(crate) fn tokens_max(self) -> usize {
        match self {
            Dialect::Jms => JMS_TOKENS_MAX,
            Dialect::Sql => SQL_TOKENS_MAX,
        }
    }
}

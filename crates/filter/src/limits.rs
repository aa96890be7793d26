//! The limits on the size of a filter and on the cost of evaluating it.

/// The most characters of a JMS selector: enough for an `IN` list of 6,000 UUIDs.
pub const JMS_CHARS_MAX: usize = 256 * 1024;

/// The most tokens of a JMS selector. An item of an `IN` list takes two.
pub const JMS_TOKENS_MAX: usize = 32 * 1024;

/// The most characters of a SQL filter, as in RabbitMQ.
pub const SQL_CHARS_MAX: usize = 4096;

/// The most tokens of a SQL filter, as in RabbitMQ.
pub const SQL_TOKENS_MAX: usize = 200;

/// The deepest nesting of parentheses, `NOT` and signs. It bounds all recursion, and allows as many parentheses as fit into
/// [`SQL_TOKENS_MAX`].
pub const NESTING_MAX: usize = 100;

/// The most characters between two `%` of a pattern, if one of them is the wildcard `_`. The search for such a segment
/// keeps one bit for each character in a `u128`.
pub const WILDCARD_SEGMENT_CHARS_MAX: usize = 128;

/// The most entries of a property filter, as in RabbitMQ.
pub const ENTRIES_MAX: usize = 16;

/// The most bytes that the patterns and string comparisons of one evaluation scan together: twice RabbitMQ's default for
/// the size of a message.
pub const SCANNED_BYTES_MAX: usize = 32 * 1024 * 1024;

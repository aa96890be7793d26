//! Compiles message filters and evaluates them against the [sections](message::amqp10::Sections) of a message of AMQP 1.0.
//!
//! | Constructor | Filter | Defined by |
//! |---|---|---|
//! | [`Filter::jms_selector`] | `apache.org:selector-filter:string` | JMS 2.0, section 3.8.1 |
//! | [`Filter::text_selector`] | the `selector` of STOMP | the same, [for text](#selectors-for-text) |
//! | [`Filter::sql`] | `amqp:sql-filter` | AMQP Filter Expressions 1.0, as far as RabbitMQ 4.2 implements it |
//! | [`Filter::properties`] | `amqp:properties-filter` | the same |
//! | [`Filter::application_properties`] | `amqp:application-properties-filter` | the same |
//!
//! All of them compile to one kind of tree, which has one evaluator. [`Filter::all`] combines filters, and
//! [`Filter::matches`] evaluates them.
//!
//! Architecture invariant: evaluation never fails, panics or reads a clock. It reads each section of a message at most
//! once, and never the body.
//!
//! # The two dialects
//!
//! | | JMS selector | SQL filter |
//! |---|---|---|
//! | No tokens | matches every message | error |
//! | Keywords | any case | upper case; any other case is an error |
//! | Identifiers | Java's, or `"any text"` | `[a-zA-Z][a-zA-Z0-9_]*`, or `[any text]` |
//! | Fields | the JMS headers below | `h.priority`, `p.subject` and all other properties, `a.name` |
//! | Strings | `'text'` | `'text'` or `"text"` |
//! | Numbers | Java's: `57L`, `0x1F`, `017`, `0b11`, `1_000`, `7.`, `.5`, `7e3`, `1.5f`, `0x1p3` | `57`, `5.7`, `5.7E3` |
//! | Only here | `BETWEEN` | `!=`, `%`, `UTC()`, binary constants such as `0x0AFF` |
//! | `IN` | an identifier and string literals | any expressions; a null item is unequal |
//! | `LIKE` | on an identifier; false for other types than strings | on any expression; unknown for other types |
//! | `<`, `<=`, `>`, `>=` | numbers | numbers, and strings by their bytes |
//! | `<>` on different types | false | true |
//! | `5 / 2` | 2 | 2.5 |
//! | `1.0 / 0` | infinity | unknown |
//! | A `float` | is calculated with 32 bits, as in Java | is widened to a `double` |
//! | A `binary` or `uuid` | is not null, but no comparison with it is true | is a string of its bytes |
//!
//! The long forms of the section prefixes are `header.`, `properties.` and `application_properties.`.
//!
//! Both dialects share these decisions:
//!
//! - A `symbol` is a string. Unsigned integers, timestamps (in milliseconds) and a `char` (its code point) are integers.
//!   Decimals, lists, maps, arrays and described values are not null, but are equal to nothing.
//! - Integer arithmetic is exact and does not wrap as Java's does. A result beyond 128 bits, an integer division by zero,
//!   `%` on floating-point numbers and arithmetic on other types than numbers are unknown.
//! - NaN is unequal to every number, and neither less nor greater.
//! - A property that is not a boolean is unknown as a condition.
//! - An operand whose type is known to be wrong is an error, as in `'a' + 1`, `a < TRUE` or `a + 1 OR b`. So is
//!   `a = NULL`, and `IS NULL` on anything but an identifier.
//! - In a pattern, `_` is one code point, and both wildcards match line breaks. The escape character makes any following
//!   character literal, and cannot be the last one.
//! - A string that is not UTF-8 is compared by its bytes, and `LIKE` on it is unknown.
//! - If a message has a key twice, the first counts. A message does not match if a section that the filter refers to
//!   cannot be read.
//!
//! # JMS selectors
//!
//! The headers have the values that an application of Qpid JMS sees:
//!
//! | Identifier | Source | If it is missing |
//! |---|---|---|
//! | `JMSDeliveryMode` | `durable`, as `'PERSISTENT'` or `'NON_PERSISTENT'` | `'NON_PERSISTENT'` |
//! | `JMSPriority` | `priority`, at most 9 | 4 |
//! | `JMSMessageID`, `JMSCorrelationID` | `message-id`, `correlation-id` | null |
//! | `JMSTimestamp` | `creation-time` | 0 |
//! | `JMSType` | `subject` | null |
//! | `JMSXUserID` | `user-id`, unless it is empty | the application property `JMSXUserID`, which no broker validates |
//! | `JMSXGroupID` | the application property `JMSXGroupID`, or else `group-id` | null |
//! | `JMSXGroupSeq` | `group-sequence`, as a signed integer of 32 bits | 0 |
//! | `JMSXDeliveryCount` | `delivery-count` plus 1 | 1 |
//!
//! An ID that is not a string begins with `ID:AMQP_UUID:`, `ID:AMQP_ULONG:` or `ID:AMQP_BINARY:`. A message ID without
//! `ID:` gets the prefix `ID:AMQP_NO_PREFIX:`. A string that already has a prefix with `AMQP_` gets `ID:AMQP_STRING:`.
//!
//! The other headers of JMS (`JMSDestination`, `JMSReplyTo`, `JMSExpiration`, `JMSRedelivered`, `JMSDeliveryTime`) and names
//! that begin with `JMS_AMQP_` are errors. Any other name is an application property,
//! or else a message annotation if it begins with `x-`. Of Qpid's extensions, quoted
//! identifiers are accepted, and `%`, comments and `= NULL` are errors. `NOT a = 1` means `NOT (a = 1)`, as in SQL. Every
//! integer literal is a `long`, so `0xFFFFFFFF` is positive. The letters of an identifier are Unicode's alphabetic
//! characters, `_` and the common currency signs.
//!
//! # Selectors for text
//!
//! These are JMS selectors that also take `!=`, `==`, hyphens in names, numbers in `IN`, and `<` on strings. A name is a header as a
//! STOMP subscriber sees it. Text is read as a number or a boolean wherever it meets one, and two strings are ordered as
//! numbers if both spell one.
//!
//! # Differences from RabbitMQ
//!
//! - RabbitMQ accepts operands of a wrong type, and reads `INF` and `NAN` as names of properties. Here both are errors.
//! - RabbitMQ refuses repeated signs and control characters in a pattern. Here both are accepted.
//! - RabbitMQ matches a pattern without `_` and with at most one `%` against bytes that are not UTF-8. In its other patterns,
//!   wildcards do not match line feeds.
//! - RabbitMQ's integers have any size, and it has none of the limits on nesting, patterns and scanned bytes.
//!
//! # Property filters
//!
//! All entries must match. The keys of a properties filter are symbols, and each value has the type of its field. The keys
//! of an application properties filter are strings, and a null value matches if the message has the key. Values are
//! compared as by `=` in a SQL filter. A string that begins with `&p:` matches a prefix, and one with `&s:` a suffix. A
//! leading `&&` stands for `&`, and any other leading `&` is an error. Symbols and binaries have no modifiers. An empty
//! map is an error, and so is a decimal or a compound value.
//!
//! # Limits
//!
//! | Limit | JMS selector | SQL filter |
//! |---|---|---|
//! | Characters | 262,144 | 4,096 |
//! | Tokens | 32,768 | 200 |
//! | Nesting of parentheses, `NOT` and signs | 100 | 100 |
//! | Characters between two `%` of a pattern, if one of them is the wildcard `_` | 128 | 128 |
//!
//! A property filter has at most 16 entries. `LIKE` takes time linear in the length of the value. To bound the product of
//! that length and the number of operators, one evaluation scans at most 32 MiB in all patterns and string comparisons
//! together; an operator that would exceed this is unknown. The constants are in [`limits`].

mod column;
mod dialect;
mod doubts;
mod error;
mod evaluate;
mod expression;
mod filter;
mod jms;
mod lexer;
mod like;
pub mod limits;
mod name;
mod number;
mod parser;
mod property;
mod scalar;
mod text;
mod view;

pub use column::{Column, Lookup};
pub use doubts::selector_doubts;
pub use error::{EntryErrorKind, ExpressionError, ExpressionErrorKind, PropertyFilterError};
pub use filter::Filter;

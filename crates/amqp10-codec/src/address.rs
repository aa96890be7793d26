//! The addresses of nodes, in both of RabbitMQ's formats. The specification leaves their syntax open.
//!
//! | Address | Format | Result |
//! |---|---|---|
//! | `/queues/Q` | 2 | [`Address::Queue`] |
//! | `/exchanges/X/KEY`, `/exchanges/X` | 2 | [`Address::Exchange`]; the key is empty if it is left out |
//! | `/management` | both | [`Address::Management`] |
//! | `/amq/queue/Q` | 1 | [`Address::Queue`] |
//! | `/queue/Q` | 1 | [`Address::DeclaredQueue`] |
//! | `/queue` | 1 | [`Address::BySubject`] of the default exchange |
//! | `/exchange/X/KEY`, `/topic/KEY` | 1 | [`Address::Exchange`]; a topic's is `amq.topic` |
//! | `/exchange/X` | 1 | [`Address::BySubject`] |
//! | anything without a leading slash | 1 | [`Address::Name`] |
//!
//! Format 2 is percent-encoded. Format 1 is literal, but for `%2F`, which stands for a slash.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use types::ShortStr;

/// All but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The longest valid address: an exchange and a key of 255 bytes each, all percent-encoded. Unit: bytes.
const ADDRESS_BYTES_MAX: usize = "/exchanges//".len() + 2 * 3 * 255;

/// A node that a link or a message names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// A queue that has to exist.
    Queue(ShortStr),
    /// A queue that is declared if it does not exist.
    DeclaredQueue(ShortStr),
    /// A bare name. The capabilities of its terminus say whether it is a topic; otherwise it is a queue.
    Name(ShortStr),
    /// An exchange with a routing key, which for a source is the binding key.
    Exchange {
        /// The exchange.
        exchange: ShortStr,
        /// The key.
        routing_key: ShortStr,
    },
    /// An exchange for which the `subject` of each message is the routing key.
    BySubject(ShortStr),
    /// The node that declares and deletes queues, exchanges and bindings.
    Management,
}

/// The reason why a text is no address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAddress {
    /// It has none of the known forms.
    #[error(
        "address must be /queues/QUEUE, /exchanges/EXCHANGE or /exchanges/EXCHANGE/KEY, with percent-encoded names"
    )]
    UnknownForm,
    /// A queue or an exchange has an empty name.
    #[error("address has an empty name")]
    EmptyName,
    /// A name or a key does not fit a short string.
    #[error("address has a name or key of more than 255 bytes")]
    TooLong,
    /// A percent sign is not followed by two hexadecimal digits.
    #[error("address has an invalid percent-encoding; write a percent sign as %25")]
    InvalidEscape,
    /// Format 2 names the default exchange.
    #[error("the default exchange has no address; use /queues/QUEUE")]
    DefaultExchange,
}

impl Address {
    /// Parses an address.
    ///
    /// # Errors
    /// When it has no known form, or an invalid name.
    pub fn parse(address: &str) -> Result<Self, InvalidAddress> {
        if address.len() > ADDRESS_BYTES_MAX {
            return Err(InvalidAddress::TooLong);
        }
        let Some(path) = address.strip_prefix('/') else { return named(literal(address)?).map(Address::Name) };
        let exchange = |exchange, routing_key| Address::Exchange { exchange, routing_key };
        let mut segments = path.split('/');
        Ok(match [(); 4].map(|()| segments.next()) {
            [Some("queues"), Some(queue), None, _] => Address::Queue(named(decode_segment(queue)?)?),
            [Some("exchanges"), Some(name), key, None] => match decode_segment(name)? {
                name if name.is_empty() || name == "amq.default" => return Err(InvalidAddress::DefaultExchange),
                name => exchange(name, decode_segment(key.unwrap_or_default())?),
            },
            [Some("management"), None, ..] => Address::Management,
            [Some("amq"), Some("queue"), Some(queue), None] => Address::Queue(named(literal(queue)?)?),
            [Some("queue"), Some(queue), None, _] => Address::DeclaredQueue(named(literal(queue)?)?),
            [Some("queue"), None, ..] => Address::BySubject(ShortStr::EMPTY),
            [Some("exchange"), Some(name), Some(key), None] => exchange(literal(name)?, literal(key)?),
            [Some("exchange"), Some(name), None, _] => Address::BySubject(literal(name)?),
            [Some("topic"), Some(key), None, _] => exchange(ShortStr::from_static("amq.topic"), literal(key)?),
            _ => return Err(InvalidAddress::UnknownForm),
        })
    }
}

/// Returns the address of a queue, in format 2.
pub fn of_queue(queue: &ShortStr) -> String {
    format!("/queues/{}", percent_encode(queue.as_bytes(), ENCODED))
}

/// Returns the address of an exchange with a routing key, in format 2.
pub fn of_exchange(exchange: &ShortStr, routing_key: &ShortStr) -> String {
    let [exchange, routing_key] = [exchange, routing_key].map(|name| percent_encode(name.as_bytes(), ENCODED));
    format!("/exchanges/{exchange}/{routing_key}")
}

/// Decodes a percent-encoded name.
fn decode_segment(segment: &str) -> Result<ShortStr, InvalidAddress> {
    let is_escape = |rest: &str| rest.as_bytes().get(..2).is_some_and(|two| two.iter().all(u8::is_ascii_hexdigit));
    if !segment.split('%').skip(1).all(is_escape) {
        return Err(InvalidAddress::InvalidEscape);
    }
    ShortStr::from_bytes(percent_decode_str(segment).collect()).map_err(|_| InvalidAddress::TooLong)
}

fn literal(segment: &str) -> Result<ShortStr, InvalidAddress> {
    ShortStr::copy_from(&segment.replace("%2F", "/")).map_err(|_| InvalidAddress::TooLong)
}

fn named(name: ShortStr) -> Result<ShortStr, InvalidAddress> {
    if name.is_empty() { Err(InvalidAddress::EmptyName) } else { Ok(name) }
}

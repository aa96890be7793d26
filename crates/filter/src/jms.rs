//! The headers of JMS, with the values that Qpid JMS derives from a message of AMQP 1.0.

use std::io::Write;

use message::amqp10::Value;
use smallvec::SmallVec;

use crate::{dialect::Dialect, name::Field, scalar::Scalar, view::View};

/// The application property that Qpid JMS returns as `JMSXUserID` if a message has no `user-id`.
pub(crate) const USER_ID_KEY: &[u8] = b"JMSXUserID";

/// The header in which the other protocols name a group.
pub(crate) const GROUP_ID_KEY: &[u8] = b"JMSXGroupID";

/// JMS has the priorities 0 to 9, and AMQP those up to 255.
const PRIORITY_MAX: u8 = 9;

/// The prefixes that follow `ID:` to state the type of an ID.
const ID_TYPES: [&[u8]; 5] = [b"AMQP_UUID:", b"AMQP_ULONG:", b"AMQP_BINARY:", b"AMQP_STRING:", b"AMQP_NO_PREFIX:"];

/// The text of a message ID or correlation ID. The IDs that Qpid JMS generates have about 50 bytes.
pub(crate) type Id = SmallVec<u8, 128>;

/// A header or a `JMSX` property that is not stored as an application property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Header {
    DeliveryMode,
    Priority,
    MessageId,
    Timestamp,
    CorrelationId,
    Type,
    UserId,
    GroupId,
    GroupSeq,
    DeliveryCount,
}

const IDENTIFIERS: [(Header, &str); 10] = [
    (Header::DeliveryMode, "JMSDeliveryMode"),
    (Header::Priority, "JMSPriority"),
    (Header::MessageId, "JMSMessageID"),
    (Header::Timestamp, "JMSTimestamp"),
    (Header::CorrelationId, "JMSCorrelationID"),
    (Header::Type, "JMSType"),
    (Header::UserId, "JMSXUserID"),
    (Header::GroupId, "JMSXGroupID"),
    (Header::GroupSeq, "JMSXGroupSeq"),
    (Header::DeliveryCount, "JMSXDeliveryCount"),
];

impl Header {
    pub(crate) fn named(identifier: &str) -> Option<Self> {
        IDENTIFIERS.iter().find(|(_, known)| *known == identifier).map(|(header, _)| *header)
    }

    pub(crate) fn identifier(self) -> Option<&'static str> {
        IDENTIFIERS.iter().find(|(header, _)| *header == self).map(|(_, identifier)| *identifier)
    }

    pub(crate) fn value<'a>(self, view: &'a View<'_>) -> Scalar<'a> {
        let field = |field| Scalar::of(view.field(field), Dialect::Jms);
        match self {
            Header::DeliveryMode if view.header.is_durable => Scalar::Bytes(b"PERSISTENT"),
            Header::DeliveryMode => Scalar::Bytes(b"NON_PERSISTENT"),
            Header::Priority => Scalar::integer(view.header.priority.min(PRIORITY_MAX)),
            Header::MessageId => view.jms_message_id.as_deref().map_or(Scalar::Null, Scalar::Bytes),
            Header::CorrelationId => view.jms_correlation_id.as_deref().map_or(Scalar::Null, Scalar::Bytes),
            Header::Timestamp => match field(Field::CreationTime) {
                Scalar::Null => Scalar::integer(0),
                timestamp => timestamp,
            },
            Header::Type => field(Field::Subject),
            Header::UserId => match view.field(Field::UserId).as_bytes() {
                Some(user) if !user.is_empty() => Scalar::Bytes(user),
                Some(_) | None => view.application_scalar(USER_ID_KEY, Dialect::Jms),
            },
            Header::GroupId => match view.application_scalar(GROUP_ID_KEY, Dialect::Jms) {
                Scalar::Null => field(Field::GroupId),
                header => header,
            },
            // Qpid JMS sends a negative `int` as the `uint` with the same bits, and omits 0.
            Header::GroupSeq => {
                Scalar::integer(view.field(Field::GroupSequence).as_integer().map_or(0, u32::cast_signed))
            }
            Header::DeliveryCount => Scalar::integer(u64::from(view.header.delivery_count) + 1),
        }
    }
}

/// Returns whether JMS or Qpid gives an identifier a meaning that selectors lack. As the name of an application property it
/// would be null for every message.
pub(crate) fn is_unsupported(identifier: &str) -> bool {
    matches!(identifier, "JMSDestination" | "JMSReplyTo" | "JMSExpiration" | "JMSRedelivered" | "JMSDeliveryTime")
        || identifier.starts_with("JMS_AMQP_")
}

/// Returns the `JMSMessageID` for a `message-id`.
pub(crate) fn message_id(value: &Value<'_>) -> Option<Id> {
    match value {
        Value::String(text) if !text.starts_with(b"ID:") => Some(concat(b"ID:AMQP_NO_PREFIX:", text)),
        _ => correlation_id(value),
    }
}

/// Returns the `JMSCorrelationID` for a `correlation-id`.
pub(crate) fn correlation_id(value: &Value<'_>) -> Option<Id> {
    match value {
        Value::String(text) if has_type_prefix(text) => Some(concat(b"ID:AMQP_STRING:", text)),
        Value::String(text) => Some(Id::from(*text)),
        Value::Ulong(number) => {
            let mut digits = [0; 20];
            let mut unused = &mut digits[..];
            write!(unused, "{number}").expect("a u64 has at most 20 digits");
            let unused_len = unused.len();
            Some(concat(b"ID:AMQP_ULONG:", &digits[..digits.len() - unused_len]))
        }
        Value::Uuid(bytes) => {
            let mut id = Id::from(&b"ID:AMQP_UUID:"[..]);
            for (index, byte) in bytes.iter().enumerate() {
                if matches!(index, 4 | 6 | 8 | 10) {
                    id.push(b'-');
                }
                id.extend(hex(*byte).map(|digit| digit.to_ascii_lowercase()));
            }
            Some(id)
        }
        Value::Binary(bytes) => {
            let mut id = Id::from(&b"ID:AMQP_BINARY:"[..]);
            id.extend(bytes.iter().copied().flat_map(hex));
            Some(id)
        }
        _ => None,
    }
}

fn has_type_prefix(text: &[u8]) -> bool {
    text.strip_prefix(b"ID:").is_some_and(|rest| ID_TYPES.iter().any(|prefix| rest.starts_with(prefix)))
}

fn concat(prefix: &[u8], text: &[u8]) -> Id {
    let mut id = Id::from(prefix);
    id.extend(text);
    id
}

fn hex(byte: u8) -> [u8; 2] {
    [byte >> 4, byte & 0xf].map(|digit| b"0123456789ABCDEF"[usize::from(digit)])
}

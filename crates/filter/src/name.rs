//! The parts of a message that a filter can refer to, and their identifiers in each dialect.

use crate::jms;

/// The number of fields of the properties section.
pub(crate) const FIELD_COUNT: usize = 13;

/// The fields of the properties section, with their names in the specification (part 3, section 3.2.4).
const FIELDS: [(Field, &str); FIELD_COUNT] = [
    (Field::MessageId, "message-id"),
    (Field::UserId, "user-id"),
    (Field::To, "to"),
    (Field::Subject, "subject"),
    (Field::ReplyTo, "reply-to"),
    (Field::CorrelationId, "correlation-id"),
    (Field::ContentType, "content-type"),
    (Field::ContentEncoding, "content-encoding"),
    (Field::AbsoluteExpiryTime, "absolute-expiry-time"),
    (Field::CreationTime, "creation-time"),
    (Field::GroupId, "group-id"),
    (Field::GroupSequence, "group-sequence"),
    (Field::ReplyToGroupId, "reply-to-group-id"),
];

/// A resolved identifier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    /// The field `priority` of the header section.
    Priority,
    Field(Field),
    /// The key of an application property.
    Key(Box<[u8]>),
    Jms(jms::Header),
    /// A header of STOMP.
    Text(Box<[u8]>),
}

/// A field of the properties section.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    MessageId,
    UserId,
    To,
    Subject,
    ReplyTo,
    CorrelationId,
    ContentType,
    ContentEncoding,
    AbsoluteExpiryTime,
    CreationTime,
    GroupId,
    GroupSequence,
    ReplyToGroupId,
}

impl Name {
    pub(crate) fn key(key: &str) -> Self {
        Name::Key(key.as_bytes().into())
    }

    /// Resolves an identifier of a JMS selector. Returns `None` if selectors cannot refer to it.
    pub(crate) fn in_selector(identifier: &str) -> Option<Self> {
        let header = jms::Header::named(identifier).map(Name::Jms);
        header.or_else(|| (!jms::is_unsupported(identifier)).then(|| Name::key(identifier)))
    }

    /// Resolves `section.field` in a SQL filter. Returns `None` if filters cannot refer to it.
    pub(crate) fn in_section(section: &str, field: &str) -> Option<Self> {
        match section {
            "h" | "header" => (field == "priority").then_some(Name::Priority),
            "p" | "properties" => Field::named(field.replace('_', "-").as_bytes()).map(Name::Field),
            "a" | "application_properties" => Some(Name::key(field)),
            _ => None,
        }
    }
}

impl Field {
    pub(crate) fn named(name: &[u8]) -> Option<Self> {
        FIELDS.iter().find(|(_, known)| known.as_bytes() == name).map(|(field, _)| *field)
    }

    /// Returns its index in the properties section.
    pub(crate) fn index(self) -> usize {
        FIELDS.iter().position(|(field, _)| *field == self).expect("the table has every field")
    }
}

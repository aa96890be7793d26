//! The settings of a queue's message groups.

use types::{FieldValue, ShortStr};

use super::{deduplication::Setting, sources::Sources};

const MODE: &str = "x-message-groups";
const KEY: &str = "x-group-key";

pub(crate) const SETTINGS: [Setting; 2] = [
    Setting {
        name: MODE,
        is_valid: |value| mode(value).is_some(),
        problem: "is not ordered, fair, ordered-fair or none",
    },
    Setting {
        name: KEY,
        is_valid: |value| key(value).is_some(),
        problem: "is not group-id, routing-key, sender or header:NAME",
    },
];

/// The message groups of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageGroups {
    /// The text of a [`GroupKey`].
    pub key: ShortStr,
    /// Set if a group's messages are delivered in order, and are with one consumer at a time.
    pub is_ordered: bool,
    /// Set if groups are served in turn.
    pub is_fair: bool,
}

/// The part of a message that names its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupKey<'a> {
    /// The property `group-id` of AMQP 1.0, or else the header `JMSXGroupID` or `group-id`.
    GroupId,
    /// The routing key.
    RoutingKey,
    /// The user that has published it.
    Sender,
    /// The header with this name.
    Header(&'a [u8]),
}

impl<'a> GroupKey<'a> {
    /// Reads the value of `x-group-key`.
    pub fn parse(text: &'a [u8]) -> Option<Self> {
        match text {
            b"group-id" => Some(GroupKey::GroupId),
            b"routing-key" => Some(GroupKey::RoutingKey),
            b"sender" => Some(GroupKey::Sender),
            _ => text.strip_prefix(b"header:").filter(|name| !name.is_empty()).map(GroupKey::Header),
        }
    }
}

pub(super) fn of(sources: &Sources<'_>) -> Option<MessageGroups> {
    let (is_ordered, is_fair) = mode(sources.either(MODE)?)?;
    let key = sources.either(KEY).and_then(key).unwrap_or(ShortStr::from_static("group-id"));
    (is_ordered || is_fair).then_some(MessageGroups { key, is_ordered, is_fair })
}

/// Returns whether the groups are ordered, and whether they are fair.
fn mode(value: &FieldValue) -> Option<(bool, bool)> {
    match value.as_str()? {
        "ordered" => Some((true, false)),
        "fair" => Some((false, true)),
        "ordered-fair" => Some((true, true)),
        "none" => Some((false, false)),
        _ => None,
    }
}

fn key(value: &FieldValue) -> Option<ShortStr> {
    ShortStr::copy_from(value.as_str()?).ok().filter(|text| GroupKey::parse(text.as_bytes()).is_some())
}

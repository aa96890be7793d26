//! The settings by which a queue drops duplicates. The first four names are those of RabbitMQ's plugin and of LavinMQ.

use types::{FieldValue, ShortStr};

use super::sources::Sources;

const SWITCH: &str = "x-message-deduplication";
const SIZE: &str = "x-cache-size";
const TTL: &str = "x-cache-ttl";
const HEADER: &str = "x-deduplication-header";
const KEY: &str = "x-deduplication-key";
const SCOPE: &str = "x-deduplication-scope";

/// The size of a window that only has a time.
const SIZE_DEFAULT: u64 = 1_000_000;
const SIZE_MAX: u64 = 10_000_000;

/// An argument that is also a policy key, with or without its `x-`.
#[derive(Clone, Copy)]
pub(crate) struct Setting {
    pub(crate) name: &'static str,
    pub(crate) is_valid: fn(&FieldValue) -> bool,
    pub(crate) problem: &'static str,
}

/// Released versions accept any value for these arguments, so an invalid one is warned about and not refused.
pub(crate) const SETTINGS: [Setting; 6] = [
    Setting { name: SWITCH, is_valid: |value| switch(value).is_some(), problem: "is neither true nor false" },
    Setting {
        name: SIZE,
        is_valid: |value| size(value).is_some(),
        problem: "is not a number of keys from 1 to 10000000",
    },
    Setting {
        name: TTL,
        is_valid: |value| positive(value).is_some(),
        problem: "is not a positive number of milliseconds",
    },
    Setting { name: HEADER, is_valid: |value| header(value).is_some(), problem: "is not the name of a header" },
    Setting {
        name: KEY,
        is_valid: |value| matches!(value.as_str(), Some("header" | "message_id")),
        problem: "is neither header nor message_id",
    },
    Setting {
        name: SCOPE,
        is_valid: |value| matches!(value.as_str(), Some("user" | "queue")),
        problem: "is neither user nor queue",
    },
];

/// How a queue recognises duplicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deduplication {
    /// Where a message has its key.
    pub source: KeySource,
    /// Set if the equal keys of different users are duplicates too.
    pub is_shared: bool,
    /// The most keys in the window; `None` if a key lasts while its message is in the queue.
    pub keys_max: Option<u64>,
    /// The age at which the window forgets a key. Unit: milliseconds.
    pub ttl_ms: Option<u64>,
}

/// Where a message has its deduplication key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// The header `x-deduplication-header`, or else `_AMQ_DUPL_ID`.
    UsualHeaders,
    /// The header with this name.
    Header(ShortStr),
    /// The message id.
    MessageId,
}

impl Setting {
    /// Returns its two policy keys.
    pub(crate) fn keys(self) -> [&'static str; 2] {
        [self.name, self.name.trim_start_matches("x-")]
    }
}

pub(super) fn of(sources: &Sources<'_>) -> Option<Deduplication> {
    if !switch(sources.either(SWITCH)?)? {
        return None;
    }
    let text = |name| sources.either(name).and_then(FieldValue::as_str);
    let source = if text(KEY) == Some("message_id") {
        KeySource::MessageId
    } else {
        sources.either(HEADER).and_then(header).map_or(KeySource::UsualHeaders, KeySource::Header)
    };
    let ttl_ms = sources.either(TTL).and_then(positive);
    let is_window = sources.either(SIZE).is_some() || ttl_ms.is_some();
    let keys_max = is_window.then(|| sources.either(SIZE).and_then(size).unwrap_or(SIZE_DEFAULT));
    Some(Deduplication { source, is_shared: text(SCOPE) == Some("queue"), keys_max, ttl_ms })
}

/// The plugin also takes its values as text.
fn switch(value: &FieldValue) -> Option<bool> {
    match value {
        FieldValue::Bool(is_on) => Some(*is_on),
        other => other.as_str()?.parse().ok(),
    }
}

fn positive(value: &FieldValue) -> Option<u64> {
    let number = value.as_i64().or_else(|| value.as_str()?.parse().ok())?;
    u64::try_from(number).ok().filter(|number| *number > 0)
}

fn size(value: &FieldValue) -> Option<u64> {
    positive(value).filter(|size| *size <= SIZE_MAX)
}

fn header(value: &FieldValue) -> Option<ShortStr> {
    ShortStr::copy_from(value.as_str()?).ok().filter(|name| !name.is_empty())
}

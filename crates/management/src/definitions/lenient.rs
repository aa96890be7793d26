//! Reads numbers and truth values in the forms that templates and scripts write: `"10"`, `10.0`, `"True"`.

use serde_json::Value;
use types::{FieldTable, FieldValue};

/// The queue arguments, without their `x-`, and the policy keys whose values are integers.
const INTEGER_KEYS: [&str; 19] = [
    "consumer-disconnected-timeout",
    "consumer-timeout",
    "delayed-retry-max",
    "delayed-retry-min",
    "delivery-limit",
    "expires",
    "initial-cluster-size",
    "max-in-memory-bytes",
    "max-in-memory-length",
    "max-length",
    "max-length-bytes",
    "max-priority",
    "message-ttl",
    "queue-version",
    "quorum-initial-group-size",
    "quorum-target-group-size",
    "stream-filter-size-bytes",
    "stream-max-segment-size-bytes",
    "target-group-size",
];
/// The keys whose values are true or false.
const FLAG_KEYS: [&str; 2] = [metadata::RABBITMQ_CLASSIC, "single-active-consumer"];

/// Returns the integer that a value stands for.
pub(super) fn integer(value: &Value) -> Option<i64> {
    match value {
        Value::Number(number) => number.as_i64().or_else(|| whole(number.as_f64()?)),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    }
}

/// Returns the truth value that a text stands for.
pub(super) fn flag(text: &str) -> Option<bool> {
    text.trim().to_ascii_lowercase().parse().ok()
}

/// Gives the known settings of a queue or policy their proper types. Others stay as they are: a routing key may be "10".
pub(super) fn settings(mut table: FieldTable) -> FieldTable {
    for (name, value) in &mut table.0 {
        let name = name.to_string();
        let key = name.strip_prefix("x-").unwrap_or(&name);
        let is_integer = INTEGER_KEYS.contains(&key);
        let typed = match &*value {
            FieldValue::F64(number) if is_integer => whole(*number).map(FieldValue::I64),
            FieldValue::LongStr(text) if is_integer => {
                String::from_utf8_lossy(text).trim().parse().ok().map(FieldValue::I64)
            }
            FieldValue::LongStr(text) if FLAG_KEYS.contains(&key) => {
                flag(&String::from_utf8_lossy(text)).map(FieldValue::Bool)
            }
            _ => None,
        };
        if let Some(typed) = typed {
            *value = typed;
        }
    }
    table
}

/// A float is printed without a point exactly when it is whole.
fn whole(number: f64) -> Option<i64> {
    number.to_string().parse().ok()
}

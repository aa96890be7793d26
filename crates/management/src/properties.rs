//! The properties of messages as JSON and back.

use bytes::Bytes;
use message::BasicProperties;
use serde_json::{Map, Value};
use types::ShortStr;

use crate::fields;

/// Returns the properties that are there, under RabbitMQ's names.
pub(crate) fn to_json(properties: &BasicProperties) -> Value {
    let mut shown = Map::new();
    let mut put = |name: &str, value: Option<Value>| value.and_then(|value| shown.insert(name.to_owned(), value));
    let text = |value: &Option<ShortStr>| value.as_ref().map(|value| Value::String(value.to_string()));
    put("content_type", text(&properties.content_type));
    put("content_encoding", text(&properties.content_encoding));
    put("headers", properties.headers.as_ref().map(fields::to_json));
    put("delivery_mode", properties.delivery_mode.map(Value::from));
    put("priority", properties.priority.map(Value::from));
    put("correlation_id", text(&properties.correlation_id));
    put("reply_to", text(&properties.reply_to));
    put("expiration", text(&properties.expiration));
    put("message_id", text(&properties.message_id));
    put("timestamp", properties.timestamp.map(Value::from));
    put("type", text(&properties.type_));
    put("user_id", text(&properties.user_id));
    put("app_id", text(&properties.app_id));
    put("cluster_id", text(&properties.cluster_id));
    Value::Object(shown)
}

/// Returns the properties of a stored message. What cannot be read is not there.
pub(crate) fn of_record(properties: &Bytes) -> Value {
    to_json(&BasicProperties::decode(properties.clone()).unwrap_or_default())
}

/// Reads properties; keys that are none are passed over.
///
/// # Errors
/// What is wrong with them.
pub(crate) fn from_json(value: &Value) -> Result<BasicProperties, String> {
    let empty = Map::new();
    let given = match value {
        Value::Object(given) => given,
        // Some clients write what is empty as a list.
        Value::Array(items) if items.is_empty() => &empty,
        Value::Null => &empty,
        _ => return Err("properties have to be a JSON object".to_owned()),
    };
    let get = |name: &str| given.get(name).filter(|value| !value.is_null());
    let text = |name: &str| get(name).map(|value| text(name, value)).transpose();
    let number = |name: &str, most: u64| get(name).map(|value| number(name, value, most)).transpose();
    let byte = |name: &str| Ok::<_, String>(number(name, 255)?.and_then(|number| u8::try_from(number).ok()));
    let headers = get("headers").map(fields::from_json).transpose();
    Ok(BasicProperties {
        content_type: text("content_type")?,
        content_encoding: text("content_encoding")?,
        headers: headers.map_err(|why| format!("headers: {why}"))?,
        delivery_mode: byte("delivery_mode")?,
        priority: byte("priority")?,
        correlation_id: text("correlation_id")?,
        reply_to: text("reply_to")?,
        expiration: text("expiration")?,
        message_id: text("message_id")?,
        timestamp: number("timestamp", u64::MAX)?,
        type_: text("type")?,
        user_id: text("user_id")?,
        app_id: text("app_id")?,
        cluster_id: text("cluster_id")?,
    })
}

/// Numbers stand for their digits, as `"expiration": 60000` does.
fn text(name: &str, value: &Value) -> Result<ShortStr, String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => return Err(format!("{name} has to be text")),
    };
    ShortStr::copy_from(&text).map_err(|_| format!("{name} is longer than 255 bytes"))
}

fn number(name: &str, value: &Value, most: u64) -> Result<u64, String> {
    let number = match value {
        Value::String(text) => text.trim().parse().ok(),
        value => value.as_u64(),
    };
    number.filter(|number| *number <= most).ok_or_else(|| format!("{name} has to be a whole number up to {most}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn properties_come_back_as_they_were_given() {
        let all = json!({
            "content_type": "text/plain", "content_encoding": "gzip", "headers": {"a": 1, "b": {"c": [true, null]}},
            "delivery_mode": 2, "priority": 9, "correlation_id": "c", "reply_to": "r", "expiration": "60000",
            "message_id": "m", "timestamp": 1_700_000_000, "type": "t", "user_id": "guest", "app_id": "a",
            "cluster_id": "x",
        });
        assert_eq!(of_record(&from_json(&all).unwrap().to_bytes()), all);
        for empty in [json!({}), json!([]), json!(null), json!({"unknown": 1, "priority": null})] {
            assert_eq!(to_json(&from_json(&empty).unwrap()), json!({}), "{empty}");
        }
        let read = from_json(&json!({"expiration": 5, "delivery_mode": "2"})).unwrap();
        assert_eq!(to_json(&read), json!({"expiration": "5", "delivery_mode": 2}));
    }

    #[test]
    fn wrong_properties_are_named() {
        for (value, word) in [
            (json!({"priority": 256}), "priority"),
            (json!({"delivery_mode": "x"}), "delivery_mode"),
            (json!({"type": []}), "type"),
            (json!({"headers": 1}), "headers"),
            (json!({"app_id": "a".repeat(256)}), "app_id"),
            (json!("text"), "properties"),
        ] {
            let why = from_json(&value).unwrap_err();
            assert!(why.contains(word), "{value}: {why}");
        }
    }
}

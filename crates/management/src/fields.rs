//! Field tables as JSON and back, in the form of RabbitMQ's HTTP API and definitions.

pub(crate) use links::tables::from_json;
use serde_json::{Number, Value};
use types::{FieldTable, FieldValue};

/// Returns a table as a JSON object.
pub(crate) fn to_json(table: &FieldTable) -> Value {
    Value::Object(table.0.iter().map(|(name, value)| (name.to_string(), value_to_json(value))).collect())
}

/// Returns a field's value as JSON. Bytes that are not UTF-8 become text in which replacement characters stand for what
/// is not valid.
pub(crate) fn value_to_json(value: &FieldValue) -> Value {
    match value {
        FieldValue::Bool(value) => Value::Bool(*value),
        FieldValue::I8(value) => (*value).into(),
        FieldValue::U8(value) => (*value).into(),
        FieldValue::I16(value) => (*value).into(),
        FieldValue::U16(value) => (*value).into(),
        FieldValue::I32(value) => (*value).into(),
        FieldValue::U32(value) => (*value).into(),
        FieldValue::I64(value) => (*value).into(),
        FieldValue::Timestamp(value) => (*value).into(),
        FieldValue::F32(value) => number(f64::from(*value)),
        FieldValue::F64(value) => number(*value),
        FieldValue::Decimal(scale, unscaled) => number(f64::from(*unscaled) / 10f64.powi(i32::from(*scale))),
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => {
            Value::String(String::from_utf8_lossy(bytes).into_owned())
        }
        FieldValue::Array(items) => Value::Array(items.iter().map(value_to_json).collect()),
        FieldValue::Table(table) => to_json(table),
        FieldValue::Void => Value::Null,
    }
}

fn number(value: f64) -> Value {
    Number::from_f64(value).map_or(Value::Null, Value::Number)
}

#[cfg(test)]
mod tests {
    use links::tables::FieldsError;
    use serde_json::json;

    use super::*;

    #[test]
    fn what_json_can_say_comes_back() {
        let value =
            json!({"x-max-length": 10, "f": 0.5, "b": true, "n": null, "s": "text", "a": [1, "x"], "t": {"k": -1}});
        assert_eq!(to_json(&from_json(&value).unwrap()), value);
    }

    #[test]
    fn a_table_may_be_a_list_of_pairs() {
        assert_eq!(from_json(&json!([])), Ok(FieldTable::default()));
        assert_eq!(from_json(&json!([["a", 1]])), from_json(&json!({"a": 1})));
        assert_eq!(from_json(&json!([1])), Err(FieldsError::NotAnObject));
    }

    #[test]
    fn what_no_table_can_hold_is_refused() {
        assert_eq!(from_json(&json!({"a": u64::MAX})), Err(FieldsError::Number));
        assert_eq!(from_json(&json!({ "n".repeat(256): 1 })), Err(FieldsError::LongName));
        let mut deep = json!(1);
        for _ in 0..100 {
            deep = json!([deep]);
        }
        assert_eq!(from_json(&json!({ "a": deep })), Err(FieldsError::Depth));
    }
}

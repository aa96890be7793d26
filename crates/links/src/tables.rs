//! Builds field tables, also from the JSON of RabbitMQ's parameters, HTTP API and definitions.

use bytes::Bytes;
use serde_json::{Map, Value};
use types::{FieldTable, FieldValue, ShortStr};

/// Deepest nesting that is read. AMQP's tables have such a limit too.
const DEPTH_MAX: usize = 32;

/// The reason why a JSON value does not fit into a field table.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum FieldsError {
    /// Arguments have to be a JSON object.
    #[error("arguments have to be a JSON object")]
    NotAnObject,
    /// The name of an argument is longer than 255 bytes.
    #[error("the name of an argument is longer than 255 bytes")]
    LongName,
    /// Arguments are nested too deeply.
    #[error("arguments are nested too deeply")]
    Depth,
    /// A number is too large.
    #[error("a number is too large")]
    Number,
}

/// Reads a table from a JSON object.
///
/// # Errors
/// When no table can hold the value.
pub fn from_json(value: &Value) -> Result<FieldTable, FieldsError> {
    match value {
        Value::Object(fields) => table(fields, 0),
        // RabbitMQ's older exports write some tables as a list of pairs.
        Value::Array(items) => table_of_pairs(items),
        Value::Null => Ok(FieldTable::default()),
        _ => Err(FieldsError::NotAnObject),
    }
}

fn table_of_pairs(items: &[Value]) -> Result<FieldTable, FieldsError> {
    let mut table = FieldTable::default();
    for item in items {
        let Some([Value::String(name), value]) = item.as_array().map(Vec::as_slice) else {
            return Err(FieldsError::NotAnObject);
        };
        table.push(ShortStr::copy_from(name).map_err(|_| FieldsError::LongName)?, field(value, 0)?);
    }
    Ok(table)
}

fn table(fields: &Map<String, Value>, depth: usize) -> Result<FieldTable, FieldsError> {
    let mut table = FieldTable::default();
    for (name, value) in fields {
        let name = ShortStr::copy_from(name).map_err(|_| FieldsError::LongName)?;
        table.push(name, field(value, depth)?);
    }
    Ok(table)
}

fn field(value: &Value, depth: usize) -> Result<FieldValue, FieldsError> {
    if depth >= DEPTH_MAX {
        return Err(FieldsError::Depth);
    }
    Ok(match value {
        Value::Null => FieldValue::Void,
        Value::Bool(value) => FieldValue::Bool(*value),
        Value::Number(value) => match (value.as_i64(), value.as_f64()) {
            (Some(value), _) => FieldValue::I64(value),
            (None, Some(value)) if !number_is_whole(value) => FieldValue::F64(value),
            _ => return Err(FieldsError::Number),
        },
        Value::String(text) => FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes())),
        Value::Array(items) => {
            FieldValue::Array(items.iter().map(|item| field(item, depth + 1)).collect::<Result<_, _>>()?)
        }
        Value::Object(fields) => FieldValue::Table(table(fields, depth + 1)?),
    })
}

/// Returns whether a number that does not fit into an i64 was written as an integer. As a float it would be changed.
fn number_is_whole(value: f64) -> bool {
    value.fract() == 0.0 && value.abs() > 1e15
}

pub(crate) fn text(text: impl ToString) -> FieldValue {
    FieldValue::LongStr(text.to_string().into())
}

pub(crate) fn of(fields: impl IntoIterator<Item = (&'static str, FieldValue)>) -> FieldTable {
    FieldTable(fields.into_iter().map(|(name, value)| (ShortStr::from_static(name), value)).collect())
}

/// Replaces a field, or removes it.
pub(crate) fn set(table: &mut FieldTable, name: &'static str, value: impl Into<Option<FieldValue>>) {
    table.0.retain(|(other, _)| other != name);
    table.0.extend(value.into().map(|value| (ShortStr::from_static(name), value)));
}

/// Returns the items of an array, and none for anything else.
pub(crate) fn items(value: Option<FieldValue>) -> Vec<FieldValue> {
    if let Some(FieldValue::Array(items)) = value { items } else { Vec::new() }
}

//! The properties of nodes that a link creates (part 3, section 3.5.9).

use amqp10_codec::{Error, Map, Value};

use crate::errors;

/// The descriptors of the lifetime policies.
const POLICIES: [(u64, &str); 4] = [
    (0x2b, "amqp:delete-on-close:list"),
    (0x2c, "amqp:delete-on-no-links:list"),
    (0x2d, "amqp:delete-on-no-messages:list"),
    (0x2e, "amqp:delete-on-no-links-or-messages:list"),
];
/// The encoding of the policy `delete-on-close`.
const DELETE_ON_CLOSE: &[u8] = &[0x00, 0x53, 0x2b, 0x45];

/// Checks the properties that a client asks for, and returns those that the node will have.
pub(crate) fn actual_properties(wanted: &Map) -> Result<Map, Error> {
    if !wanted.get("lifetime-policy").is_none_or(is_policy) {
        return Err(errors::invalid("the lifetime-policy of a dynamic node must be one such as delete-on-close"));
    }
    if !wanted.get("supported-dist-modes").is_none_or(are_symbols) {
        return Err(errors::invalid("the supported-dist-modes of a dynamic node must be symbols"));
    }
    let policy = Value::read(&mut &*DELETE_ON_CLOSE).map_err(errors::invalid)?;
    Ok(Map::of_symbols([("lifetime-policy", policy)]))
}

fn is_policy(value: Value<'_>) -> bool {
    let Value::Described(described) = value else { return value == Value::Null };
    let descriptors = POLICIES.iter().flat_map(|(code, name)| [Value::Ulong(*code), Value::Symbol(name.as_bytes())]);
    described.descriptor().is_ok_and(|descriptor| descriptors.into_iter().any(|known| known == descriptor))
}

fn are_symbols(value: Value<'_>) -> bool {
    match value {
        Value::Array(mut items) => items.all(|item| matches!(item, Ok(Value::Symbol(_)))),
        other => matches!(other, Value::Null | Value::Symbol(_)),
    }
}

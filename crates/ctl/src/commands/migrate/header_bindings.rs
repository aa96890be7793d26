//! The bindings of headers exchanges, whose arguments lose their types in exported definitions.

use std::collections::BTreeSet;

use serde_json::Value;

use super::definitions::{Name, name};
use crate::output::{items, text};

/// Restores the arguments without a value, which match any value. RabbitMQ exports them as the text `undefined`.
pub(super) fn restore_void(definitions: &mut Value) {
    let is_of_headers = is_of_headers(definitions);
    let bindings = definitions.get_mut("bindings").and_then(Value::as_array_mut).into_iter().flatten();
    for binding in bindings.filter(|binding| is_of_headers(binding)) {
        let values = binding["arguments"].as_object_mut().into_iter().flat_map(|arguments| arguments.values_mut());
        values.filter(|value| **value == "undefined").for_each(|value| *value = Value::Null);
    }
}

/// Returns the exchanges that have a binding with a value whose type is not certain.
pub(super) fn uncertain(definitions: &Value) -> BTreeSet<Name> {
    let is_of_headers = is_of_headers(definitions);
    let is_uncertain = |binding: &&Value| {
        let mut values = binding["arguments"].as_object().into_iter().flat_map(|arguments| arguments.values());
        is_of_headers(binding) && values.any(|value| !value.is_string() && !value.is_boolean())
    };
    items(&definitions["bindings"]).iter().filter(is_uncertain).map(source).collect()
}

fn is_of_headers(definitions: &Value) -> impl Fn(&Value) -> bool + use<> {
    let declared = items(&definitions["exchanges"]).iter().filter(|exchange| exchange["type"] == "headers");
    let declared: BTreeSet<Name> = declared.map(name).collect();
    move |binding| {
        binding["source"] == "amq.headers" || binding["source"] == "amq.match" || declared.contains(&source(binding))
    }
}

fn source(binding: &Value) -> Name {
    (text(&binding["vhost"]), text(&binding["source"]))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_missing_value_is_restored_and_uncertain_types_are_named() {
        let binding = |source: &str, value: Value| json!({"vhost": "v", "source": source, "arguments": {"k": value}});
        let bindings = [
            binding("own", "undefined".into()),
            binding("amq.direct", "undefined".into()),
            binding("amq.match", 5.into()),
            binding("amq.headers", "text".into()),
        ];
        let mut document =
            json!({"exchanges": [{"vhost": "v", "name": "own", "type": "headers"}], "bindings": bindings});
        restore_void(&mut document);
        assert_eq!(document["bindings"][0], binding("own", Value::Null));
        assert_eq!(items(&document["bindings"])[1..], bindings[1..]);
        assert_eq!(Vec::from_iter(uncertain(&document).into_iter().map(|(_, name)| name)), ["amq.match", "own"]);
    }
}

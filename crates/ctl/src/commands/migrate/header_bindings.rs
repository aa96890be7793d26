//! The bindings of headers exchanges, whose arguments lose their types in exported definitions.

use std::collections::BTreeSet;

use api_documents::definitions::Binding;
use serde_json::Value;

use super::{definitions::Name, documents::Definitions};

/// Restores the arguments without a value, which match any value. RabbitMQ exports them as the text `undefined`.
pub(super) fn restore_void(definitions: &mut Definitions) {
    let is_of_headers = is_of_headers(definitions);
    for binding in definitions.bindings.iter_mut().filter(|binding| is_of_headers(binding)) {
        binding.arguments.values_mut().filter(|value| **value == "undefined").for_each(|value| *value = Value::Null);
    }
}

/// Returns the exchanges that have a binding with a value whose type is not certain.
pub(super) fn uncertain(definitions: &Definitions) -> BTreeSet<Name> {
    let is_of_headers = is_of_headers(definitions);
    let is_uncertain = |binding: &&Binding| {
        is_of_headers(binding) && binding.arguments.values().any(|value| !value.is_string() && !value.is_boolean())
    };
    definitions.bindings.iter().filter(is_uncertain).map(source).collect()
}

fn is_of_headers(definitions: &Definitions) -> impl Fn(&Binding) -> bool + use<> {
    let declared = definitions.exchanges.iter().filter(|exchange| exchange.kind == "headers");
    let declared: BTreeSet<Name> = declared.map(|exchange| (exchange.vhost.clone(), exchange.name.clone())).collect();
    move |binding| matches!(&*binding.source, "amq.headers" | "amq.match") || declared.contains(&source(binding))
}

fn source(binding: &Binding) -> Name {
    (binding.vhost.clone(), binding.source.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::documents::examples::partial, *};

    #[test]
    fn a_missing_value_is_restored_and_uncertain_types_are_named() {
        let binding = |source: &str, value: Value| json!({"vhost": "v", "source": source, "destination": "q", "destination_type": "queue", "arguments": {"k": value}});
        let bindings = [
            binding("own", "undefined".into()),
            binding("amq.direct", "undefined".into()),
            binding("amq.match", 5.into()),
            binding("amq.headers", "text".into()),
        ];
        let mut document =
            partial(json!({"exchanges": [{"vhost": "v", "name": "own", "type": "headers"}], "bindings": bindings}));
        restore_void(&mut document);
        let values = Value::from_iter(document.bindings.iter().map(|binding| binding.arguments["k"].clone()));
        assert_eq!(values, json!([null, "undefined", 5, "text"]));
        assert_eq!(Vec::from_iter(uncertain(&document).into_iter().map(|(_, name)| name)), ["amq.match", "own"]);
    }
}

//! Checks parameters of components that have no effect here as RabbitMQ does, so that tools learn of their mistakes.

use serde_json::Value;

/// The components whose parameters are kept, though none has an effect.
const KNOWN: [&str; 3] = ["federation-upstream", "federation-upstream-set", "shovel"];

/// Most problems that are reported. Each repeats the name of the parameter.
const PROBLEMS_MAX: usize = 20;

/// Returns what is wrong with a parameter, in RabbitMQ's words.
pub(super) fn problems(component: &str, name: &str, value: &Value) -> Vec<String> {
    if !KNOWN.contains(&component) {
        return vec![format!("component {component} not found")];
    }
    let missing = |value: &Value, keys: &[&str]| -> Vec<String> {
        let keys = keys.iter().filter(|key| value.get(**key).is_none_or(is_nothing));
        keys.map(|key| format!("Key \"{key}\" not found in {name}")).collect()
    };
    match (component, value) {
        ("federation-upstream", Value::Object(_)) => missing(value, &["uri"]),
        ("federation-upstream-set", Value::Array(items)) => {
            items.iter().flat_map(|item| missing(item, &["upstream"])).take(PROBLEMS_MAX).collect()
        }
        ("federation-upstream-set", Value::Object(fields)) if fields.is_empty() => Vec::new(),
        ("shovel", Value::Object(_)) => {
            let has_source = ["src-exchange", "src-queue", "src-address"].iter().any(|key| value.get(key).is_some());
            let source = (!has_source).then(|| "Must specify 'src-exchange' or 'src-queue'".to_owned());
            source.into_iter().chain(missing(value, &["dest-uri", "src-uri"])).collect()
        }
        _ => vec![format!("the value of {name} has to be an object, or a list for an upstream set")],
    }
}

/// Returns whether a field says nothing, as clients write those that nobody has set.
fn is_nothing(value: &Value) -> bool {
    value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_parameter_has_what_its_component_needs() {
        let (source, uris) = ("Must specify 'src-exchange' or 'src-queue'", ["dest-uri", "src-uri"]);
        let missing = |key: &str| format!("Key \"{key}\" not found in p");
        for (component, value, expected) in [
            ("federation-upstream", json!({"uri": "amqp://"}), vec![]),
            ("federation-upstream", json!({}), vec![missing("uri")]),
            ("federation-upstream", json!({"uri": null}), vec![missing("uri")]),
            ("federation-upstream", json!({"uri": []}), vec![missing("uri")]),
            ("federation-upstream-set", json!([{"upstream": "u"}, {}]), vec![missing("upstream")]),
            ("federation-upstream-set", json!([]), vec![]),
            ("shovel", json!({"src-queue": "a", "src-uri": "amqp://", "dest-uri": ["amqp://"]}), vec![]),
            ("shovel", json!({}), vec![source.to_owned(), missing(uris[0]), missing(uris[1])]),
            ("cows", json!(1), vec!["component cows not found".to_owned()]),
        ] {
            assert_eq!(problems(component, "p", &value), expected, "{component} {value}");
        }
        assert_eq!(problems("shovel", "p", &json!(1)).len(), 1);
    }
}

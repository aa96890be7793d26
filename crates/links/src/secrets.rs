//! Hides the passwords in the definitions of links, and puts them back when a tool sends such a definition again.

use serde_json::Value;

/// Stands in place of a password.
const HIDDEN: &str = "****";

/// Replaces the password of each URI in a parameter's value.
pub fn hide(value: &mut Value) {
    for_each_uri(value, "", &mut |_, uri| {
        if let Some((start, _, rest)) = split(uri) {
            *uri = format!("{start}:{HIDDEN}@{rest}");
        }
        // The password of a key file.
        if let Some((start, rest)) = uri.split_once("password=") {
            let (_, rest) = rest.split_at(rest.find('&').unwrap_or(rest.len()));
            *uri = format!("{start}password={HIDDEN}{rest}");
        }
    });
}

/// Replaces each hidden password by the one that `stored` has under the same key, for the same user, host and port.
/// Returns whether all were found.
pub(crate) fn restore(value: &mut Value, mut stored: Value) -> bool {
    let mut known = Vec::new();
    for_each_uri(&mut stored, "", &mut |key, uri| known.push((key.to_owned(), std::mem::take(uri))));
    let mut is_complete = true;
    for_each_uri(value, "", &mut |key, uri| {
        let Some((start, HIDDEN, rest)) = split(uri).filter(|_| is_complete) else { return };
        let mut candidates = known.iter().filter(|(other, _)| other == key).filter_map(|(_, uri)| split(uri));
        match candidates.find(|(user, _, place)| *user == start && host(place) == host(rest)) {
            Some((_, password, _)) => *uri = format!("{start}:{password}@{rest}"),
            None => is_complete = false,
        }
    });
    is_complete
}

fn for_each_uri(value: &mut Value, key: &str, visit: &mut impl FnMut(&str, &mut String)) {
    match value {
        Value::String(text) if key.ends_with("uri") => visit(key, text),
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_uri(item, key, visit)),
        Value::Object(fields) => fields.iter_mut().for_each(|(key, item)| for_each_uri(item, key, visit)),
        _ => {}
    }
}

/// Returns the scheme with the user, the password, and the rest. It also finds the password of a malformed URI.
fn split(uri: &str) -> Option<(&str, &str, &str)> {
    let (credentials, rest) = uri.rsplit_once('@')?;
    let (_, password) = credentials.split_once("://").map_or(credentials, |(_, after)| after).split_once(':')?;
    Some((credentials.strip_suffix(password)?.strip_suffix(':')?, password, rest))
}

fn host(rest: &str) -> Option<&str> {
    rest.split(['/', '?']).next()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_password_is_left() {
        let mut value = json!({"uri": ["amqp://u:p:/@?@h/v", "u:p@h", "amqp://u@h:1", "amqps://h?password=p&a=b"], "queue": "a:b@c"});
        hide(&mut value);
        let uris = ["amqp://u:****@h/v", "u:****@h", "amqp://u@h:1", "amqps://h?password=****&a=b"];
        assert_eq!(value, json!({"uri": uris, "queue": "a:b@c"}));
    }

    #[test]
    fn a_password_is_restored_only_for_the_place_that_had_it() {
        let restored = |uri: &str| {
            let mut value = json!({"uri": uri});
            restore(&mut value, json!({"uri": ["amqps://u:p@h/v"]})).then(|| value["uri"].clone())
        };
        assert_eq!(restored("amqps://u:****@h/w?heartbeat=1"), Some(json!("amqps://u:p@h/w?heartbeat=1")));
        assert_eq!(restored("amqps://u:new@h"), Some(json!("amqps://u:new@h")));
        for uri in ["amqps://u:****@other/v", "amqps://u:****@h:1/v", "amqp://u:****@h/v", "amqps://x:****@h/v"] {
            assert_eq!(restored(uri), None, "{uri}");
        }
    }
}

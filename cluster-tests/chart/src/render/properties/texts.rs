//! What users write arrives as they wrote it: logins in Secrets, and in the addresses there; settings in their file.

use serde_json::{Value, json};

use super::{Found, Rendering};
use crate::{
    manifest::{entries, of_kind, text, title},
    pods::data,
};

pub(super) fn check(rendering: &Rendering, found: &mut Found<'_>) {
    let values = &rendering.case.values;
    for secret in of_kind(&rendering.objects, "Secret") {
        check_login(secret, &values["auth"], found);
    }
    for map in of_kind(&rendering.objects, "ConfigMap").filter(|map| !map["data"]["quorate.toml"].is_null()) {
        // One that is no TOML is told by another property.
        let file = text(&map["data"]["quorate.toml"]).parse::<toml::Table>();
        let file = file.ok().and_then(|file| serde_json::to_value(file).ok()).unwrap_or_default();
        check_settings(&title(map), &file, &values["config"], found);
    }
}

fn check_login(secret: &Value, login: &Value, found: &mut Found<'_>) {
    let title = title(secret);
    let data = match data(secret) {
        Ok(data) => data,
        Err(error) => return found.expect(false, || format!("{title} is not written as a Secret is: {error:#}")),
    };
    let entry = |key: &str| data.get(key).and_then(|value| std::str::from_utf8(value).ok());
    for key in ["username", "password"] {
        let (there, wanted) = (entry(key), login[key].as_str());
        let holds = there.is_none() || wanted.is_none() || there == wanted;
        found.expect(holds, || format!("{title}: {key} is {:?} in place of {:?}", there.unwrap_or_default(), wanted));
    }
    let (Some(username), Some(password)) = (entry("username"), entry("password")) else { return };
    for key in ["uri", "connection_string"] {
        let Some(uri) = entry(key).filter(|uri| uri.contains('@')) else { continue };
        let login = uri
            .split_once("://")
            .and_then(|(_, rest)| rest.split_once('@'))
            .and_then(|(login, _)| login.split_once(':'));
        let holds = login.is_some_and(|(name, word)| decoded(name) == username && decoded(word) == password);
        found.expect(holds, || format!("{title}: {key} has another user or password than username and password say"));
    }
}

/// Compares the file with the value `config`. Switches are written as on and off.
fn check_settings(title: &str, file: &Value, config: &Value, found: &mut Found<'_>) {
    for (section, settings) in entries(config) {
        for (key, wanted) in entries(settings).filter(|(_, wanted)| !wanted.is_null()) {
            let there = &file[section][key];
            let holds = match wanted.as_bool() {
                Some(is_on) => *there == json!(if is_on { "on" } else { "off" }),
                // The chart turns the unit Mi into MiB.
                None => {
                    there == wanted || text(there).strip_suffix("iB").is_some_and(|size| *wanted == format!("{size}i"))
                }
            };
            found.expect(holds, || format!("{title}: {section}.{key} is {there} in place of {wanted}"));
        }
    }
}

/// Reads `%20` and the like.
fn decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let code = part.get(..2).and_then(|code| u8::from_str_radix(code, 16).ok());
        bytes.extend(code);
        bytes.extend(part.bytes().skip(2));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::properties::wrong;

    /// The user "a b" with the password "ü:".
    const GOOD: &str = r#"
kind: Secret
metadata: {name: s}
stringData: {username: a b, password: "ü:", uri: "amqp://a%20b:%C3%BC%3A@host:5672"}
---
kind: ConfigMap
metadata: {name: c}
data: {quorate.toml: "[log]\njson = \"on\"\nfilter = \"a\\\"b\""}"#;

    fn wrong_in(objects: &str) -> Vec<String> {
        let mut rendering = Rendering::of(objects);
        let config = json!({"log": {"json": true, "filter": "a\"b", "audit": null}});
        rendering.case.values = json!({"auth": {"username": "a b", "password": "ü:"}, "config": config});
        wrong(check, &rendering)
    }

    #[test]
    fn texts_that_arrive_pass() {
        assert_eq!(wrong_in(GOOD), Vec::<String>::new());
    }

    #[test]
    fn each_text_that_has_changed_is_found() {
        for (good, bad, faults) in [
            ("username: a b", "username: a", 2),
            ("password: \"ü:\"", "password: \"ü\"", 2),
            ("a%20b", "a+b", 1),
            ("%C3%BC%3A", "%C3%BC:x", 1),
            ("stringData", "data", 1),
            ("\\\"on\\\"", "true", 1),
            ("a\\\\\\\"b", "a", 1),
        ] {
            let objects = GOOD.replacen(good, bad, 1);
            assert_ne!(objects, GOOD, "{good}");
            assert_eq!(wrong_in(&objects).len(), faults, "{bad}: {:?}", wrong_in(&objects));
        }
    }
}

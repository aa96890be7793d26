//! Finds the scopes in the claims of a token, in the places where RabbitMQ looks.
//!
//! A text is split at spaces, but an item of a list is one scope: the name of a group must not smuggle in another scope.
//! The recursion follows the nesting of the claims, which `serde_json` limits to 128 levels.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::oauth2::Settings;

/// The place of the scopes in Keycloak's requesting party tokens.
const PERMISSIONS: &str = "authorization.permissions.scopes";

/// Returns the scopes for all servers, with their prefixes.
pub(super) fn scopes(settings: &Settings, claims: &Value) -> BTreeSet<String> {
    let mut found = Found { server: &settings.resource_server_id, scopes: BTreeSet::new() };
    found.add(&claims["scope"], "");
    if let Some(claims) = claims.as_object() {
        for path in [PERMISSIONS].into_iter().chain(settings.additional_scopes_key.split_whitespace()) {
            found.follow(claims, path, false);
        }
    }
    found.scopes
}

struct Found<'a> {
    /// The `resource_server_id` of this broker.
    server: &'a str,
    scopes: BTreeSet<String>,
}

impl Found<'_> {
    /// Follows a path such as `realm_access.roles` through objects and lists of objects.
    fn follow(&mut self, fields: &Map<String, Value>, path: &str, is_list_item: bool) {
        // The name of a claim may be a URL, which has dots itself.
        let Some((first, rest)) = path.split_once('.').filter(|_| !fields.contains_key(path)) else {
            return match fields.get(path) {
                Some(Value::Array(items)) if is_list_item => items.iter().for_each(|item| self.add_claim(item)),
                Some(Value::Object(_)) if is_list_item => {}
                Some(value) => self.add_claim(value),
                None => {}
            };
        };
        match fields.get(first) {
            Some(Value::Object(inner)) => self.follow(inner, rest, false),
            Some(Value::Array(items)) => {
                items.iter().filter_map(Value::as_object).for_each(|item| self.follow(item, rest, true));
            }
            _ => {}
        }
    }

    /// Adds the value at the end of a path. An object has the scopes of each server under its id, without their prefix.
    fn add_claim(&mut self, value: &Value) {
        match value.get(self.server) {
            Some(own) => self.add(own, &format!("{}.", self.server)),
            None => self.add(value, ""),
        }
    }

    fn add(&mut self, value: &Value, prefix: &str) {
        match value {
            Value::String(text) => self.scopes.extend(text.split(' ').map(|scope| format!("{prefix}{scope}"))),
            Value::Array(items) => {
                for item in items {
                    match item.as_str() {
                        Some(scope) => self.scopes.extend([format!("{prefix}{scope}")]),
                        None => self.add(item, prefix),
                    }
                }
            }
            _ => {}
        }
    }
}

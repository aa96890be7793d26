//! Recognizes the ID tokens of the management UI. Sign-out puts them into a URL, so they must not log in (ADR 0068).
//!
//! Programs log in with ID tokens on purpose, as from Dex or Kubernetes. Theirs are for another client, or have no nonce.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use serde_json::Value;

/// The ids under which the management UI is registered at providers. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct UiClients(Arc<Mutex<BTreeSet<String>>>);

impl UiClients {
    pub(crate) fn add(&self, id: &str) {
        self.0.lock().insert(id.to_owned());
    }

    /// Returns whether these are the claims of an ID token that was issued to the UI.
    pub(crate) fn have_id_token(&self, claims: &Value) -> bool {
        let has_scopes = !claims["scope"].is_null() || !claims["scp"].is_null();
        let is_marked = claims["typ"] == "ID"
            || claims["token_use"] == "id"
            || claims["jti"].as_str().is_some_and(|id| id.starts_with("ID."));
        // Dex's access tokens have the form of its ID tokens, with `nonce` and `at_hash`.
        let is_id_token = is_marked || claims["at_hash"].is_null();
        !claims["nonce"].is_null()
            && !has_scopes
            && is_id_token
            && self.0.lock().iter().any(|client| has_audience(claims, client))
    }

    /// Returns whether an ID token would log in at a back end that requires this audience.
    pub(crate) fn would_log_in(&self, claims: &Value, audience: Option<&str>, accepts_id_tokens: bool) -> bool {
        audience.is_none_or(|audience| has_audience(claims, audience))
            && (accepts_id_tokens || !self.have_id_token(claims))
    }
}

fn has_audience(claims: &Value, audience: &str) -> bool {
    match &claims["aud"] {
        Value::Array(all) => all.iter().any(|one| one == audience),
        one => one == audience,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_id_tokens_of_the_ui_are_recognized() {
        let clients = UiClients::default();
        clients.add("ui");
        for (what, claims, expected) in [
            ("Keycloak's", json!({"aud": "ui", "nonce": "n", "at_hash": "h", "typ": "ID"}), true),
            ("Okta's", json!({"aud": ["ui"], "nonce": "n", "at_hash": "h", "jti": "ID.1"}), true),
            ("Entra ID's", json!({"aud": "ui", "nonce": "n"}), true),
            ("an access token", json!({"aud": "ui", "nonce": "n", "scope": "openid"}), false),
            ("Dex's access token", json!({"aud": "ui", "nonce": "n", "at_hash": "h"}), false),
            ("that of a service account", json!({"aud": "ui"}), false),
            ("another client's", json!({"aud": "mq", "nonce": "n", "typ": "ID"}), false),
        ] {
            assert_eq!(clients.have_id_token(&claims), expected, "{what}");
        }
    }

    #[test]
    fn an_id_token_that_is_not_refused_counts_as_a_secret() {
        let clients = UiClients::default();
        clients.add("ui");
        let (plain, of_dex) = (json!({"aud": "ui", "nonce": "n"}), json!({"aud": "ui", "nonce": "n", "at_hash": "h"}));
        assert!(!clients.would_log_in(&plain, Some("ui"), false));
        assert!(clients.would_log_in(&plain, None, true));
        assert!(clients.would_log_in(&of_dex, Some("ui"), false));
        assert!(!clients.would_log_in(&of_dex, Some("mq"), false));
    }
}

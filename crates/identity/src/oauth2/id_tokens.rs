//! Recognizes ID tokens. They say who has signed in, and are no secret: sign-out puts them into a URL (ADR 0068).

use serde_json::Value;

/// Returns whether these are the claims of an ID token. One without a mark or a nonce, as from Kubernetes, is meant for logins.
pub(crate) fn is_id_token(claims: &Value) -> bool {
    let is_marked = claims["typ"] == "ID"
        || claims["token_use"] == "id"
        || claims["jti"].as_str().is_some_and(|id| id.starts_with("ID."));
    let has = |name: &&str| !claims[name].is_null();
    is_marked || (["nonce", "at_hash", "c_hash"].iter().any(has) && !["scope", "scp"].iter().any(has))
}

/// Returns whether an ID token would log in at a back end that requires this audience.
pub(crate) fn would_log_in(claims: &Value, audience: Option<&str>, accepts_id_tokens: bool) -> bool {
    audience.is_none_or(|audience| has_audience(claims, audience)) && (accepts_id_tokens || !is_id_token(claims))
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
    fn id_tokens_are_recognized_whatever_client_they_are_for() {
        for (what, claims, expected) in [
            ("Keycloak's", json!({"aud": "ui", "nonce": "n", "at_hash": "h", "typ": "ID"}), true),
            ("Okta's", json!({"aud": ["ui"], "nonce": "n", "at_hash": "h", "jti": "ID.1"}), true),
            ("Entra ID's", json!({"aud": "ui", "nonce": "n"}), true),
            ("an access token", json!({"aud": "ui", "nonce": "n", "scope": "openid"}), false),
            ("one with the hash of its access token", json!({"aud": "ui", "at_hash": "h"}), true),
            ("that of a service account", json!({"aud": "ui"}), false),
            ("another client's", json!({"aud": "mq", "nonce": "n", "typ": "ID"}), true),
        ] {
            assert_eq!(is_id_token(&claims), expected, "{what}");
        }
    }

    #[test]
    fn an_id_token_that_is_not_refused_counts_as_a_secret() {
        let (plain, unmarked) = (json!({"aud": "ui", "nonce": "n"}), json!({"aud": "ui"}));
        assert!(!would_log_in(&plain, Some("ui"), false));
        assert!(would_log_in(&plain, None, true));
        assert!(would_log_in(&unmarked, Some("ui"), false));
        assert!(!would_log_in(&unmarked, Some("mq"), false));
    }
}

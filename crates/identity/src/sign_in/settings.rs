//! The registration of the management UI at one OpenID provider.

use serde::{Deserialize, Serialize};

use super::request;

/// The parameters that the flow itself sets or depends on.
const RESERVED: [&str; 13] = [
    "client_id",
    "client_secret",
    "code",
    "code_challenge",
    "code_challenge_method",
    "code_verifier",
    "grant_type",
    "nonce",
    "redirect_uri",
    "refresh_token",
    "response_mode",
    "response_type",
    "state",
];

/// The settings of a [`Provider`](super::Provider), with RabbitMQ's names. An empty text is a setting that is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct SignInSettings {
    /// The `[[oauth2]]` back end that checks the tokens; by default the first one.
    pub name: String,
    /// The provider's name on the sign-in page.
    pub label: String,
    /// The id of the UI's client.
    pub oauth_client_id: String,
    /// The secret of a confidential client.
    pub oauth_client_secret: String,
    /// How the secret is sent: `client_secret_basic` or `client_secret_post`; by default as the provider announces.
    pub oauth_client_auth_method: String,
    /// The scopes to request, separated by spaces.
    pub oauth_scopes: String,
    /// The provider's issuer URL; by default that of the back end.
    pub oauth_provider_url: String,
    /// The URL of the discovery document; by default the well-known one of the issuer.
    pub oauth_metadata_url: String,
    /// Additional parameters of authorization requests, as a URL query.
    pub oauth_authorization_endpoint_params: String,
    /// Additional parameters of token requests, as a URL query.
    pub oauth_token_endpoint_params: String,
}

impl SignInSettings {
    pub(super) fn check(&self) -> Result<(), String> {
        if self.oauth_client_id.trim().is_empty() {
            return Err("oauth_client_id is empty: set it to the id of the UI's client at the provider".to_owned());
        }
        match self.oauth_client_auth_method.as_str() {
            "" => {}
            "client_secret_basic" | "client_secret_post" if self.oauth_client_secret.is_empty() => {
                return Err("oauth_client_auth_method needs oauth_client_secret: set that, or remove it".to_owned());
            }
            "client_secret_basic" | "client_secret_post" => {}
            _ => return Err("oauth_client_auth_method must be client_secret_basic or client_secret_post".to_owned()),
        }
        let authorization = &self.oauth_authorization_endpoint_params;
        if request::fields(authorization.as_bytes()).iter().any(|(name, _)| name == "scope") {
            return Err("oauth_authorization_endpoint_params sets scope: use oauth_scopes instead".to_owned());
        }
        check_parameters("oauth_authorization_endpoint_params", authorization)?;
        check_parameters("oauth_token_endpoint_params", &self.oauth_token_endpoint_params)
    }
}

fn check_parameters(setting: &str, query: &str) -> Result<(), String> {
    for (name, value) in request::fields(query.as_bytes()) {
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        if !is_name || value.is_empty() {
            return Err(format!("{setting} is not a URL query: write it as name=value&name=value"));
        }
        if RESERVED.contains(&name.as_str()) {
            return Err(format!("{setting} sets {name}, which belongs to the sign-in flow: remove it"));
        }
    }
    Ok(())
}

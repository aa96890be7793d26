//! Fetches and checks a provider's discovery document (OpenID Connect Discovery 1.0, section 4).

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{SignInSettings, TokenBackend};
use crate::{Error, cache, client::Client, oauth2::discovery_url};

/// The fields of a discovery document that a sign-in needs. It is serialized for the browser.
#[derive(Debug, Deserialize, Serialize)]
pub struct ProviderMetadata {
    issuer: String,
    authorization_endpoint: String,
    pub(super) token_endpoint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) revocation_endpoint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_session_endpoint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id_token_signing_alg_values_supported: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorization_response_iss_parameter_supported: Option<bool>,
    #[serde(skip_serializing)]
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// Where the document is, and which issuers it may name.
pub(super) struct Discovery {
    url: String,
    issuers: Vec<String>,
}

impl ProviderMetadata {
    /// Returns whether a client may send its secret in the header `Authorization`, which is the default.
    pub(super) fn accepts_basic_auth(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"))
    }
}

impl cache::Answer for Arc<ProviderMetadata> {}

impl Discovery {
    pub(super) fn new(settings: &SignInSettings, backend: &TokenBackend) -> Result<Self, String> {
        let own = Some(&settings.oauth_provider_url).filter(|url| !url.is_empty());
        let Some(issuer) = own.or(backend.issuer.as_ref()) else {
            return Err("the provider's URL is missing: set issuer in the back end, or oauth_provider_url".to_owned());
        };
        let url = match settings.oauth_metadata_url.as_str() {
            "" => discovery_url(issuer),
            url => url.to_owned(),
        };
        backend.client.check(&url)?;
        Ok(Discovery { url, issuers: backend.issuers.iter().chain(own).cloned().collect() })
    }

    /// Fetches the document. Blocks.
    pub(super) fn fetch(&self, client: &Client) -> Result<ProviderMetadata, Error> {
        let answer = client.ask(&self.url, &[], None)?;
        self.read(answer.json()?, client).map_err(|fault| answer.unusable(&fault))
    }

    pub(super) fn read(&self, document: Value, client: &Client) -> Result<ProviderMetadata, String> {
        let mut metadata: ProviderMetadata =
            serde_json::from_value(document).map_err(|error| format!("an invalid discovery document: {error}"))?;
        if !self.issuers.contains(&metadata.issuer) {
            return Err(format!("another issuer, '{}'; if you trust it, add it to accepted_issuers", metadata.issuer));
        }
        metadata.revocation_endpoint.take_if(|url| url.is_empty());
        metadata.end_session_endpoint.take_if(|url| url.is_empty());
        let mut endpoints = vec![&metadata.authorization_endpoint, &metadata.token_endpoint];
        endpoints.extend(&metadata.revocation_endpoint);
        endpoints.extend(&metadata.end_session_endpoint);
        for url in endpoints {
            client.check(url).map_err(|why| format!("an endpoint that cannot be used: {why}"))?;
        }
        Ok(metadata)
    }
}

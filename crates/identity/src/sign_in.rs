//! The node's part of single sign-on to the management UI (ADR 0068).
//!
//! The browser runs the authorization code flow. The node makes its requests to the OpenID provider, and adds the client's
//! credentials. It keeps no session and admits nobody here: `oauth2` checks the resulting access token like any other.

mod discovery;
mod request;
mod settings;
#[cfg(test)]
mod tests;

use std::{fmt, sync::Arc, time::Duration};

use jsonwebtoken::dangerous::insecure_decode_claims;
use serde_json::Value;
use tokio::{sync::Semaphore, time::timeout};

use self::{discovery::Discovery, request::Fields};
pub use self::{discovery::ProviderMetadata, settings::SignInSettings};
use crate::{
    Error,
    cache::Cache,
    client::{Answer, Client, FORM, basic_login},
    oauth2::id_tokens,
    service::{Service, UserPermits},
    settings::Times,
};

/// Most requests in flight to one provider. Anyone can cause them, so they are not shared with the checks of logins.
const IN_FLIGHT_MAX: usize = 16;

/// A refresh that is given up may have used up its token, so it gets nearly all the time of a request without a login.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(9);

/// The error codes that concern the provider or this node's settings, and not the user's session.
const OUTAGES: [&str; 3] = ["invalid_client", "temporarily_unavailable", "server_error"];

/// The scopes that are requested unless others are set, as in RabbitMQ.
const DEFAULT_SCOPES: &str = "openid profile";

/// An OpenID provider at which users of the management UI sign in. [`Chain::provider`](crate::Chain::provider) makes it.
pub struct Provider {
    settings: SignInSettings,
    client: Client,
    discovery: Arc<Discovery>,
    metadata: Arc<Cache<Arc<ProviderMetadata>>>,
    in_flight: Arc<Semaphore>,
    /// The audience that each back end requires, and whether it accepts ID tokens.
    audiences: Vec<(Option<String>, bool)>,
}

/// The reason why a request to a provider has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignInError {
    /// The browser's request is not one of the flow, and was not sent.
    #[error("{0}")]
    Invalid(String),
    /// The provider has refused the request, with this error code and description.
    #[error("the identity provider refused the request: {0}")]
    Refused(String),
    /// The provider has given no usable response.
    #[error("the identity provider is unavailable: {0}")]
    Unavailable(String),
}

/// The settings and HTTP client of the `[[oauth2]]` back end that checks a provider's tokens.
pub(crate) struct TokenBackend {
    pub name: String,
    pub issuer: Option<String>,
    /// All accepted values of `iss`.
    pub issuers: Vec<String>,
    /// The required value of `aud`.
    pub audience: Option<String>,
    pub accepts_id_tokens: bool,
    pub client: Client,
    pub times: Times,
}

impl Provider {
    pub(crate) fn new(
        mut settings: SignInSettings,
        backend: &TokenBackend,
        all: &[TokenBackend],
    ) -> Result<Self, String> {
        settings.check()?;
        settings.name.clone_from(&backend.name);
        let service = Service::new(&format!("{}/sign-in", backend.name), backend.times.timeout);
        Ok(Provider {
            discovery: Arc::new(Discovery::new(&settings, backend)?),
            settings,
            client: backend.client.with_post_timeout(TOKEN_TIMEOUT),
            metadata: Cache::new(Arc::new(service), backend.times),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            audiences: all.iter().map(|backend| (backend.audience.clone(), backend.accepts_id_tokens)).collect(),
        })
    }

    /// Returns the name of the back end that checks the provider's tokens.
    pub fn name(&self) -> &str {
        &self.settings.name
    }

    /// Returns the name that users see, if one is set.
    pub fn label(&self) -> Option<&str> {
        Some(self.settings.label.as_str()).filter(|label| !label.is_empty())
    }

    /// Returns the id under which the UI is registered at the provider.
    pub fn client_id(&self) -> &str {
        &self.settings.oauth_client_id
    }

    /// Returns the scopes to request, separated by spaces. They always include `openid`.
    pub fn scopes(&self) -> String {
        let mut scopes: Vec<&str> = self.settings.oauth_scopes.split_whitespace().collect();
        if scopes.is_empty() {
            return DEFAULT_SCOPES.to_owned();
        }
        if !scopes.contains(&"openid") {
            scopes.insert(0, "openid");
        }
        scopes.join(" ")
    }

    /// Returns the additional parameters of an authorization request.
    pub fn authorization_parameters(&self) -> Vec<(String, String)> {
        request::fields(self.settings.oauth_authorization_endpoint_params.as_bytes())
    }

    /// Returns the provider's discovery document, which is cached as logins are.
    ///
    /// # Errors
    /// When it cannot be fetched, names another issuer, or has an endpoint that must not be used.
    pub async fn metadata(&self) -> Result<Arc<ProviderMetadata>, SignInError> {
        let (discovery, client) = (Arc::clone(&self.discovery), self.client.clone());
        let fetch = move || discovery.fetch(&client).map(Arc::new);
        Ok(self.metadata.get(self.metadata.key(b"", b""), fetch).await?)
    }

    /// Exchanges the authorization code or refresh token in a browser's form, and returns the provider's token response.
    /// `origin` is the browser's header of that name. The added field `id_token_logs_in` says that the ID token must stay
    /// out of URLs.
    ///
    /// # Errors
    /// When the form has another grant, or the provider issues no tokens.
    pub async fn tokens(&self, form: &[u8], origin: Option<&str>) -> Result<Value, SignInError> {
        let mut fields = request::grant(form)?;
        fields.extend(request::fields(self.settings.oauth_token_endpoint_params.as_bytes()));
        let metadata = self.metadata().await?;
        let url = &metadata.token_endpoint;
        let scoped = request::with_scope(&fields, self.scopes());
        let answer = match (self.post(&metadata, url, fields, origin).await, scoped) {
            // Entra ID needs the scopes of a refresh. Others would drop those that they have granted unasked.
            (Err(Error::Refused(reason)), Some(scoped)) if !reason.starts_with("invalid_grant") => {
                self.post(&metadata, url, scoped, origin).await?
            }
            (answer, _) => answer?,
        };
        let mut tokens = answer.json()?;
        if tokens["id_token"].as_str().is_some_and(|token| self.would_log_in(token)) {
            tokens["id_token_logs_in"] = true.into();
        }
        Ok(tokens)
    }

    fn would_log_in(&self, id_token: &str) -> bool {
        let Ok(claims) = insecure_decode_claims::<Value>(id_token) else { return false };
        let mut audiences = self.audiences.iter();
        audiences.any(|(audience, accepts)| id_tokens::would_log_in(&claims, audience.as_deref(), *accepts))
    }

    /// Revokes the refresh token in a browser's form (RFC 7009).
    ///
    /// # Errors
    /// When the form has no token, or the provider does not revoke it.
    pub async fn revoke(&self, form: &[u8], origin: Option<&str>) -> Result<(), SignInError> {
        let fields = request::revocation(form)?;
        let metadata = self.metadata().await?;
        let Some(url) = &metadata.revocation_endpoint else {
            return Err(SignInError::Invalid("the identity provider has no revocation endpoint".to_owned()));
        };
        self.post(&metadata, url, fields, origin).await?;
        Ok(())
    }

    /// Sends a form as the UI's client, and returns a response that reports success. Entra ID needs the page's origin, and
    /// Keycloak refuses one that is not registered, before it uses up the code.
    async fn post(
        &self,
        metadata: &ProviderMetadata,
        url: &str,
        fields: Fields,
        origin: Option<&str>,
    ) -> Result<Answer, Error> {
        let sends_origin = origin.is_some() && self.settings.oauth_client_secret.is_empty();
        match self.post_once(metadata, url, fields.clone(), origin).await {
            Err(Error::Refused(reason)) if sends_origin && reason.to_lowercase().contains("origin") => {
                self.post_once(metadata, url, fields, None).await
            }
            result => result,
        }
    }

    async fn post_once(
        &self,
        metadata: &ProviderMetadata,
        url: &str,
        mut fields: Fields,
        origin: Option<&str>,
    ) -> Result<Answer, Error> {
        let header = self.identify_client(metadata, &mut fields, origin);
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let Ok(permit) = timeout(self.metadata.times.timeout, Arc::clone(&self.in_flight).acquire_owned()).await else {
            crate::metrics::checked(&self.metadata.service.name, "unavailable");
            return Err(Error::Unavailable(format!("it is still busy with {IN_FLIGHT_MAX} earlier requests")));
        };
        let wants_json = url == metadata.token_endpoint;
        let (client, url) = (self.client.clone(), url.to_owned());
        let send = move || {
            // The thread holds the permit, because it keeps running if the browser disconnects.
            let _permit = permit;
            let mut headers = vec![FORM, ("Accept", "application/json")];
            headers.extend(header.as_ref().map(|(name, value)| (*name, value.as_str())));
            let answer = client.ask(&url, &headers, Some(&body))?;
            match (answer.status, answer.oauth_error()) {
                (200..300, _) if wants_json => answer.json().map(|_| answer),
                (200..300, _) => Ok(answer),
                (_, Some(error)) if OUTAGES.iter().any(|code| error.starts_with(code)) => Err(answer.unusable(&error)),
                (400..=403, Some(error)) => Err(Error::Refused(error)),
                (status, _) => Err(answer.unusable(&format!("status {status}"))),
            }
        };
        self.metadata.service.run(&UserPermits::default(), send).await
    }

    /// Adds the client's credentials to a form, and returns the header that goes with them.
    fn identify_client(
        &self,
        metadata: &ProviderMetadata,
        fields: &mut Fields,
        origin: Option<&str>,
    ) -> Option<(&'static str, String)> {
        let (id, secret) = (self.client_id(), &self.settings.oauth_client_secret);
        let uses_basic = match self.settings.oauth_client_auth_method.as_str() {
            "" => metadata.accepts_basic_auth(),
            method => method == "client_secret_basic",
        };
        if !secret.is_empty() && uses_basic {
            return Some(("Authorization", basic_login(id, secret)));
        }
        fields.push(("client_id".to_owned(), id.to_owned()));
        if secret.is_empty() {
            // Providers may require the page's origin from a client that is registered as a single-page application.
            return origin.map(|origin| ("Origin", origin.to_owned()));
        }
        fields.push(("client_secret".to_owned(), secret.clone()));
        None
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Provider").field(&self.name()).finish()
    }
}

impl From<Error> for SignInError {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(reason) => SignInError::Refused(reason),
            Error::Unavailable(reason) => SignInError::Unavailable(reason),
        }
    }
}

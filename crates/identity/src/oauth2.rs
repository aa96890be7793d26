//! Logins with a JSON Web Token as the password, as with RabbitMQ's OAuth 2.0 plugin. The user's name comes from the token.

mod id_tokens;
mod jwt;
mod keys;
pub(crate) mod scopes;

use std::{collections::BTreeMap, path::PathBuf};

use auth::Credentials;
use jsonwebtoken::dangerous::insecure_decode_claims;
use origin::Authority;
use serde::Deserialize;
use serde_json::Value;

pub(crate) use self::id_tokens::UiClients;
use self::{
    jwt::{Algorithm, Jwt},
    keys::Keys,
    scopes::Scopes,
};
use crate::{
    Error, Identity,
    client::{Client, FORM, basic_login, form},
    login::{Verify, user_name},
    now_s, refused,
    rights::Rights,
    settings::Times,
    sign_in::TokenBackend,
    values,
};

/// `[[oauth2]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    #[serde(deserialize_with = "values::text")]
    pub name: String,
    pub authorize_by: Option<String>,
    #[serde(deserialize_with = "values::text")]
    resource_server_id: String,
    #[serde(default, deserialize_with = "values::text")]
    issuer: Option<String>,
    #[serde(default, deserialize_with = "values::texts")]
    accepted_issuers: Vec<String>,
    jwks_uri: Option<String>,
    #[serde(default)]
    signing_keys: BTreeMap<String, PathBuf>,
    algorithms: Option<Vec<Algorithm>>,
    #[serde(default, deserialize_with = "values::switch")]
    verify_aud: Option<bool>,
    #[serde(default, deserialize_with = "values::switch")]
    accept_id_tokens: Option<bool>,
    scope_prefix: Option<String>,
    #[serde(default)]
    additional_scopes_key: String,
    #[serde(default)]
    scope_aliases: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "values::texts")]
    preferred_username_claims: Vec<String>,
    #[serde(default)]
    username_prefix: String,
    introspection: Option<Introspection>,
}

/// The place where the issuer says whether a token is revoked (RFC 7662).
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Introspection {
    url: String,
    #[serde(deserialize_with = "values::text")]
    client_id: String,
    client_secret: String,
}

pub(crate) struct OAuth2 {
    settings: Settings,
    client: Client,
    keys: Keys,
    ui_clients: UiClients,
}

impl Settings {
    /// Returns the accepted values of the claim `iss`. Without any, all are accepted.
    pub(crate) fn issuers(&self) -> impl Iterator<Item = &String> {
        self.issuer.iter().chain(&self.accepted_issuers)
    }

    /// Returns what single sign-on needs of this back end.
    pub(crate) fn for_sign_in(&self, client: &Client, times: Times) -> TokenBackend {
        let issuers = self.issuers().cloned().collect();
        TokenBackend {
            name: self.name.clone(),
            issuer: self.issuer.clone(),
            issuers,
            audience: (self.verify_aud != Some(false)).then(|| self.resource_server_id.clone()),
            accepts_id_tokens: self.accept_id_tokens == Some(true),
            client: client.clone(),
            times,
        }
    }

    fn accepts_issuer(&self, claims: &Value) -> bool {
        match self.issuers().next() {
            Some(_) => self.issuers().any(|issuer| claims["iss"] == *issuer),
            None => claims["openstack_methods"].is_null(),
        }
    }
}

impl OAuth2 {
    pub(crate) fn new(
        settings: Settings,
        client: &Client,
        times: Times,
        ui_clients: UiClients,
    ) -> Result<Self, String> {
        settings.introspection.iter().try_for_each(|introspection| client.check(&introspection.url))?;
        if settings.signing_keys.keys().chain(settings.scope_aliases.keys()).any(|name| name.trim().is_empty()) {
            return Err("a name in signing_keys or scope_aliases is empty".to_owned());
        }
        Ok(OAuth2 { keys: Keys::new(&settings, client, times)?, settings, client: client.clone(), ui_clients })
    }

    /// Returns the claims of a token that the issuer has made for this broker, and the time at which it expires.
    fn claims(&self, token: &[u8]) -> Result<(Value, u64), Error> {
        let Settings { resource_server_id, algorithms, verify_aud, .. } = &self.settings;
        let jwt = Jwt::parse(token)?;
        if algorithms.as_ref().is_some_and(|allowed| !allowed.contains(&jwt.algorithm)) {
            return Err(refused(format!(
                "the token is signed with {}, which is not listed in 'algorithms'",
                jwt.algorithm
            )));
        }
        if !self.settings.accepts_issuer(&jwt.claims) {
            return Err(refused("the token is from another issuer"));
        }
        if !self.keys.of(&jwt)?.iter().any(|key| jwt.is_signed_with(key)) {
            return Err(refused("no key of the issuer has signed the token"));
        }
        let expires_s = jwt.check_times(now_s())?;
        if *verify_aud != Some(false) {
            jwt.check_audience(resource_server_id)?;
        }
        if self.settings.accept_id_tokens != Some(true) && self.ui_clients.have_id_token(&jwt.claims) {
            return Err(refused(
                "it is an ID token of the management UI's client: use the access token, or set accept_id_tokens",
            ));
        }
        Ok((jwt.claims, expires_s))
    }

    fn check_active(&self, token: &[u8]) -> Result<(), Error> {
        let Some(Introspection { url, client_id, client_secret }) = &self.settings.introspection else { return Ok(()) };
        let login = basic_login(client_id, client_secret);
        let answer = self.client.ask(url, &[FORM, ("Authorization", &login)], Some(&form(&[("token", token)])))?;
        match answer.json()?["active"].as_bool() {
            Some(true) => Ok(()),
            Some(false) => Err(refused("the issuer has revoked the token")),
            None => Err(answer.unusable("no field 'active'")),
        }
    }
}

impl Verify for OAuth2 {
    fn authority(&self) -> Authority {
        Authority::OAuth2
    }

    fn takes(&self, credentials: &Credentials) -> bool {
        insecure_decode_claims(&credentials.password).is_ok_and(|claims: Value| self.settings.accepts_issuer(&claims))
    }

    fn verify(&self, credentials: &Credentials) -> Result<Identity, Error> {
        let (claims, expires_s) = self.claims(&credentials.password)?;
        self.check_active(&credentials.password)?;
        let name = name_in(&claims, &self.settings.preferred_username_claims);
        let name = name.ok_or_else(|| refused("the token names no user: it has neither 'sub' nor 'client_id'"))?;
        let name = user_name(&format!("{}{name}", self.settings.username_prefix))?;
        let (scopes, tags) = Scopes::of(&self.settings, &claims)?;
        Ok(Identity {
            tags,
            expires_s: Some(expires_s),
            bound_to: claims["cnf"]["x5t#S256"].as_str().map(str::to_owned),
            ..Identity::new(name, Authority::OAuth2, Rights::Scopes(scopes))
        })
    }
}

/// Returns the first claim that names the user. An unverified address names nobody (OpenID Connect Core, section 5.7),
/// also where the provider repeats it in another claim.
fn name_in<'a>(claims: &'a Value, preferred: &[String]) -> Option<&'a str> {
    let is_unverified = |name: &str| {
        [("email", "email_verified"), ("phone_number", "phone_number_verified")].into_iter().any(|(address, flag)| {
            let is_address = claims[address].as_str().is_some_and(|address| address.eq_ignore_ascii_case(name));
            is_address && (claims[flag] == false || claims[flag] == "false")
        })
    };
    let mut naming = preferred.iter().map(String::as_str).chain(["sub", "client_id"]);
    naming.find_map(|claim| {
        claims[claim].as_str().filter(|name| !name.is_empty() && (claim == "sub" || !is_unverified(name)))
    })
}

/// Returns the address of an issuer's discovery document.
pub(crate) fn discovery_url(issuer: &str) -> String {
    format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unverified_address_names_nobody() {
        let preferred = ["email".to_owned(), "upn".to_owned()];
        for (verified, expected) in
            [(Value::Null, "a@b"), (true.into(), "a@b"), (false.into(), "id"), ("false".into(), "id")]
        {
            let claims = serde_json::json!({"sub": "id", "email": "a@b", "upn": "A@b", "email_verified": verified});
            assert_eq!(name_in(&claims, &preferred), Some(expected));
        }
    }
}

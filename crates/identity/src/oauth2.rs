//! Logins with a JSON Web Token as the password, as with RabbitMQ's OAuth 2.0 plugin. The user's name comes from the token.

pub(crate) mod id_tokens;
mod jwt;
mod keys;
pub(crate) mod scopes;

use std::{collections::BTreeMap, path::PathBuf};

use auth::Credentials;
use jsonwebtoken::dangerous::insecure_decode_claims;
use origin::Authority;
use serde::Deserialize;
use serde_json::Value;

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
    pub(crate) fn new(settings: Settings, client: &Client, times: Times) -> Result<Self, String> {
        settings.introspection.iter().try_for_each(|introspection| client.check(&introspection.url))?;
        if settings.signing_keys.keys().chain(settings.scope_aliases.keys()).any(|name| name.trim().is_empty()) {
            return Err("a name in signing_keys or scope_aliases is empty".to_owned());
        }
        Ok(OAuth2 { keys: Keys::new(&settings, client, times)?, settings, client: client.clone() })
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
        if self.settings.accept_id_tokens != Some(true) && id_tokens::is_id_token(&jwt.claims) {
            return Err(refused("it is an ID token: use the access token, or set accept_id_tokens"));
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
        let (mut claims, expires_s) = self.claims(&credentials.password)?;
        self.check_active(&credentials.password)?;
        let preferred = &self.settings.preferred_username_claims;
        if let Some(claim) = remove_unverified(&mut claims).into_iter().find(|claim| preferred.contains(claim)) {
            let subject = claims["sub"].as_str();
            tracing::warn!(
                claim,
                subject,
                "a claim names no user, since the provider has not verified the address in it"
            );
        }
        let naming = preferred.iter().map(String::as_str).chain(["sub", "client_id"]);
        let name = naming.filter_map(|claim| claims[claim].as_str()).find(|name| !name.is_empty());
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

/// Removes the addresses that the provider calls unverified, also where it repeats them in another claim. They must neither
/// name the user nor fill a variable of a scope (OpenID Connect Core, section 5.7). Returns the names of the removed claims.
fn remove_unverified(claims: &mut Value) -> Vec<String> {
    let mut removed = Vec::new();
    for (address, flag) in [("email", "email_verified"), ("phone_number", "phone_number_verified")] {
        let is_unverified = claims[flag] == false || claims[flag] == "false";
        let Some(address) = claims[address].as_str().filter(|_| is_unverified).map(str::to_owned) else { continue };
        let Some(claims) = claims.as_object_mut() else { continue };
        claims.retain(|name, value| {
            let is_kept = name == "sub" || value.as_str().is_none_or(|text| !text.eq_ignore_ascii_case(&address));
            removed.extend((!is_kept).then(|| name.clone()));
            is_kept
        });
    }
    removed
}

/// Returns the address of an issuer's discovery document.
pub(crate) fn discovery_url(issuer: &str) -> String {
    format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unverified_address_is_removed_from_all_claims_but_the_subject() {
        for (verified, is_kept) in
            [(Value::Null, true), (true.into(), true), (false.into(), false), ("false".into(), false)]
        {
            let mut claims =
                serde_json::json!({"sub": "a@b", "email": "a@b", "upn": "A@b", "email_verified": verified});
            assert_eq!(remove_unverified(&mut claims).is_empty(), is_kept);
            assert_eq!(["sub", "email", "upn"].map(|claim| claims[claim].is_string()), [true, is_kept, is_kept]);
        }
    }
}

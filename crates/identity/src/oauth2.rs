//! Logins with a JSON Web Token as the password, as with RabbitMQ's OAuth 2.0 plugin. The user's name comes from the token.

mod keys;
pub(crate) mod scopes;

use std::{collections::BTreeMap, path::PathBuf};

use auth::Credentials;
use base64::{Engine, engine::general_purpose::STANDARD};
use jsonwebtoken::{Algorithm, Validation, dangerous::insecure_decode_claims, errors::ErrorKind};
use origin::Authority;
use serde::Deserialize;
use serde_json::Value;

use self::{keys::Keys, scopes::Scopes};
use crate::{
    Error, Identity,
    client::{Client, FORM, encoded, form},
    login::{Verify, user_name},
    refused,
    rights::Rights,
    settings::Times,
};

/// The time by which an issuer's clock may be ahead when it says from when a token counts. Unit: seconds.
const LEEWAY_S: u64 = 30;

/// `[[oauth2]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    pub name: String,
    pub authorize_by: Option<String>,
    resource_server_id: String,
    issuer: Option<String>,
    jwks_uri: Option<String>,
    #[serde(default)]
    signing_keys: BTreeMap<String, PathBuf>,
    algorithms: Option<Vec<Algorithm>>,
    verify_aud: Option<bool>,
    scope_prefix: Option<String>,
    #[serde(default)]
    additional_scopes_key: String,
    #[serde(default)]
    scope_aliases: BTreeMap<String, String>,
    #[serde(default)]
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
    client_id: String,
    client_secret: String,
}

pub(crate) struct OAuth2 {
    settings: Settings,
    client: Client,
    keys: Keys,
}

impl OAuth2 {
    pub(crate) fn new(settings: Settings, client: &Client, times: Times) -> Result<Self, String> {
        settings.introspection.iter().try_for_each(|introspection| client.check(&introspection.url))?;
        Ok(OAuth2 { keys: Keys::new(&settings, client, times)?, settings, client: client.clone() })
    }

    /// Returns the claims of a token that the issuer has made for this broker.
    fn claims(&self, token: &[u8]) -> Result<Value, Error> {
        let Settings { resource_server_id, issuer, algorithms, verify_aud, .. } = &self.settings;
        let header = jsonwebtoken::decode_header(token).map_err(|_| refused("the token has no known algorithm"))?;
        if algorithms.as_ref().is_some_and(|allowed| !allowed.contains(&header.alg)) {
            return Err(refused(format!(
                "the token is signed with {:?}, which is not listed in 'algorithms'",
                header.alg
            )));
        }
        let mut rules = Validation::new(header.alg);
        (rules.leeway, rules.validate_nbf, rules.validate_aud) = (LEEWAY_S, true, *verify_aud != Some(false));
        if rules.validate_aud {
            rules.set_audience(&[resource_server_id]);
            rules.required_spec_claims.insert("aud".to_owned());
        }
        if let Some(issuer) = issuer {
            rules.set_issuer(&[issuer]);
            rules.required_spec_claims.insert("iss".to_owned());
        }
        for key in self.keys.of(&header)? {
            let why = match jsonwebtoken::decode(token, &key, &rules).map_err(|error| error.into_kind()) {
                Ok(token) => return Ok(token.claims),
                Err(ErrorKind::InvalidSignature) => continue,
                Err(ErrorKind::ExpiredSignature) => "has expired".to_owned(),
                Err(ErrorKind::ImmatureSignature) => "is not valid yet: compare the clocks".to_owned(),
                Err(ErrorKind::InvalidAudience) => format!("lacks the audience '{resource_server_id}'"),
                Err(ErrorKind::MissingRequiredClaim(claim)) => format!("lacks the claim '{claim}'"),
                Err(_) => "is malformed".to_owned(),
            };
            return Err(refused(format!("the token {why}")));
        }
        Err(refused("no key of the issuer has signed the token"))
    }

    fn check_active(&self, token: &[u8]) -> Result<(), Error> {
        let Some(Introspection { url, client_id, client_secret }) = &self.settings.introspection else { return Ok(()) };
        let pair = [client_id, client_secret].map(|part| encoded(part.as_bytes())).join(":");
        let login = format!("Basic {}", STANDARD.encode(pair));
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
        insecure_decode_claims(&credentials.password).is_ok_and(|claims: Value| match &self.settings.issuer {
            Some(issuer) => claims["iss"] == *issuer,
            None => claims["openstack_methods"].is_null(),
        })
    }

    fn verify(&self, credentials: &Credentials) -> Result<Identity, Error> {
        let claims = self.claims(&credentials.password)?;
        self.check_active(&credentials.password)?;
        let naming = self.settings.preferred_username_claims.iter().map(String::as_str).chain(["sub", "client_id"]);
        let name = naming.filter_map(|claim| claims[claim].as_str()).find(|name| !name.is_empty());
        let name = name.ok_or_else(|| refused("the token names no user: it has neither 'sub' nor 'client_id'"))?;
        let name = user_name(&format!("{}{name}", self.settings.username_prefix))?;
        let expires = claims["exp"].as_f64().and_then(|at| std::time::Duration::try_from_secs_f64(at).ok());
        let (scopes, tags) = Scopes::of(&self.settings, &claims)?;
        Ok(Identity {
            tags,
            expires_s: Some(expires.unwrap_or_default().as_secs()),
            bound_to: claims["cnf"]["x5t#S256"].as_str().map(str::to_owned),
            ..Identity::new(name, Authority::OAuth2, Rights::Scopes(scopes))
        })
    }
}

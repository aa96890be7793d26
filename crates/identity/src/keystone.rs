//! Logins with what OpenStack's Keystone gives out: an application credential, or a token of the providers fernet and jws.
//!
//! Keystone lets a token validate itself, so the broker needs no account there.

pub(crate) mod notifications;
mod rules;

use std::sync::Arc;

use auth::{Credentials, PatternCache};
use jsonwebtoken::dangerous::insecure_decode_claims;
use origin::Authority;
use serde::Deserialize;
use serde_json::{Value, json};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use self::rules::Rule;
use crate::{
    Error, Identity,
    client::Client,
    grants::Granted,
    login::{Verify, user_name},
    refused,
    rights::Rights,
    token::{FERNET, contains_jwt},
    values,
};

/// A user name begins with one of these before the id of an application credential. The first needs no escape in a URL.
const CREDENTIAL_PREFIXES: [&str; 2] = ["appcred-", "appcred/"];
/// The parts of a token whose change or end may end the login.
const DEPENDS_ON: [&str; 6] =
    ["/user", "/user/domain", "/project", "/project/domain", "/application_credential", "/OS-TRUST:trust"];

/// `[[keystone]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    #[serde(deserialize_with = "values::text")]
    pub name: String,
    pub authorize_by: Option<String>,
    url: String,
    #[serde(default, deserialize_with = "values::text")]
    notifications_vhost: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    notifications_exchange: Option<String>,
    #[serde(default)]
    rule: Vec<Rule>,
}

pub(crate) struct Keystone {
    settings: Settings,
    tokens_url: String,
    client: Client,
    patterns: Arc<PatternCache>,
}

impl Settings {
    /// Returns the virtual host and the exchange of Keystone's notifications.
    pub(crate) fn notified(&self) -> Option<(String, String)> {
        Some((self.notifications_vhost.clone()?, self.notifications_exchange.as_deref().unwrap_or("keystone").into()))
    }
}

impl Keystone {
    pub(crate) fn new(settings: Settings, client: &Client) -> Result<Self, String> {
        client.check(&settings.url)?;
        if settings.rule.is_empty() && settings.authorize_by.is_none() {
            return Err("nobody could log in: add a [[keystone.rule]], or set authorize_by".to_owned());
        }
        for (number, rule) in (1..).zip(&settings.rule) {
            rule.check().map_err(|why| format!("rule {number}: {why}"))?;
        }
        let base = settings.url.trim_end_matches('/').trim_end_matches("/v3");
        let tokens_url = format!("{base}/v3/auth/tokens?nocatalog");
        Ok(Keystone { settings, tokens_url, client: client.clone(), patterns: Arc::default() })
    }

    /// Returns Keystone's description of the token that was shown, or of a new one for an application credential.
    fn token(&self, credentials: &Credentials) -> Result<Value, Error> {
        let secret = std::str::from_utf8(&credentials.password).map_err(|_| refused("the secret is not UTF-8"))?;
        let (what, answer) = if let Some(id) = credential_id(credentials) {
            let method = "application_credential";
            let body = json!({"auth": {"identity": {"methods": [method], method: {"id": id, "secret": secret}}}});
            let headers = [("Content-Type", "application/json")];
            ("application credential", self.client.ask(&self.tokens_url, &headers, Some(&body.to_string()))?)
        } else {
            (
                "token",
                self.client.ask(&self.tokens_url, &[("X-Auth-Token", secret), ("X-Subject-Token", secret)], None)?,
            )
        };
        if matches!(answer.status, 400 | 401 | 403 | 404) && answer.is_json_error() {
            return Err(refused(format!("the {what} is wrong, expired or revoked (status {})", answer.status)));
        }
        let token = answer.json()?.get("token").filter(|token| token["user"]["name"].is_string()).cloned();
        token.ok_or_else(|| answer.unusable("no token"))
    }
}

impl Verify for Keystone {
    fn authority(&self) -> Authority {
        Authority::Keystone
    }

    fn takes(&self, credentials: &Credentials) -> bool {
        let secret = &credentials.password;
        let is_jws =
            || insecure_decode_claims(secret).is_ok_and(|claims: Value| claims["openstack_methods"].is_array());
        (credential_id(credentials).is_some() && !contains_jwt(secret))
            || (secret.iter().all(u8::is_ascii_graphic) && (secret.starts_with(FERNET) || is_jws()))
    }

    fn verify(&self, credentials: &Credentials) -> Result<Identity, Error> {
        let token = self.token(credentials)?;
        // Names are unique only within their domain.
        let name = user_name(&format!("{}@{}", text(&token, "/user/name"), text(&token, "/user/domain/name")))?;
        if token["application_credential"]["access_rules"].as_array().is_some_and(|rules| !rules.is_empty()) {
            return Err(refused(format!("the credential of '{name}' is limited to certain API calls by access rules")));
        }
        let granted = Granted::new(rules::grants(&self.settings.rule, &token), &self.patterns);
        if granted.is_empty() && !self.settings.rule.is_empty() {
            let (project, roles) = (text(&token, "/project/name"), rules::roles(&token).collect::<Vec<_>>());
            return Err(refused(format!("no rule applies to '{name}' with roles {roles:?} in project '{project}'")));
        }
        let expires = OffsetDateTime::parse(text(&token, "/expires_at"), &Rfc3339);
        let expires_s = expires.ok().and_then(|at| u64::try_from(at.unix_timestamp()).ok()).unwrap_or(0);
        let ids = DEPENDS_ON.iter().filter_map(|part| token.pointer(part)?["id"].as_str());
        Ok(Identity {
            tags: granted.tags(),
            // A credential outlives its tokens. The next check finds out when it has expired.
            expires_s: credential_id(credentials).is_none().then_some(expires_s),
            bound_to: token["oauth2_credential"]["x5t#S256"].as_str().map(str::to_owned),
            depends_on: ids.map(str::to_owned).collect(),
            ..Identity::new(name, Authority::Keystone, Rights::Rules(granted))
        })
    }
}

fn credential_id(credentials: &Credentials) -> Option<&str> {
    CREDENTIAL_PREFIXES.iter().find_map(|prefix| credentials.user.as_str()?.strip_prefix(prefix))
}

fn text<'a>(token: &'a Value, pointer: &str) -> &'a str {
    token.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

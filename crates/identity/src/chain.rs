//! The back ends of a node, and which of them gets a login.

use std::{fmt, sync::Arc};

use auth::{Credentials, url::redacted};
use jsonwebtoken::dangerous::insecure_decode_claims;
use origin::Authority;
use serde_json::Value;
use tokio::sync::watch;
use types::ShortStr;

use crate::{
    Identity, Login, SuspectLogins,
    cache::Cache,
    client::Client,
    http::Http,
    keystone::Keystone,
    ldap::{Ldap, Shared},
    login::{Backend, Verify},
    oauth2::OAuth2,
    rights::Rights,
    service::Service,
    settings::{Settings, Times},
    sign_in::{Provider, SignInSettings, TokenBackend},
    token::contains_token,
};

/// The name of the cluster's own users in the settings.
const INTERNAL: &str = "internal";

/// The login back ends of a node, apart from the cluster's own users. The default has none.
#[derive(Default)]
pub struct Chain {
    backends: Vec<Arc<Backend>>,
    authorizers: Vec<Arc<Http>>,
    /// The service that decides for the cluster's own users, if their permissions do not.
    of_internal: Option<Arc<Http>>,
    /// The virtual hosts and exchanges to which Keystone sends notifications.
    notified: Vec<(String, String)>,
    /// The values of `iss` that the OAuth 2.0 back ends accept, quoted for the log.
    issuers: Vec<String>,
    /// The OAuth 2.0 back ends, for single sign-on.
    token_backends: Vec<TokenBackend>,
}

impl Chain {
    /// Makes the back ends that a text in TOML describes. Reads the files that it names, and asks no service.
    ///
    /// # Errors
    /// Says in words which setting is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let settings = Settings::parse(text)?;
        let (client, times, mut chain) = (Client::new(&settings)?, settings.times(), Chain::default());
        let service = |name: &str| Arc::new(Service::new(name, times.timeout));
        let has_token_backend = !settings.oauth2.is_empty() || !settings.keystone.is_empty();
        for mut own in settings.http {
            own.accept_tokens.get_or_insert(!has_token_backend);
            let service = service(&own.name);
            chain.authorizers.push(Arc::new(Http::new(own, &client, &service, times).map_err(of(&service))?));
        }
        for own in settings.oauth2 {
            let (service, rights) = (service(&own.name), chain.rights(own.authorize_by.as_deref())?);
            chain.issuers.extend(own.issuers().map(|issuer| format!("'{}'", redacted(issuer))));
            chain.token_backends.push(own.for_sign_in(&client, times));
            let verifier = OAuth2::new(own, &client, times).map_err(of(&service))?;
            chain.add(verifier, service, rights, times)?;
        }
        for own in settings.keystone {
            let (service, rights) = (service(&own.name), chain.rights(own.authorize_by.as_deref())?);
            chain.notified.extend(own.notified());
            chain.add(Keystone::new(own, &client).map_err(of(&service))?, service, rights, times)?;
        }
        let shared =
            Shared { ca: settings.ca.as_deref(), allows_plain: settings.allow_plain_ldap, timeout: times.timeout };
        for own in settings.ldap {
            let (service, rights) = (service(&own.name), chain.rights(own.authorize_by.as_deref())?);
            chain.add(Ldap::new(own, shared).map_err(of(&service))?, service, rights, times)?;
        }
        for http in chain.authorizers.clone() {
            let (service, rights) = (Arc::clone(&http.answers.service), chain.rights(http.authorized_by())?);
            chain.add(http, service, rights, times)?;
        }
        if let Some(Rights::Asked(http)) = chain.rights(settings.internal.authorize_by.as_deref())? {
            chain.of_internal = Some(http);
        }
        Ok(chain)
    }

    /// Makes the provider at which users of the management UI get tokens for one of the back ends. Asks no service.
    ///
    /// # Errors
    /// Says in words which setting is wrong.
    pub fn provider(&self, settings: SignInSettings) -> Result<Provider, String> {
        let missing = "auth.backends_file has no [[oauth2]] back end";
        let backend = match settings.name.as_str() {
            "" => self.token_backends.first().ok_or_else(|| format!("{missing}: add one that checks the tokens"))?,
            name => {
                let named = self.token_backends.iter().find(|backend| backend.name == name);
                named.ok_or_else(|| format!("{missing} named '{name}'"))?
            }
        };
        Provider::new(settings, backend, &self.token_backends)
            .map_err(|why| format!("sign-in for back end '{}': {why}", backend.name))
    }

    /// Returns whether there is no back end.
    pub fn is_empty(&self) -> bool {
        self.backends.is_empty()
    }

    /// Returns whether these credentials are for [`Chain::log_in`], by their form: a back end may take them, or they are
    /// a token, for which it reports why none does.
    pub fn takes(&self, credentials: &Credentials) -> bool {
        self.backends.iter().any(|backend| backend.verifier.takes(credentials))
            || (!self.is_empty() && contains_token(&credentials.password))
    }

    /// Returns whether the last request of a back end that checks this token has failed.
    pub fn cannot_check(&self, token: &[u8]) -> bool {
        let credentials = Credentials { user: ShortStr::EMPTY, password: token.to_vec().into() };
        self.backends.iter().any(|backend| backend.logins.service.is_down() && backend.verifier.takes(&credentials))
    }

    /// Asks the back ends that take such credentials, in turn. The secret of one kind of back end is never shown to
    /// another kind, except that LDAP and HTTP back ends both check passwords.
    ///
    /// # Errors
    /// Says for the log which back ends were asked, and why none has let the client in.
    pub async fn log_in(&self, credentials: &Credentials) -> Result<Login, String> {
        let (mut reasons, mut kind) = (Vec::new(), None);
        for backend in self.backends.iter().filter(|backend| backend.verifier.takes(credentials)) {
            let authority = match backend.verifier.authority() {
                Authority::Ldap => Authority::Http,
                other => other,
            };
            if *kind.get_or_insert(authority) != authority {
                break;
            }
            match backend.log_in(credentials).await {
                Ok(login) => return Ok(login),
                Err(error) => reasons.push(backend.describe(&error)),
            }
        }
        Err(if reasons.is_empty() { self.not_taken(credentials) } else { reasons.join("; ") })
    }

    /// Returns a login for one of the cluster's own users, if another service decides what they may do.
    pub fn for_internal(&self, name: &ShortStr, tags: &[ShortStr]) -> Option<Login> {
        let http = self.of_internal.as_ref()?;
        let mut identity = Identity::new(name.clone(), Authority::Internal, Rights::Asked(Arc::clone(http)));
        (identity.tags, identity.backend) = (tags.to_vec(), INTERNAL.to_owned());
        Some(Login::lasting(identity, http.answers.times.fresh))
    }

    /// Returns whether Keystone sends its notifications to that exchange.
    pub fn listens_at(&self, vhost: &[u8], exchange: &[u8]) -> bool {
        self.notified.iter().any(|place| (place.0.as_bytes(), place.1.as_bytes()) == (vhost, exchange))
    }

    /// Has Keystone asked again about these logins, now.
    pub fn doubt(&self, doubts: &SuspectLogins) {
        for backend in self.backends.iter().filter(|backend| backend.verifier.authority() == Authority::Keystone) {
            let doubts = doubts.clone();
            backend.logins.forget(move |identity| doubts.concern(&identity.depends_on));
            backend.doubted.send_replace(());
        }
    }

    fn add(
        &mut self,
        verifier: impl Verify,
        service: Arc<Service>,
        rights: Option<Rights>,
        times: Times,
    ) -> Result<(), String> {
        if service.name == INTERNAL || self.backends.iter().any(|other| other.logins.service.name == service.name) {
            return Err(format!("two back ends have the name '{}': give each its own", service.name));
        }
        let (logins, doubted) = (Cache::new(service, times), watch::Sender::new(()));
        self.backends.push(Arc::new(Backend { verifier: Box::new(verifier), rights, logins, doubted }));
        Ok(())
    }

    /// Describes credentials for which there is no back end.
    fn not_taken(&self, credentials: &Credentials) -> String {
        let claims: Value = insecure_decode_claims(&credentials.password).unwrap_or_default();
        let mut reason = "no back end takes such credentials".to_owned();
        if let Some(issuer) = claims["iss"].as_str() {
            reason += &format!(": the token's issuer is '{}'", ShortStr::truncated(&redacted(issuer)));
            if !self.issuers.is_empty() {
                reason += &format!(", not {}; if you trust it, add it to accepted_issuers", self.issuers.join(" or "));
            }
        }
        reason
    }

    /// Returns the rights that `authorize_by` stands for.
    fn rights(&self, authorize_by: Option<&str>) -> Result<Option<Rights>, String> {
        let Some(name) = authorize_by else { return Ok(None) };
        match self.authorizers.iter().find(|http| http.answers.service.name == name && http.can_authorize()) {
            Some(http) => Ok(Some(Rights::Asked(Arc::clone(http)))),
            None if name == INTERNAL => Ok(Some(Rights::Internal)),
            None => Err(format!(
                "'{name}' cannot authorize: authorize_by takes \"internal\", or an [[http]] with vhost_path and resource_path"
            )),
        }
    }
}

impl fmt::Debug for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.backends.iter().map(|backend| &backend.logins.service.name)).finish()
    }
}

fn of(service: &Service) -> impl Fn(String) -> String {
    move |why| format!("back end '{}': {why}", service.name)
}

#[cfg(test)]
mod tests {
    use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};

    use super::*;

    const WEB: &str = "[[http]]\nname = 'web'\nuser_path = 'https://h.example'\nauthorize_by = 'internal'\n";
    const CORP: &str = "[[oauth2]]\nname = 'corp'\nresource_server_id = 'r'\nissuer = 'https://corp.example'\n";
    const CLOUD: &str = "[[keystone]]\nname = 'cloud'\nurl = 'https://k.example'\nauthorize_by = 'internal'\n";

    fn jwt(claims: &str) -> String {
        [r#"{"alg":"RS256"}"#, claims, "signature"].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".")
    }

    fn credentials(user: &str, password: &str) -> Credentials {
        Credentials { user: ShortStr::truncated(user), password: password.to_owned().into() }
    }

    /// Returns the name of the first back end that would get these credentials.
    fn taker<'a>(chain: &'a Chain, user: &str, password: &str) -> Option<&'a str> {
        let taker = chain.backends.iter().find(|backend| backend.verifier.takes(&credentials(user, password)));
        taker.map(|backend| backend.logins.service.name.as_str())
    }

    #[tokio::test]
    async fn a_token_goes_only_to_a_back_end_that_it_is_for() {
        let chain = Chain::parse(&format!("{WEB}{CORP}{CLOUD}")).unwrap();
        let (own, foreign) = (jwt(r#"{"iss":"https://corp.example"}"#), jwt(r#"{"iss":"https://other.example"}"#));
        for (user, password, expected) in [
            ("bob", "a.plain.password", Some("web")),
            ("bob", &own, Some("corp")),
            ("bob", &jwt(r#"{"openstack_methods":[]}"#), Some("cloud")),
            ("bob", "gAAAAAfernet", Some("cloud")),
            ("appcred-1", "secret", Some("cloud")),
            ("bob", &foreign, None),
            ("appcred-1", &foreign, None),
            ("bob", &jwt("encrypted"), None),
            ("bob", &format!("Bearer {foreign}"), None),
            ("bob", &format!("\"{foreign}\"\n"), None),
            ("bob", "gAAAAAfernet\n", None),
        ] {
            assert_eq!(taker(&chain, user, password), expected, "{user} with {password}");
        }
        assert!(chain.takes(&credentials("bob", &foreign)));
        let reason = chain.log_in(&credentials("bob", &foreign)).await.unwrap_err();
        assert!(reason.contains("issuer is 'https://other.example', not 'https://corp.example'"), "{reason}");
    }

    #[test]
    fn accepted_issuers_are_compared_exactly() {
        let (more, keys) = ("accepted_issuers = ['https://sts.example/a/']", "jwks_uri = 'https://corp.example'");
        let without_issuer = CORP.replace("issuer = 'https://corp.example'", keys);
        for (section, issuer, expected) in [
            (CORP, "https://corp.example", Some("corp")),
            (CORP, "https://sts.example/a/", Some("corp")),
            (CORP, "https://sts.example/a", None),
            (without_issuer.as_str(), "https://sts.example/a/", Some("corp")),
            (without_issuer.as_str(), "https://sts.example/b/", None),
        ] {
            let chain = Chain::parse(&format!("{WEB}{section}{more}")).unwrap();
            assert_eq!(taker(&chain, "bob", &jwt(&format!(r#"{{"iss":"{issuer}"}}"#))), expected, "{issuer}");
        }
    }

    #[test]
    fn a_directory_gets_passwords_and_no_tokens() {
        let directory = "[[ldap]]\nname = 'dir'\nservers = 'ldap://localhost'\nauthorize_by = 'internal'\n";
        let chain = Chain::parse(&format!("{CLOUD}{directory}user_dn_pattern = 'uid={{username}}'")).unwrap();
        assert_eq!(taker(&chain, "bob", "password"), Some("dir"));
        assert_eq!(taker(&chain, "appcred-1", "secret"), Some("cloud"));
        assert_eq!(taker(&chain, "bob", &jwt("{}")), None);
        assert_eq!(taker(&chain, "", "password"), None);
    }

    #[test]
    fn an_http_back_end_gets_tokens_if_it_is_alone_or_asks_for_them() {
        for (text, expected) in [
            (WEB.to_owned(), Some("web")),
            (format!("{WEB}accept_tokens = false"), None),
            (format!("{WEB}accept_tokens = true\n{CORP}"), Some("web")),
        ] {
            assert_eq!(taker(&Chain::parse(&text).unwrap(), "bob", &jwt("{}")), expected, "{text}");
        }
    }

    #[tokio::test]
    async fn no_error_shows_a_secret_of_the_settings() {
        for text in [
            WEB.replace("https://", "http://u:12345@"),
            WEB.replace("https://h.example", "ftp://h.example?key=12345"),
            WEB.replace("https://", "https://u:12345 @"),
            format!("{CORP}introspection = 'https://u:12345@corp.example'"),
            format!("{CORP}introspection.client_secret = 12345"),
        ] {
            let error = Chain::parse(&text).unwrap_err();
            assert!(!error.contains("12345"), "{error}");
        }
        // The port is closed again at once, so the request fails.
        let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let chain =
            Chain::parse(&WEB.replace("https://h.example", &format!("http://u:secret@{address}/?secret"))).unwrap();
        let reason = chain.log_in(&credentials("bob", "secret")).await.unwrap_err();
        assert!(reason.contains(&format!("http://{address}/")) && !reason.contains("secret"), "{reason}");
    }

    #[test]
    fn wrong_settings_are_refused_with_their_place() {
        let keystone = "[[keystone]]\nname = 'k'\nurl = 'https://k.example'\n";
        let rule = |more: &str| format!("{keystone}[[keystone.rule]]\nrole = 'r'\nvhost = '/'\n{more}");
        for (text, said) in [
            ("\ncache = 1".to_owned(), "line 2: unknown field `cache`"),
            ("cache_s = 0".to_owned(), "at least 1"),
            ("ca = '/nowhere.pem'".to_owned(), "cannot read /nowhere.pem"),
            (keystone.replace("https", "http"), "back end 'k': http://k.example has no TLS"),
            (keystone.to_owned(), "nobody could log in"),
            (format!("{keystone}authorize_by = 'ldap'"), "'ldap' cannot authorize"),
            (format!("{keystone}authorize_by = 'internal'\n").repeat(2), "two back ends have the name 'k'"),
            (rule(""), "either a project"),
            (rule("project = 'p'\nread = '('"), "not a regular expression"),
            ("[[oauth2]]\nname = 'o'\nresource_server_id = 'r'".to_owned(), "issuer, jwks_uri or signing_keys"),
            ("[[http]]\nname = 'h'\nuser_path = 'https://h.example'".to_owned(), "'h' cannot authorize"),
        ] {
            let error = Chain::parse(&text).unwrap_err();
            assert!(error.contains(said), "{text}: {error}");
        }
    }
}

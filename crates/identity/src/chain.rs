//! The back ends of a node, and which of them gets a login.

use std::{fmt, sync::Arc};

use auth::Credentials;
use origin::Authority;
use tokio::sync::watch;
use types::ShortStr;

use crate::{
    Doubts, Identity, Login,
    cache::Cache,
    client::Client,
    http::Http,
    keystone::Keystone,
    login::{Backend, Verify},
    oauth2::OAuth2,
    rights::Rights,
    service::Service,
    settings::{Settings, Times},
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
        for own in settings.http {
            let service = service(&own.name);
            chain.authorizers.push(Arc::new(Http::new(own, &client, &service, times).map_err(of(&service))?));
        }
        for own in settings.oauth2 {
            let (service, rights) = (service(&own.name), chain.rights(own.authorize_by.as_deref())?);
            chain.add(OAuth2::new(own, &client, times).map_err(of(&service))?, service, rights, times)?;
        }
        for own in settings.keystone {
            let (service, rights) = (service(&own.name), chain.rights(own.authorize_by.as_deref())?);
            chain.notified.extend(own.notified());
            chain.add(Keystone::new(own, &client).map_err(of(&service))?, service, rights, times)?;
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

    /// Returns whether there is no back end.
    pub fn is_empty(&self) -> bool {
        self.backends.is_empty()
    }

    /// Returns whether a back end may take these credentials, by their form.
    pub fn takes(&self, credentials: &Credentials) -> bool {
        self.backends.iter().any(|backend| backend.verifier.takes(credentials))
    }

    /// Asks the back ends that take such credentials, in turn. The secret of one kind of back end is never shown to
    /// another kind.
    ///
    /// # Errors
    /// Says for the log which back ends were asked, and why none has let the client in.
    pub async fn log_in(&self, credentials: &Credentials) -> Result<Login, String> {
        let (mut reasons, mut kind) = (Vec::new(), None);
        for backend in self.backends.iter().filter(|backend| backend.verifier.takes(credentials)) {
            let authority = backend.verifier.authority();
            if *kind.get_or_insert(authority) != authority {
                break;
            }
            match backend.log_in(credentials).await {
                Ok(login) => return Ok(login),
                Err(error) => reasons.push(backend.describe(&error)),
            }
        }
        Err(if reasons.is_empty() { "no back end takes such credentials".to_owned() } else { reasons.join("; ") })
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
    pub fn doubt(&self, doubts: &Doubts) {
        for backend in self.backends.iter().filter(|backend| backend.verifier.authority() == Authority::Keystone) {
            backend.logins.forget(|identity| doubts.concern(&identity.depends_on));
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
    use super::*;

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

//! A login from its first check until it expires or is revoked.

use std::{fmt, sync::Arc, time::Duration};

use auth::Credentials;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use origin::Authority;
use tokio::{
    sync::watch,
    time::{sleep, sleep_until},
};
use types::ShortStr;

use crate::{
    Error,
    cache::{Answer, Cache, Key},
    now_s, refused,
    rights::Rights,
};

/// A user as a back end knows them.
pub struct Identity {
    /// The user's name.
    pub name: ShortStr,
    /// The kind of the back end.
    pub authority: Authority,
    /// The name that the settings give the back end.
    pub backend: String,
    /// The user's tags, such as `administrator`.
    pub tags: Vec<ShortStr>,
    /// The time at which the token expires. Unit: seconds since 1970.
    pub expires_s: Option<u64>,
    pub(crate) rights: Rights,
    /// The thumbprint of the only certificate with which the token counts (RFC 8705).
    pub(crate) bound_to: Option<String>,
    /// Keystone's ids of the user, project, domains and credential.
    pub(crate) depends_on: Vec<String>,
}

/// Checks credentials in the way of one kind of back end.
pub(crate) trait Verify: Send + Sync + 'static {
    fn authority(&self) -> Authority;

    /// Returns whether the credentials have a form that is meant for this back end.
    fn takes(&self, credentials: &Credentials) -> bool;

    /// May block for as long as the settings allow.
    fn verify(&self, credentials: &Credentials) -> Result<Identity, Error>;
}

pub(crate) struct Backend {
    pub verifier: Box<dyn Verify>,
    /// The rights of all its users, if they do not come with the login.
    pub rights: Option<Rights>,
    pub logins: Arc<Cache<Arc<Identity>>>,
    /// Wakes its logins when some are in doubt.
    pub doubted: watch::Sender<()>,
}

/// A client's login, which keeps the secret to have it checked again.
pub struct Login {
    identity: Arc<Identity>,
    source: Source,
}

enum Source {
    Checked {
        backend: Arc<Backend>,
        credentials: Credentials,
        doubted: watch::Receiver<()>,
    },
    /// The login never ends; answers about its rights are outdated after this time.
    Lasting(Duration),
}

/// The news about a login.
#[derive(Debug)]
pub enum Change {
    /// The login goes on, perhaps with other rights.
    Renewed(Arc<Identity>),
    /// Its token has expired.
    Expired,
    /// The back end refuses it now, for this reason.
    Revoked(String),
}

impl Identity {
    pub(crate) fn new(name: ShortStr, authority: Authority, rights: Rights) -> Self {
        let (backend, tags, depends_on) = Default::default();
        Identity { name, authority, backend, tags, expires_s: None, rights, bound_to: None, depends_on }
    }

    /// Returns whether the identity counts for a client that has shown the certificate with this SHA-256, or none.
    pub fn accepts_certificate(&self, digest: Option<&[u8; 32]>) -> bool {
        let shown = || digest.map(|digest| URL_SAFE_NO_PAD.encode(digest));
        self.bound_to.as_ref().is_none_or(|bound| shown().as_deref() == Some(bound.trim_end_matches('=')))
    }

    fn time_left(&self) -> Duration {
        self.expires_s.map_or(Duration::MAX, |at| Duration::from_secs(at.saturating_sub(now_s())))
    }
}

impl Answer for Arc<Identity> {
    fn user(&self) -> Option<&ShortStr> {
        Some(&self.name)
    }
}

impl Backend {
    pub(crate) async fn log_in(self: &Arc<Self>, credentials: &Credentials) -> Result<Login, Error> {
        // Copies, since the originals are slices of a connection's read buffer.
        let credentials =
            Credentials { user: credentials.user.compact(), password: credentials.password.to_vec().into() };
        let doubted = self.doubted.subscribe();
        let identity = self.logins.get_confirmed(self.key(&credentials), self.verification(&credentials)).await?;
        if identity.time_left().is_zero() {
            return Err(refused("the token has expired"));
        }
        Ok(Login { identity, source: Source::Checked { backend: Arc::clone(self), credentials, doubted } })
    }

    pub(crate) fn describe(&self, error: &Error) -> String {
        format!("back end '{}' {error}", self.logins.service.name)
    }

    fn key(&self, credentials: &Credentials) -> Key {
        self.logins.key(credentials.user.as_bytes(), &credentials.password)
    }

    /// Returns the work of asking the back end about these credentials.
    fn verification(
        self: &Arc<Self>,
        credentials: &Credentials,
    ) -> impl FnOnce() -> Result<Arc<Identity>, Error> + use<> {
        let (backend, asked) = (Arc::clone(self), credentials.clone());
        move || {
            let mut identity = backend.verifier.verify(&asked)?;
            identity.backend.clone_from(&backend.logins.service.name);
            identity.rights = backend.rights.clone().unwrap_or(identity.rights);
            Ok(Arc::new(identity))
        }
    }
}

impl Login {
    pub(crate) fn lasting(identity: Identity, period: Duration) -> Self {
        Login { identity: Arc::new(identity), source: Source::Lasting(period) }
    }

    /// Returns the user as the back end has last described them.
    pub fn identity(&self) -> &Arc<Identity> {
        &self.identity
    }

    /// Waits for the next news. An outage of the back end ends no login. Cancel safe.
    pub async fn changed(&mut self) -> Change {
        loop {
            let checked = tokio::time::timeout(self.identity.time_left(), self.source.check_again()).await;
            match checked {
                _ if self.identity.time_left().is_zero() => return Change::Expired,
                // The wall clock was set back.
                Err(_) => continue,
                Ok(Err(reason)) => return Change::Revoked(reason),
                Ok(Ok(Some(new))) if new.name != self.identity.name => {
                    return Change::Revoked(format!("the user was renamed to '{}'", new.name));
                }
                Ok(Ok(Some(new))) => self.identity = new,
                Ok(Ok(None)) => {}
            }
            return Change::Renewed(Arc::clone(&self.identity));
        }
    }
}

impl Source {
    /// Waits until a check is due, and returns the identity that it finds, if any.
    async fn check_again(&mut self) -> Result<Option<Arc<Identity>>, String> {
        match self {
            Source::Lasting(period) => {
                sleep(*period).await;
                Ok(None)
            }
            Source::Checked { backend, credentials, doubted } => {
                tokio::select! {
                    () = sleep_until(backend.logins.due(backend.key(credentials))) => {}
                    _ = doubted.changed() => {}
                }
                match backend.logins.get(backend.key(credentials), backend.verification(credentials)).await {
                    Ok(identity) => Ok(Some(identity)),
                    Err(Error::Unavailable(_)) => Ok(None),
                    Err(error) => Err(backend.describe(&error)),
                }
            }
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("name", &self.name).field("backend", &self.backend).finish_non_exhaustive()
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("identity", &self.identity).finish_non_exhaustive()
    }
}

/// Checks a name that a back end has given.
pub(crate) fn user_name(name: &str) -> Result<ShortStr, Error> {
    ShortStr::copy_from(name).map_err(|_| refused("the user's name is longer than 255 bytes"))
}

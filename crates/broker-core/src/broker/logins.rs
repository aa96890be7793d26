//! Logins that are no AMQP client's, and the passwords of users.

use std::{net::IpAddr, sync::Arc, time::Instant};

use auth::{Algorithm, Credentials};
use bytes::Bytes;
use identity::Identity;
use metadata::{PasswordHash, User};
use replication::AskError;
use types::ShortStr;

use super::Broker;
use crate::{
    passwords,
    services::{
        LoginError,
        attempts::{LoginCounts, LoginProtocol, LoginSource},
        external::Admitted,
        logins::sharing::{LoginCursor, LoginSharingError},
    },
    statistics::ByProtocol,
};

/// Why somebody may not log in: for the log, not for whoever tries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct LoginRefused(LoginError);

/// A user who has logged in, through any back end.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Principal {
    /// The user's name, which need not be the one that came with the secret.
    pub name: ShortStr,
    /// The user's tags.
    pub tags: Vec<ShortStr>,
    /// The user as a back end knows them; `None` for an internal user with internal permissions.
    pub identity: Option<Arc<Identity>>,
}

impl Broker {
    /// Returns whether there are back ends beside the cluster's own users.
    pub fn has_login_backends(&self) -> bool {
        !self.services.security().backends.is_empty()
    }

    /// Does as [`Broker::log_in`], and asks the login back ends, too.
    ///
    /// # Errors
    /// The reason for the log.
    pub async fn log_in_by_chain(&self, name: &[u8], secret: &[u8], peer: IpAddr) -> Result<Principal, LoginRefused> {
        let backends = &self.services.security().backends;
        let user = ShortStr::from_bytes(Bytes::copy_from_slice(name)).ok().filter(|_| !secret.is_empty());
        let credentials = user.map(|user| Credentials { user, password: Bytes::copy_from_slice(secret) });
        let admitted = match credentials.filter(|credentials| backends.takes(credentials)) {
            Some(credentials) => {
                self.services
                    .refuse_default_password(secret, peer.to_canonical().is_loopback())
                    .map_err(LoginRefused)?;
                let admitted =
                    self.services.log_in_by_chain(credentials.clone(), peer, None, LoginProtocol::Http).await;
                self.services.attempts().note(LoginProtocol::Http, peer, &credentials.user, admitted.is_ok());
                admitted.map_err(LoginRefused)?
            }
            None => Admitted::Internal(self.log_in(name, secret, peer).await?),
        };
        let (login, name, tags) = match admitted {
            Admitted::Internal(User { name, tags, .. }) => (backends.for_internal(&name, &tags), name, tags),
            Admitted::External(login) => {
                let (name, tags) = (login.identity().name.clone(), self.services.tags_of(login.identity()));
                (Some(login), name, tags)
            }
        };
        Ok(Principal { name, tags, identity: login.map(|login| Arc::clone(login.identity())) })
    }

    /// Returns the user, when the password is right and they may come from that address. Never keeps the calling thread
    /// busy: what takes long is done on others.
    ///
    /// # Errors
    /// The reason for the log. Whoever tries to log in must not be told which it is.
    pub async fn log_in(&self, name: &[u8], password: &[u8], peer: IpAddr) -> Result<User, LoginRefused> {
        let name = ShortStr::from_bytes(Bytes::copy_from_slice(name));
        let name = name.map_err(|_| LoginRefused(LoginError::NameTooLong))?;
        let admitted = self.admitted(&name, password, peer).await;
        self.services.attempts().note(LoginProtocol::Http, peer, &name, admitted.is_ok());
        admitted
    }

    async fn admitted(&self, name: &ShortStr, password: &[u8], peer: IpAddr) -> Result<User, LoginRefused> {
        if password.is_empty() {
            return Err(LoginRefused(LoginError::EmptyPassword));
        }
        self.services.refuse_default_password(password, peer.to_canonical().is_loopback()).map_err(LoginRefused)?;
        let attempt = self.services.attempt(name.clone(), Bytes::copy_from_slice(password), peer);
        let stored = attempt.stored.clone();
        let verdict = self.services.logins().checked(attempt, LoginProtocol::Http).await;
        self.services.admit_checked(name, stored.as_ref(), peer, verdict).map_err(LoginRefused)
    }

    /// Answers a question of another node's [`Broker::learn_logins`].
    ///
    /// # Errors
    /// When the question is invalid.
    pub fn share_logins(&self, question: &[u8]) -> Result<Bytes, LoginSharingError> {
        self.services.logins().share(question, Instant::now())
    }

    /// Copies the logins that another node has cached after `cursor`, and advances it. `ask` takes a question to that
    /// node's [`Broker::share_logins`]. Dropping the future loses no progress.
    ///
    /// # Errors
    /// When there is no valid answer.
    pub async fn learn_logins<F: Future<Output = Result<Bytes, AskError>>>(
        &self,
        cursor: &mut LoginCursor,
        ask: impl FnMut(Vec<u8>) -> F,
    ) -> Result<(), LoginSharingError> {
        self.services.logins().learn(cursor, Instant::now(), ask).await
    }

    /// Removes expired logins from the cache, and renews those of connected clients. Call it every few seconds.
    pub async fn maintain_logins(&self) {
        self.services.logins().maintain(Instant::now()).await;
    }

    /// Returns how many logins there were over each protocol since the node has started.
    pub fn login_counts_by_protocol(&self) -> ByProtocol<LoginCounts> {
        self.services.attempts().by_protocol()
    }

    /// Returns how many logins there were from each source, as far as it is remembered.
    pub fn login_counts_by_source(&self) -> Vec<(LoginSource, LoginCounts)> {
        self.services.attempts().by_source()
    }

    /// Counts logins from zero again.
    pub fn forget_logins(&self) {
        self.services.attempts().forget();
    }

    /// Does the same as [`Broker::log_in`] on the calling thread, which may take tens of milliseconds, remembers nothing
    /// and does not limit guessing.
    pub fn authenticate(&self, name: &[u8], password: &[u8], peer: IpAddr) -> Option<User> {
        let user = self.read_metadata().user(name).cloned();
        let stored = user.as_ref().and_then(|user| user.password.as_ref()).map(passwords::parts);
        // Checked also when there is no such user, so that time does not tell.
        let is_right = auth::check_login(stored, password);
        user.filter(|_| is_right && self.config().loopback_users.allows(name, peer))
    }

    /// Hashes a new password of that user as the settings say, and caches the login with it. An empty password, which nobody can
    /// log in with, is none.
    pub async fn hash_password(&self, user: &ShortStr, password: &[u8]) -> Option<PasswordHash> {
        if password.is_empty() {
            return None;
        }
        let algorithm = self.config().password_hashing;
        let owned = Bytes::copy_from_slice(password);
        let logins = self.services.logins();
        // SCRAM does not show the password, so it could not keep the default one to this machine.
        let loopback = &self.config().loopback_users;
        let takes_scram = !loopback.has_password(password) || loopback.names.contains(user);
        let salted = if algorithm == Algorithm::Argon2id && self.config().has_scram && takes_scram {
            self.services.make_scram_secret().await;
            let salt = self.services.scram_salt(user);
            logins.run(move || auth::hash_password_for_scram(&owned, &salt)).await
        } else {
            logins.run(move || auth::hash_password(algorithm, &owned)).await
        };
        let hash = passwords::to_metadata(algorithm, salted.expect("hashing does not panic"));
        logins.password_set(user, password, &hash, Instant::now());
        Some(hash)
    }
}

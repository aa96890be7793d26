//! Logins through back ends, for all protocols and for HTTP, and the way of Keystone's notifications to all nodes.

use std::{net::IpAddr, sync::Arc, time::Duration};

use auth::Credentials;
use bytes::Bytes;
use identity::{Identity, Login, Question, SuspectLogins};
use metadata::{Command, Machine, PutGlobalParameter, senders::DOUBTS};
use origin::Authority;
use telemetry::TaskKind;
use types::ShortStr;

use super::{LoginError, Services, attempts::LoginProtocol};

/// The shortest time between two changes of metadata that notifications cause, however many come.
const TELL_EACH: Duration = Duration::from_millis(500);

impl Services {
    /// Asks the back ends. `certificate` is the SHA-256 of the one that the client has shown.
    ///
    /// # Errors
    /// The reason for the log.
    pub(crate) async fn log_in_externally(
        &self,
        credentials: &Credentials,
        from: IpAddr,
        certificate: Option<[u8; 32]>,
    ) -> Result<Login, LoginError> {
        let login = self.security().backends.log_in(credentials).await.map_err(LoginError::RefusedByBackends)?;
        let identity = login.identity();
        let (name, backend) = (&identity.name, &identity.backend);
        let (is_internal, can_act) = internal_user(&self.metadata().read(), name);
        let problem = match (identity.has_internal_rights(), is_internal) {
            (true, false) => "has no internal user to take permissions from",
            // Their messages would pass for those of the internal user.
            (false, true) if can_act && identity.authority != Authority::Http => "has the name of an internal user",
            _ if !identity.accepts_certificate(certificate.as_ref()) => "has a token for another client certificate",
            _ if !self.config().loopback_users.allows(name.as_bytes(), from) => "can only connect via localhost",
            _ => return Ok(login),
        };
        Err(LoginError::BackendUser { name: name.clone(), backend: backend.to_string(), problem })
    }

    /// Checks credentials that a back end takes: as those of an internal user first, whom no back end holds up then.
    ///
    /// # Errors
    /// The reason for the log.
    pub(crate) async fn log_in_by_chain(
        &self,
        credentials: Credentials,
        from: IpAddr,
        certificate: Option<[u8; 32]>,
        protocol: LoginProtocol,
    ) -> Result<Admitted, LoginError> {
        let attempt = self.attempt(credentials.user.clone(), credentials.password.clone(), from);
        let mut internal = None;
        if let Some(stored) = &attempt.stored {
            let verdict = self.logins().checked(attempt.clone(), protocol).await;
            match self.admit_checked(&attempt.user, Some(stored), from, verdict) {
                Ok(user) => return Ok(Admitted::Internal(user)),
                Err(error) => internal = Some(error),
            }
        }
        let external = match self.log_in_externally(&credentials, from, certificate).await {
            Ok(login) => return Ok(Admitted::External(login)),
            Err(error) => error,
        };
        if attempt.stored.is_none() {
            // So that the time of a refusal does not tell which internal users there are.
            self.logins().checked(attempt, protocol).await;
        }
        Err(match internal {
            Some(internal) => LoginError::Both(internal.into(), external.into()),
            None => external,
        })
    }

    /// Returns the tags of a back end's user.
    pub(crate) fn tags_of(&self, identity: &Identity) -> Vec<ShortStr> {
        if !identity.has_internal_rights() {
            return identity.tags.clone();
        }
        self.metadata().read().user(identity.name.as_bytes()).map(|user| user.tags.clone()).unwrap_or_default()
    }

    /// Has all nodes check the logins again that a notification of Keystone may concern.
    pub(crate) fn notified(self: &Arc<Self>, body: &[Bytes]) {
        let is_small = body.iter().map(Bytes::len).sum::<usize>() <= SuspectLogins::BODY_BYTES_MAX;
        let Some(suspects) = is_small.then(|| SuspectLogins::of_notification(&body.concat())).flatten() else { return };
        let mut unannounced = self.unannounced_suspects.lock();
        if let Some(unannounced) = &mut *unannounced {
            return unannounced.merge(suspects);
        }
        *unannounced = Some(suspects);
        telemetry::spawn(TaskKind::Background, "suspect-logins", Arc::clone(self).announce_suspects());
    }

    /// Checks the logins again that a node has announced as suspect.
    pub(crate) fn follow_suspects(&self, machine: &Machine) {
        if let Some(Ok((_, suspects))) =
            machine.global_parameter(DOUBTS).map(serde_json::from_str::<(u64, SuspectLogins)>)
        {
            self.security().backends.doubt(&suspects);
        }
    }

    async fn announce_suspects(self: Arc<Self>) {
        while let Some(suspects) = self.take_suspects() {
            // With the number, the same suspects are a change the second time, too.
            let value = serde_json::json!([rand::random::<u64>(), suspects]).to_string();
            let name = ShortStr::from_bytes(DOUBTS.into()).expect("the name is short");
            if self.metadata().propose(Command::PutGlobalParameter(PutGlobalParameter { name, value })).await.is_err() {
                self.security().backends.doubt(&suspects);
            }
            tokio::time::sleep(TELL_EACH).await;
        }
    }

    fn take_suspects(&self) -> Option<SuspectLogins> {
        let mut unannounced = self.unannounced_suspects.lock();
        unannounced.take_if(|suspects| *suspects == SuspectLogins::default());
        unannounced.as_mut().map(std::mem::take)
    }
}

/// Returns whether there is an internal user of that name, and whether it can do anything. One that cannot only carries
/// the limits of the name.
fn internal_user(machine: &Machine, name: &ShortStr) -> (bool, bool) {
    let Some(user) = machine.user(name.as_bytes()) else { return (false, false) };
    let has_permissions =
        || machine.vhosts().any(|vhost| machine.permissions(name.as_bytes(), vhost.name.as_bytes()).is_some());
    (true, user.password.is_some() || !user.tags.is_empty() || has_permissions())
}

/// A client whose credentials are right.
#[derive(Debug)]
pub(crate) enum Admitted {
    Internal(metadata::User),
    External(Login),
}

/// The answers that a connection gets from back ends.
#[derive(Debug)]
pub(crate) enum News {
    /// Its login is decided.
    Login(Result<Admitted, LoginError>),
    /// Its new secret is checked.
    Secret(Result<Login, LoginError>),
    /// The password with which an internal user has logged in again is checked.
    Password(Result<(), LoginError>),
    /// These rights are known now, although the back end's cache may keep a refusal only for a moment.
    Learned(Vec<(Question, bool)>),
    /// It is known now whether the user may enter this virtual host.
    Vhost(ShortStr),
    /// The login with this number has changed.
    Changed(u64, identity::Change),
}

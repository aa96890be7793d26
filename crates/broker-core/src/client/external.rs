//! A connection whose login or rights come from a back end. Tasks ask, and the answers come by mail.

use std::sync::Arc;

use auth::{Access, Credentials, Kind};
use bytes::Bytes;
use futures_util::future::join_all;
use identity::{Change, Identity, Login, Question};
use origin::Authority;
use telemetry::{TaskKind, audit};
use tokio::task::JoinHandle;
use tracing::{info, warn};
use types::ShortStr;

use super::{Client, ClientEvent, login::User};
use crate::{
    metrics,
    services::{
        LoginError,
        external::{Admitted, News},
        mailbox::Mail,
    },
};

/// The part of a connection's state that a back end decides.
#[derive(Debug)]
pub(crate) struct External {
    pub(super) identity: Arc<Identity>,
    pub(super) has_expired: bool,
    /// The questions for whose answers the last check has failed.
    pub(super) unanswered: Vec<Question>,
    /// Set while things are checked again that were allowed before: they stay so until the back end says no.
    pub(super) is_rechecking: bool,
    /// The questions of such checks to which no current answer is known.
    pub(super) doubts: Vec<Question>,
    /// The answers to the last [`Client::learn_rights`]; `None` while they are awaited.
    pub(super) learned: Option<Vec<(Question, bool)>>,
    /// The name for a queue that the server names, kept until the back end has answered about it.
    pub(super) drawn_name: Option<ShortStr>,
    /// The user name that came with the secret.
    claimed: ShortStr,
    /// Tells the news of this login from those of the one before a new secret.
    number: u64,
    watcher: Option<JoinHandle<()>>,
}

impl Drop for External {
    fn drop(&mut self) {
        self.watcher.iter().for_each(JoinHandle::abort);
    }
}

impl Client {
    /// Has the chain of back ends check a login.
    pub(super) fn ask_chain(&self, credentials: Credentials) {
        let (services, from, certificate) = (Arc::clone(&self.services), self.peer.ip(), self.certificate_digest());
        let protocol = self.protocol.counted_as;
        self.mail_later(async move {
            News::Login(services.log_in_by_chain(credentials, from, certificate, protocol).await).into()
        });
    }

    /// Has a new secret checked, if a back end has checked the first. Returns whether it has.
    pub(super) fn ask_about_secret(&self, password: Bytes) -> bool {
        let checked = self.external.as_ref().filter(|external| external.identity.authority != Authority::Internal);
        let Some(external) = checked else { return false };
        let credentials = Credentials { user: external.claimed.clone(), password };
        let (services, from, certificate) = (Arc::clone(&self.services), self.peer.ip(), self.certificate_digest());
        self.mail_later(async move {
            News::Secret(services.log_in_externally(&credentials, from, certificate).await).into()
        });
        true
    }

    /// Returns whether a check has failed only because a back end has not been asked yet.
    pub(crate) fn has_unanswered(&self) -> bool {
        self.external.as_ref().is_some_and(|external| !external.unanswered.is_empty())
    }

    /// Asks the question for whose answer a check has failed, if there is one; `then` comes when the answer is known.
    pub(crate) fn ask_unanswered(&mut self, vhost: ShortStr, then: Mail) -> bool {
        let Some(external) = &mut self.external else { return false };
        let questions = std::mem::take(&mut external.unanswered);
        if questions.is_empty() {
            return false;
        }
        let identity = Arc::clone(&external.identity);
        self.mail_later(async move {
            are_allowed(&identity, &vhost, &questions).await;
            then
        });
        true
    }

    /// Returns whether the client's rights may have to be asked of a service.
    pub fn has_asked_rights(&self) -> bool {
        self.external.as_ref().is_some_and(|external| external.identity.has_asked_rights())
    }

    /// Asks the back end about all rights to these queues, and that to read an exchange, unless it knows them. The answers are
    /// for [`Client::lacks_queue`] and [`Client::lacks_binding`], once the client [has learned](Client::is_learning) them.
    pub fn learn_rights(&mut self, exchange: &ShortStr, queues: [&ShortStr; 2]) {
        let (vhost, Some(external)) = (self.vhost.clone(), &mut self.external) else { return };
        let of_queue = |queue| {
            [Access::Read, Access::Write, Access::Configure]
                .map(|access| Question::resource(access, Kind::Queue, queue))
        };
        let questions =
            queues.into_iter().flat_map(of_queue).chain([Question::resource(Access::Read, Kind::Exchange, exchange)]);
        let (identity, questions) = (Arc::clone(&external.identity), questions.collect::<Vec<_>>());
        let known = |question: &Question| Some((question.clone(), identity.allows(vhost.as_bytes(), question, &[])?));
        external.learned = questions.iter().map(known).collect();
        if external.learned.is_none() {
            self.mail_later(async move {
                let answers =
                    join_all(questions.iter().map(|question| identity.find_out(vhost.as_bytes(), question))).await;
                News::Learned(questions.into_iter().zip(answers).collect()).into()
            });
        }
    }

    /// Returns whether the answers to [`Client::learn_rights`] are still awaited. They come by mail.
    pub fn is_learning(&self) -> bool {
        self.external.as_ref().is_some_and(|external| external.learned.is_none())
    }

    /// Asks the back end about what a recheck has taken for granted. A refusal causes another recheck.
    pub(super) fn ask_doubts(&mut self) {
        let Some(external) = self.external.as_mut().filter(|external| !external.doubts.is_empty()) else { return };
        let (identity, doubts, vhost) =
            (Arc::clone(&external.identity), std::mem::take(&mut external.doubts), self.vhost.clone());
        self.mail_later(async move {
            let has_refusal = !are_allowed(&identity, &vhost, &doubts).await;
            let is_denied = |question| {
                identity.allows(vhost.as_bytes(), question, &[]) == Some(false)
                    && !identity.is_undecided(vhost.as_bytes(), question)
            };
            if has_refusal && doubts.iter().any(is_denied) { Mail::RightsChanged } else { Mail::Wake }
        });
    }

    /// Takes the rights of an identity from now on, and returns its user.
    pub(super) fn assume(&mut self, identity: Arc<Identity>, claimed: ShortStr) -> User {
        let user = self.user_of(&identity);
        self.forget_grants();
        self.external = Some(Box::new(External {
            identity,
            has_expired: false,
            unanswered: Vec::new(),
            is_rechecking: false,
            doubts: Vec::new(),
            learned: Some(Vec::new()),
            drawn_name: None,
            claimed,
            number: self.rights_version,
            watcher: None,
        }));
        user
    }

    /// Does as [`Client::assume`], and hears of changes of the login until the connection ends.
    pub(super) fn follow(&mut self, mut login: Login, claimed: ShortStr) -> User {
        let user = self.assume(Arc::clone(login.identity()), claimed);
        let (mailbox, number) = (Arc::clone(&self.mailbox), self.rights_version);
        let watch = async move {
            let mut goes_on = true;
            while goes_on {
                let change = login.changed().await;
                goes_on = matches!(change, Change::Renewed(_));
                mailbox.push(News::Changed(number, change).into());
            }
        };
        if let Some(external) = &mut self.external {
            external.watcher = Some(telemetry::spawn(TaskKind::Connection, "login-watch", watch));
        }
        user
    }

    fn user_of(&self, identity: &Identity) -> User {
        let is_impersonator = self.services.tags_of(identity).iter().any(|tag| tag == "impersonator");
        User { name: identity.name.clone(), is_impersonator }
    }

    fn certificate_digest(&self) -> Option<[u8; 32]> {
        self.certified.as_ref().map(|certified| certified.digest)
    }

    pub(crate) fn mail_later(&self, mail: impl Future<Output = Mail> + Send + 'static) {
        let mailbox = Arc::clone(&self.mailbox);
        telemetry::spawn(TaskKind::Connection, "login-question", async move { mailbox.push(mail.await) });
    }

    /// Acts on an answer of a back end.
    pub(super) fn on_news(&mut self, news: News) {
        match news {
            News::Login(admitted) => {
                let Some(claimed) = self.login.as_ref().map(|login| login.claimed.clone()) else { return };
                let user = admitted.map(|admitted| match admitted {
                    Admitted::Internal(user) => User::of(&user),
                    Admitted::External(login) => self.follow(login, claimed),
                });
                self.end_login(user);
            }
            News::Secret(login) => self.secret_checked(login),
            News::Password(Ok(())) => self.renew_rights(&ShortStr::EMPTY),
            News::Password(Err(error)) => self.refuse_secret(&error),
            News::Learned(answers) => {
                if let Some(external) = &mut self.external {
                    external.learned = Some(answers);
                }
            }
            News::Vhost(vhost) => self.open(&vhost, self.tuning),
            News::Changed(number, change) => self.login_changed(number, change),
        }
    }

    fn secret_checked(&mut self, login: Result<Login, LoginError>) {
        let Some(old) = &self.external else { return };
        let login = login.and_then(|login| match login.identity() {
            new if (&new.name, &new.backend) == (&old.identity.name, &old.identity.backend) => Ok(login),
            new => Err(LoginError::OtherUser { name: new.name.clone(), backend: new.backend.to_string() }),
        });
        let (user, connection) = (self.user_name().to_string_lossy(), self.id.serial);
        match login {
            Ok(login) => {
                self.user = Some(self.follow(login, old.claimed.clone()));
                info!(user, connection, "secret updated");
                self.emit(ClientEvent::RightsChanged);
                self.emit(ClientEvent::SecretUpdated);
            }
            Err(error) => self.refuse_secret(&error),
        }
    }

    fn refuse_secret(&mut self, error: &LoginError) {
        let (user, reason) = (self.user_name().to_string_lossy(), error.to_string());
        warn!(user, connection = self.id.serial, reason, "new secret refused");
        audit::login_refused(&self.who(), "update-secret", &reason);
        metrics::client_error();
        self.emit(ClientEvent::SecretRefused(None));
    }

    fn login_changed(&mut self, number: u64, change: Change) {
        let (user, connection) = (self.user_name().to_string_lossy(), self.id.serial);
        let Some(external) = self.external.as_mut().filter(|external| external.number == number) else { return };
        match change {
            Change::Renewed(identity) => {
                external.identity = Arc::clone(&identity);
                self.user = Some(self.user_of(&identity));
            }
            Change::Expired => {
                external.has_expired = true;
                info!(user, connection, "token expired, the client is refused until it updates its secret");
            }
            Change::Revoked(reason) => {
                external.has_expired = true;
                warn!(user, connection, reason, "login revoked, closing the connection");
                audit::access_refused(&self.who(), &reason);
                self.emit(ClientEvent::ForceClose(format!("the login of user '{user}' is revoked")));
            }
        }
        self.forget_grants();
        self.emit(ClientEvent::RightsChanged);
    }
}

/// Asks a back end until it refuses. A refusal is cached only briefly, so it has to be acted on at once.
async fn are_allowed(identity: &Identity, vhost: &ShortStr, questions: &[Question]) -> bool {
    /// Half of the requests that a back end takes at once.
    const AT_ONCE: usize = 8;
    for some in questions.chunks(AT_ONCE) {
        let answers = join_all(some.iter().map(|question| identity.find_out(vhost.as_bytes(), question))).await;
        if answers.contains(&false) {
            return false;
        }
    }
    true
}

//! Who a client is: the ways in which it may say so, and how its login ends.
//!
//! The client hears the same of every refusal. The reason is in the log.

use std::{sync::Arc, time::Instant};

use auth::{Credentials, Mechanism};
use bytes::{BufMut, Bytes, BytesMut};
use identity::Identity;
use metadata::PasswordHash;
use telemetry::audit;
use types::{FieldTable, ShortStr};

use super::{Client, ClientEvent, scram::Scram};
use crate::{
    listing::encoded,
    metrics,
    services::{
        LoginError,
        logins::{Asker, Verdict},
    },
};

/// The name in listings and stamps of a link that has no user.
const LINK_USER: ShortStr = ShortStr::from_static("quorate-link");

/// An authenticated user.
#[derive(Clone, Debug)]
pub(crate) struct User {
    /// The login name.
    pub(crate) name: ShortStr,
    /// May set any `user_id` in its messages.
    pub(crate) is_impersonator: bool,
}

impl User {
    /// Makes a user out of what metadata has of them.
    pub(crate) fn of(user: &metadata::User) -> Self {
        User { name: user.name.clone(), is_impersonator: user.has_tag("impersonator") }
    }
}

/// A login that is not decided.
#[derive(Debug)]
pub(crate) struct Login {
    client_properties: FieldTable,
    /// Whom the client claims to be; empty until it says so.
    pub(super) claimed: ShortStr,
    /// The hash with which its password is compared.
    pub(super) stored: Option<PasswordHash>,
    /// How far SCRAM is, if the client has chosen that.
    pub(super) scram: Option<Scram>,
}

impl Client {
    /// Begins a login with a SASL mechanism that the protocol has offered, and its initial response.
    pub fn log_in(&mut self, mechanism: &ShortStr, response: &Bytes, client_properties: &FieldTable) {
        self.begin_login(mechanism.compact(), client_properties);
        match Mechanism::parse(mechanism.as_bytes()) {
            Some(Mechanism::Plain) => {
                self.check_credentials(auth::parse_plain(response).map_err(LoginError::malformed));
            }
            Some(Mechanism::AmqPlain) => self.check_credentials(amqplain(response)),
            Some(Mechanism::ChallengeResponse) => match auth::user_name(response) {
                Ok(user) => {
                    self.claim(&user);
                    self.emit(ClientEvent::Challenge(Bytes::from_static(auth::CHALLENGE)));
                }
                Err(error) => self.end_login(Err(LoginError::malformed(error))),
            },
            Some(Mechanism::Anonymous) => {
                let user = self.services.config().anonymous_user.clone();
                self.admit(user.ok_or(LoginError::NoAnonymousUser));
            }
            Some(Mechanism::External) => {
                let user = self.certified_user();
                self.admit(user);
            }
            Some(Mechanism::ScramSha256) => self.begin_scram(response),
            None => {
                self.end_login(Err(LoginError::UnknownMechanism(mechanism.compact())));
            }
        }
    }

    /// Begins a login with a password, for a protocol without SASL. It counts as the mechanism PLAIN.
    pub fn log_in_with_password(&mut self, user: &[u8], password: Bytes, client_properties: &FieldTable) {
        self.begin_login(ShortStr::from_static("PLAIN"), client_properties);
        let user = ShortStr::from_bytes(Bytes::copy_from_slice(user)).map_err(LoginError::malformed);
        self.check_credentials(user.map(|user| Credentials { user, password }));
    }

    /// Logs in a client that has proved to hold a CURVE key. `user` is the one for whom that key is registered, or else
    /// the reason for the log.
    pub fn log_in_with_key(&mut self, user: Result<ShortStr, String>, client_properties: &FieldTable) {
        self.begin_login(ShortStr::from_static("CURVE"), client_properties);
        self.admit(user.map_err(LoginError::UnknownKey));
    }

    fn begin_login(&mut self, mechanism: ShortStr, client_properties: &FieldTable) {
        self.mechanism = mechanism;
        self.note_name(client_properties);
        let client_properties = client_properties.clone();
        self.login = Some(Box::new(Login { client_properties, claimed: ShortStr::EMPTY, stored: None, scram: None }));
    }

    /// Logs a client in whose user was checked elsewhere.
    pub(crate) fn log_in_as(
        &mut self,
        user: &ShortStr,
        identity: Option<Arc<Identity>>,
        client_properties: &FieldTable,
    ) {
        self.begin_login(ShortStr::from_static("PLAIN"), client_properties);
        self.is_of_api = true;
        match identity.map(|identity| self.assume(identity, user.clone())) {
            Some(user) => self.end_login(Ok(user)),
            None => self.admit(Ok(user.clone())),
        }
    }

    /// Logs in the local end of a shovel or a federation link. It has the rights of an internal user, or without one all
    /// rights. An administrator's link may forward the `user_id` of others.
    pub fn log_in_for_link(&mut self, user: Option<&ShortStr>, client_properties: &FieldTable) {
        let Some(name) = user else {
            self.describe(client_properties);
            (self.has_all_rights, self.is_of_api) = (true, true);
            self.services.registry().exempt(self.id.serial);
            self.user = Some(User { name: LINK_USER, is_impersonator: true });
            return self.emit(ClientEvent::LoggedIn);
        };
        self.log_in_as(name, None, client_properties);
        let machine = self.services.metadata().read();
        if let (Some(user), Some(stored)) = (&mut self.user, machine.user(name.as_bytes())) {
            user.is_impersonator |= stored.has_tag("administrator");
        }
    }

    /// Continues a login with the response to a [`ClientEvent::Challenge`].
    pub fn respond(&mut self, response: &[u8]) {
        if let Some(scram) = self.login.as_mut().and_then(|login| login.scram.take()) {
            return self.continue_scram(scram, response);
        }
        let user = self.login.as_ref().map_or(ShortStr::EMPTY, |login| login.claimed.clone());
        match auth::challenged_password(response) {
            Ok(password) => self.check_credentials(Ok(Credentials { user, password })),
            Err(error) => {
                let why = error.to_string();
                self.note_refused(&user, &why);
                self.emit(ClientEvent::MalformedResponse(why));
            }
        }
    }

    /// Has the password checked. Unless that is quickly done, the verdict comes by mail.
    fn check_credentials(&mut self, credentials: Result<Credentials, LoginError>) {
        let Credentials { user, password } = match credentials {
            Ok(credentials) => credentials,
            Err(why) => return self.end_login(Err(why)),
        };
        self.claim(&user);
        if password.is_empty() {
            return self.end_login(Err(LoginError::EmptyPassword));
        }
        let is_local = self.peer.ip().to_canonical().is_loopback() && !self.is_relayed;
        if let Err(why) = self.services.refuse_default_password(&password, is_local) {
            return self.end_login(Err(why));
        }
        let credentials = Credentials { user, password };
        let backends = &self.services.security().backends;
        if backends.takes(&credentials) || (credentials.user.is_empty() && !backends.is_empty()) {
            return self.ask_chain(credentials);
        }
        let attempt = self.services.attempt(credentials.user, credentials.password, self.peer.ip());
        if let Some(login) = &mut self.login {
            login.stored.clone_from(&attempt.stored);
        }
        let asker = Asker::Connection(Arc::downgrade(&self.mailbox));
        if let Some(verdict) = self.services.logins().check(attempt, self.protocol.counted_as, asker, Instant::now()) {
            self.login_checked(verdict);
        }
    }

    /// Ends the login of a client whose password was checked.
    pub(crate) fn login_checked(&mut self, verdict: Verdict) {
        // Without a login the client has gone meanwhile.
        let Some(login) = &self.login else { return };
        let user = self.services.admit_checked(&login.claimed, login.stored.as_ref(), self.peer.ip(), verdict);
        if let (Verdict::Right(credentials), Ok(_)) = (verdict, &user) {
            self.services.logins().client_came(credentials);
            self.credentials = Some(credentials);
        }
        self.end_login(user.map(|user| User::of(&user)));
    }

    /// Lets a client in that needs no password to be that user.
    fn admit(&mut self, user: Result<ShortStr, LoginError>) {
        let admitted = user.and_then(|name| {
            self.claim(&name);
            self.services.admit(&name, self.peer.ip())
        });
        self.end_login(admitted.map(|user| User::of(&user)));
    }

    /// Returns the user whom the client's certificate names.
    fn certified_user(&self) -> Result<ShortStr, LoginError> {
        let secured = self.secured.as_ref().ok_or(LoginError::NoTls)?;
        let certificate = secured.certificate.as_ref().ok_or(LoginError::NoCertificate)?;
        let subject = &certificate.subject;
        let missing = || LoginError::NoCertificateName(subject.clone());
        let name = certificate.login_name.as_ref().filter(|name| !name.is_empty()).ok_or_else(missing)?;
        ShortStr::copy_from(name).map_err(|_| LoginError::CertificateNameTooLong(subject.clone()))
    }

    pub(super) fn claim(&mut self, user: &ShortStr) {
        if let Some(login) = &mut self.login {
            login.claimed = user.compact();
        }
    }

    pub(super) fn end_login(&mut self, verdict: Result<User, LoginError>) {
        let Some(login) = self.login.take() else { return };
        let Login { client_properties, claimed, .. } = *login;
        let is_refused =
            |user: &User| self.is_relayed && self.services.config().loopback_users.names.contains(&user.name);
        match verdict.and_then(|user| if is_refused(&user) { Err(LoginError::NotLocal(user.name)) } else { Ok(user) }) {
            Ok(user) => {
                self.authorize_by_backend(&user.name);
                self.tell_login(&user.name, &self.mechanism, None);
                self.services.attempts().note(self.protocol.counted_as, self.peer.ip(), &user.name, true);
                metrics::logged_in();
                audit::logged_in(&self.who_as(&user.name), &self.mechanism.to_string_lossy());
                self.user = Some(user);
                self.client_properties = encoded(&client_properties);
                self.emit(ClientEvent::LoggedIn);
            }
            Err(why) => {
                self.note_refused(&claimed, &why.to_string());
                self.emit(ClientEvent::LoginRefused);
            }
        }
    }

    /// Lets a back end decide what an internal user may do, if the settings say so.
    fn authorize_by_backend(&mut self, name: &ShortStr) {
        if self.external.is_some() || self.services.security().backends.is_empty() {
            return;
        }
        let tags = self.services.metadata().read().user(name.as_bytes()).map(|user| user.tags.clone());
        if let Some(login) = self.services.security().backends.for_internal(name, &tags.unwrap_or_default()) {
            self.follow(login, name.clone());
        }
    }

    fn note_refused(&mut self, claimed: &ShortStr, why: &str) {
        self.login = None;
        self.tell_login(claimed, &self.mechanism, Some(why));
        self.services.attempts().note(self.protocol.counted_as, self.peer.ip(), claimed, false);
        audit::login_refused(&self.who_as(claimed), &self.mechanism.to_string_lossy(), why);
        metrics::login_refused();
        self.log_refused(claimed, why);
    }

    /// Notes that the client is gone. It may come back soon.
    pub(crate) fn forget_login(&mut self) {
        self.login = None;
        if let Some(credentials) = self.credentials.take() {
            self.services.logins().client_left(credentials, Instant::now());
        }
    }
}

fn amqplain(response: &Bytes) -> Result<Credentials, LoginError> {
    let fields = table_without_length(response)?;
    auth::amqplain_credentials(&fields).map_err(LoginError::malformed)
}

/// AMQPLAIN's response is a field table without the length in front.
fn table_without_length(fields: &Bytes) -> Result<FieldTable, LoginError> {
    let mut table = BytesMut::with_capacity(4 + fields.len());
    // A frame holds it, so it is far below 4 GiB.
    table.put_u32(u32::try_from(fields.len()).unwrap_or(u32::MAX));
    table.put_slice(fields);
    message::field_table::decode(&mut table.freeze()).map_err(LoginError::malformed)
}

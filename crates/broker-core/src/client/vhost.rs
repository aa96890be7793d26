//! Which virtual host a client enters, and what it may do there when its secret is renewed.

use std::sync::Arc;

use bytes::Bytes;
use tracing::info;
use types::ShortStr;

use super::{Client, ClientEvent, login::User};
use crate::{
    failure::Failure,
    listing::{Login, Tuning},
    metrics,
    services::external::News,
};

impl Client {
    /// Opens a virtual host for a client that has logged in. `tuning` is shown to operators.
    pub fn open(&mut self, vhost: &ShortStr, tuning: Tuning) {
        self.tuning = tuning;
        let admitted = match self.check_vhost(vhost) {
            Ok(()) if self.has_all_rights => Ok(true),
            Ok(()) => self.admit_connection(vhost),
            Err(failure) => Err(failure),
        };
        match admitted {
            Ok(false) => {}
            Ok(true) => {
                self.reported.login = None;
                self.vhost = vhost.compact();
                self.is_open = true;
                self.services.opened(self.id, &self.user_name(), &self.vhost);
                self.listing.note_login(Login {
                    user: self.user_name(),
                    vhost: self.vhost.clone(),
                    mechanism: self.mechanism.clone(),
                    properties: self.client_properties.clone(),
                    tuning,
                });
                self.emit(ClientEvent::Opened);
                self.tell_connection_created();
                self.log_connected();
            }
            Err(_) if self.ask_unanswered(vhost.clone(), News::Vhost(vhost.clone()).into()) => {}
            Err(failure) => {
                metrics::client_error();
                self.log_refused(&self.user_name(), &failure.text);
                self.emit(ClientEvent::OpenRefused(failure));
            }
        }
    }

    /// Replaces the client's secret, and looks up its rights anew. As in RabbitMQ, the secret of an internal user is
    /// not checked: it was only needed to log in.
    pub fn update_secret(&mut self, secret: Bytes, reason: &ShortStr) {
        if !self.ask_about_secret(secret) {
            self.renew_rights(reason);
        }
    }

    /// Does as [`Client::update_secret`] for a protocol in which the client logs in again, so a password has to be right.
    pub fn log_in_again(&mut self, secret: Bytes) {
        if self.ask_about_secret(secret.clone()) {
            return;
        }
        let (services, from, protocol) = (Arc::clone(&self.services), self.peer.ip(), self.protocol.counted_as);
        let attempt = services.attempt(self.user_name(), secret, from);
        self.mail_later(async move {
            let (name, stored) = (attempt.user.clone(), attempt.stored.clone());
            let verdict = services.logins().checked(attempt, protocol).await;
            News::Password(services.admit_checked(&name, stored.as_ref(), from, verdict).map(drop)).into()
        });
    }

    /// Looks up the rights of an internal user anew.
    pub(super) fn renew_rights(&mut self, reason: &ShortStr) {
        let name = self.user_name();
        let user = {
            let machine = self.services.metadata().read();
            machine.user(name.as_bytes()).map(User::of)
        };
        let Some(user) = user else {
            metrics::client_error();
            return self.emit(ClientEvent::SecretRefused(None));
        };
        self.user = Some(user);
        self.forget_grants();
        let vhost = self.vhost.clone();
        self.set_rechecking(true);
        let entered = self.check_vhost_access(&vhost);
        self.set_rechecking(false);
        if let Err(failure) = entered {
            metrics::client_error();
            return self.emit(ClientEvent::SecretRefused(Some(failure)));
        }
        let (user, reason) = (name.to_string_lossy(), reason.to_string_lossy());
        info!(user, connection = self.id.serial, reason, "secret updated");
        self.emit(ClientEvent::RightsChanged);
        self.emit(ClientEvent::SecretUpdated);
    }

    fn check_vhost(&mut self, vhost: &ShortStr) -> Result<(), Failure> {
        if !self.has_all_rights {
            self.check_node_limit()?;
        }
        // Nothing tells a stranger whether the virtual host exists, or how full it is.
        let is_there = self.services.metadata().read().vhost(vhost.as_bytes()).is_some();
        if is_there || !self.monitors() {
            self.check_vhost_access(vhost)?;
        }
        let machine = self.services.metadata().read();
        let Some(found) = machine.vhost(vhost.as_bytes()) else {
            return Err(Failure::not_allowed(format!("vhost {vhost} not found")));
        };
        if self.has_all_rights {
            return Ok(());
        }
        self.check_vhost_limit(found)?;
        self.check_user_limit(&machine)
    }
}

//! Which virtual host a client enters, and what it may do there when its secret is renewed.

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
        if self.ask_about_secret(secret) {
            return;
        }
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
        {
            let machine = self.services.metadata().read();
            let Some(found) = machine.vhost(vhost.as_bytes()) else {
                return Err(Failure::not_allowed(format!("vhost {vhost} not found")));
            };
            if self.has_all_rights {
                return Ok(());
            }
            self.check_vhost_limit(found)?;
            self.check_user_limit(&machine)?;
        }
        self.check_vhost_access(vhost)
    }
}

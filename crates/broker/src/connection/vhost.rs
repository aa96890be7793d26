//! Which virtual host a client enters, and what it may do there when its secret is renewed.

use amqp_connection::Connection;
use tracing::info;
use types::ShortStr;

use super::{login::User, shared::Shared};
use crate::{failure::Failure, metrics, services::external::News};

impl Shared {
    /// Opens a virtual host for the client.
    pub(crate) fn open(&mut self, conn: &mut Connection, vhost: &ShortStr) {
        match self.check_vhost(vhost) {
            Ok(()) => {
                self.vhost = vhost.compact();
                self.is_open = true;
                self.services.opened(self.id, &self.user_name(), &self.vhost);
                self.note_login(conn);
                conn.open_ok();
                self.tell_connection_created();
                self.log_connected();
            }
            Err(_) if self.ask_unanswered(vhost.clone(), News::Vhost(vhost.clone()).into()) => {}
            Err(failure) => {
                metrics::client_error();
                self.log_refused(&self.user_name(), &failure.text);
                let open = amqp_codec::methods::connection::Open::INFO;
                conn.hard_error(failure.code, &failure.text, open.class_id, open.method_id);
            }
        }
    }

    /// Looks up anew what the user may do, on `connection.update-secret`. As with RabbitMQ's own users the secret
    /// itself is not checked: it was only needed to log in. Returns whether the connection goes on.
    pub(crate) fn update_secret(&mut self, conn: &mut Connection, reason: &ShortStr) -> bool {
        let name = self.user_name();
        let user = {
            let machine = self.services.metadata().read();
            machine.user(name.as_bytes()).map(User::of)
        };
        let Some(user) = user else {
            metrics::client_error();
            conn.update_secret_refused();
            return false;
        };
        self.user = Some(user);
        self.forget_grants();
        let vhost = self.vhost.clone();
        self.set_rechecking(true);
        let entered = self.check_vhost_access(&vhost);
        self.set_rechecking(false);
        if let Err(failure) = entered {
            metrics::client_error();
            let update = amqp_codec::methods::connection::UpdateSecret::INFO;
            conn.hard_error(failure.code, &failure.text, update.class_id, update.method_id);
            return false;
        }
        let (user, reason) = (name.to_string_lossy(), reason.to_string_lossy());
        info!(user, connection = self.id.serial, reason, "secret updated");
        true
    }

    fn check_vhost(&mut self, vhost: &ShortStr) -> Result<(), Failure> {
        self.check_node_limit()?;
        {
            let machine = self.services.metadata().read();
            let Some(found) = machine.vhost(vhost.as_bytes()) else {
                return Err(Failure::not_allowed(format!("vhost {vhost} not found")));
            };
            self.check_vhost_limit(found)?;
            self.check_user_limit(&machine)?;
        }
        self.check_vhost_access(vhost)
    }
}

//! What operators read of clients: one line when one has connected, one when it is refused, one when it is gone.
//!
//! What a client says of itself is written as quoted text, so that it cannot look like a line of its own.

use telemetry::audit::Who;
use tracing::{debug, info, warn};
use types::{FieldTable, FieldValue, ShortStr};

use super::Client;
use crate::services::attempts::LoginProtocol;

impl Client {
    /// Notes what the client calls its connection, if anything.
    pub(crate) fn note_name(&mut self, client_properties: &FieldTable) {
        let name = client_properties.get("connection_name").and_then(FieldValue::as_str);
        self.connection_name = name.map(ShortStr::truncated);
    }

    /// Writes to the log that the client has entered its virtual host.
    pub(crate) fn log_connected(&self) {
        let user = self.user_name().to_string_lossy();
        let (name, vhost) = (self.logged_name(), self.vhost.to_string_lossy());
        let (remote, connection) = (self.peer, self.id.serial);
        info!(user, connection_name = name, %remote, vhost, connection, "client connected");
    }

    /// Writes to the log that the client may not log in, or not enter its virtual host. `user` is whom it claims to be.
    pub(crate) fn log_refused(&mut self, user: &ShortStr, reason: &str) {
        self.is_refused = true;
        let (user, name) = (user.to_string_lossy(), self.logged_name());
        warn!(user, connection_name = name, remote = %self.peer, connection = self.id.serial, reason, "client refused");
    }

    /// Returns whom the audit log names: the user who has logged in, and from where.
    pub(crate) fn who(&self) -> Who {
        self.who_as(&self.user_name())
    }

    /// Returns the same for a client that claims to be that user.
    pub(super) fn who_as(&self, user: &ShortStr) -> Who {
        let who = Who::amqp(user.as_bytes(), self.peer);
        match self.protocol.counted_as {
            LoginProtocol::Amqp | LoginProtocol::Amqp10 | LoginProtocol::Stream | LoginProtocol::Http => who,
            other => who.speaking(other.as_str()),
        }
    }

    fn logged_name(&self) -> Option<String> {
        self.connection_name.as_ref().map(ShortStr::to_string_lossy)
    }

    /// Logs that the client is gone, unless its refusal is logged already. `is_fault`: the client or its network has
    /// done something wrong, as opposed to somebody having ended the connection.
    pub fn log_end(&self, reason: &str, is_fault: bool) {
        let (remote, connection) = (self.peer, self.id.serial);
        let name = self.logged_name();
        if self.is_open {
            let (user, vhost) = (self.user_name().to_string_lossy(), self.vhost.to_string_lossy());
            if is_fault {
                warn!(user, connection_name = name, %remote, vhost, connection, reason, "client disconnected");
            } else {
                info!(user, connection_name = name, %remote, vhost, connection, reason, "client disconnected");
            }
        } else if is_fault && !self.is_refused {
            warn!(connection_name = name, %remote, connection, reason, "client refused");
        } else {
            // Load balancers probe the port every few seconds.
            debug!(
                connection_name = name, %remote, connection, reason,
                "client disconnected before its login was complete"
            );
        }
    }
}

//! Chooses the shared connection on which a link gets its channel.

use std::{
    fmt,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;

use super::connection::Connection;
use crate::{run::Link, spec::Role, store::Owner, uri::Uri};

/// The shared connections of a node.
#[derive(Default)]
pub(crate) struct Pool {
    connections: Mutex<Vec<(Key, Weak<Connection>)>>,
}

/// What links must have in common to share a connection.
#[derive(PartialEq)]
struct Key {
    /// The virtual host that defines the links, and to whose memory the connection counts.
    vhost: String,
    /// A broker that blocks publishers stops reading their connection, and would miss a consumer's acknowledgements.
    role: Role,
    owner: Owner,
    /// Some logins are only for administrators, which is checked when connecting.
    is_administrator: bool,
    uris: Arc<[Uri]>,
}

impl Pool {
    /// Returns a connection that is logging in or has a free channel. Starts one if there is none.
    pub(super) fn connection(&self, link: &Link, role: Role) -> Arc<Connection> {
        let key = Key {
            vhost: link.id.vhost.clone(),
            role,
            owner: link.start.owner.clone(),
            is_administrator: link.start.owner.is_administrator(&link.node.broker.read_metadata()),
            uris: Arc::clone(&link.spec.endpoint(role).uris),
        };
        let mut connections = self.connections.lock();
        for (other, connection) in connections.iter() {
            if *other == key
                && let Some(connection) = connection.upgrade()
                && connection.channels.lock().may_have_room()
            {
                return connection;
            }
        }
        connections.retain(|(_, connection)| connection.strong_count() > 0);
        let connection = Connection::start(link.clone(), role);
        connections.push((key, Arc::downgrade(&connection)));
        connection
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool").finish_non_exhaustive()
    }
}

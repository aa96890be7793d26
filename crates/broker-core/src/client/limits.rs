//! How many connections and channels there may be: of the node, of a virtual host, of a user.
//!
//! Those of virtual hosts and users hold for all nodes together. A node hears of the others' clients a moment later, so
//! clients that come to several nodes at once can exceed them, as they can with RabbitMQ.
//!
//! The links of an operator are exempt, so that a migration locks no application out.

use metadata::{Machine, UserLimit, Vhost, VhostLimit};

use super::Client;
use crate::{failure::Failure, services::usage::Usage};

impl Client {
    /// Refuses with 530 a connection that the node may not have.
    pub(crate) fn check_node_limit(&self) -> Result<(), Failure> {
        let Some(limit) = self.services.config().connections_max else { return Ok(()) };
        // This one is counted.
        if self.services.registry().count().saturating_sub(self.services.registry().count_exempt()) <= limit {
            return Ok(());
        }
        Err(Failure::overload(format!("connection refused: node connection limit ({limit}) is reached")))
    }

    /// Refuses with 530 one more connection than a virtual host may have.
    pub(crate) fn check_vhost_limit(&self, vhost: &Vhost) -> Result<(), Failure> {
        let Some(limit) = vhost.limits.in_force(VhostLimit::MaxConnections) else { return Ok(()) };
        if self.services.usage(Usage::VhostConnections(&vhost.name)) < limit {
            return Ok(());
        }
        let (vhost, user) = (&vhost.name, self.user_name());
        Err(Failure::overload(format!(
            "access to vhost '{vhost}' refused for user '{user}': connection limit ({limit}) is reached"
        )))
    }

    /// Refuses with 530 one more connection than the user may have.
    pub(crate) fn check_user_limit(&self, machine: &Machine) -> Result<(), Failure> {
        let Some(limit) = self.user_limit(machine, UserLimit::MaxConnections) else { return Ok(()) };
        let user = self.user_name();
        if self.services.usage(Usage::UserConnections(&user)) < limit {
            return Ok(());
        }
        Err(Failure::overload(format!(
            "connection refused for user '{user}': user connection limit ({limit}) is reached"
        )))
    }

    /// Refuses with 530 one more channel than the user or the node may have.
    pub(crate) fn check_channel_limits(&self) -> Result<(), Failure> {
        if self.has_all_rights {
            return Ok(());
        }
        let config = self.services.config();
        if let Some(limit) = config.channels_max
            && self.services.registry().count_channels().saturating_sub(self.services.registry().count_exempt())
                >= limit
        {
            let node = &config.node_name;
            return Err(Failure::not_allowed(format!(
                "number of channels opened on node '{node}' has reached the maximum allowed limit of ({limit})"
            )));
        }
        let limit = self.user_limit(&self.services.metadata().read(), UserLimit::MaxChannels);
        let user = self.user_name();
        match limit {
            Some(limit) if self.services.usage(Usage::UserChannels(&user)) >= limit => {
                Err(Failure::not_allowed(format!(
                    "number of channels opened for user '{user}' has reached the maximum allowed user limit of ({limit})"
                )))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn user_limit(&self, machine: &Machine, limit: UserLimit) -> Option<u64> {
        machine.user(self.user_name().as_bytes())?.limits.in_force(limit)
    }
}

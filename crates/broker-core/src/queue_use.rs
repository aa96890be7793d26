//! Finds a queue for somebody who wants to use it. AMQP and the HTTP API both ask here, so they allow the same.

use auth::Access;
use identity::Question;
use metadata::{ConnectionId, Machine, Queue, Refusal, Resource, subscriptions};
use types::ShortStr;

use crate::{Failure, Security, failure};

/// What somebody wants to do with a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueUse {
    /// Look at its messages.
    Browse,
    /// Consume, get, search or move its messages, or move others into it.
    Take,
    /// Drop its messages.
    Purge,
    /// Delete or pause it, or have it forget its keys.
    Control,
}

/// Who wants to use a queue.
#[derive(Clone, Copy, Debug)]
pub struct QueueUser {
    /// `None` for a caller of the HTTP API.
    pub connection: Option<ConnectionId>,
    /// Set for a user with the tag `administrator`.
    pub is_administrator: bool,
}

impl QueueUse {
    /// Returns the permission that it needs on the queue.
    pub fn access(self) -> Access {
        if self == QueueUse::Control { Access::Configure } else { Access::Read }
    }

    /// Returns the further rights that [`QueueUse::Control`] needs: ending another device's session takes those to all topics.
    pub fn rights_to_control(security: &Security, name: &ShortStr) -> Vec<Question> {
        if !subscriptions::is_session(name.as_bytes()) {
            return Vec::new();
        }
        vec![Question::Topic(Access::Read, security.mqtt_exchange.clone(), ShortStr::from_static("#"))]
    }

    /// Returns the queue, for a user whose permissions were checked.
    ///
    /// # Errors
    /// When it does not exist, is exclusive to another connection, or belongs to the broker.
    pub fn find<'a>(
        self,
        machine: &'a Machine,
        vhost: &ShortStr,
        name: &ShortStr,
        user: QueueUser,
    ) -> Result<&'a Queue, Failure> {
        let refused = |refusal: fn(Resource) -> Refusal| Failure::from_metadata(&refusal(Resource::queue(vhost, name)));
        let queue = machine.queue(vhost.as_bytes(), name.as_bytes()).ok_or_else(|| refused(Refusal::NotFound))?;
        // An operator has to be able to clear up after a client.
        let is_operator = user.is_administrator && user.connection.is_none() && self != QueueUse::Take;
        if queue.is_locked_for(user.connection.unwrap_or_default()) && !is_operator {
            return Err(refused(Refusal::Locked));
        }
        match self {
            _ if !queue.is_state() => Ok(queue),
            // A purge leaves its contents alone.
            QueueUse::Purge => Ok(queue),
            QueueUse::Control if user.is_administrator => Ok(queue),
            QueueUse::Control => Err(Failure::access_refused(format!(
                "{} has the retained messages and sessions of MQTT, and only an administrator may delete it",
                failure::queue(name, vhost)
            ))),
            QueueUse::Browse | QueueUse::Take => Err(Failure::exclusive_use(name, vhost)),
        }
    }
}

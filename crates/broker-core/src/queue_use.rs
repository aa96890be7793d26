//! Finds a queue for somebody who wants to use it. AMQP and the HTTP API both ask here, so they allow the same.

use auth::Access;
use identity::Question;
use metadata::{ConnectionId, Destination, Machine, Queue, Refusal, Resource, subscriptions};
use types::ShortStr;

use crate::{Failure, Security, failure};

/// The binding key that matches every topic.
pub const ALL_TOPICS: ShortStr = ShortStr::from_static("#");

/// With more subscriptions, only the right to all topics counts. That bounds the work of a check.
const CHECKED_MAX: usize = 128;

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

    /// Returns the further rights that [`QueueUse::Control`] needs. A queue of MQTT takes those to the topics that it
    /// subscribes to, or to all topics if it has no subscriptions or very many.
    pub fn rights_to_control(
        machine: &Machine,
        security: &Security,
        vhost: &ShortStr,
        name: &ShortStr,
    ) -> Vec<Question> {
        let is_of_mqtt = subscriptions::is_session(name.as_bytes())
            || name.as_bytes().starts_with(subscriptions::SHARE_PREFIX.as_bytes());
        let Some(queue) = machine.queue(vhost.as_bytes(), name.as_bytes()).filter(|_| is_of_mqtt) else {
            return Vec::new();
        };
        let (exchange, destination) = (&security.mqtt_exchange, Destination::Queue(queue.id));
        let bindings = machine.bindings_between(vhost.as_bytes(), exchange, &destination);
        let mut keys: Vec<ShortStr> =
            bindings.take(CHECKED_MAX + 1).map(|binding| binding.routing_key.clone()).collect();
        if keys.is_empty() || keys.len() > CHECKED_MAX {
            keys = vec![ALL_TOPICS];
        }
        keys.into_iter().map(|key| Question::Topic(Access::Read, exchange.clone(), key)).collect()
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

//! Events: what happens in the cluster, as messages to `amq.rabbitmq.event` in the first virtual host, as RabbitMQ's
//! event exchange has them. What happens on a node is told by that node, what happens to metadata by the node that
//! leads the first shard group. Nothing is made unless a queue is bound for it.

mod changes;
mod fields;

use std::collections::BTreeMap;

use bytes::Bytes;
use message::{BasicProperties, PERSISTENT};
use metadata::{Machine, PasswordHash};
use parking_lot::Mutex;
use replication::clock;
use types::{FieldValue, ShortStr};

pub(crate) use self::{
    changes::{milliseconds, tell_alarm},
    fields::Fields,
};
use crate::{
    names::{EVENT_EXCHANGE as EXCHANGE, EVENT_VHOST as VHOST},
    services::{Services, announcer::Target},
};

/// What has to be remembered to tell one change from another.
#[derive(Debug, Default)]
pub(crate) struct Events {
    users: Mutex<BTreeMap<ShortStr, Known>>,
}

/// A user as last seen.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Known {
    password: Option<PasswordHash>,
    tags: Vec<ShortStr>,
}

impl Events {
    /// Starts anew from the whole of metadata.
    pub(crate) fn rebuild(&self, machine: &Machine) {
        let users = machine.users().map(|user| (user.name.clone(), Known::of(user)));
        *self.users.lock() = users.collect();
    }
}

impl Known {
    fn of(user: &metadata::User) -> Self {
        Known { password: user.password.clone(), tags: user.tags.clone() }
    }
}

impl Services {
    /// Publishes an event, once there are groups.
    pub(crate) fn tell(&self, event: &'static str, describe: impl FnOnce(&mut Fields)) {
        let Some(backend) = self.attached() else { return };
        let routing_key = &Bytes::from_static(event.as_bytes());
        let target = Target { vhost: &VHOST, exchange: &EXCHANGE, routing_key };
        self.announcer().publish(backend, target, &[Bytes::new()], || {
            let now = clock::now();
            let mut fields = Fields::default();
            describe(&mut fields);
            fields.push("timestamp_in_ms", FieldValue::I64(i64::try_from(now.0).unwrap_or(i64::MAX)));
            let headers = Some(fields.into_table());
            let (delivery_mode, timestamp) = (Some(PERSISTENT), Some(now.0 / 1000));
            BasicProperties { headers, delivery_mode, timestamp, ..BasicProperties::default() }.to_bytes()
        });
    }
}

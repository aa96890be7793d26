//! Turns the machine into a list of records, and back: this is what a snapshot is made of.

use capabilities::Level;
use types::{QueueId, ShortStr};

use super::{InvariantBroken, Machine, VhostState};
use crate::{
    Binding, Cluster, Event, Exchange, Permissions, Policy, Queue, TopicPermissions, User, Vhost, Zones, compact,
    stream::legacy,
};

/// One piece of the machine's state.
#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    /// What belongs to no other record. Always the first record.
    Head {
        /// Whether the machine was bootstrapped: see [`Machine::is_bootstrapped`].
        bootstrapped: bool,
        /// The id that was given last, one before [`Machine::next_queue_id`].
        last_queue_id: QueueId,
    },
    /// The members of the cluster and the placements of groups; missing until they are written down.
    Cluster(Cluster),
    /// The zones of members; missing when no member has one. Nodes of feature levels below 4 do not know it.
    Zones(Zones),
    /// The feature level that the cluster uses; missing until one is enabled. Nodes of levels below 8 do not know it.
    FeatureLevel(u32),
    /// The next upgrade is held. From data format 5 on.
    UpgradeHold,
    /// A vhost.
    Vhost(Vhost),
    /// A user.
    User(User),
    /// A user's permissions in a vhost.
    Permissions {
        /// Name of the user.
        user: ShortStr,
        /// Name of the vhost.
        vhost: ShortStr,
        /// The permissions.
        permissions: Permissions,
    },
    /// A user's permissions on the routing keys of an exchange.
    TopicPermissions {
        /// Name of the user.
        user: ShortStr,
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the exchange.
        exchange: ShortStr,
        /// The permissions.
        permissions: TopicPermissions,
    },
    /// A global parameter.
    GlobalParameter {
        /// Name of the parameter.
        name: ShortStr,
        /// The value, as JSON.
        value: String,
    },
    /// A runtime parameter.
    Parameter {
        /// Name of the vhost.
        vhost: ShortStr,
        /// The component that the parameter is for.
        component: ShortStr,
        /// Name of the parameter.
        name: ShortStr,
        /// The value, as JSON.
        value: String,
    },
    /// A policy or an operator policy. It comes before the exchanges and queues that it applies to.
    Policy {
        /// The policy.
        policy: Policy,
        /// Whether it is an operator policy.
        operator: bool,
    },
    /// An exchange, without its `history`: the queue that keeps its messages comes later, and names the exchange.
    Exchange(Exchange),
    /// A queue.
    Queue(Queue),
    /// A binding.
    Binding(Binding),
    /// The moves of queues; missing until there was one.
    Moves(crate::Moves),
    /// The creator of an exchange or a binding that counts against a quota. From data format 4 on.
    Creator(crate::Created, crate::Creator),
}

/// The reason why records do not make a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// A record came before the vhost or exchange that it belongs to, or came twice.
    #[error("metadata records are out of order")]
    OutOfOrder,
    /// The records contradict each other.
    #[error(transparent)]
    Broken(#[from] InvariantBroken),
}

impl Machine {
    /// Returns the whole state as records, each after those that it belongs to.
    pub fn records(&self) -> impl Iterator<Item = Record> {
        let head = Record::Head { bootstrapped: self.bootstrapped, last_queue_id: QueueId(self.last_queue_id) };
        let permissions = self.all_permissions().map(|(user, vhost, permissions)| Record::Permissions {
            user: user.clone(),
            vhost: vhost.clone(),
            permissions: permissions.clone(),
        });
        let exchanges = self.vhosts.values().flat_map(|state| state.exchanges.values());
        let cluster = Some(&self.cluster).filter(|cluster| **cluster != Cluster::default()).cloned();
        let zones = Some(&self.zones).filter(|zones| !zones.is_empty()).cloned();
        std::iter::once(head)
            .chain(cluster.map(Record::Cluster))
            .chain(zones.map(Record::Zones))
            .chain((self.level != Level::default()).then(|| Record::FeatureLevel(self.level.number())))
            .chain(self.is_upgrade_held.then_some(Record::UpgradeHold))
            .chain(self.vhosts().cloned().map(Record::Vhost))
            .chain(self.users().cloned().map(Record::User))
            .chain(permissions)
            .chain(self.administration_records())
            .chain(exchanges.map(|exchange| Record::Exchange(Exchange { history: None, ..exchange.clone() })))
            .chain(self.queues.values().map(|queue| Record::Queue(legacy::stored(self, queue.clone()))))
            .chain(self.vhosts.values().flat_map(VhostState::binding_records))
            .chain(self.all_created().map(|(object, creator)| Record::Creator(object, creator.clone())))
            .chain((self.moves != crate::Moves::default()).then(|| Record::Moves(self.moves.clone())))
    }

    fn administration_records(&self) -> impl Iterator<Item = Record> {
        let topic_permissions = self.all_topic_permissions().map(|of| Record::TopicPermissions {
            user: of.user.clone(),
            vhost: of.vhost.clone(),
            exchange: of.exchange.clone(),
            permissions: of.permissions.clone(),
        });
        let global = self
            .global_parameters()
            .map(|(name, value)| Record::GlobalParameter { name: name.clone(), value: value.to_owned() });
        let parameters = self.parameters().map(|of| Record::Parameter {
            vhost: of.vhost.clone(),
            component: of.component.clone(),
            name: of.name.clone(),
            value: of.value.to_owned(),
        });
        let policies = self.vhosts.values().flat_map(|state| {
            [false, true].into_iter().flat_map(|operator| {
                let policies = state.policies.of(operator).values();
                policies.map(move |policy| Record::Policy { policy: Policy::clone(policy), operator })
            })
        });
        topic_permissions.chain(global).chain(parameters).chain(policies)
    }

    /// Builds the machine that has this state. It copies names and tables, since records may be slices of a snapshot's
    /// bytes.
    ///
    /// # Errors
    /// When the records are out of order or contradict each other.
    pub fn from_records(records: impl IntoIterator<Item = Record>) -> Result<Machine, RestoreError> {
        let mut machine = Machine::new();
        // These events are thrown away: whoever takes over a restored machine reads all of it anyway.
        let mut events = Vec::new();
        for record in records {
            machine.take_record(record, &mut events)?;
            events.clear();
        }
        machine.check()?;
        Ok(machine)
    }

    fn take_record(&mut self, record: Record, events: &mut Vec<Event>) -> Result<(), RestoreError> {
        match record {
            Record::Head { bootstrapped, last_queue_id } => {
                self.bootstrapped = bootstrapped;
                self.last_queue_id = last_queue_id.0;
            }
            Record::Cluster(cluster) => self.cluster = cluster,
            Record::Zones(zones) => self.zones = zones,
            Record::Moves(moves) => self.moves = moves,
            Record::Creator(object, creator) => self.note_creator(object, &creator).ok_or(RestoreError::OutOfOrder)?,
            Record::FeatureLevel(level) => self.level = Level::new(level),
            Record::UpgradeHold => self.is_upgrade_held = true,
            Record::Vhost(vhost) => {
                let (name, tags) = (vhost.name.compact(), vhost.tags.iter().map(|tag| tag.compact()).collect());
                self.insert_vhost(Vhost { name, tags, ..vhost }, events);
            }
            Record::User(user) => {
                let user = User {
                    name: user.name.compact(),
                    password: user.password.as_ref().map(compact::password),
                    tags: user.tags.iter().map(|tag| tag.compact()).collect(),
                    limits: user.limits,
                };
                self.put_user(user, events);
            }
            Record::Permissions { user, vhost, permissions } => {
                self.put_permissions(&user, &vhost, permissions, events);
            }
            record @ (Record::TopicPermissions { .. }
            | Record::GlobalParameter { .. }
            | Record::Parameter { .. }
            | Record::Policy { .. }) => self.take_administration(record, events)?,
            Record::Exchange(exchange) => {
                let state = self.vhosts.get(&exchange.vhost).ok_or(RestoreError::OutOfOrder)?;
                if state.exchanges.contains_key(&exchange.name) {
                    return Err(RestoreError::OutOfOrder);
                }
                let (name, arguments) = (exchange.name.compact(), compact::table(&exchange.arguments));
                let exchange = Exchange { name, arguments, history: None, ..exchange };
                self.insert_exchange(exchange, None, events);
            }
            Record::Queue(queue) if queue.is_history => self.take_history(queue)?,
            Record::Queue(queue) => {
                let state = self.vhosts.get(&queue.vhost).ok_or(RestoreError::OutOfOrder)?;
                if state.queues.contains_key(&queue.name) || self.queues.contains_key(&queue.id) {
                    return Err(RestoreError::OutOfOrder);
                }
                let (name, arguments) = (queue.name.compact(), compact::table(&queue.arguments));
                let declared_type = legacy::type_of_stored(&queue);
                self.insert_queue(Queue { name, arguments, declared_type, ..queue }, events);
            }
            Record::Binding(binding) => {
                self.need_vhost(&binding.vhost)?;
                let vhost = binding.vhost.clone();
                self.insert_binding(&vhost, binding, events);
            }
        }
        Ok(())
    }
}

impl Machine {
    fn take_administration(&mut self, record: Record, events: &mut Vec<Event>) -> Result<(), RestoreError> {
        match record {
            Record::TopicPermissions { user, vhost, exchange, permissions } => {
                self.need_vhost(&vhost)?;
                self.put_topic_permissions((&user, &vhost, &exchange), permissions, events);
            }
            Record::GlobalParameter { name, value } => {
                self.put_global_parameter(&name, &value, events);
            }
            Record::Parameter { vhost, component, name, value } => {
                self.need_vhost(&vhost)?;
                self.put_parameter((&vhost, &component, &name), &value, events);
            }
            Record::Policy { policy, operator } => {
                self.need_vhost(&policy.vhost)?;
                let (name, definition) = (policy.name.compact(), compact::table(&policy.definition));
                self.put_policy(Policy { name, definition, ..policy }, operator, events);
            }
            Record::Head { .. }
            | Record::Cluster(_)
            | Record::Zones(_)
            | Record::Moves(_)
            | Record::Creator(..)
            | Record::FeatureLevel(_)
            | Record::UpgradeHold
            | Record::Vhost(_)
            | Record::User(_)
            | Record::Permissions { .. }
            | Record::Exchange(_)
            | Record::Queue(_)
            | Record::Binding(_) => {}
        }
        Ok(())
    }

    fn take_history(&mut self, queue: Queue) -> Result<(), RestoreError> {
        let exchange = self.exchange(queue.vhost.as_bytes(), queue.name.as_bytes());
        if exchange.is_none_or(|exchange| exchange.history.is_some()) || self.queues.contains_key(&queue.id) {
            return Err(RestoreError::OutOfOrder);
        }
        let arguments = compact::table(&queue.arguments);
        self.insert_history(Queue { arguments, ..queue });
        Ok(())
    }

    fn need_vhost(&self, vhost: &ShortStr) -> Result<(), RestoreError> {
        if self.vhosts.contains_key(vhost) { Ok(()) } else { Err(RestoreError::OutOfOrder) }
    }
}

impl VhostState {
    fn binding_records(&self) -> impl Iterator<Item = Record> {
        self.bindings.iter().map(|row| Record::Binding(row.view().to_binding(&self.vhost.name)))
    }
}

//! Queries of the machine.

use std::ops::Bound;

use types::{GroupId, QueueId, ShortStr};

use super::{Machine, bindings::Row};
use crate::{
    BindingCursor, BindingRef, Cluster, ConnectionId, Destination, Exchange, Home, Permissions, Queue, Refusal,
    Resource, User, Vhost, Zones,
};

/// How many things of each kind the machine holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Number of vhosts.
    pub vhosts: usize,
    /// Number of users.
    pub users: usize,
    /// Number of exchanges, without the default ones.
    pub exchanges: usize,
    /// Number of queues.
    pub queues: usize,
    /// Number of bindings, without those of the default exchanges.
    pub bindings: usize,
}

impl Machine {
    /// Returns whether [`Command::Bootstrap`](crate::Command::Bootstrap) was applied.
    pub fn is_bootstrapped(&self) -> bool {
        self.bootstrapped
    }

    /// Returns the members of the cluster and the placements of groups.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the availability zones, or racks, of the members that have told theirs.
    pub fn zones(&self) -> &Zones {
        &self.zones
    }

    /// Returns the id that the next queue gets.
    pub fn next_queue_id(&self) -> QueueId {
        QueueId(self.last_queue_id + 1)
    }

    /// Returns how many things of each kind there are. Takes time in the number of vhosts.
    pub fn counts(&self) -> Counts {
        Counts {
            vhosts: self.vhosts.len(),
            users: self.users.len(),
            exchanges: self.vhosts.values().map(|state| state.exchanges.len()).sum(),
            queues: self.vhosts.values().map(|state| state.queues.len()).sum(),
            bindings: self.vhosts.values().map(|state| state.bindings.len()).sum(),
        }
    }

    /// Returns the vhost of that name.
    pub fn vhost(&self, name: &[u8]) -> Option<&Vhost> {
        self.vhosts.get(name).map(|state| &state.vhost)
    }

    /// Returns all vhosts, by name.
    pub fn vhosts(&self) -> impl Iterator<Item = &Vhost> {
        self.vhosts.values().map(|state| &state.vhost)
    }

    /// Returns the user of that name.
    pub fn user(&self, name: &[u8]) -> Option<&User> {
        self.users.get(name)
    }

    /// Returns all users, by name.
    pub fn users(&self) -> impl Iterator<Item = &User> {
        self.users.values()
    }

    /// Returns a user's permissions in a vhost; `None` when the user may not even enter it.
    pub fn permissions(&self, user: &[u8], vhost: &[u8]) -> Option<&Permissions> {
        self.permissions.get(user)?.get(vhost)
    }

    /// Returns all permissions: the user's name, the vhost's name, and what is allowed.
    pub fn all_permissions(&self) -> impl Iterator<Item = (&ShortStr, &ShortStr, &Permissions)> {
        self.permissions
            .iter()
            .flat_map(|(user, of_user)| of_user.iter().map(move |(vhost, granted)| (user, vhost, granted)))
    }

    /// Returns the exchange of that name; `None` for the default exchange, which is not stored.
    pub fn exchange(&self, vhost: &[u8], name: &[u8]) -> Option<&Exchange> {
        self.vhosts.get(vhost)?.exchanges.get(name)
    }

    /// Returns the exchanges of a vhost, by name, without the default one.
    pub fn exchanges(&self, vhost: &[u8]) -> impl Iterator<Item = &Exchange> {
        self.vhosts.get(vhost).into_iter().flat_map(|state| state.exchanges.values())
    }

    /// Returns the queue of that name.
    pub fn queue(&self, vhost: &[u8], name: &[u8]) -> Option<&Queue> {
        self.queue_by_id(*self.vhosts.get(vhost)?.queues.get(name)?)
    }

    /// Returns the queue with that id, also when it keeps the history of an exchange.
    pub fn queue_by_id(&self, queue: QueueId) -> Option<&Queue> {
        self.queues.get(&queue)
    }

    /// Returns the queue of that name, for a connection that wants to use it.
    ///
    /// # Errors
    /// `NotFound`, or `Locked` when the queue is exclusive to another connection.
    pub fn queue_for(&self, vhost: &ShortStr, name: &ShortStr, connection: ConnectionId) -> Result<&Queue, Refusal> {
        let queue = self
            .queue(vhost.as_bytes(), name.as_bytes())
            .ok_or_else(|| Refusal::NotFound(Resource::queue(vhost, name)))?;
        if queue.is_locked_for(connection) {
            return Err(Refusal::Locked(Resource::queue(vhost, name)));
        }
        Ok(queue)
    }

    /// Returns all queues that clients can name, by id.
    pub fn queues(&self) -> impl Iterator<Item = &Queue> {
        self.queues.values().filter(|queue| !queue.is_history)
    }

    /// Returns the queue in which an `x-recent-history` exchange keeps its last messages.
    pub fn history(&self, vhost: &[u8], exchange: &[u8]) -> Option<&Queue> {
        let exchange = self.exchange(vhost, exchange).filter(|it| it.kind == crate::ExchangeKind::RecentHistory)?;
        self.queue_by_id(exchange.history?)
    }

    /// Returns the queues of a vhost, by name.
    pub fn queues_in_vhost(&self, vhost: &[u8]) -> impl Iterator<Item = &Queue> {
        self.vhosts.get(vhost).into_iter().flat_map(|state| state.queues.values()).filter_map(|id| self.queues.get(id))
    }

    /// Returns the queues of a vhost by name, from the first name after `name` on; `None`: all.
    pub fn queues_in_vhost_after(&self, vhost: &[u8], name: Option<&ShortStr>) -> impl Iterator<Item = &Queue> {
        let from = name.map_or(Bound::Unbounded, Bound::Excluded);
        let names = self.vhosts.get(vhost).into_iter();
        let ids =
            names.flat_map(move |state| state.queues.range::<ShortStr, _>((from, Bound::Unbounded)).map(|(_, id)| id));
        ids.filter_map(|id| self.queues.get(id))
    }

    /// Returns the queues whose messages are in a group, by id; also those that keep the history of an exchange.
    pub fn queues_in_group(&self, group: GroupId) -> impl Iterator<Item = &Queue> {
        self.by_group.get(&group).into_iter().flatten().filter_map(|id| self.queues.get(id))
    }

    /// Returns the ids of the queues whose messages are in a group, ascending, from the first id after `queue` on;
    /// `None`: all ids.
    pub fn queues_in_group_after(&self, group: GroupId, queue: Option<QueueId>) -> impl Iterator<Item = QueueId> {
        let from = queue.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_group.get(&group).into_iter().flat_map(move |ids| ids.range((from, Bound::Unbounded)).copied())
    }

    /// Returns the node incarnations that have queues in their memory.
    pub fn local_homes(&self) -> impl Iterator<Item = Home> {
        self.local_homes.keys().copied()
    }

    /// Returns the number of queues whose messages are in a group.
    pub fn queue_count_in_group(&self, group: GroupId) -> usize {
        self.by_group.get(&group).map_or(0, |ids| ids.len())
    }

    /// Returns the queues that are exclusive to a connection, by id.
    pub fn queues_of_connection(&self, connection: ConnectionId) -> impl Iterator<Item = &Queue> {
        self.by_owner
            .range((connection, QueueId(0))..=(connection, QueueId(u64::MAX)))
            .filter_map(|(_, id)| self.queues.get(id))
    }

    /// Returns the bindings of a vhost, by source, without those of the default exchange.
    pub fn bindings(&self, vhost: &[u8]) -> impl Iterator<Item = BindingRef<'_>> {
        self.vhosts.get(vhost).into_iter().flat_map(|state| state.bindings.iter()).map(Row::view)
    }

    /// Returns the bindings that start from an exchange; those that lead to queues come first.
    pub fn bindings_from(&self, vhost: &[u8], source: &ShortStr) -> impl Iterator<Item = BindingRef<'_>> {
        self.vhosts.get(vhost).into_iter().flat_map(move |state| state.bindings.from(source)).map(Row::view)
    }

    /// Returns the bindings that start from an exchange and lead to one queue or exchange, by routing key.
    pub fn bindings_between(
        &self,
        vhost: &[u8],
        source: &ShortStr,
        destination: &Destination,
    ) -> impl Iterator<Item = BindingRef<'_>> {
        self.vhosts
            .get(vhost)
            .into_iter()
            .flat_map(move |state| state.bindings.between(source, destination))
            .map(Row::view)
    }

    /// Returns the bindings that lead to a queue or an exchange, by source, without those of the default exchange.
    pub fn bindings_to(&self, vhost: &[u8], destination: &Destination) -> impl Iterator<Item = BindingRef<'_>> {
        self.vhosts.get(vhost).into_iter().flat_map(move |state| state.bindings.to(destination)).map(Row::view)
    }

    /// Returns the bindings to the cursor's destination, from the cursor on.
    pub fn bindings_at(&self, vhost: &[u8], cursor: &BindingCursor) -> impl Iterator<Item = BindingRef<'_>> {
        self.vhosts.get(vhost).into_iter().flat_map(move |state| state.bindings.at(cursor.clone())).map(Row::view)
    }
}

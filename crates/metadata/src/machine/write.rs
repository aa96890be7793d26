//! The few changes that commands are made of. Each keeps the indexes up to date and adds its events.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use types::{GroupId, QueueId, ShortStr};

use super::{Creator, Machine, VhostState, bindings::Row, quotas::Creators};
use crate::{
    Binding, Destination, Event, Exchange, ExchangeKind, Home, Permissions, Queue, User, Vhost, binding::BindingKey,
    canonical, compact,
};

impl Machine {
    /// Marks the machine as bootstrapped. Returns whether it was not before.
    pub(crate) fn set_bootstrapped(&mut self) -> bool {
        !std::mem::replace(&mut self.bootstrapped, true)
    }

    pub(crate) fn take_queue_id(&mut self) -> QueueId {
        self.last_queue_id += 1;
        QueueId(self.last_queue_id)
    }

    pub(crate) fn skip_queue_ids(&mut self, count: u64) {
        self.last_queue_id += count;
    }

    /// Adds a vhost that does not exist.
    pub(crate) fn insert_vhost(&mut self, vhost: Vhost, events: &mut Vec<Event>) {
        events.push(Event::VhostCreated { vhost: vhost.name.clone() });
        self.vhosts.insert(vhost.name.clone(), VhostState { vhost, ..VhostState::default() });
    }

    pub(crate) fn vhost_mut(&mut self, name: &ShortStr) -> Option<&mut Vhost> {
        self.vhosts.get_mut(name).map(|state| &mut state.vhost)
    }

    /// Deletes a vhost that is empty, and the permissions in it.
    pub(crate) fn remove_vhost(&mut self, vhost: &ShortStr, events: &mut Vec<Event>) {
        let with_topics = self.vhosts.get(vhost).into_iter().flat_map(|state| state.topic_permissions.keys());
        let users: BTreeSet<_> = paired_with(&self.users_by_vhost, vhost).chain(with_topics).cloned().collect();
        for user in users {
            self.remove_permissions(&user, vhost, events);
            self.remove_topic_permissions(&user, vhost, None, events);
        }
        if let Some(state) = self.vhosts.remove(vhost) {
            assert!(state.queues.is_empty() && state.exchanges.is_empty(), "a vhost is emptied before it goes");
            events.push(Event::VhostDeleted { vhost: state.vhost.name });
        }
    }

    /// Adds or replaces a user.
    pub(crate) fn put_user(&mut self, user: User, events: &mut Vec<Event>) {
        events.push(Event::UserChanged { user: user.name.clone() });
        self.users.insert(user.name.clone(), user);
    }

    pub(crate) fn remove_user(&mut self, user: &ShortStr, events: &mut Vec<Event>) -> bool {
        let permitted = self.permissions.get(user).into_iter().flat_map(BTreeMap::keys);
        let vhosts: BTreeSet<_> = paired_with(&self.topic_vhosts_by_user, user).chain(permitted).cloned().collect();
        for vhost in vhosts {
            self.remove_permissions(user, &vhost, events);
            self.remove_topic_permissions(user, &vhost, None, events);
        }
        let Some(gone) = self.users.remove(user) else { return false };
        events.push(Event::UserDeleted { user: gone.name });
        true
    }

    /// Sets the permissions of a user that exists in a vhost that exists. Returns whether they replaced others.
    pub(crate) fn put_permissions(
        &mut self,
        user: &ShortStr,
        vhost: &ShortStr,
        permissions: Permissions,
        events: &mut Vec<Event>,
    ) -> bool {
        let (user, vhost) = (user.compact(), vhost.compact());
        events.push(Event::PermissionsChanged { user: user.clone(), vhost: vhost.clone() });
        self.users_by_vhost.insert((vhost.clone(), user.clone()));
        self.permissions.entry(user).or_default().insert(vhost, permissions).is_some()
    }

    pub(crate) fn remove_permissions(&mut self, user: &ShortStr, vhost: &ShortStr, events: &mut Vec<Event>) -> bool {
        let Some(of_user) = self.permissions.get_mut(user) else { return false };
        if of_user.remove(vhost).is_none() {
            return false;
        }
        if of_user.is_empty() {
            self.permissions.remove(user);
        }
        self.users_by_vhost.remove(&(vhost.clone(), user.clone()));
        events.push(Event::PermissionsChanged { user: user.compact(), vhost: vhost.compact() });
        true
    }

    /// Adds an exchange that does not exist to a vhost that exists. If the exchange has a history, `history` is the
    /// group that will hold it.
    pub(crate) fn insert_exchange(
        &mut self,
        mut exchange: Exchange,
        history: Option<GroupId>,
        events: &mut Vec<Event>,
    ) {
        let state = self.vhosts.get_mut(&exchange.vhost).expect("the vhost was looked up");
        exchange.vhost = state.vhost.name.clone();
        events.push(Event::ExchangeDeclared {
            vhost: exchange.vhost.clone(),
            name: exchange.name.clone(),
            kind: exchange.kind,
            alternate: state.apply_policies_to_exchange(&exchange).alternate,
            internal: exchange.internal,
            arguments: exchange.arguments.clone(),
            history: exchange.history.zip(history),
        });
        state.exchanges.insert(exchange.name.clone(), exchange);
    }

    /// Deletes an exchange, its bindings, and the auto-delete exchanges that thereby lose their last binding.
    pub(crate) fn remove_exchange(&mut self, vhost: &ShortStr, name: &ShortStr, events: &mut Vec<Event>) {
        if let Some(state) = self.vhosts.get_mut(vhost) {
            let histories = state.remove_exchanges(vec![name.clone()], &mut self.creators, events);
            self.remove_histories(histories);
        }
    }

    /// Adds the queue that keeps the history of an exchange, which exists and has none yet.
    pub(crate) fn insert_history(&mut self, mut queue: Queue) {
        let state = self.vhosts.get_mut(&queue.vhost).expect("the vhost was looked up");
        let exchange = state.exchanges.get_mut(&queue.name).expect("the exchange was looked up");
        exchange.history = Some(queue.id);
        queue.vhost = exchange.vhost.clone();
        queue.name = exchange.name.clone();
        self.by_group.entry(queue.group).or_default().insert(queue.id);
        self.queues.insert(queue.id, queue);
    }

    /// Deletes the queues that kept the history of deleted exchanges.
    fn remove_histories(&mut self, histories: Vec<QueueId>) {
        for id in histories {
            if let Some(queue) = self.queues.remove(&id) {
                self.leave_group(id, queue.group);
            }
        }
    }

    /// Adds a queue, whose name is free, to a vhost that exists.
    pub(crate) fn insert_queue(&mut self, mut queue: Queue, events: &mut Vec<Event>) {
        let state = self.vhosts.get_mut(&queue.vhost).expect("the vhost was looked up");
        queue.vhost = state.vhost.name.clone();
        events.push(Event::QueueDeclared {
            vhost: queue.vhost.clone(),
            name: queue.name.clone(),
            queue: queue.id,
            group: queue.group,
        });
        state.apply_policies_to_queue(&queue);
        state.queues.insert(queue.name.clone(), queue.id);
        self.by_group.entry(queue.group).or_default().insert(queue.id);
        if queue.is_local() {
            *self.local_homes.entry(queue.home).or_default() += 1;
        }
        if let Some(owner) = queue.owner {
            self.by_owner.insert((owner, queue.id));
        }
        self.queues.insert(queue.id, queue);
    }

    /// Deletes a queue, its bindings, and the auto-delete exchanges that thereby lose their last binding.
    pub(crate) fn remove_queue(&mut self, id: QueueId, events: &mut Vec<Event>) -> Option<(QueueId, GroupId)> {
        let vhost = self.queues.get(&id).filter(|queue| !queue.is_history)?.vhost.clone();
        let state = self.vhosts.get_mut(&vhost).expect("a queue's vhost is there");
        let orphans = state.unbind_to(&Destination::Queue(id), &mut self.creators, events);
        let histories = state.remove_exchanges(orphans, &mut self.creators, events);
        self.remove_histories(histories);
        let queue = self.take_queue(id, events)?;
        Some((queue.id, queue.group))
    }

    /// Replaces a queue by an empty one under another id, which gets its bindings.
    pub(crate) fn replace_queue(&mut self, id: QueueId, successor: Queue, events: &mut Vec<Event>) {
        let state = self.vhosts.get_mut(&successor.vhost).expect("a queue's vhost is there");
        let old = Destination::Queue(id);
        let keys: Vec<_> = state.bindings.to(&old).map(|row| row.key.clone()).collect();
        let mut bindings = Vec::with_capacity(keys.len());
        for key in &keys {
            bindings.extend(state.unbind(key, &mut self.creators, events));
        }
        self.take_queue(id, events);
        let new = Destination::Queue(successor.id);
        let vhost = successor.vhost.clone();
        self.insert_queue(successor, events);
        for (binding, creator) in bindings {
            let binding = Binding { destination: new.clone(), ..binding };
            self.insert_binding(&vhost, binding.clone(), events);
            if let Some(creator) = creator {
                self.note_creator(crate::Created::Binding(binding), &creator);
            }
        }
    }

    /// Adds a binding whose source and destination exist. Returns whether it is a new one.
    pub(crate) fn insert_binding(&mut self, vhost: &ShortStr, binding: Binding, events: &mut Vec<Event>) -> bool {
        let state = self.vhosts.get_mut(vhost).expect("the vhost was looked up");
        let binding = state.own(binding);
        let key = binding.key();
        if state.bindings.get(&key).is_some() {
            return false;
        }
        state.bindings.put(Row { key, arguments: binding.arguments.clone(), creator: None });
        events.push(Event::Bound(binding));
        true
    }

    /// Deletes a binding; and the exchange that it started from, if that is auto-delete and this was its last binding.
    pub(crate) fn remove_binding(&mut self, vhost: &ShortStr, key: &BindingKey, events: &mut Vec<Event>) -> bool {
        let Some(state) = self.vhosts.get_mut(vhost) else { return false };
        if state.unbind(key, &mut self.creators, events).is_none() {
            return false;
        }
        if state.is_orphan(&key.source) {
            let histories = state.remove_exchanges(vec![key.source.clone()], &mut self.creators, events);
            self.remove_histories(histories);
        }
        true
    }

    pub(crate) fn has_binding(&self, vhost: &ShortStr, key: &BindingKey) -> bool {
        self.vhosts.get(vhost).is_some_and(|state| state.bindings.get(key).is_some())
    }

    fn leave_home(&mut self, home: Home) {
        if let Entry::Occupied(mut count) = self.local_homes.entry(home) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    /// Deletes a queue that has no bindings.
    fn take_queue(&mut self, id: QueueId, events: &mut Vec<Event>) -> Option<Queue> {
        let queue = self.queues.remove(&id)?;
        if let Some(state) = self.vhosts.get_mut(&queue.vhost) {
            state.queues.remove(&queue.name);
            state.queue_policies.remove(&id);
        }
        self.moves.wanted.remove(&id);
        self.leave_group(id, queue.group);
        if let Some(owner) = queue.owner {
            self.by_owner.remove(&(owner, id));
        }
        if queue.is_local() {
            self.leave_home(queue.home);
        }
        events.push(Event::QueueDeleted {
            vhost: queue.vhost.clone(),
            name: queue.name.clone(),
            queue: id,
            group: queue.group,
        });
        Some(queue)
    }

    /// Puts a replicated queue into another replicated group.
    pub(crate) fn regroup_queue(&mut self, id: QueueId, group: GroupId) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let before = std::mem::replace(&mut queue.group, group);
        queue.first_group.get_or_insert(before);
        self.leave_group(id, before);
        self.by_group.entry(group).or_default().insert(id);
    }

    fn leave_group(&mut self, queue: QueueId, group: GroupId) {
        if let Some(ids) = self.by_group.get_mut(&group) {
            ids.remove(&queue);
            if ids.is_empty() {
                self.by_group.remove(&group);
            }
        }
    }
}

/// Returns the second names of the pairs that begin with `first`.
fn paired_with<'a>(
    pairs: &'a BTreeSet<(ShortStr, ShortStr)>,
    first: &'a ShortStr,
) -> impl Iterator<Item = &'a ShortStr> {
    let from_first = pairs.range((first.clone(), ShortStr::EMPTY)..);
    from_first.take_while(move |(there, _)| there == first).map(|(_, second)| second)
}

impl VhostState {
    /// Returns the binding with the names that are stored here already, and everything else in memory of its own.
    fn own(&self, binding: Binding) -> Binding {
        let own = |name: &ShortStr| match self.exchanges.get(name) {
            Some(exchange) => exchange.name.clone(),
            None => name.compact(),
        };
        let destination = match &binding.destination {
            Destination::Queue(queue) => Destination::Queue(*queue),
            Destination::Exchange(name) => Destination::Exchange(own(name)),
        };
        Binding {
            vhost: self.vhost.name.clone(),
            source: own(&binding.source),
            destination,
            routing_key: binding.routing_key.compact(),
            arguments: compact::table(&binding.arguments),
        }
    }

    /// Returns whether the exchange has to be deleted because no binding starts from it any more. One that holds delayed messages
    /// stays, since its subscriber may be back before they are due.
    fn is_orphan(&self, exchange: &ShortStr) -> bool {
        let may_hold =
            |exchange: &Exchange| exchange.kind == ExchangeKind::DelayedMessage && exchange.history.is_some();
        self.exchanges.get(exchange).is_some_and(|exchange| exchange.auto_delete && !may_hold(exchange))
            && self.bindings.from(exchange).next().is_none()
    }

    fn unbind(
        &mut self,
        key: &BindingKey,
        creators: &mut Creators,
        events: &mut Vec<Event>,
    ) -> Option<(Binding, Option<Creator>)> {
        let row = self.bindings.remove(key)?;
        row.creator.iter().for_each(|creator| creators.uncount(crate::Measure::Bindings, creator));
        let binding = row.view().to_binding(&self.vhost.name);
        events.push(Event::Unbound(binding.clone()));
        Some((binding, row.creator))
    }

    /// Deletes the bindings that lead to a queue or exchange. Returns the exchanges that thereby have to be deleted.
    fn unbind_to(
        &mut self,
        destination: &Destination,
        creators: &mut Creators,
        events: &mut Vec<Event>,
    ) -> Vec<ShortStr> {
        let keys: Vec<_> = self.bindings.to(destination).map(|row| row.key.clone()).collect();
        let mut sources = BTreeSet::new();
        for key in keys {
            self.unbind(&key, creators, events);
            sources.insert(key.source);
        }
        sources.into_iter().filter(|source| self.is_orphan(source)).collect()
    }

    /// Deletes these exchanges and those that thereby have to be deleted, in a loop, since chains of exchanges may be
    /// long. Returns the queues that kept their histories, which have to be deleted too.
    fn remove_exchanges(
        &mut self,
        mut doomed: Vec<ShortStr>,
        creators: &mut Creators,
        events: &mut Vec<Event>,
    ) -> Vec<QueueId> {
        let mut histories = Vec::new();
        while let Some(name) = doomed.pop() {
            let Some(exchange) = self.exchanges.remove(&name) else { continue };
            self.exchange_policies.remove(&name);
            let keys: Vec<_> = self.bindings.from(&name).map(|row| row.key.clone()).collect();
            for key in keys {
                self.unbind(&key, creators, events);
            }
            doomed.extend(self.unbind_to(&Destination::Exchange(name), creators, events));
            histories.extend(exchange.history);
            events.push(Event::ExchangeDeleted { vhost: self.vhost.name.clone(), name: exchange.name });
        }
        histories
    }
}

impl Binding {
    /// Returns what identifies the binding in its vhost.
    pub(crate) fn key(&self) -> BindingKey {
        BindingKey {
            source: self.source.clone(),
            destination: self.destination.clone(),
            routing_key: self.routing_key.clone(),
            arguments: canonical::binding_arguments(&self.arguments),
        }
    }
}

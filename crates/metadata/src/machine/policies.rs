//! Policies in the machine: which apply to which exchanges and queues, and what changes when a policy does.
//!
//! The policies that apply to a queue or an exchange are kept beside it, so that they are known without matching names.
//! A policy that changes is matched once with each name of its vhost that begins with its pattern's literal prefix.
//! Other policies are tried only for the names that it applied to and no longer wins.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use types::{FieldTable, FieldValue, QueueId, ShortStr};

use super::{Machine, VhostState, steps::STEP_OBJECTS, with_prefix};
use crate::{
    AppliedPolicies, Change, DeclareQueue, Event, Exchange, ExchangeSettings, Policy, Queue, QueueSettings, QueueType,
    Refusal, Reply, Resource,
    commands::declare_queue,
    compact, effective,
    policy::{Policies, Subject, common_prefix},
};

/// A policy that is created, replaced or deleted (`new` is `None`).
#[derive(Clone, Debug, PartialEq)]
struct PolicyChange {
    name: ShortStr,
    operator: bool,
    new: Option<Arc<Policy>>,
}

/// The queues that a changed policy has yet to be matched with.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct QueueWalk {
    vhost: ShortStr,
    change: PolicyChange,
    prefix: Vec<u8>,
    /// The first name that is left.
    from: Vec<u8>,
}

impl Machine {
    /// Returns the settings that are in force for a queue of this machine: its arguments, merged with its policies.
    pub fn effective_queue(&self, queue: &Queue) -> QueueSettings {
        self.settings_with(queue, self.applied_to_queue(queue))
    }

    /// Returns the settings that a queue of this machine would have with another declared type.
    pub fn effective_retyped_queue(&self, queue: &Queue, declared_type: QueueType) -> QueueSettings {
        let queue = Queue { declared_type, ..queue.clone() };
        let state = self.vhosts.get(&queue.vhost);
        let applied = state.and_then(|state| state.policies.applied(queue.subject(), queue.name.as_bytes()));
        self.settings_with(&queue, applied.as_ref())
    }

    fn settings_with(&self, queue: &Queue, applied: Option<&AppliedPolicies>) -> QueueSettings {
        let mut settings = effective::queue_settings(queue, applied);
        let is_held =
            || self.parameter(queue.vhost.as_bytes(), Machine::EXPIRY_HOLD.as_bytes(), queue.name.as_bytes()).is_some();
        if settings.expires_ms.is_some() && is_held() {
            settings.expires_ms = None;
        }
        settings
    }

    /// Returns the settings that a declared queue has or would have; `None` when its vhost does not exist.
    pub fn effective_declared_queue(&self, declare: &DeclareQueue) -> Option<QueueSettings> {
        if let Some(queue) = self.queue(declare.vhost.as_bytes(), declare.name.as_bytes()) {
            return Some(self.effective_queue(queue));
        }
        let state = self.vhosts.get(&declare.vhost)?;
        let queue = declare_queue::preview(&state.vhost, declare);
        let applied = state.policies.applied(queue.subject(), queue.name.as_bytes());
        Some(effective::queue_settings(&queue, applied.as_ref()))
    }

    /// Returns the settings that are in force for an exchange of this machine: its arguments, merged with its policies.
    pub fn effective_exchange(&self, exchange: &Exchange) -> ExchangeSettings {
        effective::exchange_settings(exchange, self.applied_to_exchange(exchange))
    }

    /// Returns the policies that apply to a queue of this machine; `None` when neither a policy nor an operator policy
    /// does.
    pub fn applied_to_queue(&self, queue: &Queue) -> Option<&AppliedPolicies> {
        self.vhosts.get(&queue.vhost)?.queue_policies.get(&queue.id)
    }

    /// Returns the policies that apply to an exchange of this machine; `None` when neither a policy nor an operator
    /// policy does.
    pub fn applied_to_exchange(&self, exchange: &Exchange) -> Option<&AppliedPolicies> {
        self.vhosts.get(&exchange.vhost)?.exchange_policies.get(&exchange.name)
    }

    /// Returns the policy, or with `operator` the operator policy, of that name.
    pub fn policy(&self, vhost: &[u8], name: &[u8], operator: bool) -> Option<&Policy> {
        self.vhosts.get(vhost)?.policies.of(operator).get(name).map(|policy| &**policy)
    }

    /// Returns the policies, or with `operator` the operator policies, of a vhost, by name.
    pub fn policies(&self, vhost: &[u8], operator: bool) -> impl Iterator<Item = &Policy> {
        let state = self.vhosts.get(vhost).into_iter();
        state.flat_map(move |state| state.policies.of(operator).values()).map(|policy| &**policy)
    }

    /// Gives a queue that exists another declared type, and the policies of that type.
    pub(crate) fn retype_queue(&mut self, id: QueueId, queue_type: QueueType, events: &mut Vec<Event>) {
        let queue = self.queues.get_mut(&id).expect("the queue was looked up");
        queue.declared_type = queue_type;
        queue.is_retyped = true;
        let argument = ShortStr::from_static("x-queue-type");
        queue.arguments.0.retain(|(name, _)| *name != argument);
        queue.arguments.push(argument, FieldValue::LongStr(queue_type.as_str().into()));
        let state = self.vhosts.get_mut(&queue.vhost).expect("a queue has a vhost");
        state.queue_policies.remove(&id);
        state.apply_policies_to_queue(queue);
        events.push(Event::QueueSettingsChanged { queue: id, group: queue.group });
    }

    pub(super) fn set_queue_arguments(
        &mut self,
        id: QueueId,
        arguments: &FieldTable,
        events: &mut Vec<Event>,
    ) -> Reply {
        let Some(queue) = self.queues.get_mut(&id) else { return Reply::Done(Change::Unchanged) };
        queue.arguments = compact::table(arguments);
        events.push(Event::QueueSettingsChanged { queue: id, group: queue.group });
        Reply::Done(Change::Updated)
    }

    pub(super) fn pause_queue(
        &mut self,
        id: QueueId,
        is_paused: bool,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Refusal> {
        let Some(queue) = self.queues.get_mut(&id).filter(|queue| queue.is_paused != is_paused) else {
            return Ok(Reply::Done(Change::Unchanged));
        };
        let resource = Resource::queue(&queue.vhost, &queue.name);
        if queue.is_stream() {
            return Err(Refusal::InvalidProperty { resource, property: "stream" });
        }
        if queue.is_state() {
            return Err(Refusal::ReservedName(resource));
        }
        queue.is_paused = is_paused;
        events.push(Event::QueueSettingsChanged { queue: id, group: queue.group });
        Ok(Reply::Done(Change::Updated))
    }

    /// Adds or replaces a policy of a vhost that exists.
    pub(crate) fn put_policy(&mut self, mut policy: Policy, operator: bool, events: &mut Vec<Event>) {
        self.finish_policy_change(events);
        let state = self.vhosts.get_mut(&policy.vhost).expect("the vhost was looked up");
        policy.vhost = state.vhost.name.clone();
        let new = Arc::new(policy);
        let change = PolicyChange { name: new.name.clone(), operator, new: Some(new) };
        self.policy_walk = Some(state.change_policy(change, events));
        self.continue_policy_change(events);
    }

    pub(crate) fn remove_policy(
        &mut self,
        vhost: &ShortStr,
        name: &ShortStr,
        operator: bool,
        events: &mut Vec<Event>,
    ) -> bool {
        let Some(state) = self.vhosts.get_mut(vhost) else { return false };
        let Some(gone) = state.policies.of(operator).get(name) else { return false };
        let change = PolicyChange { name: gone.name.clone(), operator, new: None };
        self.policy_walk = Some(state.change_policy(change, events));
        self.continue_policy_change(events);
        true
    }

    /// Matches a changed policy with the next queues.
    pub(super) fn continue_policy_change(&mut self, events: &mut Vec<Event>) {
        let Some(walk) = self.policy_walk.take() else { return };
        let state = self.vhosts.get_mut(&walk.vhost).expect("no command comes between the steps");
        self.policy_walk = state.change_queues(&walk, &self.queues, events).map(|from| QueueWalk { from, ..walk });
    }

    pub(super) fn finish_policy_change(&mut self, events: &mut Vec<Event>) {
        while self.policy_walk.is_some() {
            self.continue_policy_change(events);
        }
    }
}

impl VhostState {
    /// Finds the policies that apply to a new queue.
    pub(super) fn apply_policies_to_queue(&mut self, queue: &Queue) {
        if let Some(applied) = self.policies.applied(queue.subject(), queue.name.as_bytes()) {
            self.queue_policies.insert(queue.id, applied);
        }
    }

    /// Finds the policies that apply to a new exchange. Returns the exchange's settings.
    pub(super) fn apply_policies_to_exchange(&mut self, exchange: &Exchange) -> ExchangeSettings {
        let applied = self.policies.applied(Subject::Exchange, exchange.name.as_bytes());
        let settings = effective::exchange_settings(exchange, applied.as_ref());
        if let Some(applied) = applied {
            self.exchange_policies.insert(exchange.name.clone(), applied);
        }
        settings
    }

    fn change_policy(&mut self, change: PolicyChange, events: &mut Vec<Event>) -> QueueWalk {
        let old = self.policies.set(change.operator, &change.name, change.new.clone());
        let prefixes = old.iter().chain(&change.new).map(|policy| policy.pattern.prefix());
        let prefix = prefixes.reduce(common_prefix).unwrap_or_default();
        let (vhost, name) = (self.vhost.name.clone(), change.name.clone());
        events.push(Event::PolicyChanged { vhost, name, operator: change.operator });
        self.change_exchanges(&change, prefix, events);
        let prefix = prefix.to_vec();
        QueueWalk { vhost: self.vhost.name.clone(), change, from: prefix.clone(), prefix }
    }

    fn change_exchanges(&mut self, change: &PolicyChange, prefix: &[u8], events: &mut Vec<Event>) {
        for (name, exchange) in with_prefix(&self.exchanges, prefix) {
            let before = self.exchange_policies.get(name);
            if !change.concerns(before, Subject::Exchange, name) {
                continue;
            }
            let after = change.applied_after(before, &self.policies, Subject::Exchange, name);
            let old = effective::exchange_settings(exchange, before);
            let new = effective::exchange_settings(exchange, after.as_ref());
            set(&mut self.exchange_policies, name, after);
            if old.alternate != new.alternate {
                let (vhost, name) = (self.vhost.name.clone(), name.clone());
                events.push(Event::ExchangeChanged { vhost, name, alternate: new.alternate });
            }
        }
    }

    /// Does one step of a walk. Returns the name at which the next begins, if any.
    fn change_queues(
        &mut self,
        QueueWalk { change, prefix, from, .. }: &QueueWalk,
        queues: &BTreeMap<QueueId, Queue>,
        events: &mut Vec<Event>,
    ) -> Option<Vec<u8>> {
        let left = self.queues.range::<[u8], _>((Bound::Included(&from[..]), Bound::Unbounded));
        let mut left = left.take_while(|(name, _)| name.as_bytes().starts_with(prefix));
        for (name, id) in left.by_ref().take(STEP_OBJECTS) {
            let queue = queues.get(id).expect("a name of a queue has a queue");
            let subject = queue.subject();
            let before = self.queue_policies.get(id);
            if !change.concerns(before, subject, name) {
                continue;
            }
            let after = change.applied_after(before, &self.policies, subject, name);
            let old = effective::queue_settings(queue, before);
            let new = effective::queue_settings(queue, after.as_ref());
            set(&mut self.queue_policies, id, after);
            if !old.has_same_effect(&new) || queue.is_stream() {
                events.push(Event::QueueSettingsChanged { queue: *id, group: queue.group });
            }
        }
        left.next().map(|(name, _)| name.as_bytes().to_vec())
    }
}

impl PolicyChange {
    /// Returns whether the change may affect the exchange or queue of that name, to which the policies `before`
    /// applied.
    fn concerns(&self, before: Option<&AppliedPolicies>, subject: Subject, name: &ShortStr) -> bool {
        let applied = before.and_then(|before| before.of(self.operator)).is_some_and(|policy| policy.name == self.name);
        applied || self.new.as_ref().is_some_and(|new| new.covers(subject, name.as_bytes()))
    }

    /// Returns the policies that apply to an exchange or queue which the change [concerns](Self::concerns). `policies`
    /// are those after the change.
    fn applied_after(
        &self,
        before: Option<&AppliedPolicies>,
        policies: &Policies,
        subject: Subject,
        name: &ShortStr,
    ) -> Option<AppliedPolicies> {
        let of_kind = |operator| before.and_then(|before| before.of(operator));
        let new = self.new.as_ref().filter(|new| new.covers(subject, name.as_bytes()));
        let best = match (of_kind(self.operator), new) {
            (None, new) => new.cloned(),
            (Some(old), Some(new)) if new.rank() <= old.rank() => Some(Arc::clone(new)),
            (Some(old), _) if old.name != self.name => Some(Arc::clone(old)),
            (Some(_), _) => policies.best(self.operator, subject, name.as_bytes()),
        };
        let other = of_kind(!self.operator).cloned();
        if self.operator { AppliedPolicies::if_any(other, best) } else { AppliedPolicies::if_any(best, other) }
    }
}

fn set<K: Ord + Clone>(applied: &mut BTreeMap<K, AppliedPolicies>, key: &K, new: Option<AppliedPolicies>) {
    match new {
        Some(new) => drop(applied.insert(key.clone(), new)),
        None => drop(applied.remove(key)),
    }
}

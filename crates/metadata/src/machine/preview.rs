//! What a policy would change, before it is put.

use std::sync::Arc;

use types::ShortStr;

use super::{Machine, VhostState};
use crate::{AppliedPolicies, ApplyTo, Pattern, Policy, PutPolicy, compact, policy::Subject};

/// What a policy would change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PolicyPreview {
    /// Among the queues of its vhost.
    pub queues: Previewed,
    /// Among the exchanges of its vhost.
    pub exchanges: Previewed,
}

/// The queues or exchanges that a policy concerns: how many there are, and the first of them by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Previewed {
    /// How many the policy matches.
    pub match_count: usize,
    /// Names of the first that it matches.
    pub matches: Vec<ShortStr>,
    /// How many would have another policy, or this one with other settings.
    pub change_count: usize,
    /// The first of these.
    pub changes: Vec<ChangedPolicy>,
}

/// A queue or exchange that would have another policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedPolicy {
    /// Its name.
    pub name: ShortStr,
    /// Name of the policy that applies now, if one does.
    pub now: Option<ShortStr>,
    /// Name of the policy that would apply, if one would.
    pub then: Option<ShortStr>,
}

/// The policies of a vhost with one more, or with another one of that name.
struct Change<'a> {
    state: &'a VhostState,
    new: Arc<Policy>,
    operator: bool,
    then: crate::policy::Policies,
    shown_max: usize,
}

impl Machine {
    /// Returns what a policy would change if it was put now: numbers, and the first `shown_max` of each kind. A policy whose
    /// pattern is not valid matches nothing. Takes time in the number of queues and exchanges of the vhost.
    pub fn preview_policy(&self, put: &PutPolicy, shown_max: usize) -> PolicyPreview {
        let mut preview = PolicyPreview::default();
        let Some(state) = self.vhosts.get(&put.vhost) else { return preview };
        let new = Arc::new(Policy {
            vhost: put.vhost.clone(),
            name: put.name.clone(),
            pattern: Pattern::new(&put.pattern),
            apply_to: ApplyTo::parse(put.apply_to.as_bytes()).unwrap_or_default(),
            priority: put.priority,
            definition: sorted(put),
        });
        let mut then = state.policies.clone();
        then.set(put.operator, &put.name, Some(Arc::clone(&new)));
        let change = Change { state, new, operator: put.operator, then, shown_max };
        for (name, id) in &change.state.queues {
            let Some(queue) = self.queue_by_id(*id) else { continue };
            let now = change.state.queue_policies.get(id);
            change.look_at(queue.subject(), name, now, &mut preview.queues);
        }
        for name in change.state.exchanges.keys() {
            let now = change.state.exchange_policies.get(name);
            change.look_at(Subject::Exchange, name, now, &mut preview.exchanges);
        }
        preview
    }
}

impl Change<'_> {
    fn look_at(&self, subject: Subject, name: &ShortStr, now: Option<&AppliedPolicies>, found: &mut Previewed) {
        let now = now.and_then(|now| now.of(self.operator));
        let matches = self.new.covers(subject, name.as_bytes());
        if matches {
            found.match_count += 1;
            if found.matches.len() < self.shown_max {
                found.matches.push(name.clone());
            }
        }
        if !matches && now.is_none_or(|now| now.name != self.new.name) {
            return;
        }
        let then = self.then.best(self.operator, subject, name.as_bytes());
        let then = then.as_ref();
        let settings =
            |policy: Option<&Arc<Policy>>| policy.map(|policy| (policy.name.clone(), policy.definition.clone()));
        if settings(now) == settings(then) {
            return;
        }
        found.change_count += 1;
        if found.changes.len() < self.shown_max {
            let name_of = |policy: Option<&Arc<Policy>>| policy.map(|policy| policy.name.clone());
            found.changes.push(ChangedPolicy { name: name.clone(), now: name_of(now), then: name_of(then) });
        }
    }
}

/// The definition as it would be stored.
fn sorted(put: &PutPolicy) -> types::FieldTable {
    let mut definition = compact::table(&put.definition);
    definition.0.sort_by(|a, b| a.0.cmp(&b.0));
    definition
}

//! Policies: settings for all exchanges and queues of a vhost whose names match a pattern.
//!
//! At most one policy and one operator policy apply to an exchange or queue: of those that match, the one with the
//! highest priority, and among equals the first by name. `effective` merges the two with the declared arguments.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use types::{FieldTable, FieldValue, ShortStr};

use crate::{Pattern, QueueType};

mod definition;
mod index;

pub use definition::policy_keys;
pub(crate) use definition::{check as check_definition, delivery_limit_of_two};
pub(crate) use index::{Policies, common_prefix};

/// A policy, or an operator policy.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the policy.
    pub name: ShortStr,
    /// Pattern of the names that the policy applies to.
    pub pattern: Pattern,
    /// The kinds of exchanges and queues that the policy applies to.
    pub apply_to: ApplyTo,
    /// Of the policies that match a name, the one with the highest priority applies.
    pub priority: i64,
    /// The policy's settings, by key.
    pub definition: FieldTable,
}

/// The kinds of exchanges and queues that a policy may apply to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApplyTo {
    /// Exchanges and queues.
    #[default]
    All,
    /// Exchanges.
    Exchanges,
    /// Queues of all types.
    Queues,
    /// Queues that were declared `classic`.
    ClassicQueues,
    /// Queues that were declared `quorum`.
    QuorumQueues,
    /// Streams.
    Streams,
}

/// An exchange or queue for which policies are looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Exchange,
    Queue(QueueType),
}

/// The policy and the operator policy that apply to an exchange or queue.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AppliedPolicies {
    /// The policy, if one applies.
    pub policy: Option<Arc<Policy>>,
    /// The operator policy, if one applies.
    pub operator: Option<Arc<Policy>>,
}

impl Policy {
    /// Returns the value of a setting.
    pub fn value(&self, key: &str) -> Option<&FieldValue> {
        self.definition.get(key)
    }

    /// Of the policies that cover a name, the one with the least rank applies.
    pub(crate) fn rank(&self) -> (Reverse<i64>, &ShortStr) {
        (Reverse(self.priority), &self.name)
    }

    pub(crate) fn covers(&self, subject: Subject, name: &[u8]) -> bool {
        self.apply_to.covers(subject) && self.pattern.matches(name)
    }
}

impl ApplyTo {
    /// Returns the value for this text of `apply-to`.
    pub fn parse(text: &[u8]) -> Option<Self> {
        match text {
            b"all" => Some(ApplyTo::All),
            b"exchanges" => Some(ApplyTo::Exchanges),
            b"queues" => Some(ApplyTo::Queues),
            b"classic_queues" => Some(ApplyTo::ClassicQueues),
            b"quorum_queues" => Some(ApplyTo::QuorumQueues),
            b"streams" => Some(ApplyTo::Streams),
            _ => None,
        }
    }

    /// Returns the text for `apply-to`.
    pub fn as_str(self) -> &'static str {
        match self {
            ApplyTo::All => "all",
            ApplyTo::Exchanges => "exchanges",
            ApplyTo::Queues => "queues",
            ApplyTo::ClassicQueues => "classic_queues",
            ApplyTo::QuorumQueues => "quorum_queues",
            ApplyTo::Streams => "streams",
        }
    }

    fn covers(self, subject: Subject) -> bool {
        match self {
            ApplyTo::All => true,
            ApplyTo::Exchanges => subject == Subject::Exchange,
            ApplyTo::Queues => subject != Subject::Exchange,
            ApplyTo::ClassicQueues => subject == Subject::Queue(QueueType::Classic),
            ApplyTo::QuorumQueues => subject == Subject::Queue(QueueType::Quorum),
            ApplyTo::Streams => subject == Subject::Queue(QueueType::Stream),
        }
    }
}

impl AppliedPolicies {
    /// Returns `None` when neither a policy nor an operator policy applies.
    pub(crate) fn if_any(policy: Option<Arc<Policy>>, operator: Option<Arc<Policy>>) -> Option<Self> {
        (policy.is_some() || operator.is_some()).then_some(AppliedPolicies { policy, operator })
    }

    /// Returns the name of the policy, for listings.
    pub fn policy_name(&self) -> Option<&ShortStr> {
        self.policy.as_ref().map(|policy| &policy.name)
    }

    /// Returns the name of the operator policy, for listings.
    pub fn operator_name(&self) -> Option<&ShortStr> {
        self.operator.as_ref().map(|policy| &policy.name)
    }

    /// Returns the value of a setting, merged from both policies.
    pub fn value(&self, key: &str) -> Option<&FieldValue> {
        let policy = self.policy.as_deref().and_then(|policy| policy.value(key));
        let operator = self.operator.as_deref().and_then(|policy| policy.value(key));
        match (policy, operator) {
            (Some(policy), Some(operator)) => Some(definition::merged(key, policy, operator)),
            (one, None) | (None, one) => one,
        }
    }

    /// Returns all settings, merged from both policies, by key, for listings.
    pub fn effective_definition(&self) -> FieldTable {
        let policies = [&self.policy, &self.operator].into_iter().flatten();
        let keys: BTreeSet<_> = policies.flat_map(|policy| policy.definition.0.iter().map(|(key, _)| key)).collect();
        let of = |key: &ShortStr| {
            let value = self.value(std::str::from_utf8(key.as_bytes()).ok()?)?;
            Some((key.clone(), value.clone()))
        };
        FieldTable(keys.into_iter().filter_map(of).collect())
    }

    pub(crate) fn of(&self, operator: bool) -> Option<&Arc<Policy>> {
        if operator { self.operator.as_ref() } else { self.policy.as_ref() }
    }
}

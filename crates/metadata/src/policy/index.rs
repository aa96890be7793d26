//! The policies of a vhost, by name and by the literal prefixes of their patterns.
//!
//! A name is matched only with the patterns whose prefix it begins with, so a vhost may have a policy for each queue.
//! Patterns without a prefix are tried for every name, in the order of their priorities, until one matches.

use std::{cmp::Reverse, collections::BTreeMap, iter, ops::Bound, sync::Arc};

use types::ShortStr;

use super::{AppliedPolicies, Policy, Subject};

/// The policies of a vhost. A clone shares them.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Policies {
    ordinary: Index,
    operator: Index,
}

/// The policies of one kind.
#[derive(Clone, Debug, Default, PartialEq)]
struct Index {
    by_name: BTreeMap<ShortStr, Arc<Policy>>,
    by_prefix: BTreeMap<Box<[u8]>, Ranked>,
}

/// Policies by their [ranks](Policy::rank).
type Ranked = BTreeMap<(Reverse<i64>, ShortStr), Arc<Policy>>;

impl Policies {
    /// Returns the policies, or the operator policies, by name.
    pub(crate) fn of(&self, operator: bool) -> &BTreeMap<ShortStr, Arc<Policy>> {
        &self.index(operator).by_name
    }

    /// Adds or replaces the policy of that name, or with `None` deletes it. Returns the one that was there.
    pub(crate) fn set(&mut self, operator: bool, name: &ShortStr, new: Option<Arc<Policy>>) -> Option<Arc<Policy>> {
        let index = if operator { &mut self.operator } else { &mut self.ordinary };
        let old = index.remove(name);
        if let Some(new) = new {
            index.insert(new);
        }
        old
    }

    /// Returns the policies that apply to the exchange or queue of that name; `None` when neither a policy nor an
    /// operator policy does.
    pub(crate) fn applied(&self, subject: Subject, name: &[u8]) -> Option<AppliedPolicies> {
        AppliedPolicies::if_any(self.best(false, subject, name), self.best(true, subject, name))
    }

    /// Returns the policy, or the operator policy, that applies to the exchange or queue of that name.
    pub(crate) fn best(&self, operator: bool, subject: Subject, name: &[u8]) -> Option<Arc<Policy>> {
        let lists = self.index(operator).candidates(name);
        let firsts = lists.filter_map(|ranked| ranked.values().find(|policy| policy.covers(subject, name)));
        firsts.min_by_key(|policy| policy.rank()).cloned()
    }

    fn index(&self, operator: bool) -> &Index {
        if operator { &self.operator } else { &self.ordinary }
    }
}

impl Index {
    fn insert(&mut self, policy: Arc<Policy>) {
        let ranked = self.by_prefix.entry(policy.pattern.prefix().into()).or_default();
        ranked.insert((Reverse(policy.priority), policy.name.clone()), Arc::clone(&policy));
        self.by_name.insert(policy.name.clone(), policy);
    }

    fn remove(&mut self, name: &ShortStr) -> Option<Arc<Policy>> {
        let (name, policy) = self.by_name.remove_entry(name)?;
        let ranked = self.by_prefix.get_mut(policy.pattern.prefix()).expect("each policy is indexed");
        ranked.remove(&(Reverse(policy.priority), name));
        if ranked.is_empty() {
            self.by_prefix.remove(policy.pattern.prefix());
        }
        Some(policy)
    }

    /// Returns the policies whose prefixes the name begins with. Each look-up shortens the part of the name that is left.
    fn candidates<'a>(&'a self, name: &'a [u8]) -> impl Iterator<Item = &'a Ranked> {
        let mut left = Some(name);
        iter::from_fn(move || {
            loop {
                let part = left?;
                let (prefix, ranked) =
                    self.by_prefix.range::<[u8], _>((Bound::Unbounded, Bound::Included(part))).next_back()?;
                if part.starts_with(prefix) {
                    left = prefix.len().checked_sub(1).map(|len| &part[..len]);
                    return Some(ranked);
                }
                left = Some(common_prefix(part, prefix));
            }
        })
    }
}

/// Returns the bytes that both begin with.
pub(crate) fn common_prefix<'a>(one: &'a [u8], other: &[u8]) -> &'a [u8] {
    &one[..one.iter().zip(other).take_while(|(one, other)| one == other).count()]
}

#[cfg(test)]
mod tests {
    use types::FieldTable;

    use super::*;
    use crate::{ApplyTo, Pattern};

    fn policies(patterns: impl IntoIterator<Item = (String, i64)>) -> Policies {
        let mut policies = Policies::default();
        for (number, (pattern, priority)) in patterns.into_iter().enumerate() {
            let name = ShortStr::truncated(&number.to_string());
            let policy = Policy {
                vhost: ShortStr::EMPTY,
                name: name.clone(),
                pattern: Pattern::new(&pattern),
                apply_to: ApplyTo::All,
                priority,
                definition: FieldTable::default(),
            };
            policies.set(false, &name, Some(Arc::new(policy)));
        }
        policies
    }

    #[test]
    fn the_index_finds_the_policy_that_a_search_of_all_finds() {
        let patterns = ["^a", "^aa$", "^ab", "^aba", "^abb.", "^b", "^ba?", "^bb$", "ca", "^c|b$", "^(?!a)", "^cc"];
        let letters = |number: usize| (0..number % 5).map(move |at| b"abc"[number / 5 / [1, 3, 9, 27][at] % 3]);
        for step in 1..7 {
            let policies = policies((0..).zip(patterns).map(|(at, pattern)| (pattern.to_owned(), at * step % 7)));
            for name in (0..5 * 81).map(|number| letters(number).collect::<Vec<_>>()) {
                let covering = policies.of(false).values().filter(|policy| policy.covers(Subject::Exchange, &name));
                let expected = covering.min_by_key(|policy| policy.rank());
                assert_eq!(policies.best(false, Subject::Exchange, &name).as_ref(), expected);
            }
        }
    }

    #[test]
    fn scaling_a_policy_for_each_queue_costs_one_match_for_each_queue() {
        for size in [30, 300] {
            let policies = policies((0..size).map(|number| (format!("^queue-{number:03}$"), 0)));
            let tried = |number| {
                let name = format!("queue-{number:03}");
                policies.ordinary.candidates(name.as_bytes()).map(Ranked::len).sum::<usize>()
            };
            assert_eq!((0..size).map(tried).sum::<usize>(), size);
        }
    }
}
